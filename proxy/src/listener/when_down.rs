//! Keeps the port of a listener closed while no directory server can be reached. A client that tries its next server
//! only when a connection is refused would otherwise stay with a proxy that cannot serve it.
//!
//! A Unix socket stays open. It could listen again only with a new file, which would lack the group and the permissions
//! that an administrator has given the old one.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use super::bind_sockets::{self, BindError, BoundSocket};
use crate::config::{Listener, WhenDown};
use crate::directory_server::reachability::Port;
use crate::status::Status;

const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// What a listener does while no directory server can be reached.
pub enum DuringOutage {
    ClosesPort(Reopening),
    /// The socket stays open, but clients that wait for an answer are disconnected.
    Disconnects,
    StaysOpen,
}

/// The information needed to open a port again.
pub struct Reopening {
    index: usize,
    name: Arc<str>,
    address: SocketAddr,
}

impl DuringOutage {
    pub fn of(index: usize, listener: &Listener, socket: &BoundSocket) -> Self {
        if listener.relay.is_some() || listener.when_down.unwrap_or_default() == WhenDown::Answer {
            return Self::StaysOpen;
        }
        match socket {
            BoundSocket::Tcp(_, address) => {
                Self::ClosesPort(Reopening { index, name: listener.name.as_str().into(), address: *address })
            }
            BoundSocket::Unix(..) => Self::Disconnects,
        }
    }
}

impl Reopening {
    /// Waits until a directory server can be reached, and returns a listening socket. The previous socket must be closed
    /// already. The process is unready while the port should be open but is not.
    pub(super) async fn when_up(&self, port: &Port<'_>, status: &Status) -> BoundSocket {
        // Bind the port now, but do not listen yet. Otherwise another process could take it and receive the clients'
        // passwords, or the kernel could give it to an outgoing connection.
        let mut bound = self.bind().ok();
        let listener = &self.name;
        tracing::warn!(%listener, "all directory servers are down, so the listener refuses connections");
        port.stay_closed().await;
        let mut has_logged = false;
        loop {
            match self.listen(bound.take()) {
                Ok(socket) => {
                    status.note_listener_open(listener);
                    tracing::info!(%listener, "the listener accepts connections again");
                    return socket;
                }
                Err(error) => {
                    status.note_listener_lost(listener, error.to_string());
                    if !std::mem::replace(&mut has_logged, true) {
                        tracing::error!(%error, "cannot reopen a listener yet");
                    }
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    fn bind(&self) -> Result<BoundSocket, BindError> {
        bind_sockets::bind_address(self.index, self.address)
    }

    fn listen(&self, bound: Option<BoundSocket>) -> Result<BoundSocket, BindError> {
        let socket = bound.map_or_else(|| self.bind(), Ok)?;
        bind_sockets::listen(self.index, &socket).map(|()| socket)
    }
}
