//! Accepts clients: binds the sockets, limits the number of connections, reads the PROXY header, completes the TLS
//! handshake and starts a session.

pub(crate) mod accept;
pub(crate) mod admission;
pub(crate) mod bind_sockets;
pub(crate) mod handshake;
pub(crate) mod when_down;
