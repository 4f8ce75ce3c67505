//! State shared by the acceptor, the connections and the handle, and the messages between them.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use thiserror::Error;
use tokio::sync::{oneshot, watch};

use crate::answer::Directory;
use crate::script::Script;

/// The directory could not be started.
#[derive(Debug, Error)]
pub enum StartError {
    #[error("cannot listen on {address}")]
    Listen { address: SocketAddr, source: io::Error },
    #[error("cannot listen on the unix socket {}", path.display())]
    Socket { path: PathBuf, source: io::Error },
    #[error("an LDAPS listener needs a TLS configuration")]
    NoTls,
    #[error("cannot start a thread for the directory")]
    Thread(#[source] io::Error),
    #[error("the directory has stopped")]
    Stopped,
}

pub(crate) struct Shared {
    pub(crate) directory: Mutex<Directory>,
    pub(crate) script: Mutex<Script>,
    pub(crate) script_changed: watch::Sender<()>,
    pub(crate) tls: Option<Arc<rustls::ServerConfig>>,
    /// The start of the embedded directory, from which its own clock counts.
    started: Instant,
    advanced_ms: AtomicU64,
}

impl Shared {
    #[expect(clippy::disallowed_methods, reason = "the directory's one look at the clock")]
    pub(crate) fn new(directory: Directory, tls: Option<Arc<rustls::ServerConfig>>) -> Self {
        Self {
            directory: Mutex::new(directory),
            script: Mutex::new(Script::default()),
            script_changed: watch::Sender::new(()),
            tls,
            started: Instant::now(),
            advanced_ms: AtomicU64::new(0),
        }
    }

    /// Returns the time since the directory started, with every [`Shared::advance`] added.
    pub(crate) fn now(&self) -> Duration {
        self.started.elapsed() + Duration::from_millis(self.advanced_ms.load(Ordering::Relaxed))
    }

    pub(crate) fn advance(&self, by: Duration) {
        let millis = u64::try_from(by.as_millis()).unwrap_or(u64::MAX);
        self.advanced_ms.fetch_add(millis, Ordering::Relaxed);
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Addresses {
    pub(crate) plain: SocketAddr,
    pub(crate) ldaps: Option<SocketAddr>,
    pub(crate) socket: Option<PathBuf>,
}

/// An unsolicited event for every open connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Announcement {
    /// Sends a Notice of Disconnection with this result code, then closes the connection.
    Notice(u32),
    Close,
    Reset,
    /// Sends these bytes.
    Say(Vec<u8>),
}

pub(crate) enum Command {
    /// Stops listening. Open connections stay.
    Refuse(oneshot::Sender<()>),
    /// Listens again on the same addresses.
    Accept(oneshot::Sender<Result<(), StartError>>),
    /// Closes every connection without a notice.
    Drop(oneshot::Sender<()>),
    Stop(oneshot::Sender<()>),
}
