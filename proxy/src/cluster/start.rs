//! Starts the cluster's part of a process: a thread of its own, so that a bind never waits for a slow peer.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::thread::JoinHandle;
use std::time::Duration;

use bindproxy_core::cluster::event::NodeEvent;
use bindproxy_core::cluster::message::{KeyId, KeyIds, NodeId};
use bindproxy_core::cluster::node::NodeSettings;
use bindproxy_core::store::{BindCache, Origin, Restorable};
use bindproxy_help_desk::api::ClusterReport;
use bindproxy_process::dual_stack::tcp_socket;
use bindproxy_process::environment;
use rand::Rng as _;
use thiserror::Error;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::handle::{ClusterHandle, Input};
use super::mesh::discovery::{self, PeerSource};
use super::mesh::{Mesh, Process, accept};
use super::overview::{INVITED_MEMBERS_FILE, Oversight, Overview, SavedMembers};
use super::waiter::Waiter;
use crate::config::{Cluster, Coordination, Loaded, Peers};
use crate::net::event_loop;
use crate::status::{Heartbeat, Status};
use crate::tls::PeerTls;

/// The maximum number of inputs that the cluster's thread processes in one batch. The gossip from a batch is sent in
/// one message.
const MAX_INPUTS_PER_BATCH: usize = 1_023;
/// The maximum number of connection events that wait for the cluster's state machine. At this limit, reading from the
/// connections pauses.
const MAX_QUEUED_EVENTS: usize = 256;
/// The interval at which the timers of the cluster's state machine are checked.
const TICK_INTERVAL: Duration = Duration::from_millis(500);
/// Connections of members that the kernel completes before they are accepted.
const LISTEN_BACKLOG: i32 = 1_024;
/// A member that has permitted another to forward a bind revokes that permission (the lease) this long after the
/// request must have ended.
const LEASE_GRACE: Duration = Duration::from_secs(5);

/// The process could not join a cluster. Nothing is left running.
#[derive(Debug, Error)]
pub enum ClusterError {
    #[error("cluster.address: cannot listen on {0}: {1}; choose an address of this machine and a port that is free")]
    Listen(SocketAddr, std::io::Error),
    /// The loader refuses such a configuration, so this does not happen.
    #[error("cluster: {0}")]
    Configuration(&'static str),
    #[error("cannot start the cluster's thread: {0}")]
    Thread(std::io::Error),
}

/// The bound cluster port. Its connections are not accepted yet.
pub struct Bound {
    listener: std::net::TcpListener,
    settings: Cluster,
    tls: PeerTls,
    places: Vec<PeerSource>,
    /// The address for other members. If port 0 is configured, it has the port that was assigned.
    pub address: SocketAddr,
}

/// Binds the cluster port, if one is configured.
pub fn bind(loaded: &Loaded) -> Result<Option<Bound>, ClusterError> {
    let Some(settings) = loaded.config.cluster.clone() else { return Ok(None) };
    let tls = loaded.material.cluster.clone().ok_or(ClusterError::Configuration("no certificate was loaded"))?;
    let peers = settings.peers().ok_or(ClusterError::Configuration("discovery has none of its fields"))?;
    let (listener, address) =
        listen(settings.address).map_err(|cause| ClusterError::Listen(settings.address, cause))?;
    let mut places = places(peers);
    places.extend(loaded.overrides.peers_service.clone().map(|host| PeerSource::AnyMember(host, address.port())));
    Ok(Some(Bound { listener, tls, places, address, settings }))
}

fn listen(address: SocketAddr) -> std::io::Result<(std::net::TcpListener, SocketAddr)> {
    let (socket, address) = tcp_socket(address)?;
    socket.bind(&address.into())?;
    socket.listen(LISTEN_BACKLOG)?;
    socket.set_nonblocking(true)?;
    let listener = std::net::TcpListener::from(socket);
    let bound = listener.local_addr()?;
    Ok((listener, bound))
}

fn places(peers: Peers) -> Vec<PeerSource> {
    match peers {
        Peers::Dns { name, port } => vec![PeerSource::host(&name, port)],
        Peers::Srv { name } => vec![PeerSource::Service(name)],
        Peers::Static(members) => members.iter().map(|member| PeerSource::host(&member.host, member.port)).collect(),
    }
}

/// How a member presents itself to the others.
pub(super) struct Identity {
    pub(super) cluster: String,
    pub(super) name: String,
    pub(super) port: u16,
    pub(super) coordination: Coordination,
    pub(super) tls: PeerTls,
}

/// A member that has not been moved to its event loop yet.
pub(super) struct Start {
    process: Process,
    handle: Arc<ClusterHandle>,
    inputs: mpsc::UnboundedReceiver<Input>,
    node: NodeSettings,
    greeting_timeout: Duration,
    heartbeat: Heartbeat,
}

impl Start {
    pub(super) fn new(process: Process, status: &Status, identity: Identity, loaded: &Loaded) -> Self {
        let Identity { cluster, name, port, coordination, tls } = identity;
        let report = ClusterReport {
            name: cluster.clone(),
            node: name.clone(),
            joined: false,
            members: Vec::new(),
            missing: Vec::new(),
        };
        // Every start gets a new random node ID, so peers never confuse it with the previous run.
        let node = NodeId(crate::random::rng().next_u64());
        let (handle, inputs) = ClusterHandle::new(node, coordination, tls, report, process.metrics.cluster().clone());
        process.cache.set_origin(Origin::new(node.0));
        let lease_life = loaded.config.upstream_policy.bind_limit() + LEASE_GRACE;
        Self {
            handle,
            inputs,
            node: NodeSettings { cluster, node, name, port, keys: key_ids(&process.cache), lease_life },
            greeting_timeout: loaded.config.limits.handshake_timeout_seconds.duration(),
            heartbeat: status.heartbeat("cluster", process.clock.now()),
            process,
        }
    }

    /// Returns the member's state, and the future that feeds its state machine until [`ClusterHandle::stop`].
    pub(super) fn into_mesh(self) -> (Rc<Mesh>, impl Future<Output = ()>) {
        let Self { process, handle, inputs, node, greeting_timeout, heartbeat } = self;
        let (events, event_queue) = mpsc::channel(MAX_QUEUED_EVENTS);
        let mesh = Mesh::new(process, handle, node, greeting_timeout, events);
        (mesh.clone(), feed(mesh, inputs, event_queue, heartbeat))
    }
}

/// Starts the cluster's thread, which runs until [`ClusterHandle::stop`].
pub fn start(
    process: Process,
    status: &Status,
    bound: Bound,
    loaded: &Loaded,
    state_files: Vec<Restorable>,
) -> Result<(Arc<ClusterHandle>, JoinHandle<()>), ClusterError> {
    let Bound { listener, settings, tls, places, address } = bound;
    let name = settings.effective_node_name();
    start_overview(&process.overview, &settings, loaded, &places);
    tracing::info!(cluster = %settings.name, node = %name, %address, "joining the cluster");
    let identity =
        Identity { cluster: settings.name, name, port: address.port(), coordination: settings.coordination, tls };
    let start = Start::new(process, status, identity, loaded);
    let handle = start.handle.clone();
    let thread = event_loop::spawn("cluster", || run(start, listener, places, state_files));
    Ok((handle, thread.map_err(ClusterError::Thread)?))
}

fn start_overview(overview: &Overview, settings: &Cluster, loaded: &Loaded, places: &[PeerSource]) {
    let oversight = oversight(loaded);
    let listed = places.iter().filter(|_| oversight == Oversight::PresenceAndSettings).filter_map(PeerSource::entry);
    overview.start(settings.effective_node_name(), oversight, listed);
    let invited = loaded.layers.file_of("cluster.name").map(|file| file.with_file_name(INVITED_MEMBERS_FILE));
    for path in SavedMembers::path(&loaded.config).into_iter().chain(invited) {
        overview.merge(SavedMembers::read(&path, settings).map(SavedMembers::into_members).unwrap_or_default());
    }
}

fn oversight(loaded: &Loaded) -> Oversight {
    match loaded.config.cluster.as_ref().and_then(Cluster::peers) {
        // The operator sets the `peers_service` option on all its pods, so it shows that the operator manages this one.
        _ if loaded.overrides.peers_service.is_some() => Oversight::Nothing,
        // A pod can come and go before a cached DNS answer has ever listed it, and its replacement has another name and
        // address. Every rollout would leave missing members behind, and make `flush` fail.
        Some(Peers::Static(_)) if environment::is_pod() => Oversight::Settings,
        Some(Peers::Static(_)) => Oversight::PresenceAndSettings,
        Some(Peers::Dns { .. } | Peers::Srv { .. }) => Oversight::Settings,
        None => Oversight::Nothing,
    }
}

async fn run(start: Start, listener: std::net::TcpListener, places: Vec<PeerSource>, state_files: Vec<Restorable>) {
    let listener = match TcpListener::from_std(listener) {
        Ok(listener) => listener,
        Err(error) => return tracing::error!(%error, "cannot serve the cluster port"),
    };
    let (mesh, work) = start.into_mesh();
    for file in state_files {
        mesh.node.borrow_mut().restore_when_joined(file);
    }
    tokio::task::spawn_local(accept::run(mesh.clone(), listener));
    tokio::task::spawn_local(discovery::run(mesh.clone(), places));
    tokio::task::spawn_local(discovery::dial_when_due(mesh));
    work.await;
}

async fn feed(
    mesh: Rc<Mesh>,
    mut inputs: mpsc::UnboundedReceiver<Input>,
    mut event_queue: mpsc::Receiver<NodeEvent>,
    heartbeat: Heartbeat,
) {
    let mut beat = tokio::time::interval(TICK_INTERVAL);
    beat.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let (mut input_batch, mut event_batch) =
        (Vec::with_capacity(MAX_INPUTS_PER_BATCH), Vec::with_capacity(MAX_QUEUED_EVENTS));
    for round in (0..3).cycle() {
        // The three sources take turns at being first, so that a flood from one cannot starve the others. A random
        // order would keep a simulation from replaying exactly.
        let poll = |source, cx: &mut Context<'_>| match source {
            0 => inputs.poll_recv_many(cx, &mut input_batch, MAX_INPUTS_PER_BATCH).map(Work::Inputs),
            1 => event_queue.poll_recv_many(cx, &mut event_batch, MAX_QUEUED_EVENTS).map(|_| Work::Events),
            _ => beat.poll_tick(cx).map(|_| Work::Tick),
        };
        match first_ready(round, poll).await {
            Work::Inputs(count) => {
                if count == 0 || !input_batch.drain(..).all(|input| mesh.take(input)) {
                    return;
                }
            }
            Work::Events => event_batch.drain(..).for_each(|event| mesh.handle(event)),
            Work::Tick => {
                heartbeat.beat(mesh.process_now());
                mesh.check_deadlines();
                mesh.handle(NodeEvent::Ticked);
            }
        }
        if mesh.handle.take_overrun() {
            mesh.handle(NodeEvent::QueueOverflowed);
        }
        mesh.flush();
    }
}

enum Work {
    Inputs(usize),
    Events,
    Tick,
}

async fn first_ready(first: u8, mut poll: impl FnMut(u8, &mut Context<'_>) -> Poll<Work>) -> Work {
    poll_fn(|cx| (first..first + 3).map(|source| poll(source % 3, cx)).find(Poll::is_ready).unwrap_or(Poll::Pending))
        .await
}

/// Returns the hashing keys in use.
pub fn key_ids(cache: &BindCache<Waiter>) -> KeyIds {
    let (current, previous) = cache.hasher().key_ids();
    KeyIds { current: KeyId(current), previous: previous.map(KeyId) }
}
