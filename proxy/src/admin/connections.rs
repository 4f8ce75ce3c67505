//! The connections of the admin port and the status page. Slow, silent or numerous clients must not block the control
//! thread or health checks.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::Router;
use axum::response::Response;
use bindproxy_core::time::ProcessTick;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use rustix::net::RecvFlags;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet, yield_now};
use tokio::time::{sleep, timeout};

use super::auth::{Local, Peer};
use crate::clock::Clock;
use crate::net::descriptors;
use crate::net::stream::Transport;
use crate::refusal::{Client, Denial};
use crate::tls::ServerConfigs;

/// At this number of connections, the oldest idle one is closed for each new one, so that clients cannot block health
/// checks by holding connections open.
const EVICTION_THRESHOLD: usize = 64;
/// A connection counts as idle after this time without a request. A newer one is not closed, because it may be a health
/// probe whose request is still on the way.
const IDLE_AFTER: Duration = Duration::from_secs(1);
/// Time limit for the head of a request, from the start of the connection or the previous answer.
const HEAD_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit from the head of a request to its answer, including the time for the body.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// A connection older than this is closed after its current request.
const MAX_CONNECTION_AGE: Duration = Duration::from_secs(300);
/// Time limit for the last request on a connection that has reached its maximum age.
const LAST_REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Limit for the head of a request. Leaves room for a long name in the query.
const MAX_HEAD_BYTES: usize = 32 * 1024;
/// Pause after a failed accept, for example without a free file descriptor, to avoid a busy loop.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Time limit for HTTP requests that are still in progress at shutdown, after the process has drained its connections.
pub const LAST_ANSWERS: Duration = Duration::from_secs(1);
/// Interval between attempts to make room while no connection is idle.
const EVICTION_RETRY_PAUSE: Duration = Duration::from_millis(10);

/// Marks a response as a refusal, so that it is logged. Holds the reason and the message that the client gets.
#[derive(Clone)]
pub(crate) struct Denied(pub Denial, pub String);

/// An HTTP server of this process.
#[derive(Clone)]
pub(crate) struct Site {
    /// The name in the log.
    pub name: &'static str,
    pub router: Router,
    pub clock: Clock,
    /// Returns the current TLS settings, or `None` for clear text.
    pub tls: Arc<dyn Fn() -> Option<ServerConfigs> + Send + Sync>,
    /// Answers a request that took too long.
    pub too_slow: fn() -> Response,
}

/// Serves a site until `shutdown` completes, then lets requests in progress finish for at most [`LAST_ANSWERS`]. The
/// listener is closed when this returns.
pub(crate) async fn serve(listener: TcpListener, site: Site, shutdown: impl Future) {
    let Site { name, clock, .. } = site;
    let (ending, ended) = watch::channel(());
    let max_connections = descriptors::max_admin_connections();
    let mut connections =
        Connections { eviction_threshold: EVICTION_THRESHOLD.min(max_connections), ..Connections::default() };
    let mut shutdown = pin!(shutdown);
    loop {
        connections.make_room(clock.now());
        let has_room = connections.by_age.len() < max_connections;
        let accepted = tokio::select! {
            _ = &mut shutdown => break,
            accepted = listener.accept(), if has_room => accepted,
            () = sleep(EVICTION_RETRY_PAUSE), if !has_room => continue,
        };
        match accepted {
            // Skip connections that the client has already closed. A burst of clients that gave up leaves many of them
            // in the accept queue, and the kubelet's health probe would have to wait behind them.
            Ok((stream, _)) if has_closed(&stream) => {}
            Ok((stream, peer)) => {
                let last_use = Arc::new(LastUse::new(clock));
                connections.admit(last_use.clone(), connection(stream, peer, site.clone(), last_use, ended.clone()));
                // Lets accepted connections make progress before the next one is accepted.
                yield_now().await;
            }
            Err(fault) => {
                tracing::warn!(site = name, %fault, "cannot accept a connection");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    drop(ending);
    let _ = timeout(LAST_ANSWERS, connections.all_ended()).await;
}

fn has_closed(stream: &TcpStream) -> bool {
    let received = rustix::net::recv(stream, &mut [0_u8; 1], RecvFlags::PEEK | RecvFlags::DONTWAIT);
    matches!(received, Ok((0, _)))
}

/// The time of the last request on a connection.
struct LastUse {
    clock: Clock,
    /// The [`ProcessTick`] of the accept or of the last answer, or else [`REQUEST_IN_PROGRESS`].
    tick: AtomicU64,
}

const REQUEST_IN_PROGRESS: u64 = u64::MAX;

impl LastUse {
    fn new(clock: Clock) -> Self {
        Self { clock, tick: AtomicU64::new(clock.now().0) }
    }

    fn note_request(&self) {
        self.tick.store(REQUEST_IN_PROGRESS, Ordering::Relaxed);
    }

    fn answered(&self) {
        self.tick.store(self.clock.now().0, Ordering::Relaxed);
    }

    fn is_idle(&self, now: ProcessTick) -> bool {
        now.since(ProcessTick(self.tick.load(Ordering::Relaxed))) >= IDLE_AFTER
    }
}

#[derive(Default)]
struct Connections {
    tasks: JoinSet<()>,
    /// Oldest first.
    by_age: VecDeque<(AbortHandle, Arc<LastUse>)>,
    /// The number of connections from which idle ones are closed.
    eviction_threshold: usize,
}

impl Connections {
    /// Closes the oldest idle connections until there is room for a new one.
    fn make_room(&mut self, now: ProcessTick) {
        while self.tasks.try_join_next().is_some() {}
        self.by_age.retain(|(task, _)| !task.is_finished());
        while self.by_age.len() >= self.eviction_threshold
            && let Some(oldest) = self.by_age.iter().position(|(_, last_use)| last_use.is_idle(now))
            && let Some((task, _)) = self.by_age.remove(oldest)
        {
            tracing::debug!(connections = self.eviction_threshold, "closing the oldest idle HTTP connection");
            task.abort();
        }
    }

    fn admit(&mut self, last_use: Arc<LastUse>, connection: impl Future<Output = ()> + Send + 'static) {
        self.by_age.push_back((self.tasks.spawn(connection), last_use));
    }

    async fn all_ended(&mut self) {
        while self.tasks.join_next().await.is_some() {}
    }
}

async fn connection(
    stream: TcpStream,
    peer: SocketAddr,
    site: Site,
    last_use: Arc<LastUse>,
    mut ended: watch::Receiver<()>,
) {
    // Answers are small and written at once. If this fails, they are only some milliseconds slower.
    let _ = stream.set_nodelay(true);
    let Ok(local) = stream.local_addr() else { return };
    let Site { name, router, clock, tls, too_slow } = site;
    let client = move || Client { source: peer.ip().into(), listener: name, now: clock.now() };
    let stream = match tls() {
        None => Transport::Tcp(stream),
        Some(configs) => match timeout(HEAD_TIMEOUT, configs.handshake(stream)).await {
            Ok(Ok(stream)) => Transport::ServerTls(Box::new(stream)),
            Ok(Err(fault)) if fault.kind() == io::ErrorKind::InvalidData => {
                return Denial::PageTls.log(client(), || fault);
            }
            // Not worth a log line: TCP probes disconnect at once, and browsers open connections that they never use.
            Ok(Err(_)) | Err(_) => return,
        },
    };
    let router = TowerToHyperService::new(router);
    let service = service_fn(move |mut request: hyper::Request<Incoming>| {
        request.extensions_mut().insert(Peer(peer));
        request.extensions_mut().insert(Local(local));
        last_use.note_request();
        let (answer, last_use) = (router.call(request), last_use.clone());
        async move {
            let answer = answered(timeout(REQUEST_TIMEOUT, answer).await, too_slow);
            last_use.answered();
            if let Some(Denied(denial, message)) = answer.extensions().get() {
                denial.log(client(), || message);
            }
            Ok::<Response, Infallible>(answer)
        }
    });
    let serving = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT)
        .max_buf_size(MAX_HEAD_BYTES)
        .serve_connection(TokioIo::new(stream), service);
    let mut serving = pin!(serving);
    let fault = tokio::select! {
        done = serving.as_mut() => done.err(),
        _ = ended.changed() => ended_gracefully(serving).await,
        () = sleep(MAX_CONNECTION_AGE) => ended_gracefully(serving).await,
    };
    match fault {
        Some(fault) if fault.is_parse() => Denial::NotHttp.log(client(), || fault),
        Some(fault) => tracing::debug!(site = name, %peer, %fault, "an HTTP connection ended early"),
        None => {}
    }
}

fn answered(
    answer: Result<Result<Response, Infallible>, tokio::time::error::Elapsed>,
    too_slow: fn() -> Response,
) -> Response {
    match answer {
        Ok(Ok(response)) => response,
        Ok(Err(never)) => match never {},
        Err(_) => too_slow(),
    }
}

async fn ended_gracefully<S>(
    mut serving: std::pin::Pin<&mut http1::Connection<TokioIo<Transport>, S>>,
) -> Option<hyper::Error>
where
    S: hyper::service::HttpService<Incoming, ResBody = axum::body::Body>,
    S::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    serving.as_mut().graceful_shutdown();
    timeout(LAST_REQUEST_TIMEOUT, serving).await.ok().and_then(Result::err)
}
