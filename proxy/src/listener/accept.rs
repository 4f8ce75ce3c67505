//! The accept loop of one listener.
//!
//! One worker accepts and passes each connection to the worker with the fewest sessions. SO_REUSEPORT would spread few
//! long-lived connections unevenly, and unix sockets do not have it.

use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use socket2::SockRef;
use tokio::net::{TcpListener, UnixListener};

use super::admission::{Admission, AdmissionLimits};
use super::bind_sockets::{BACKLOG, BoundSocket};
use super::handshake::{self, Accepted, AcceptedSocket};
use super::when_down::DuringOutage;
use crate::net::descriptors;
use crate::refusal::{Client, Closing, End};
use crate::session::listener::ListenerContext;
use crate::worker::{Job, Message, Shared, Worker};

/// Pause after an error such as "too many open files". Accepting again at once would only fail again.
const PAUSE_AFTER_FAULT: Duration = Duration::from_millis(100);

/// Counts as one of [`Shared::open_listeners`] until it is dropped.
#[must_use]
struct OpenListenerGuard(Arc<Shared>);

impl OpenListenerGuard {
    fn new(shared: &Arc<Shared>) -> Self {
        shared.open_listeners.fetch_add(1, Ordering::Relaxed);
        Self(shared.clone())
    }
}

impl Drop for OpenListenerGuard {
    fn drop(&mut self) {
        self.0.open_listeners.fetch_sub(1, Ordering::Release);
    }
}

/// Returns the job that accepts connections on a worker until the process drains.
pub fn job(
    shared: &Arc<Shared>,
    socket: BoundSocket,
    listener: Arc<ListenerContext>,
    admission: Admission,
    during_outage: DuringOutage,
) -> Job {
    let open = OpenListenerGuard::new(shared);
    Box::new(move |worker| {
        let accepting = run(worker.clone(), socket, listener.clone(), admission, during_outage);
        tokio::task::spawn_local(async move {
            if let Err(error) = accepting.await {
                tracing::error!(listener = %listener.name, %error, "a listener stopped");
                open.0.status.note_listener_lost(&listener.name, format!("{error}; restart the process"));
            }
            drop(open);
        });
    })
}

async fn run(
    worker: Rc<Worker>,
    socket: BoundSocket,
    listener: Arc<ListenerContext>,
    admission: Admission,
    during_outage: DuringOutage,
) -> io::Result<()> {
    let mut stop = pin!(worker.stop_accepting.notified());
    let mut socket = Socket::register(socket)?;
    let reachability = &worker.shared.dialer.reachability;
    let closable = match during_outage {
        DuringOutage::ClosesPort(reopening) => Some((reopening, reachability.add_port())),
        DuringOutage::Disconnects => {
            reachability.add_unix_socket();
            None
        }
        DuringOutage::StaysOpen => None,
    };
    let until_closing = async || {
        let Some((reopening, port)) = &closable else { return std::future::pending().await };
        port.until_it_must_close().await;
        (reopening, port)
    };
    let mut closing = pin!(until_closing());
    // The process may have begun to drain before `stop` existed.
    while !worker.shared.status.is_draining() {
        tokio::select! {
            () = &mut stop => break,
            (reopening, port) = &mut closing => {
                drop(socket);
                socket = tokio::select! {
                    () = &mut stop => return Ok(()),
                    reopened = reopening.when_up(port, &worker.shared.status) => Socket::register(reopened)?,
                };
                closing.set(until_closing());
            }
            accepted = socket.accept() => match accepted {
                Ok(accepted) => dispatch(&worker, accepted, &listener, &admission),
                Err(error) => log_and_pause(&worker, &listener, &error).await,
            },
        }
    }
    // Accept the clients that still wait in the kernel's queue. They are already connected, and closing the socket
    // would reset them.
    for _ in 0..BACKLOG {
        let Ok(accepted) = socket.accept_queued() else { break };
        dispatch(&worker, accepted, &listener, &admission);
    }
    Ok(())
}

/// A listening socket of this worker.
enum Socket {
    Tcp(TcpListener),
    Unix(UnixListener),
}

impl Socket {
    fn register(socket: BoundSocket) -> io::Result<Self> {
        Ok(match socket {
            BoundSocket::Tcp(socket, _) => Self::Tcp(TcpListener::from_std(socket)?),
            BoundSocket::Unix(socket, _) => Self::Unix(UnixListener::from_std(socket)?),
        })
    }

    async fn accept(&self) -> io::Result<AcceptedSocket> {
        Ok(match self {
            Self::Tcp(socket) => {
                let (stream, peer) = socket.accept().await?;
                AcceptedSocket::Tcp(stream.into_std()?, peer)
            }
            Self::Unix(socket) => AcceptedSocket::Unix(socket.accept().await?.0.into_std()?, None),
        })
    }

    /// Asks the kernel without waiting. The event loop may not have noticed a client in the queue yet.
    fn accept_queued(&self) -> io::Result<AcceptedSocket> {
        let (stream, peer) = match self {
            Self::Tcp(socket) => SockRef::from(socket).accept()?,
            Self::Unix(socket) => SockRef::from(socket).accept()?,
        };
        stream.set_nonblocking(true)?;
        Ok(match peer.as_socket() {
            Some(peer) => AcceptedSocket::Tcp(stream.into(), peer),
            None => AcceptedSocket::Unix(stream.into(), None),
        })
    }
}

async fn log_and_pause(worker: &Worker, listener: &ListenerContext, error: &io::Error) {
    if descriptors::is_exhausted(error) {
        descriptors::log_exhausted(worker.now());
    } else {
        tracing::error!(listener = %listener.name, %error, "cannot accept connections");
    }
    tokio::time::sleep(PAUSE_AFTER_FAULT).await;
}

/// Hands the connection to the least loaded worker, or closes it if there are too many.
fn dispatch(worker: &Rc<Worker>, socket: AcceptedSocket, listener: &Arc<ListenerContext>, admission: &Admission) {
    listener.metrics.accepted.inc();
    let Some(admitted) = admission.admit(worker.with_settings(AdmissionLimits::of)) else {
        let closing = if worker.with_settings(|settings| settings.max_clients < settings.config.limits.max_connections)
        {
            descriptors::log_exhausted(worker.now());
            Closing::Descriptors
        } else {
            Closing::Connections
        };
        let client = Client { source: socket.source(), listener: &listener.name, now: worker.now() };
        End::from(closing).record(&listener.metrics, client);
        return;
    };
    worker.shared.retirement.count(worker.with_settings(|settings| settings.config.limits.retire_after_sessions));
    let accepted = Accepted { socket, listener: listener.clone(), admitted };
    let target = worker.least_loaded();
    if target == worker.id {
        worker.load.fetch_add(1, Ordering::Relaxed);
        handshake::start(worker, accepted);
        return;
    }
    if let Some(other) = worker.shared.workers.get().and_then(|workers| workers.get(target)) {
        other.sessions.fetch_add(1, Ordering::Relaxed);
        // If the worker has ended, the job is dropped, which closes the connection.
        let _ = other.inbox.send(Message::Job(Box::new(move |other| handshake::start(other, accepted))));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ListenerTls;
    use crate::worker::tests::worker;

    #[test]
    fn a_listener_counts_as_open_until_the_clients_in_its_accept_queue_have_become_sessions() {
        let options = tokio::runtime::LocalOptions::default();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build_local(options).unwrap();
        runtime.block_on(async {
            let worker = worker();
            let listener = Arc::new(ListenerContext {
                name: "ldap".into(),
                position: None,
                tls: ListenerTls::Disabled,
                require_tls: false,
                cache_mode: None,
                when_down: crate::config::WhenDown::Refuse,
                proxy_protocol: None,
                relay: None,
                metrics: worker.shared.metrics.listener("ldap"),
            });
            let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
            socket.set_nonblocking(true).unwrap();
            let address = socket.local_addr().unwrap();
            let _clients = [(); 20].map(|()| std::net::TcpStream::connect(address).unwrap());
            let job = job(
                &worker.shared,
                BoundSocket::Tcp(socket, address),
                listener,
                Admission::default(),
                DuringOutage::StaysOpen,
            );
            worker.shared.status.set_draining();
            assert!(worker.shared.has_open_listener());
            job(&worker);
            while worker.shared.has_open_listener() {
                tokio::task::yield_now().await;
            }
            assert_eq!(worker.load.load(Ordering::Relaxed), 20);
        });
    }
}
