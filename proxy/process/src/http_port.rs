//! Opens the port of an HTTP server.

use std::net::{SocketAddr, TcpListener};

use crate::dual_stack::tcp_socket;

/// Length of the kernel's queue of connections that wait to be accepted. When it is full, the kernel drops a health
/// probe's SYN, and the retry after one second comes too late.
const BACKLOG: i32 = 4_096;

#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// `field` is the configuration option that sets the address.
    #[error("{field}: cannot listen on {address}: {source}; {}", remedy(source))]
    Listen { field: &'static str, address: SocketAddr, source: std::io::Error },
}

/// Listens on an address for HTTP. `field` is the option that sets the address, and is named in the error.
pub fn listen(field: &'static str, address: SocketAddr) -> Result<TcpListener, AdminError> {
    try_listen(address).map_err(|source| AdminError::Listen { field, address, source })
}

fn try_listen(address: SocketAddr) -> std::io::Result<TcpListener> {
    let (socket, address) = tcp_socket(address)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    socket.set_nonblocking(true)?;
    Ok(socket.into())
}

fn remedy(fault: &std::io::Error) -> &'static str {
    match fault.kind() {
        std::io::ErrorKind::AddrInUse => "stop the process that is using this port, or choose another port",
        std::io::ErrorKind::AddrNotAvailable => "use an address of this host, or 0.0.0.0 or [::] for all of them",
        std::io::ErrorKind::PermissionDenied => "use a port above 1023, or give the process CAP_NET_BIND_SERVICE",
        _ => "use another address",
    }
}
