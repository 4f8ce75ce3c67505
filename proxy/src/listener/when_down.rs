//! Keeps the port of a listener closed while no directory server can be reached. A client that tries its next server
//! only when a connection is refused would otherwise stay with a proxy that cannot serve it.

use std::fs;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, lchown};
use std::time::Duration;

use super::bind_sockets::{self, BindError, BoundSocket};
use crate::config::{Listener, WhenDown};
use crate::directory_server::reachability::Port;

const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// The information needed to open a listener again.
pub struct Reopening {
    index: usize,
    listener: Listener,
}

impl Reopening {
    /// Returns `None` for a listener that stays open while the directory is down.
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
        let mut bound = self.bind().inspect(|it| it.reserve(true)).ok();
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

    /// A Unix socket needs a new file. It keeps the group and the mode of the old one, which a service manager may have set
    /// after the start.
    fn bind(&self) -> Result<BoundSocket, BindError> {
        let old_file = self.listener.socket.as_ref().and_then(|path| Some((path, fs::symlink_metadata(path).ok()?)));
        let socket = bind_sockets::bind(self.index, &self.listener)?;
        if let Some((path, old)) = old_file.filter(|(_, old)| old.file_type().is_socket())
            && let Err(error) =
                lchown(path, None, Some(old.gid())).and_then(|()| fs::set_permissions(path, old.permissions()))
        {
            tracing::warn!(listener = %self.listener.name, %error, "cannot restore the group and the mode of the socket");
        }
        Ok(socket)
    }

    fn listen(&self, bound: Option<BoundSocket>) -> Result<BoundSocket, BindError> {
        let socket = bound.map_or_else(|| self.bind(), Ok)?;
        socket.reserve(false);
        bind_sockets::listen(self.index, &socket).map(|()| socket)
    }
}
