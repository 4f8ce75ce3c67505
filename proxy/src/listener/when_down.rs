//! Keeps the port of a listener with `whenDown: Refuse` closed while all directory servers are down. A client that
//! tries its next server only when a connection is refused would otherwise stay with a proxy that cannot serve it.

use std::time::Duration;

use super::bind_sockets::{self, BindError, BoundSocket};
use crate::config::{Listener, WhenDown};
use crate::worker::Worker;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);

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
        let refuses = listener.when_down == Some(WhenDown::Refuse);
        refuses.then(|| Self { index, listener: Listener { address, ..listener.clone() } })
    }

    /// Waits until a directory server is up, and returns a listening socket. The previous socket must be closed
    /// already.
    pub(super) async fn when_up(&self, worker: &Worker) -> BoundSocket {
        let listener = &self.listener.name;
        tracing::warn!(%listener, "all directory servers are down, so the listener refuses connections");
        // Bind the port now, but do not listen yet. Otherwise the kernel could give it to an outgoing connection, and
        // the listener could not open again.
        let mut bound = bind_sockets::bind(self.index, &self.listener).ok();
        let mut has_logged = false;
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if are_all_down(worker) {
                continue;
            }
            match self.listen(bound.take()) {
                Ok(socket) => {
                    tracing::info!(%listener, "the listener accepts connections again");
                    return socket;
                }
                Err(_) if std::mem::replace(&mut has_logged, true) => {}
                Err(error) => tracing::error!(%error, "cannot reopen a listener yet"),
            }
        }
    }

    fn listen(&self, bound: Option<BoundSocket>) -> Result<BoundSocket, BindError> {
        let socket = bound.map_or_else(|| bind_sockets::bind(self.index, &self.listener), Ok)?;
        bind_sockets::listen(self.index, &socket).map(|()| socket)
    }
}

pub(super) fn are_all_down(worker: &Worker) -> bool {
    worker.with_settings(|settings| settings.targets.are_all_down())
}
