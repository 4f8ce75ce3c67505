//! Turns an accepted socket into a session or a relayed connection: reads the PROXY header and completes the TLS
//! handshake, under one limit for the time that the client takes.

use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::store::Source;
use futures_util::FutureExt as _;
use tokio::net::{TcpStream, UnixStream};

use super::admission::{AdmissionLimits, Admitted};
use crate::config::{ListenerTls, ProxyProtocolMode};
use crate::net::proxy_protocol::{self, Ends};
use crate::net::stream::Transport;
use crate::refusal::{Client, Closing, End};
use crate::session::Session;
use crate::session::client_address::ClientAddress;
use crate::session::listener::ListenerContext;
use crate::worker::Worker;

/// A TCP health check connects and closes within this time. If it comes from outside `trustedCIDRs`, it is not logged
/// as an untrusted client.
const HEALTH_CHECK_CLOSE_TIME: Duration = Duration::from_millis(250);

/// An accepted connection on its way to the worker that will serve it.
pub struct Accepted {
    pub socket: AcceptedSocket,
    pub listener: Arc<ListenerContext>,
    pub admitted: Admitted,
}

/// A socket that is not registered with an event loop yet.
pub enum AcceptedSocket {
    Tcp(std::net::TcpStream, SocketAddr),
    /// The address is that of the client, if the socket comes from the status page.
    Unix(std::os::unix::net::UnixStream, Option<IpAddr>),
}

/// Updates the connection counts when a connection ends for any reason, even by a panic.
#[must_use]
struct ConnectionGuard {
    worker: Rc<Worker>,
    listener: Arc<ListenerContext>,
    admitted: Admitted,
    /// The address of the TCP peer, until a PROXY header has named the real client.
    source: Source,
}

impl ConnectionGuard {
    fn end(&self, end: &End) {
        end.record(
            &self.listener.metrics,
            Client { source: self.source, listener: &self.listener.name, now: self.worker.now() },
        );
    }
}

impl AcceptedSocket {
    pub fn source(&self) -> Source {
        match self {
            Self::Tcp(_, peer) => Source::from(peer.ip()),
            Self::Unix(_, Some(address)) => Source::from(*address),
            Self::Unix(_, None) => Source::local(),
        }
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        self.listener.metrics.active.dec();
        self.worker.load.fetch_sub(1, Ordering::Relaxed);
        if std::thread::panicking() {
            self.worker.shared.metrics.panic();
            self.end(&End::Panic);
        }
    }
}

struct Established {
    transport: Transport,
    address: Option<ClientAddress>,
    /// The addresses in the PROXY header.
    announced: Option<Ends>,
}

/// Starts the handshake of a connection on this worker, whose `load` already includes it.
pub fn start(worker: &Rc<Worker>, accepted: Accepted) {
    let Accepted { socket, listener, admitted } = accepted;
    listener.metrics.active.inc();
    let mut guard = ConnectionGuard { worker: worker.clone(), listener, admitted, source: socket.source() };
    let has_handshake =
        guard.listener.proxy_protocol.is_some() || matches!(guard.listener.tls, ListenerTls::LDAPS | ListenerTls::TLS);
    if has_handshake {
        // The runtime catches a panic in this task, so only this connection ends.
        tokio::task::spawn_local(async move {
            let established = establish(&mut guard, socket).await;
            serve(guard, established);
        });
    } else {
        // Nothing is awaited without a handshake, so a task of its own would only cost time.
        let established = establish(&mut guard, socket).now_or_never();
        serve(guard, established.unwrap_or(Err(Closing::Handshake.into())));
    }
}

/// Each session needs a separate task. Otherwise, an idle session would keep the memory of the handshake's future.
fn serve(guard: ConnectionGuard, established: Result<Established, End>) {
    let Established { transport, address, announced } = match established {
        Ok(established) => established,
        Err(end) => return guard.end(&end),
    };
    match guard.listener.relay.clone() {
        None => {
            let session = Session::new(guard.worker.clone(), guard.listener.clone(), transport, address);
            tokio::task::spawn_local(async move {
                let _guard = guard;
                session.run().await;
            });
        }
        Some(relay) => {
            tokio::task::spawn_local(async move {
                guard.end(&relay.serve(&guard.worker, transport, announced).await);
            });
        }
    }
}

async fn establish(guard: &mut ConnectionGuard, socket: AcceptedSocket) -> Result<Established, End> {
    let (stream, peer) = match socket {
        AcceptedSocket::Unix(stream, address) => {
            let stream = UnixStream::from_std(stream).map_err(|_| End::Client)?;
            let limits = guard.worker.with_settings(AdmissionLimits::of);
            if address.is_some_and(|address| !guard.admitted.count_for_address(address, limits)) {
                return Err(Closing::ConnectionsPerClient.into());
            }
            // The status page is a local application. Its visitor gets no LDAP connection, only a password check.
            let address = address.map(|address| ClientAddress::new(address, None, ClientOrigin::Local));
            return Ok(Established { transport: Transport::Unix(stream), address, announced: None });
        }
        AcceptedSocket::Tcp(stream, peer) => (TcpStream::from_std(stream).map_err(|_| End::Client)?, peer),
    };
    let limit = guard.worker.with_settings(|settings| settings.config.limits.handshake_timeout_seconds.duration());
    let began = guard.worker.now();
    let announced = match &guard.listener.proxy_protocol {
        None => None,
        Some((mode, trusted)) => {
            if !trusted.iter().any(|network| network.contains(peer.ip())) {
                let first = tokio::time::timeout(HEALTH_CHECK_CLOSE_TIME.min(limit), stream.peek(&mut [0])).await;
                return Err(if let Ok(Ok(0) | Err(_)) = first {
                    End::LeftUntrusted
                } else {
                    Closing::UntrustedAddress.into()
                });
            }
            tokio::time::timeout(limit, take_proxy_header(&stream, *mode)).await.map_err(|_| Closing::Handshake)??
        }
    };
    let client = announced.map_or(peer, |ends| ends.client);
    let address = client.ip();
    guard.source = Source::from(address);
    let limits = guard.worker.with_settings(AdmissionLimits::of);
    if !guard.admitted.count_for_address(address, limits) {
        return Err(Closing::ConnectionsPerClient.into());
    }
    let transport = match guard.listener.tls {
        ListenerTls::Disabled | ListenerTls::StartTLS => Transport::Tcp(stream),
        ListenerTls::LDAPS | ListenerTls::TLS => {
            let left = guard.worker.now().until(began.after(limit));
            guard.listener.accept_tls(&guard.worker, stream, left).await?
        }
    };
    let address = ClientAddress::new(address, Some(client.port()), ClientOrigin::of(peer.ip(), address));
    Ok(Established { transport, address: Some(address), announced })
}

/// Reads exactly the PROXY header from the stream, and no more, because a TLS handshake may follow.
async fn take_proxy_header(stream: &TcpStream, mode: ProxyProtocolMode) -> Result<Option<Ends>, End> {
    let mut peeked = vec![0_u8; proxy_protocol::MAX_HEADER_BYTES];
    let mut known = 0;
    loop {
        let received = peek_more(stream, &mut peeked, known).await.map_err(|_| End::Client)?;
        if received == 0 {
            return Err(End::Client);
        }
        known = received;
        let header = proxy_protocol::parse(mode, &peeked[..received]);
        let header = header.map_err(|error| End::Explained(Closing::ProxyHeader, error.to_string()))?;
        if let Some(header) = header {
            let mut taken = 0;
            while taken < header.octets {
                stream.readable().await.map_err(|_| End::Client)?;
                match stream.try_read(&mut peeked[..header.octets - taken]) {
                    Ok(0) => return Err(End::Client),
                    Ok(read) => taken += read,
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                    Err(_) => return Err(End::Client),
                }
            }
            return Ok(header.ends);
        }
    }
}

/// Peeks until more than `known` bytes have arrived, and returns their number. Returns 0 at the end of the stream.
async fn peek_more(stream: &TcpStream, buffer: &mut [u8], known: usize) -> io::Result<usize> {
    loop {
        let received = poll_fn(|cx| stream.poll_peek(cx, &mut tokio::io::ReadBuf::new(buffer))).await?;
        if received == 0 || received > known {
            return Ok(received);
        }
        // Polls for the rest of a header that arrives in pieces, because no event reports "more than before". In
        // practice a header is one packet.
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::listener::admission::Admission;
    use crate::worker::tests::worker;

    #[test]
    fn a_panic_ends_only_one_connection_is_counted_and_releases_its_resources() {
        let options = tokio::runtime::LocalOptions::default();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build_local(options).unwrap();
        runtime.block_on(async {
            let worker = worker();
            let (admission, limits) = (Admission::default(), AdmissionLimits { all: 1, per_address: 0 });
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
            worker.load.fetch_add(1, Ordering::Relaxed);
            listener.metrics.active.inc();
            let admitted = admission.admit(limits).unwrap();
            let guard = ConnectionGuard {
                worker: worker.clone(),
                listener: listener.clone(),
                admitted,
                source: Source::local(),
            };
            let connection = tokio::task::spawn_local(async move {
                let _guard = guard;
                panic!("on purpose: this is what the test is about");
            });
            assert!(connection.await.unwrap_err().is_panic());
            assert_eq!((listener.metrics.active.get(), worker.load.load(Ordering::Relaxed)), (0, 0));
            assert!(admission.admit(limits).is_some(), "its place is free again");
            let metrics = worker.shared.metrics.render();
            assert!(metrics.contains("bindproxy_connections_closed_total{listener=\"ldap\",reason=\"panic\"} 1"));
            assert!(metrics.contains("bindproxy_panics_total 1"));
        });
    }
}
