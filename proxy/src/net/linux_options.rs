//! The socket options that are set only on Linux (tcp(7)). Other systems do without them, so that the demo builds there.

#![cfg_attr(not(target_os = "linux"), allow(unused_variables))]

use std::io;
use std::time::Duration;

use socket2::Socket;

/// Ends the connection when its peer has acknowledged nothing for `timeout` (TCP_USER_TIMEOUT).
pub fn set_user_timeout(socket: &Socket, timeout: Duration) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(timeout))?;
    Ok(())
}

/// Limits the bytes that the kernel buffers before it sends them (TCP_NOTSENT_LOWAT).
pub fn limit_unsent_bytes(socket: &Socket, bytes: u32) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    socket.set_tcp_notsent_lowat(bytes)?;
    Ok(())
}
