//! Keeps the port of a listener closed while no directory server can be reached. A client that tries its next server
//! only when a connection is refused would otherwise stay with a proxy that cannot serve it.

use std::time::Duration;

use super::bind_sockets::{self, BindError, BoundSocket};
use crate::config::{Listener, WhenDown};
use crate::upstream::reachability::Port;

const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// What it takes to open a listener again.
pub struct Reopening {
    index: usize,
    listener: Listener,
}

impl Reopening {
    /// Returns `None` for a listener that stays open.
    pub fn of(index: usize, listener: &Listener, socket: &BoundSocket) -> Option<Self> {
        let address = match socket {
            BoundSocket::Tcp(_, address) => Some(*address),
            BoundSocket::Unix(..) => None,
        };
        let refuses = listener.relay.is_none() && listener.when_down.unwrap_or_default() == WhenDown::Refuse;
        refuses.then(|| Self { index, listener: Listener { address, ..listener.clone() } })
    }

    /// Waits until a directory server can be reached, and returns a listening socket. The previous socket must be closed
    /// already.
    pub(super) async fn when_up(&self, port: &Port<'_>) -> BoundSocket {
        // Bind the port now, but do not listen yet. Otherwise another process could take it and receive the clients'
        // passwords, or the kernel could give it to an outgoing connection.
        let mut bound = bind_sockets::bind(self.index, &self.listener).inspect(|it| it.reserve(true)).ok();
        let listener = &self.listener.name;
        tracing::warn!(%listener, "all directory servers are down, so the listener refuses connections");
        port.stay_closed().await;
        let mut has_logged = false;
        loop {
            match self.listen(bound.take()) {
                Ok(socket) => {
                    tracing::info!(%listener, "the listener accepts connections again");
                    return socket;
                }
                Err(_) if std::mem::replace(&mut has_logged, true) => {}
                Err(error) => tracing::error!(%error, "cannot reopen a listener yet"),
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    fn listen(&self, bound: Option<BoundSocket>) -> Result<BoundSocket, BindError> {
        let socket = bound.map_or_else(|| bind_sockets::bind(self.index, &self.listener), Ok)?;
        socket.reserve(false);
        bind_sockets::listen(self.index, &socket).map(|()| socket)
    }
}
