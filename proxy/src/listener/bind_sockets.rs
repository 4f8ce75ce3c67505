//! Binds the listeners' sockets before anything else starts, so that an occupied port is a startup error.
//!
//! Clients cannot connect before [`listen`]. A cluster member that has not joined yet refuses them, and they connect to
//! another member.

use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bindproxy_process::dual_stack::tcp_socket;
use thiserror::Error;

use crate::config::Listener;
use crate::net::linux_options;

/// Length of the kernel's queue of connections that wait to be accepted. `net.core.somaxconn` shortens it.
pub(super) const BACKLOG: i32 = 65_535;

/// The maximum number of bytes for one client that the kernel buffers before sending. The default is up to 4 MiB for
/// each client that requests much and reads nothing, and they count towards the container's memory limit.
const UNSENT_BYTES: u32 = 128 * 1024;

const KEEPALIVE_IDLE: Duration = Duration::from_secs(120);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub enum BoundSocket {
    /// A TCP socket and its real address, with the port that the system chose for port 0.
    Tcp(std::net::TcpListener, SocketAddr),
    /// A unix socket and its path.
    Unix(std::os::unix::net::UnixListener, PathBuf),
}

/// The error of a listener that cannot be opened.
#[derive(Debug, Error)]
#[error("{field}: cannot listen on {address}: {cause}{remedy}")]
pub struct BindError {
    field: String,
    address: String,
    cause: io::Error,
    remedy: &'static str,
}

/// Starts listening on the socket of the listener at `index`.
pub fn listen(index: usize, socket: &BoundSocket) -> Result<(), BindError> {
    match socket {
        BoundSocket::Tcp(socket, address) => {
            listen_tcp(socket).map_err(|cause| error(format!("listeners[{index}].address"), address.to_string(), cause))
        }
        BoundSocket::Unix(socket, path) => rustix::net::listen(socket, BACKLOG)
            .map_err(|cause| error(format!("listeners[{index}].socket"), path.display().to_string(), cause.into())),
    }
}

/// Binds the sockets of all listeners. The error names the first one that fails.
pub fn bind_all(listeners: &[Listener]) -> Result<Vec<BoundSocket>, BindError> {
    listeners.iter().enumerate().map(|(index, listener)| bind(index, listener)).collect()
}

fn bind(index: usize, listener: &Listener) -> Result<BoundSocket, BindError> {
    match (&listener.address, &listener.socket) {
        (_, Some(path)) => bind_unix(path, listener.mode.as_deref())
            .map(|socket| BoundSocket::Unix(socket, path.clone()))
            .map_err(|cause| error(format!("listeners[{index}].socket"), path.display().to_string(), cause)),
        (Some(address), None) => bind_address(index, *address),
        (None, None) => Err(error(
            format!("listeners[{index}]"),
            "nothing".to_owned(),
            io::Error::other("neither address nor socket"),
        )),
    }
}

/// Binds the TCP socket of the listener at `index`.
pub(super) fn bind_address(index: usize, address: SocketAddr) -> Result<BoundSocket, BindError> {
    bind_tcp(address)
        .map(|(socket, bound)| BoundSocket::Tcp(socket, bound))
        .map_err(|cause| error(format!("listeners[{index}].address"), address.to_string(), cause))
}

fn error(field: String, address: String, cause: io::Error) -> BindError {
    let remedy = match cause.kind() {
        io::ErrorKind::AddrInUse => "; another process listens there: stop it or choose another one",
        io::ErrorKind::PermissionDenied => {
            "; ports below 1024 need CAP_NET_BIND_SERVICE, and a unix socket needs a writable folder"
        }
        io::ErrorKind::AddrNotAvailable => "; no interface of this machine has that address",
        _ => "",
    };
    BindError { field, address, cause, remedy }
}

fn bind_tcp(address: SocketAddr) -> io::Result<(std::net::TcpListener, SocketAddr)> {
    let (socket, address) = tcp_socket(address)?;
    prepare(&socket)?;
    bind_exclusively(&socket, address)?;
    socket.set_nonblocking(true)?;
    let listener = std::net::TcpListener::from(socket);
    let bound = listener.local_addr()?;
    Ok((listener, bound))
}

/// Binds the port so that no other socket can bind it before this one listens.
///
/// Once a free port was bound with SO_REUSEADDR, Linux lets any other socket with that option bind it too, even after
/// the option was cleared. So the option is used only if connections of an earlier listener still occupy the port, in
/// which case clearing it works.
fn bind_exclusively(socket: &socket2::Socket, address: SocketAddr) -> io::Result<()> {
    socket.set_reuse_address(false)?;
    match socket.bind(&address.into()) {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
            socket.set_reuse_address(true)?;
            socket.bind(&address.into())?;
            socket.set_reuse_address(false)
        }
        bound => bound,
    }
}

/// Without SO_REUSEADDR, listening would fail while connections of an earlier listener exist. Accepted connections
/// inherit the option, and would otherwise keep the next listener from binding the port.
fn listen_tcp(socket: &std::net::TcpListener) -> io::Result<()> {
    let socket = socket2::SockRef::from(socket);
    socket.set_reuse_address(true)?;
    socket.listen(BACKLOG)
}

/// Sets options that accepted connections inherit from the listening socket on Linux (tcp(7)), so that they cost
/// nothing for each connection.
///
/// Keepalive detects clients that vanished, even while they wait for a search that may last for days. Without
/// TCP_NODELAY, Nagle's algorithm would delay answers.
fn prepare(socket: &socket2::Socket) -> io::Result<()> {
    socket.set_tcp_nodelay(true)?;
    linux_options::limit_unsent_bytes(socket, UNSENT_BYTES)?;
    socket.set_tcp_keepalive(&socket2::TcpKeepalive::new().with_time(KEEPALIVE_IDLE).with_interval(KEEPALIVE_INTERVAL))
}

fn bind_unix(path: &Path, mode: Option<&str>) -> io::Result<std::os::unix::net::UnixListener> {
    // Remove the socket file of a crashed process, which would block every later start. If another process accepts
    // connections on it, leave it alone.
    if path.exists() && std::os::unix::net::UnixStream::connect(path).is_err() {
        let kind = std::fs::symlink_metadata(path)?.file_type();
        if std::os::unix::fs::FileTypeExt::is_socket(&kind) {
            std::fs::remove_file(path)?;
        }
    }
    let socket = socket2::Socket::new(socket2::Domain::UNIX, socket2::Type::STREAM, None)?;
    socket.bind(&socket2::SockAddr::unix(path)?)?;
    let listener = std::os::unix::net::UnixListener::from(std::os::fd::OwnedFd::from(socket));
    let mode = mode.and_then(|mode| u32::from_str_radix(mode, 8).ok()).unwrap_or(0o660);
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepted_connections_inherit_the_listeners_socket_options() {
        let (listener, address) = bind_tcp("127.0.0.1:0".parse().unwrap()).unwrap();
        let refused = std::net::TcpStream::connect(address).expect_err("nobody listens yet");
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
        listen_tcp(&listener).unwrap();
        let client = std::net::TcpStream::connect(address).unwrap();
        let accepted = loop {
            match listener.accept() {
                Ok((accepted, _)) => break accepted,
                Err(error) => assert_eq!(error.kind(), io::ErrorKind::WouldBlock),
            }
        };
        let socket = socket2::SockRef::from(&accepted);
        assert!(socket.tcp_nodelay().unwrap() && socket.keepalive().unwrap());
        assert_eq!(socket.tcp_keepalive_time().unwrap(), KEEPALIVE_IDLE);
        assert_eq!(socket.tcp_notsent_lowat().unwrap(), UNSENT_BYTES);
        assert_eq!(socket.tcp_keepalive_interval().unwrap(), KEEPALIVE_INTERVAL);
        assert!(!socket2::SockRef::from(&client).keepalive().unwrap(), "the check could fail");
    }
}
