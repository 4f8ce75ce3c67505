//! Starts the proxy: binds the sockets, starts the workers, the control thread and the cluster, and wires all of them
//! together.

mod admission;
mod control;
mod discovery;
mod drain;
mod drain_times;
mod listeners;
mod member_watch;
mod new_servers;
mod reload;
pub(crate) mod reload_socket;
pub mod run;
#[cfg(test)]
mod simulation;
pub mod state_file;
mod status_page;
mod systemd;
mod upkeep;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::thread::JoinHandle;

use arc_swap::ArcSwap;
use bindproxy_core::search_cache::update::SearchUpdate;
use bindproxy_core::store::sprays::Sprays;
use bindproxy_core::store::{BindCache, HashKey, PurgeCause, Release, Restorable, Role, StoreEffect};
use bindproxy_process::http_port;
use bindproxy_process::http_port::AdminError;
use bindproxy_process::logging::LogHandle;
use thiserror::Error;
use tokio::sync::{mpsc, oneshot};

use crate::admin::answers;
use crate::clock::Clock;
use crate::cluster;
use crate::cluster::clock::ClusterClock;
use crate::cluster::mesh::{Host, Process};
use crate::cluster::peers::Awaited;
use crate::cluster::roster::Peer;
use crate::cluster::start::{Bound, ClusterError};
use crate::cluster::waiter::Waiter;
use crate::config::Loaded;
use crate::gate::{ServiceAccountCoordinator, Urgency};
use crate::listener::bind_sockets::{self, BindError, BoundSocket};
use crate::metrics::Metrics;
use crate::net::event_loop;
use crate::relay::{RelayError, Relays};
use crate::server::control::Control;
use crate::server::listeners::{Opening, addresses_of, open_listeners, shown_addresses};
use crate::server::member_watch::MemberWatch;
use crate::server::reload::Reloader;
use crate::server::state_file::StateFile;
use crate::upstream::discover::endpoints::TargetError;
use crate::worker::settings::{self, Settings};
use crate::worker::{Order, Shared, Worker, WorkerHandle};

/// A running proxy.
pub struct Server {
    pub shared: Arc<Shared>,
    pub reloader: Arc<Reloader>,
    addresses: Vec<(String, SocketAddr)>,
    admin_address: SocketAddr,
    page_address: Option<SocketAddr>,
    sockets: Vec<PathBuf>,
    workers: Vec<JoinHandle<()>>,
    control_thread: JoinHandle<()>,
    cluster_thread: Option<JoinHandle<()>>,
    cluster_address: Option<SocketAddr>,
    stop_control: Option<oneshot::Sender<()>>,
}

#[derive(Debug, Error)]
pub enum StartError {
    #[error(transparent)]
    Bind(#[from] BindError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error(transparent)]
    Settings(#[from] TargetError),
    #[error(transparent)]
    Relay(#[from] RelayError),
    #[error("cannot start a thread: {0}")]
    Thread(#[from] std::io::Error),
    #[error("no random key: {0}")]
    Random(String),
}

impl Server {
    /// Starts a proxy with `workers` event loops.
    pub fn start(loaded: &Loaded, workers: usize, log: Option<LogHandle>) -> Result<Self, StartError> {
        let listeners = bind_sockets::bind_all(&loaded.config.listeners)?;
        let admin_socket = http_port::listen("admin.address", loaded.config.admin.address)?;
        let status_page = loaded.config.status_page.as_ref();
        let page_socket = status_page.map(|page| http_port::listen("statusPage.address", page.address)).transpose()?;
        let admin_address = admin_socket.local_addr()?;
        let page_address = page_socket.as_ref().map(std::net::TcpListener::local_addr).transpose()?;
        let membership = cluster::start::bind(loaded)?;
        let listener_names: Vec<_> = loaded.config.listeners.iter().map(|listener| listener.name.clone()).collect();
        let upstream_names: Vec<_> = loaded.config.upstreams.iter().map(|upstream| upstream.name.clone()).collect();
        let metrics = Metrics::new(&listener_names, &upstream_names);
        let random_key = random_key()?;
        let first = Settings::build(loaded, &metrics, None)?;
        let relays = Arc::new(Relays::build(loaded, &metrics)?);
        let cache = BindCache::new(loaded.config.cache.max_entries, settings::policy(loaded, &random_key));
        let clock = Clock::start();
        let first = discovery::at_start(first, clock)?;
        let shared = Shared::new(clock, cache, ClusterClock::seeded(clock), metrics, workers);
        coordinate_service_account(&first, &shared);
        shared.configure_searches(&loaded.config, &settings::policy(loaded, &random_key).keys);
        shared.gate.sprays().configure(&loaded.config);
        let role = if membership.is_some() { Role::Member } else { Role::Single };
        let member_watch = MemberWatch::open(&shared, &loaded.config);
        let (state_file, saved) =
            StateFile::open(&loaded.config.cache, role, shared.gate.clone(), shared.status.clone());
        let settings = Arc::new(ArcSwap::from(first));
        let reloader =
            Arc::new(Reloader::new(shared.clone(), settings.clone(), relays.clone(), random_key, log, loaded));
        let addresses = addresses_of(&listeners, &loaded.config.listeners);
        let sockets = listeners
            .iter()
            .filter_map(|socket| match socket {
                BoundSocket::Unix(_, path) => Some(path.clone()),
                BoundSocket::Tcp(..) => None,
            })
            .collect();
        let workers = start_workers(&shared, &settings, workers)?;
        // Stops the workers if a later step of the startup fails.
        let stop = |_: &StartError| shared.order_all(&Order::Stop);
        let (stop_control, stopped) = oneshot::channel();
        let shown = shown_addresses(&loaded.config.listeners, &addresses);
        let cluster_address = membership.as_ref().map(|bound| bound.address);
        let cluster_thread = match membership {
            Some(bound) => {
                Some(join_cluster(&shared, bound, loaded, saved).map_err(StartError::from).inspect_err(stop)?)
            }
            None => None,
        };
        let opening = Opening { sockets: listeners, listeners: loaded.config.listeners.clone(), relays };
        let opening = if cluster_thread.is_some() {
            // The control thread opens the listeners once the process has joined the cluster.
            Some(opening)
        } else {
            open_listeners(&shared, opening).map_err(StartError::from).inspect_err(stop)?;
            None
        };
        let control = Control {
            shared: shared.clone(),
            settings,
            reloader: reloader.clone(),
            state_file,
            member_watch,
            admin_socket,
            page_socket,
            addresses: shown,
            opening,
            stopped,
        };
        let control = event_loop::spawn("control", || control.run());
        let control_thread = control.map_err(StartError::from).inspect_err(stop)?;
        Ok(Self {
            shared,
            reloader,
            addresses,
            admin_address,
            page_address,
            sockets,
            workers,
            control_thread,
            cluster_thread,
            cluster_address,
            stop_control: Some(stop_control),
        })
    }

    /// Returns the address of the cluster port, or `None` without a cluster.
    pub fn cluster_address(&self) -> Option<SocketAddr> {
        self.cluster_address
    }

    /// Returns the name and bound address of each TCP listener. A configured port 0 is replaced by the real one.
    pub fn addresses(&self) -> &[(String, SocketAddr)] {
        &self.addresses
    }

    pub fn page_address(&self) -> Option<SocketAddr> {
        self.page_address
    }

    pub fn admin_address(&self) -> SocketAddr {
        self.admin_address
    }
}

/// Lets the members of the cluster try the service account's password one after the other. If it is wrong and all tried
/// it at once, they could lock that account.
fn coordinate_service_account(settings: &Settings, shared: &Shared) {
    if let Some(service_account) = &settings.targets.service_account {
        service_account.coordinate(Arc::new(ServiceAccountCoordinator(shared.gate.clone())));
    }
}

fn random_key() -> Result<HashKey, StartError> {
    let mut bytes = [0_u8; 32];
    rand::TryRng::try_fill_bytes(&mut rand::rngs::SysRng, &mut bytes)
        .map_err(|error| StartError::Random(error.to_string()))?;
    Ok(HashKey::from_bytes(bytes))
}

/// Starts the cluster's thread, whose port is bound already.
fn join_cluster(
    shared: &Arc<Shared>,
    bound: Bound,
    loaded: &Loaded,
    saved: Vec<Restorable>,
) -> Result<JoinHandle<()>, ClusterError> {
    let (cluster, thread) = cluster::start::start(cluster_process(shared), &shared.status, bound, loaded, saved)?;
    shared.gate.join(cluster);
    Ok(thread)
}

fn cluster_process(shared: &Arc<Shared>) -> Process {
    Process {
        cache: shared.gate.cache().clone(),
        clock: shared.clock,
        time: shared.gate.time().clone(),
        metrics: shared.metrics.clone(),
        overview: shared.overview.clone(),
        host: Box::new(ClusterHost(shared.clone())),
    }
}

struct ClusterHost(Arc<Shared>);

impl Host for ClusterHost {
    fn release(&self, released: Vec<(Waiter, Release)>) {
        self.0.gate.release(released);
    }

    fn learned(&self, effects: &[StoreEffect]) {
        self.0.gate.on_peer_update(effects);
        if effects
            .iter()
            .any(|effect| matches!(effect, StoreEffect::Purged { name: None, cause: PurgeCause::Flush, .. }))
        {
            self.0.gate.sprays().with(Sprays::forget_passwords);
        }
    }

    fn refreshed(&self) {
        self.0.gate.unsaved().note(Urgency::Refresh);
    }

    fn searches(&self, update: &SearchUpdate) {
        self.0.searches.on_peer_update(update);
    }

    fn members_changed(&self, peers: &[Peer]) {
        self.0.statistics.note_members(peers);
    }

    fn answer(&self, query: &[u8]) -> Vec<u8> {
        self.0.statistics.answer(query).unwrap_or_else(|| answers::answer_member(&self.0, query))
    }

    fn answer_later(&self, query: &[u8]) -> Option<Awaited<'static, Vec<u8>>> {
        answers::answer_member_later(&self.0, query)
    }
}

fn start_workers(
    shared: &Arc<Shared>,
    settings: &Arc<ArcSwap<Settings>>,
    workers: usize,
) -> Result<Vec<JoinHandle<()>>, StartError> {
    let mut handles = Vec::with_capacity(workers);
    let mut inboxes = Vec::with_capacity(workers);
    for _ in 0..workers {
        let (sender, inbox) = mpsc::unbounded_channel();
        handles.push(WorkerHandle { inbox: sender, sessions: Arc::new(AtomicU32::new(0)) });
        inboxes.push(inbox);
    }
    let loads: Vec<_> = handles.iter().map(|handle| handle.sessions.clone()).collect();
    // Cannot fail: this function runs once for each `Shared`.
    let _ = shared.workers.set(handles);
    let mut threads = Vec::with_capacity(workers);
    for (id, (inbox, load)) in inboxes.into_iter().zip(loads).enumerate() {
        let (shared, settings) = (shared.clone(), settings.load_full());
        let run = move || async move { Worker::new(id, shared, settings, load).run(inbox).await };
        threads.push(event_loop::spawn(&format!("core-{id}"), run)?);
    }
    Ok(threads)
}
