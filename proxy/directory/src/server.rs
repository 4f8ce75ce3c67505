//! Starts a directory and accepts its connections.

use std::future::pending;
use std::net::{Ipv4Addr, Shutdown, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use socket2::SockRef;
use tokio::net::{TcpListener, UnixListener};
use tokio::sync::{broadcast, mpsc, oneshot};
use tokio::task::JoinSet;

use crate::answer::{Directory, START_OF_2000};
use crate::connection;
use crate::entry::{Entry, default_entries};
use crate::lockout::Policy;
use crate::running::RunningDirectory;
use crate::shared::{Addresses, Announcement, Command, Shared, StartError};
use crate::stream::Stream;
use crate::verdict::Flavour;

#[derive(Clone, Debug)]
pub struct Options {
    /// Listens in clear text, with StartTLS if `tls` is set. Port 0 selects a free port.
    pub listen: SocketAddr,
    /// Listens with LDAPS. Requires `tls`.
    pub listen_ldaps: Option<SocketAddr>,
    /// Also listens on this unix socket.
    pub socket: Option<PathBuf>,
    pub tls: Option<Arc<rustls::ServerConfig>>,
    pub policy: Policy,
    /// The directory product to imitate.
    pub flavour: Flavour,
    pub entries: Vec<Entry>,
    /// A simple bind with the password `rc52` gets result code 52.
    pub results_from_passwords: bool,
    /// Exposes enough OpenLDAP attributes for a proxy to read accounts: the object class of the rootDSE, and
    /// `entryUUID`.
    pub shows_accounts: bool,
    /// The date at which the directory's time starts, as the time since 1970.
    pub epoch: Duration,
}

impl Default for Options {
    /// Imitates OpenLDAP with the default entries, on a free port of the loopback address.
    fn default() -> Self {
        Self {
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
            listen_ldaps: None,
            socket: None,
            tls: None,
            policy: Policy::default(),
            flavour: Flavour::default(),
            entries: default_entries(),
            results_from_passwords: false,
            shows_accounts: false,
            epoch: START_OF_2000,
        }
    }
}

#[must_use]
struct Listeners {
    plain: TcpListener,
    ldaps: Option<TcpListener>,
    socket: Option<UnixListener>,
}

impl Drop for Listeners {
    /// Shuts the sockets down before closing them. When another test starts a child process, the child has a copy of
    /// every socket between fork and exec. A socket that was only closed would go on listening in that copy, and accept
    /// a connection that the test expects to be refused.
    fn drop(&mut self) {
        for listener in std::iter::once(&self.plain).chain(&self.ldaps) {
            // Ignore errors: the socket is closed afterwards in any case.
            let _ = SockRef::from(listener).shutdown(Shutdown::Read);
        }
    }
}

impl Directory {
    /// Starts a directory on the current tokio runtime.
    pub async fn start(options: Options) -> Result<RunningDirectory, StartError> {
        let (running, serving) = Self::listen(options).await?;
        tokio::spawn(serving);
        Ok(running)
    }

    /// Starts a directory on its own thread, for callers that block or have no tokio runtime.
    pub fn start_on_thread(options: Options) -> Result<RunningDirectory, StartError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(StartError::Thread)?;
        let (running, serving) = runtime.block_on(Self::listen(options))?;
        let thread = std::thread::Builder::new().name("directory".to_owned());
        thread.spawn(move || runtime.block_on(serving)).map_err(StartError::Thread)?;
        Ok(running)
    }

    /// Returns the handle of a listening directory, and the future that serves its connections.
    async fn listen(options: Options) -> Result<(RunningDirectory, impl Future<Output = ()> + Send), StartError> {
        let Options {
            listen,
            listen_ldaps,
            socket,
            tls,
            policy,
            flavour,
            entries,
            results_from_passwords,
            shows_accounts,
            epoch,
        } = options;
        if listen_ldaps.is_some() && tls.is_none() {
            return Err(StartError::NoTls);
        }
        let mut addresses = Addresses { plain: listen, ldaps: listen_ldaps, socket };
        let listeners = listen_on(&addresses).await?;
        let local = |listener: &TcpListener, address| {
            listener.local_addr().map_err(|source| StartError::Listen { address, source })
        };
        addresses.plain = local(&listeners.plain, listen)?;
        if let (Some(listener), Some(address)) = (&listeners.ldaps, listen_ldaps) {
            addresses.ldaps = Some(local(listener, address)?);
        }
        let directory =
            Directory { shows_accounts, epoch, ..Directory::new(entries, policy, flavour, results_from_passwords) };
        let shared = Arc::new(Shared::new(directory, tls));
        let (commands, command_receiver) = mpsc::channel(4);
        let announcements = broadcast::Sender::new(16);
        let acceptor =
            Acceptor { shared: shared.clone(), addresses: addresses.clone(), announcements: announcements.clone() };
        Ok((RunningDirectory { shared, addresses, commands, announcements }, acceptor.run(listeners, command_receiver)))
    }
}

async fn listen_on(addresses: &Addresses) -> Result<Listeners, StartError> {
    let tcp = async |address: SocketAddr| {
        TcpListener::bind(address).await.map_err(|source| StartError::Listen { address, source })
    };
    let plain = tcp(addresses.plain).await?;
    let ldaps = match addresses.ldaps {
        Some(address) => Some(tcp(address).await?),
        None => None,
    };
    let socket = match &addresses.socket {
        Some(path) => {
            // Removes the socket of an earlier run. If that fails, `bind` reports the error.
            let _ = std::fs::remove_file(path);
            let socket = UnixListener::bind(path);
            Some(socket.map_err(|source| StartError::Socket { path: path.clone(), source })?)
        }
        None => None,
    };
    Ok(Listeners { plain, ldaps, socket })
}

struct Acceptor {
    shared: Arc<Shared>,
    addresses: Addresses,
    announcements: broadcast::Sender<Announcement>,
}

impl Acceptor {
    async fn run(self, listeners: Listeners, mut command_receiver: mpsc::Receiver<Command>) {
        let mut listeners = Some(listeners);
        let mut connections = JoinSet::new();
        let stopped = loop {
            tokio::select! {
                (stream, ldaps) = accept(listeners.as_ref()) => {
                    let announcements = self.announcements.subscribe();
                    connections.spawn(connection::serve(self.shared.clone(), stream, ldaps, announcements));
                }
                Some(_) = connections.join_next(), if !connections.is_empty() => {}
                command = command_receiver.recv() => match command {
                    None => break None,
                    Some(Command::Stop(done)) => break Some(done),
                    Some(Command::Refuse(done)) => {
                        listeners = None;
                        acknowledge(done, ());
                    }
                    Some(Command::Accept(done)) => {
                        let outcome = if listeners.is_some() {
                            Ok(())
                        } else {
                            listen_on(&self.addresses).await.map(|again| listeners = Some(again))
                        };
                        acknowledge(done, outcome);
                    }
                    Some(Command::Drop(done)) => {
                        connections.shutdown().await;
                        acknowledge(done, ());
                    }
                },
            }
        };
        drop(listeners);
        connections.shutdown().await;
        if let Some(path) = &self.addresses.socket {
            // An error means that the file is already gone.
            let _ = std::fs::remove_file(path);
        }
        if let Some(done) = stopped {
            acknowledge(done, ());
        }
    }
}

/// Confirms a command. The caller may have stopped waiting.
fn acknowledge<T>(done: oneshot::Sender<T>, outcome: T) {
    let _ = done.send(outcome);
}

/// Returns the next connection, and true if it starts with TLS.
async fn accept(listeners: Option<&Listeners>) -> (Stream, bool) {
    let Some(Listeners { plain, ldaps, socket }) = listeners else { return pending().await };
    loop {
        let accepted = tokio::select! {
            accepted = plain.accept() => accepted.map(|(tcp, _)| (Stream::Tcp(tcp), false)),
            accepted = async { match ldaps { Some(ldaps) => ldaps.accept().await, None => pending().await } } =>
                accepted.map(|(tcp, _)| (Stream::Tcp(tcp), true)),
            accepted = async { match socket { Some(socket) => socket.accept().await, None => pending().await } } =>
                accepted.map(|(unix, _)| (Stream::Unix(unix), false)),
        };
        match accepted {
            Ok((stream, ldaps)) => {
                if let Stream::Tcp(tcp) = &stream {
                    // A failure only costs latency.
                    let _ = tcp.set_nodelay(true);
                }
                return (stream, ldaps);
            }
            // Too many open files, or the client has already gone. Both are temporary.
            Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
        }
    }
}
