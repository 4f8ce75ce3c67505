//! A TCP balancer with one server behind it, which can be another one from the next connection on.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{broadcast, oneshot};

/// A running balancer; ends when dropped.
#[derive(Debug)]
pub struct Balancer {
    address: SocketAddr,
    state: Arc<State>,
    _running: oneshot::Sender<()>,
}

#[derive(Debug)]
struct State {
    server: Mutex<SocketAddr>,
    connections: AtomicU64,
    cuts: broadcast::Sender<u16>,
    forgets: Mutex<Option<(Duration, Forgotten)>>,
}

/// What happens to the next packet of a connection that the balancer has forgotten.
#[derive(Clone, Copy, Debug)]
pub enum Forgotten {
    Dropped,
    Reset,
}

impl Balancer {
    /// Passes connections on to `server`.
    pub fn start(server: SocketAddr) -> Self {
        Self::start_at(Ipv4Addr::LOCALHOST, server)
    }

    /// Does the same for clients in other network namespaces.
    pub fn start_everywhere(server: SocketAddr) -> Self {
        Self::start_at(Ipv4Addr::UNSPECIFIED, server)
    }

    fn start_at(address: Ipv4Addr, server: SocketAddr) -> Self {
        let listener = TcpListener::bind((address, 0)).expect("bind the balancer's port");
        listener.set_nonblocking(true).expect("make a listener that does not block");
        let address = listener.local_addr().expect("the balancer's address");
        let state = Arc::new(State {
            server: Mutex::new(server),
            connections: AtomicU64::new(0),
            cuts: broadcast::Sender::new(16),
            forgets: Mutex::new(None),
        });
        let (running, ended) = oneshot::channel();
        let serving = state.clone();
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
            runtime.block_on(async move {
                tokio::select! {
                    () = serve(listener, &serving) => {}
                    _ = ended => {}
                }
            });
        });
        Self { address, state, _running: running }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Passes new connections on to `server`; those that there are stay where they are.
    pub fn point_at(&self, server: SocketAddr) {
        *self.state.server.lock() = server;
    }

    /// Ends the connection that the server sees coming from this port.
    pub fn cut(&self, port: u16) {
        self.state.cuts.send(port).expect("a connection");
    }

    /// Forgets each new connection once it has been idle for `limit`, and tells neither side.
    pub fn forget_after(&self, limit: Duration, forgotten: Forgotten) {
        *self.state.forgets.lock() = Some((limit, forgotten));
    }

    pub fn connections(&self) -> u64 {
        self.state.connections.load(Ordering::Relaxed)
    }
}

async fn serve(listener: TcpListener, state: &State) {
    let listener = tokio::net::TcpListener::from_std(listener).expect("register the balancer's port");
    loop {
        let Ok((mut client, _)) = listener.accept().await else { continue };
        state.connections.fetch_add(1, Ordering::Relaxed);
        let server = *state.server.lock();
        let forgets = *state.forgets.lock();
        let mut cuts = state.cuts.subscribe();
        tokio::spawn(async move {
            if let Ok(mut server) = TcpStream::connect(server).await {
                let port = server.local_addr().expect("the address of a connection").port();
                tokio::select! {
                    _either_side_has_gone = pass_on(&mut client, &mut server, forgets) => {}
                    () = async { while cuts.recv().await.is_ok_and(|cut| cut != port) {} } => {}
                }
            }
        });
    }
}

async fn pass_on(
    client: &mut TcpStream,
    server: &mut TcpStream,
    forgets: Option<(Duration, Forgotten)>,
) -> io::Result<()> {
    let Some((limit, forgotten)) = forgets else {
        return tokio::io::copy_bidirectional(client, server).await.map(drop);
    };
    let (mut request, mut answer) = ([0; 4096], [0; 4096]);
    loop {
        let (octets, receiver) = tokio::select! {
            read = client.read(&mut request) => (&request[..read?], &mut *server),
            read = server.read(&mut answer) => (&answer[..read?], &mut *client),
            () = tokio::time::sleep(limit) => break,
        };
        if octets.is_empty() {
            return Ok(());
        }
        receiver.write_all(octets).await?;
    }
    match forgotten {
        Forgotten::Dropped => tokio::io::copy(client, &mut tokio::io::sink()).await.map(drop),
        Forgotten::Reset => {
            client.read_u8().await?;
            socket2::SockRef::from(&*client).set_linger(Some(Duration::ZERO))
        }
    }
}
