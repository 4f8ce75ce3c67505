//! Turns a connected socket into a connection between two members: TLS, then an exchange of `Hello` messages
//! (greetings).

use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bindproxy_core::cluster::event::Direction;
use bindproxy_core::cluster::message::{Hello, HelloRefusal, Message, NodeId};
use bindproxy_core::cluster::wire::{self, DecodeError, EncodeError};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::Mesh;
use super::dial_plan::Failure;
use super::hello::negotiate;
use super::link::{Frames, Stream, kind};
use crate::metrics::cluster::{ClusterRejection, MessageDirection};
use crate::net::linux_options;
use crate::tls::{PeerError, peer_server_name};

/// The protocol pings idle members. Keepalive also finds peers that vanished while nothing is sent, and the timeout
/// gives up on data that they never acknowledge.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(10);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);
const TCP_USER_TIMEOUT: Duration = Duration::from_secs(15);

/// The time that a process has to begin its handshake. A member begins as soon as it is connected.
const CLIENT_HELLO_TIMEOUT: Duration = Duration::from_secs(1);

/// The reason why the handshake (greeting) with a member failed. The connection is closed.
#[derive(Debug, Error)]
pub(super) enum GreetingError {
    #[error("cannot connect: {0}")]
    Connect(io::Error),
    #[error("no greeting within limits.handshakeTimeoutSeconds")]
    Timeout,
    #[error("no TLS handshake within a second of connecting")]
    Silent,
    #[error("closed before its greeting was complete, because there were too many other connections")]
    Displaced,
    #[error("{0}; check cluster.certificateFile and cluster.caFile of both members")]
    Tls(PeerError),
    #[error("the connection was lost: {0}")]
    Lost(#[from] io::Error),
    #[error("the connection was closed before a greeting")]
    Closed,
    #[error("invalid greeting: {0}")]
    Malformed(#[from] DecodeError),
    #[error("the first message was not a greeting")]
    NoGreeting,
    #[error("cannot encode our greeting: {0}")]
    Unwritable(#[from] EncodeError),
    #[error("rejected: {0:?}")]
    Refused(HelloRefusal),
    #[error("the member is already connected")]
    Alias(NodeId),
    #[error("the address is translated, and has led back to this process")]
    Hairpin,
}

impl GreetingError {
    /// Returns what the error says about the address that was dialled.
    pub(super) fn failure(&self) -> Failure {
        match self {
            Self::Tls(_) | Self::Malformed(_) | Self::NoGreeting | Self::Refused(HelloRefusal::OtherCluster) => {
                Failure::NotAMember
            }
            Self::Refused(HelloRefusal::Protocol) => Failure::Incompatible,
            Self::Connect(_)
            | Self::Timeout
            | Self::Silent
            | Self::Displaced
            | Self::Lost(_)
            | Self::Closed
            | Self::Unwritable(_)
            | Self::Refused(HelloRefusal::TooMany | HelloRefusal::Other(_)) => Failure::Unreachable,
            Self::Refused(HelloRefusal::Myself) => Failure::Myself,
            Self::Alias(_) => Failure::Alias,
            Self::Hairpin => Failure::Hairpin,
        }
    }

    /// Returns the reason under which the metrics count the rejected connection; `None` if the other side did nothing
    /// wrong.
    pub(super) fn rejection(&self) -> Option<ClusterRejection> {
        match self {
            Self::Tls(PeerError::OtherIdentity) => Some(ClusterRejection::Identity),
            Self::Tls(_) => Some(ClusterRejection::Auth),
            Self::Malformed(_) | Self::NoGreeting => Some(ClusterRejection::Malformed),
            Self::Refused(HelloRefusal::OtherCluster) => Some(ClusterRejection::Cluster),
            Self::Refused(HelloRefusal::Protocol) => Some(ClusterRejection::Version),
            Self::Displaced | Self::Refused(HelloRefusal::TooMany) => Some(ClusterRejection::Limit),
            Self::Timeout | Self::Silent => Some(ClusterRejection::Timeout),
            Self::Connect(_)
            | Self::Lost(_)
            | Self::Closed
            | Self::Unwritable(_)
            | Self::Refused(HelloRefusal::Myself | HelloRefusal::Other(_))
            | Self::Alias(_)
            | Self::Hairpin => None,
        }
    }
}

/// A stream to a member, and the bytes that were received after its `Hello` message.
pub(super) struct Greeted<S> {
    pub(super) stream: S,
    pub(super) hello: Hello,
    pub(super) unread: Vec<u8>,
}

/// Opens a connection, and sends this member's `Hello` message first.
pub(super) async fn dial(mesh: &Rc<Mesh>, address: SocketAddr) -> Result<Greeted<impl Stream>, GreetingError> {
    let stream = TcpStream::connect(address).await.map_err(GreetingError::Connect)?;
    prepare(&stream).map_err(GreetingError::Connect)?;
    let is_own_address = stream.local_addr()?.ip() == address.ip();
    let connector = tokio_rustls::TlsConnector::from(mesh.tls().client.clone());
    let mut stream = connector.connect(peer_server_name(), stream).await.map_err(tls_error)?;
    let mine = mesh.hello();
    send_message(mesh, &mut stream, &Message::Hello(mine.clone())).await?;
    let (answer, unread) = receive_message(mesh, &mut stream).await?;
    match answer {
        Message::Hello(hello) => {
            agree(mesh, &mine, &hello).map_err(GreetingError::Refused)?;
            if mesh.is_linked(hello.node, Direction::Dialled) {
                return Err(GreetingError::Alias(hello.node));
            }
            Ok(Greeted { stream, hello, unread })
        }
        Message::Refused(HelloRefusal::Myself) if !is_own_address => Err(GreetingError::Hairpin),
        Message::Refused(refusal) => Err(GreetingError::Refused(refusal)),
        _ => Err(GreetingError::NoGreeting),
    }
}

/// Accepts a connection, and sends this member's `Hello` message after the other side's. Calls `on_client_hello` when
/// the other side has begun its TLS handshake.
pub(super) async fn answer(
    mesh: &Rc<Mesh>,
    stream: TcpStream,
    on_client_hello: impl FnOnce(),
) -> Result<Greeted<impl Stream>, GreetingError> {
    prepare(&stream)?;
    let hello = tokio_rustls::LazyConfigAcceptor::new(rustls::server::Acceptor::default(), stream);
    let handshake = tokio::time::timeout(CLIENT_HELLO_TIMEOUT, hello)
        .await
        .map_err(|_| GreetingError::Silent)?
        .map_err(tls_error)?;
    on_client_hello();
    let mut stream = handshake.into_stream(mesh.tls().server.clone()).await.map_err(tls_error)?;
    let (greeting, mut unread) = receive_message(mesh, &mut stream).await?;
    let Message::Hello(hello) = greeting else { return Err(GreetingError::NoGreeting) };
    let mine = mesh.hello();
    let refusal = agree(mesh, &mine, &hello).err().or_else(|| mesh.has_no_room().then_some(HelloRefusal::TooMany));
    match refusal {
        None => {
            send_message(mesh, &mut stream, &Message::Hello(mine)).await?;
            // A peer that is already connected may dial a second address of this member, such as that of a Service. It
            // hangs up when this member's `Hello` shows the duplicate. So a new connection replaces the one in use only
            // after the peer has sent something more on it.
            let is_second = mesh.is_linked(hello.node, Direction::Accepted);
            if is_second && unread.is_empty() && stream.read_buf(&mut unread).await? == 0 {
                return Err(GreetingError::Alias(hello.node));
            }
            Ok(Greeted { stream, hello, unread })
        }
        Some(refusal) => {
            send_message(mesh, &mut stream, &Message::Refused(refusal)).await?;
            // The refusal was sent, so it does not matter whether the other side sees the end of the stream.
            let _ = stream.shutdown().await;
            Err(GreetingError::Refused(refusal))
        }
    }
}

fn agree(mesh: &Mesh, mine: &Hello, theirs: &Hello) -> Result<(), HelloRefusal> {
    match negotiate(mine, theirs) {
        Ok(_) if mesh.is_incompatible(theirs.node) => Err(HelloRefusal::Protocol),
        Ok(_) => Ok(()),
        Err(HelloRefusal::Protocol) => {
            mesh.cannot_read(theirs, &"no protocol version in common");
            Err(HelloRefusal::Protocol)
        }
        Err(refusal) => Err(refusal),
    }
}

fn prepare(stream: &TcpStream) -> io::Result<()> {
    let socket = socket2::SockRef::from(stream);
    socket.set_tcp_nodelay(true)?;
    socket
        .set_tcp_keepalive(&socket2::TcpKeepalive::new().with_time(KEEPALIVE_IDLE).with_interval(KEEPALIVE_INTERVAL))?;
    linux_options::set_user_timeout(&socket, TCP_USER_TIMEOUT)
}

async fn send_message(
    mesh: &Mesh,
    stream: &mut (impl AsyncWrite + Unpin),
    message: &Message,
) -> Result<(), GreetingError> {
    let mut bytes = Vec::new();
    wire::encode(message, &mut bytes)?;
    mesh.metrics().message(MessageDirection::Out, kind(message), bytes.len());
    stream.write_all(&bytes).await?;
    stream.flush().await?;
    Ok(())
}

async fn receive_message(
    mesh: &Mesh,
    stream: &mut (impl AsyncRead + Unpin),
) -> Result<(Message, Vec<u8>), GreetingError> {
    let mut frames = Frames::default();
    loop {
        if let Some((message, bytes)) = frames.next()? {
            mesh.metrics().message(MessageDirection::In, kind(&message), bytes);
            return Ok((message, frames.into_rest()));
        }
        // With TLS 1.3 the side that dialled learns only here that its certificate was refused.
        if frames.fill(stream).await.map_err(tls_error)? == 0 {
            return Err(GreetingError::Closed);
        }
    }
}

fn tls_error(error: io::Error) -> GreetingError {
    match PeerError::of(&error) {
        PeerError::Connection(_) => GreetingError::Lost(error),
        refused => GreetingError::Tls(refused),
    }
}
