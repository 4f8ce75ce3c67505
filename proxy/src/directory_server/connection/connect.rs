//! Opens connections to directory servers: name resolution, TCP or unix socket, then StartTLS or LDAPS.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::client_origin::{ClientOrigin, REMOTE_SOURCE};
use bindproxy_core::failover::Reach;
use bindproxy_core::time::ProcessTick;
use thiserror::Error;
use tokio::net::{TcpSocket, TcpStream, UnixStream};
use tokio_rustls::TlsConnector;

use super::{ExchangeError, OWN_MESSAGE_ID, UpstreamConnection, race};
use crate::clock::Clock;
use crate::codec::{build, code, oid, result};
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::permits::Permit;
use crate::directory_server::endpoint::route::Routes;
use crate::directory_server::endpoint::{Target, TargetAddress, TargetTls};
use crate::directory_server::planner::Planner;
use crate::directory_server::reachability::Reachability;
use crate::metrics::ConnectFailure;
use crate::net::resolve::{RecheckingResolver, ResolveError};
use crate::net::stream::Transport;
use crate::net::{descriptors, linux_options};
use crate::tls::{self, TlsFault};

/// The directory's host counts as gone when it acknowledges nothing for this long (tcp(7), TCP_USER_TIMEOUT). A search
/// may last for days, so only the socket can detect a dead peer.
const TCP_USER_TIMEOUT: Duration = Duration::from_secs(30);
const KEEPALIVE_IDLE: Duration = Duration::from_secs(60);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// How long a client waits for DNS while a known address works. It is enough for the second name server to answer if
/// the first is silent.
const MAX_WAIT_FOR_KNOWN_NAME: Duration = Duration::from_secs(1);
/// A connection attempt counts as hanging after this time. The former address of a server often drops connection
/// attempts instead of refusing them.
const HANGS_AFTER: Duration = Duration::from_millis(900);

/// Why no connection was made. No client request was sent, so another upstream may be tried.
#[derive(Debug, Error)]
pub enum ConnectError {
    #[error(transparent)]
    Resolve(#[from] ResolveError),
    /// The port is closed, or the network is unreachable.
    #[error("cannot connect to {address}: {cause}")]
    Refused { address: String, cause: io::Error },
    /// This process or its host has no file descriptor left. It says nothing about the directory.
    #[error("no file descriptor is left for a connection to {address}: {cause}")]
    NoDescriptor { address: String, cause: io::Error },
    /// The server works for local clients, so this says nothing about its health.
    #[error(transparent)]
    OnlyLocal(#[from] OnlyLocal),
    #[error("no connection within {:.1} s", .0.as_secs_f32())]
    Timeout(Duration),
    #[error("TLS with the server failed: {0}")]
    Tls(TlsFault),
    #[error("StartTLS was refused with result {code}: {diagnostic}")]
    StartTlsRefused { code: u32, diagnostic: String },
    /// The StartTLS request got no answer.
    #[error("StartTLS: {0}")]
    StartTls(#[from] ExchangeError),
}

/// Why remote clients cannot use a server on this host without getting the permissions of local ones.
#[derive(Debug, Error)]
pub enum OnlyLocal {
    #[error(
        "clients on other hosts cannot use a Unix socket or ::1, where they would get the permissions of local ones; \
         set host: 127.0.0.1"
    )]
    NoAddress,
    #[error(
        "clients on other hosts need the source address {REMOTE_SOURCE}, which this host lacks; add it to the loopback \
         interface (macOS: ifconfig lo0 alias {REMOTE_SOURCE})"
    )]
    NoSource,
}

/// A stream to a server, on which nothing has been sent.
pub struct Opened {
    transport: Transport,
    /// See [`UpstreamConnection::origin`].
    origin: Option<ClientOrigin>,
}

impl ConnectError {
    /// Returns the error text, with a suggested fix if TLS failed. For an upstream, `diagnose` gives more detail.
    pub fn with_remedy(&self) -> String {
        match self {
            Self::Tls(fault) => format!("{self}; {}", fault.remedy()),
            other => other.to_string(),
        }
    }

    /// Returns true if the attempt reached no server. The error from another address of the host is then more
    /// informative.
    pub fn is_unreached(&self) -> bool {
        matches!(self, Self::Refused { .. } | Self::Timeout(_))
    }

    /// Returns true if the host has responded, and nothing listens on the port or the unix socket.
    pub fn is_port_closed(&self) -> bool {
        matches!(self, Self::Refused { cause, .. }
            if matches!(cause.kind(), io::ErrorKind::ConnectionRefused | io::ErrorKind::NotFound))
    }

    /// Returns the label for the metric of failed connections.
    pub fn kind(&self) -> ConnectFailure {
        match self {
            Self::Resolve(_) => ConnectFailure::Dns,
            Self::Refused { .. } => ConnectFailure::Refused,
            Self::Timeout(_) | Self::Tls(TlsFault::Silent(_)) => ConnectFailure::Timeout,
            Self::NoDescriptor { .. } | Self::OnlyLocal(_) => ConnectFailure::Other,
            Self::Tls(_) | Self::StartTlsRefused { .. } | Self::StartTls(_) => ConnectFailure::Tls,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Handshake {
    /// Resumes a TLS session if there is one.
    Resumed,
    Full,
}

pub struct Dialer {
    resolver: Arc<RecheckingResolver>,
    pub routes: Routes,
    pub reachability: Arc<Reachability>,
    pub planner: Arc<Planner>,
    pub clock: Clock,
}

impl Dialer {
    pub fn new(clock: Clock) -> Self {
        let reachability = Arc::<Reachability>::default();
        let planner = Planner::new(clock, reachability.clone());
        Self { resolver: Arc::default(), routes: Routes::default(), reachability, planner, clock }
    }

    /// Opens a connection for the proxy's own requests within `limit`, trying all addresses of the host. On failure,
    /// `permit` (the right to open one connection) is given back.
    pub async fn connect(
        &self,
        target: &Arc<Target>,
        permit: Permit,
        limit: Duration,
    ) -> Result<UpstreamConnection, ConnectError> {
        self.connect_for(ClientOrigin::Local, target, permit, limit).await
    }

    /// Like [`Self::connect`], from the address that the clients of `origin` get.
    pub async fn connect_for(
        &self,
        origin: ClientOrigin,
        target: &Arc<Target>,
        permit: Permit,
        limit: Duration,
    ) -> Result<UpstreamConnection, ConnectError> {
        let deadline = self.clock.now().after(limit);
        let left = || self.clock.now().until(deadline);
        let addresses = usable_by(origin, target, self.addresses_for_client(target, limit).await?)?;
        let attempt = |address| self.connect_at(target, address, origin, Handshake::Resumed, deadline, limit);
        let errors = match race::first_success(addresses, left(), attempt).await {
            Ok(connection) => return Ok(connection.admitted(permit)),
            Err(errors) => errors,
        };
        Err(errors.into_iter().min_by_key(ConnectError::is_unreached).unwrap_or(ConnectError::Timeout(limit)))
    }

    /// Returns the addresses of `target`, the best first. While DNS fails or does not respond, the addresses from its
    /// last answer are used. A client without the proxy would have them in its DNS cache too, often for an hour.
    pub async fn addresses(&self, target: &Target, limit: Duration) -> Result<Vec<Arc<Address>>, ConnectError> {
        let Some(port) = target.endpoint.port() else { return Ok(target.state.addresses.in_order(&[None])) };
        let found: Vec<_> = match self.resolve(&target.endpoint, limit).await {
            Ok(found) => found.into_iter().map(|address| Some(SocketAddr::new(address, port))).collect(),
            Err(error @ ResolveError::Lookup { .. }) => {
                // DNS says that the name no longer exists. Forget its addresses, so that a later DNS outage does not
                // fall back to them.
                target.state.addresses.forget_last_answer();
                return Err(error.into());
            }
            Err(error @ (ResolveError::Failed { .. } | ResolveError::Timeout { .. })) => {
                let last = target.state.addresses.last_answer();
                if last.is_empty() {
                    return Err(error.into());
                }
                if target.state.dns_log.is_due(self.clock.now()) {
                    tracing::warn!(
                        upstream = %target.upstream,
                        %error,
                        "the DNS lookup failed, so the last known addresses stay in use"
                    );
                }
                last
            }
        };
        Ok(target.state.addresses.in_order(&found))
    }

    /// Like [`Self::addresses`], but does not keep a client waiting for DNS while a known address works.
    pub async fn addresses_for_client(
        &self,
        target: &Target,
        limit: Duration,
    ) -> Result<Vec<Arc<Address>>, ConnectError> {
        let is_known = matches!(target.endpoint, TargetAddress::Name(..)) && target.plan().has_working_address;
        self.addresses(target, if is_known { MAX_WAIT_FOR_KNOWN_NAME.min(limit / 2) } else { limit }).await
    }

    /// Waits until the host name of `target` resolves to none of the `former` addresses, and returns the new ones.
    pub async fn wait_for_move(&self, target: &Target, former: &[Arc<Address>]) -> Vec<Arc<Address>> {
        let is_new = |address: &Arc<Address>| former.iter().all(|known| known.socket != address.socket);
        loop {
            tokio::time::sleep(HANGS_AFTER).await;
            if let Ok(present) = self.addresses(target, HANGS_AFTER).await
                && present.iter().all(is_new)
            {
                return present;
            }
        }
    }

    /// Opens a connection to one address of `target` before `deadline`. `limit` is for the error's text.
    pub async fn connect_at(
        &self,
        target: &Arc<Target>,
        address: Arc<Address>,
        origin: ClientOrigin,
        handshake: Handshake,
        deadline: ProcessTick,
        limit: Duration,
    ) -> Result<UpstreamConnection, ConnectError> {
        let opened = self.open_at(target, &address, origin, self.clock.now().until(deadline)).await;
        let opened = opened.map_err(|error| match error {
            ConnectError::Timeout(_) => ConnectError::Timeout(limit),
            other => other,
        })?;
        self.establish(opened, target, address, handshake, deadline, limit).await
    }

    /// Opens a stream to one address of `target`, and sends nothing on it.
    pub async fn open_at(
        &self,
        target: &Target,
        address: &Address,
        origin: ClientOrigin,
        limit: Duration,
    ) -> Result<Opened, ConnectError> {
        let origin = target.separates_origins_at(address).then_some(origin);
        let (socket, source) = match origin {
            Some(ClientOrigin::Remote) => {
                (Some(address.on_ipv4_loopback().ok_or(OnlyLocal::NoAddress)?), Some(REMOTE_SOURCE.into()))
            }
            Some(ClientOrigin::Local) | None => (address.socket, None),
        };
        let only = socket.map(|socket| TargetAddress::Address(socket.ip(), socket.port()));
        let opening = self.open(only.as_ref().unwrap_or(&target.endpoint), source, limit);
        match (self.recheck_unless_opened(&target.endpoint, opening).await, source) {
            (Err(ConnectError::Refused { cause, .. }), Some(_)) if cause.kind() == io::ErrorKind::AddrNotAvailable => {
                Err(OnlyLocal::NoSource.into())
            }
            (Ok(Transport::Tcp(stream)), Some(_)) => {
                // Close without TIME_WAIT. A socket with a chosen source keeps its port for that minute, so about 500
                // connections a second would use up the ports of the whole host. This cannot fail on a TCP socket.
                let _ = socket2::SockRef::from(&stream).set_linger(Some(Duration::ZERO));
                Ok(Opened { transport: Transport::Tcp(stream), origin })
            }
            (opened, _) => Ok(Opened { transport: opened?, origin }),
        }
    }

    /// Makes a connection of the stream from [`Self::open_at`], with TLS if `target` uses it.
    pub async fn establish(
        &self,
        Opened { transport, origin }: Opened,
        target: &Arc<Target>,
        address: Arc<Address>,
        handshake: Handshake,
        deadline: ProcessTick,
        limit: Duration,
    ) -> Result<UpstreamConnection, ConnectError> {
        let left = || self.clock.now().until(deadline);
        if let Transport::Tcp(stream) = &transport {
            // The TCP_USER_TIMEOUT option is not set in `prepare`, because it also ends connections to a server that
            // stops reading for that long. A directory never does that, but other servers may. Setting it cannot fail
            // on a TCP socket.
            let _ = linux_options::set_user_timeout(&socket2::SockRef::from(stream), TCP_USER_TIMEOUT);
        }
        let mut connection = UpstreamConnection::new(transport, target.clone(), address, origin, self.clock);
        let since_1970 = self.clock.since_1970();
        let Some(tls) = &target.tls else {
            connection.route = Some(self.routes.join(target, &connection.address, &[], since_1970));
            return Ok(connection);
        };
        let now = i64::try_from(since_1970.as_secs()).unwrap_or(i64::MAX);
        let may_resume = handshake == Handshake::Resumed && may_resume(&connection.address, now);
        let full = (!may_resume).then(|| TargetTls { config: tls::without_resumption(&tls.config), ..tls.clone() });
        let started =
            tokio::time::timeout(left(), start_tls(&mut connection, full.as_ref().unwrap_or(tls), limit)).await;
        started.unwrap_or(Err(ConnectError::Tls(TlsFault::Silent(limit)))).inspect_err(|_| self.recheck(target))?;
        if let Transport::ClientTls(stream) = &connection.transport {
            let session = stream.get_ref().1;
            if let Some(chain) = tls::verified_chain(session) {
                *connection.address.certificate_expiry.lock() = tls::chain_expiry(chain, now);
            }
            let chain = session.peer_certificates().unwrap_or_default();
            connection.route = Some(self.routes.join(target, &connection.address, chain, since_1970));
        }
        Ok(connection)
    }

    /// Triggers a new DNS lookup for `target`. The former address of a moved server may still accept connections, and
    /// fail only in the handshake or at the first request.
    pub fn recheck(&self, target: &Target) {
        if let TargetAddress::Name(host, _) = &target.endpoint {
            self.resolver.recheck(host);
        }
    }

    /// Resolves the host name under a separate timeout, so that an unresponsive DNS server is not mistaken for a dead
    /// directory.
    async fn resolve(&self, endpoint: &TargetAddress, limit: Duration) -> Result<Vec<IpAddr>, ResolveError> {
        match endpoint {
            TargetAddress::Socket(_) => Ok(Vec::new()),
            TargetAddress::Address(address, _) => Ok(vec![*address]),
            TargetAddress::Listed { addresses, .. } => Ok(addresses.clone()),
            TargetAddress::Name(host, _) => tokio::time::timeout(limit, self.resolver.addresses(host))
                .await
                .unwrap_or_else(|_| Err(ResolveError::Timeout { host: host.clone(), limit })),
        }
    }

    /// Opens a stream to `endpoint` within `limit`, trying all addresses of its host. It comes from `source`, or from an
    /// address that the system chooses.
    pub async fn open(
        &self,
        endpoint: &TargetAddress,
        source: Option<IpAddr>,
        limit: Duration,
    ) -> Result<Transport, ConnectError> {
        let clock = &self.clock;
        let deadline = clock.now().after(limit);
        let addresses = self.resolve(endpoint, limit).await?;
        let opening = async {
            Ok(match endpoint {
                TargetAddress::Socket(path) => {
                    let opened = UnixStream::connect(path).await;
                    Transport::Unix(opened.map_err(|cause| no_socket(path.display().to_string(), cause, clock))?)
                }
                TargetAddress::Address(_, port) | TargetAddress::Name(_, port) | TargetAddress::Listed { port, .. } => {
                    dial(&addresses, *port, source, clock, clock.now().until(deadline)).await?
                }
            })
        };
        let opening = self.recheck_unless_opened(endpoint, opening);
        let opened = tokio::time::timeout(clock.now().until(deadline), opening).await;
        opened.unwrap_or(Err(ConnectError::Timeout(limit)))
    }

    /// Triggers a new DNS lookup for `endpoint` if `opening` fails or hangs, because its host may have moved.
    async fn recheck_unless_opened(
        &self,
        endpoint: &TargetAddress,
        opening: impl Future<Output = Result<Transport, ConnectError>>,
    ) -> Result<Transport, ConnectError> {
        let TargetAddress::Name(host, _) = endpoint else { return opening.await };
        let mut opening = Box::pin(opening);
        let opened = tokio::time::timeout(HANGS_AFTER, &mut opening).await;
        if !matches!(opened, Ok(Ok(_))) {
            self.resolver.recheck(host);
        }
        match opened {
            Ok(opened) => opened,
            Err(_) => opening.await,
        }
    }
}

/// Returns those of a server's `addresses` that the clients of `origin` may use.
pub fn usable_by(
    origin: ClientOrigin,
    target: &Target,
    mut addresses: Vec<Arc<Address>>,
) -> Result<Vec<Arc<Address>>, ConnectError> {
    let listed = addresses.len();
    addresses.retain(|address| target.is_usable_at(address, origin));
    if addresses.is_empty() && listed > 0 { Err(OnlyLocal::NoAddress.into()) } else { Ok(addresses) }
}

/// A resumed session shows no certificate, so it would hide one that has expired or is no longer trusted.
fn may_resume(address: &Address, now: i64) -> bool {
    address.plan().reach == Reach::Answering && address.certificate_expiry.lock().is_none_or(|end| now < end)
}

/// Tries the addresses one after the other. Each gets its share of the remaining time, so that one unreachable address
/// cannot use up `limit`.
async fn dial(
    addresses: &[IpAddr],
    port: u16,
    source: Option<IpAddr>,
    clock: &Clock,
    limit: Duration,
) -> Result<Transport, ConnectError> {
    let deadline = clock.now().after(limit);
    let mut last = ConnectError::Timeout(limit);
    for (index, &address) in addresses.iter().enumerate() {
        let address = SocketAddr::new(address, port);
        #[cfg(test)]
        if let Some(opened) = crate::net::simulated::with(|network| network.connect(address)) {
            return opened.map(Transport::Simulated).map_err(|cause| no_socket(address.to_string(), cause, clock));
        }
        let left = clock.now().until(deadline);
        let share = left / u32::try_from(addresses.len() - index).unwrap_or(u32::MAX);
        last = match tokio::time::timeout(share, call(address, source)).await {
            Ok(Ok(stream)) => match prepare(&stream) {
                Ok(()) => return Ok(Transport::Tcp(stream)),
                Err(cause) => ConnectError::Refused { address: address.to_string(), cause },
            },
            Ok(Err(cause)) => no_socket(address.to_string(), cause, clock),
            Err(_) => ConnectError::Timeout(limit),
        };
    }
    Err(last)
}

async fn call(address: SocketAddr, source: Option<IpAddr>) -> io::Result<TcpStream> {
    let Some(source) = source else { return TcpStream::connect(address).await };
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.bind(SocketAddr::new(source, 0))?;
    socket.connect(address).await
}

fn no_socket(address: String, cause: io::Error, clock: &Clock) -> ConnectError {
    if descriptors::is_exhausted(&cause) {
        descriptors::log_exhausted(clock.now());
        ConnectError::NoDescriptor { address, cause }
    } else {
        ConnectError::Refused { address, cause }
    }
}

fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let keepalive = socket2::TcpKeepalive::new().with_time(KEEPALIVE_IDLE).with_interval(KEEPALIVE_INTERVAL);
    socket2::SockRef::from(stream).set_tcp_keepalive(&keepalive)
}

async fn start_tls(connection: &mut UpstreamConnection, tls: &TargetTls, limit: Duration) -> Result<(), ConnectError> {
    if tls.start_tls {
        let request = build::extended_request(OWN_MESSAGE_ID, oid::START_TLS, None);
        let answered = connection.exchange(&request, limit).await;
        let (answer, peek) = answered.map_err(|error| match error {
            ExchangeError::Timeout(limit) => ConnectError::Tls(TlsFault::Silent(limit)),
            other => other.into(),
        })?;
        let refused = match result::parse(&answer, &peek) {
            Ok(result) if result.code == code::SUCCESS => None,
            Ok(result) => Some((result.code, String::from_utf8_lossy(result.diagnostic).into_owned())),
            Err(error) => Some((code::PROTOCOL_ERROR, error.to_string())),
        };
        if let Some((code, diagnostic)) = refused {
            return Err(ConnectError::StartTlsRefused { code, diagnostic });
        }
        if !connection.unread.is_empty() {
            // Clear text after the StartTLS response may have been injected. It must not be read as part of the
            // encrypted stream.
            return Err(ConnectError::Tls(TlsFault::Other("clear text after the StartTLS answer".to_owned())));
        }
    }
    let stream = std::mem::replace(&mut connection.transport, Transport::Taken);
    connection.transport = encrypt(stream, tls).await?;
    Ok(())
}

/// Completes the TLS handshake with the server behind `stream`.
pub async fn encrypt(stream: Transport, tls: &TargetTls) -> Result<Transport, ConnectError> {
    let Transport::Tcp(stream) = stream else {
        return Err(ConnectError::Tls(TlsFault::Other("it needs a TCP connection".to_owned())));
    };
    let stream = TlsConnector::from(tls.config.clone())
        .connect(tls.server_name.clone(), stream)
        .await
        .map_err(|error| ConnectError::Tls(TlsFault::of_handshake(&error)))?;
    Ok(Transport::ClientTls(Box::new(stream)))
}
