//! Starts the status page, and lets it sign people in through the sessions of this process.

use std::io;
use std::net::{IpAddr, TcpListener};
use std::os::unix;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use arc_swap::ArcSwap;
use tokio::net::UnixStream;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::admin::AdminApi;
use crate::config::{CacheMode, ListenerTls, WhenDown};
use crate::listener::admission::{Admission, AdmissionLimits};
use crate::listener::handshake::{self, Accepted, AcceptedSocket};
use crate::session::listener::ListenerContext;
use crate::status_page::StatusPage;
use crate::worker::settings::Settings;
use crate::worker::{Message, Shared};

/// The listener name under which the status page's LDAP sessions appear in metrics and logs.
const NAME: &str = "status-page";

/// A running status page. It ends when `_stop` is dropped.
pub(super) struct Running {
    _stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl Running {
    /// Waits for requests in progress, for a limited time.
    pub(super) async fn end(self) {
        let Self { _stop: stop, task } = self;
        drop(stop);
        // A panic was reported already.
        let _ = task.await;
    }
}

pub(super) fn start(
    socket: TcpListener,
    shared: Arc<Shared>,
    settings: Arc<ArcSwap<Settings>>,
    api: Arc<dyn AdminApi>,
) -> io::Result<Running> {
    let socket = tokio::net::TcpListener::from_std(socket)?;
    let (stop, stopped) = oneshot::channel();
    let connect = Box::new(connector(shared.clone(), settings.clone()));
    let page = StatusPage { api, shared, settings, connect };
    Ok(Running { _stop: stop, task: tokio::spawn(page.serve(socket, stopped)) })
}

/// Returns a function that opens a connection to a new session, for a client with the given address.
fn connector(shared: Arc<Shared>, settings: Arc<ArcSwap<Settings>>) -> impl Fn(IpAddr) -> io::Result<UnixStream> {
    let admission = Admission::default();
    let listener = Arc::new(ListenerContext {
        name: NAME.into(),
        position: None,
        tls: ListenerTls::Disabled,
        require_tls: false,
        proxy_protocol: None,
        relay: None,
        // Enforce even while the other listeners are in shadow mode, so that an incorrect password that is repeated on
        // the page costs only one failure at the directory.
        cache_mode: Some(CacheMode::Enforce),
        // The page tells its visitor why the login has failed.
        when_down: WhenDown::Answer,
        metrics: shared.metrics.listener(NAME),
    });
    move |address| {
        let admitted = admission.admit(AdmissionLimits::of(&settings.load())).ok_or(io::ErrorKind::ResourceBusy)?;
        let workers = shared.workers.get().into_iter().flatten();
        let worker = workers.min_by_key(|worker| worker.sessions.load(Ordering::Relaxed));
        let worker = worker.ok_or(io::ErrorKind::NotConnected)?;
        let (client, session) = unix::net::UnixStream::pair()?;
        client.set_nonblocking(true)?;
        session.set_nonblocking(true)?;
        let socket = AcceptedSocket::Unix(session, Some(address));
        let accepted = Accepted { socket, listener: listener.clone(), admitted };
        worker.sessions.fetch_add(1, Ordering::Relaxed);
        // If the worker has ended, the job is dropped, which closes the connection.
        let _ = worker.inbox.send(Message::Job(Box::new(move |worker| handshake::start(worker, accepted))));
        UnixStream::from_std(client)
    }
}
