//! One event loop with its sessions, its idle upstream connections and its buffers.
//!
//! On the path of a bind, workers share only the negative cache, the metrics and the permits that limit upstream
//! connections. A session never leaves its worker, so nothing here needs a lock.

pub mod applications;
pub(crate) mod request_budget;
pub(crate) mod retirement;
pub(crate) mod sessions;
pub mod settings;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bindproxy_core::search_cache::rule_set::RuleSet;
use bindproxy_core::search_cache::update::SearchUpdate;
use bindproxy_core::store::{BindCache, Keys, NameHashCache};
use bindproxy_core::time::{ProcessTick, Tick};
use rand::RngExt as _;
use tokio::sync::{Notify, mpsc};

use self::request_budget::{LOGGED_IN_BYTES, RequestBudget, UNAUTHENTICATED_BYTES};
use self::retirement::Retirement;
use self::sessions::SessionTable;
use self::settings::{CLOCKS_APART, Settings};
use crate::access_log::Recorder;
use crate::access_log::queue::Queues;
use crate::bypass::Bypass;
use crate::clock::Clock;
use crate::cluster::clock::ClusterClock;
use crate::cluster::overview::{self, Overview};
use crate::cluster::peers::Peers as _;
use crate::cluster::waiter::Waiter;
use crate::config::Config;
use crate::directory_server::connection::connect::Dialer;
use crate::gate::Gate;
use crate::metrics::Metrics;
use crate::saves::Saves;
use crate::search_cache::{SearchCache, Surroundings};
use crate::spent_tokens::SpentTokens;
use crate::statistics::Statistics;
use crate::status::{Heartbeat, Status};
use crate::tls::HandshakeScheduler;
use crate::upstream::groups::Groups;
use crate::upstream::pool::{Pool, ReclaimRequest};
use crate::upstream::safety::Circumstances;
use crate::upstream::silence::Probes;

/// Size of the read buffer in bytes. It also limits how much of an answer one pass forwards.
pub const READ_BYTES: usize = 64 * 1024;
/// Interval between checks of idle sessions and connections.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// The state that all workers share.
pub struct Shared {
    /// The clock of this process, for timers, heartbeats and pools.
    pub clock: Clock,
    pub gate: Arc<Gate>,
    pub(crate) statistics: Arc<Statistics>,
    pub searches: Arc<SearchCache>,
    pub metrics: Arc<Metrics>,
    pub status: Arc<Status>,
    pub dialer: Arc<Dialer>,
    pub(crate) probes: Arc<Probes>,
    pub retirement: Retirement,
    pub bypass: Bypass,
    pub spent_tokens: SpentTokens,
    pub saves: Saves,
    pub overview: Arc<Overview>,
    pub(crate) access_log: Arc<Queues>,
    pub(crate) logged_in_requests: Arc<RequestBudget>,
    pub(crate) unauthenticated_requests: Arc<RequestBudget>,
    /// The number of listeners that are still open. Clients may wait in their accept queues, and no worker counts those
    /// as sessions yet.
    pub(crate) open_listeners: AtomicU32,
    /// Set once, when all workers have been created.
    pub workers: OnceLock<Vec<WorkerHandle>>,
}

/// Reaches a worker from another thread.
#[derive(Clone)]
pub struct WorkerHandle {
    pub inbox: mpsc::UnboundedSender<Message>,
    /// The worker's open sessions, including connections that are still in their handshake.
    pub sessions: Arc<AtomicU32>,
}

pub enum Message {
    Order(Order),
    Job(Job),
}

/// Something to start on a worker, such as an accept loop or a handshake.
pub type Job = Box<dyn FnOnce(&Rc<Worker>) + Send>;

#[derive(Clone)]
pub enum Order {
    UseSettings(Arc<Settings>),
    /// Close one idle connection to this upstream.
    ShedIdle(Arc<str>),
    /// Make idle sessions give their upstream connections back if they can, because other sessions wait for one.
    ReturnIdle,
    /// Check the sessions and the idle connections now, instead of within a second.
    Sweep,
    /// Close the listeners; connected clients are still served.
    StopAccepting,
    /// Finish outstanding requests, and disconnect idle clients.
    Drain,
    /// Disconnect every client.
    Close,
    /// End the event loop.
    Stop,
}

impl Shared {
    pub(crate) fn circumstances(&self) -> Circumstances {
        let has_different_key =
            self.gate.cluster().is_some_and(|it| it.peers().iter().any(|peer| peer.has_different_key));
        let report = self.gate.cluster().and_then(|cluster| cluster.report());
        let weakest_member = report.and_then(|report| overview::weakest(&self.overview.complete(report)));
        let now = self.clock.now();
        Circumstances { has_different_key, weakest_member, is_bypassed: self.bypass.is_active(now), now }
    }

    pub fn new(
        clock: Clock,
        cache: BindCache<Waiter>,
        time: ClusterClock,
        metrics: Metrics,
        workers: usize,
    ) -> Arc<Self> {
        let metrics = Arc::new(metrics);
        let gate = Gate::new(cache, time, clock, metrics.clone(), workers);
        Arc::new(Self {
            clock,
            bypass: Bypass::default(),
            spent_tokens: SpentTokens::default(),
            saves: Saves::default(),
            overview: Arc::default(),
            statistics: Statistics::new(gate.clone()),
            searches: SearchCache::new(Box::new(gate.clone()), metrics.search_cache()),
            gate,
            access_log: Queues::new(workers, metrics.clone()),
            metrics,
            status: Arc::new(Status::new(clock.now())),
            dialer: Arc::new(Dialer::new(clock)),
            probes: Arc::default(),
            retirement: Retirement::new(crate::random::rng().random_range(0.0..1.0)),
            logged_in_requests: RequestBudget::new(LOGGED_IN_BYTES),
            unauthenticated_requests: RequestBudget::new(UNAUTHENTICATED_BYTES),
            open_listeners: AtomicU32::new(0),
            workers: OnceLock::new(),
        })
    }

    /// Gives the search cache its rules and its key.
    pub fn configure_searches(&self, config: &Config, keys: &Keys) {
        self.searches.configure(config.search_cache.as_ref().and_then(|cache| RuleSet::new(cache, keys)));
    }

    pub(crate) fn has_open_listener(&self) -> bool {
        self.open_listeners.load(Ordering::Acquire) > 0
    }

    /// Sends `order` to every worker except `sender`.
    pub fn order_others(&self, sender: Option<usize>, order: &Order) {
        for (id, worker) in self.workers.get().into_iter().flatten().enumerate() {
            if Some(id) != sender {
                // A worker that has ended needs no orders.
                let _ = worker.inbox.send(Message::Order(order.clone()));
            }
        }
    }

    pub fn order_all(&self, order: &Order) {
        self.order_others(None, order);
    }
}

impl Surroundings for Arc<Gate> {
    fn now(&self) -> Tick {
        self.time().now()
    }

    fn clocks_apart(&self) -> Duration {
        self.cluster().map_or(Duration::ZERO, |_| CLOCKS_APART)
    }

    fn tell(&self, update: SearchUpdate) {
        if let Some(cluster) = self.cluster() {
            cluster.publish_searches(update);
        }
    }
}

pub struct Worker {
    /// The worker's number, from 0.
    pub id: usize,
    pub shared: Arc<Shared>,
    pub pool: Rc<Pool>,
    pub groups: Groups,
    pub sessions: Rc<SessionTable>,
    pub handshakes: Rc<HandshakeScheduler>,
    pub(crate) recorder: Rc<Recorder>,
    /// Hashes of the names that this worker saw most recently.
    pub name_hashes: RefCell<NameHashCache>,
    pub scratch: RefCell<Scratch>,
    /// The worker's open sessions. New connections go to the worker with the fewest.
    pub load: Arc<AtomicU32>,
    settings: RefCell<Arc<Settings>>,
    heartbeat: Heartbeat,
    draining: Cell<bool>,
    /// Notifies the accept loops that the process drains.
    pub stop_accepting: Notify,
}

/// Buffers for one round of reading and forwarding a session's data. All sessions of a worker share them, so an idle
/// session owns no buffer.
pub struct Scratch {
    pub read: Box<[u8]>,
    pub to_client: Vec<u8>,
    pub to_upstream: Vec<u8>,
}

impl Scratch {
    /// Wipes the buffers. Answers may hold password hashes, and write requests may hold new passwords.
    fn wipe(&mut self) {
        let Self { read, to_client, to_upstream } = self;
        read.fill(0);
        (*to_client, *to_upstream) = Default::default();
    }
}

impl Worker {
    pub fn new(id: usize, shared: Arc<Shared>, settings: Arc<Settings>, load: Arc<AtomicU32>) -> Rc<Self> {
        let heartbeat = shared.status.heartbeat(&format!("core-{id}"), shared.clock.now());
        let sessions = Rc::new(SessionTable::default());
        let reclaim = {
            let (shared, sessions) = (shared.clone(), sessions.clone());
            move |request| match request {
                ReclaimRequest::ShedIdle(upstream) => shared.order_others(Some(id), &Order::ShedIdle(upstream)),
                ReclaimRequest::ReturnIdle => {
                    sessions.return_idle();
                    shared.order_others(Some(id), &Order::ReturnIdle);
                }
            }
        };
        let (dialer, metrics) = (shared.dialer.clone(), shared.metrics.clone());
        let pool = Rc::new(Pool::new(id, dialer, metrics, settings.targets.clone(), Box::new(reclaim)));
        Rc::new(Self {
            id,
            groups: Groups::new(pool.clone(), shared.workers.get().map_or(1, Vec::len)),
            handshakes: HandshakeScheduler::new(shared.clock, {
                let pool = pool.clone();
                move || pool.queued()
            }),
            recorder: Recorder::new(shared.access_log.clone(), id, shared.clock),
            pool,
            shared,
            sessions,
            name_hashes: RefCell::default(),
            scratch: RefCell::new(Scratch {
                read: vec![0; READ_BYTES].into_boxed_slice(),
                to_client: Vec::new(),
                to_upstream: Vec::new(),
            }),
            load,
            settings: RefCell::new(settings),
            heartbeat,
            draining: Cell::new(false),
            stop_accepting: Notify::new(),
        })
    }

    pub fn now(&self) -> ProcessTick {
        self.shared.clock.now()
    }

    /// Reads the active configuration without touching its reference count.
    pub fn with_settings<T>(&self, read: impl FnOnce(&Settings) -> T) -> T {
        read(&self.settings.borrow())
    }

    /// Returns whether the process is draining.
    pub fn is_draining(&self) -> bool {
        self.draining.get()
    }

    /// Runs until [`Order::Stop`].
    pub async fn run(self: Rc<Self>, mut inbox: mpsc::UnboundedReceiver<Message>) {
        let worker = self.clone();
        tokio::task::spawn_local(async move { worker.groups.watch_pool_pressure().await });
        let mut sweep = tokio::time::interval(SWEEP_INTERVAL);
        sweep.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                _ = sweep.tick() => self.sweep(),
                message = inbox.recv() => match message {
                    None | Some(Message::Order(Order::Stop)) => return,
                    Some(Message::Order(order)) => self.obey(order),
                    Some(Message::Job(job)) => job(&self),
                },
            }
        }
    }

    fn obey(&self, order: Order) {
        match order {
            Order::UseSettings(settings) => {
                self.pool.routing.use_targets(settings.targets.clone());
                self.groups.sweep();
                *self.settings.borrow_mut() = settings;
            }
            Order::ShedIdle(upstream) => _ = self.pool.close_one_idle(&upstream),
            Order::ReturnIdle => self.sessions.return_idle(),
            Order::Sweep => self.sweep(),
            // Handled in `run`.
            Order::Stop => {}
            Order::StopAccepting => self.stop_accepting.notify_waiters(),
            Order::Drain => {
                self.draining.set(true);
                self.sweep();
            }
            Order::Close => {
                self.draining.set(true);
                self.sessions.close_all();
                self.pool.close_all();
            }
        }
    }

    fn sweep(&self) {
        let now = self.now();
        self.heartbeat.beat(now);
        self.scratch.borrow_mut().wipe();
        self.pool.sweep();
        self.pool.test_failing_servers();
        if !self.is_draining() {
            self.pool.refill_service_account_connections(self.shared.workers.get().map_or(1, Vec::len));
        }
        self.groups.sweep();
        let workers = self.shared.workers.get().into_iter().flatten();
        let clients = workers.map(|worker| worker.sessions.load(Ordering::Relaxed)).sum();
        let mut limits = self.with_settings(|settings| settings.time_limits(clients, self.is_draining()));
        limits.has_connections_to_move |= self.shared.dialer.routes.has_retired();
        limits.has_hopeless_waits =
            self.with_settings(|it| it.targets.are_all_failing() || !it.targets.has_working_server());
        self.sessions.sweep(now, &limits);
    }

    /// Returns the worker with the fewest sessions, or this one if no other has fewer.
    pub fn least_loaded(&self) -> usize {
        let Some(workers) = self.shared.workers.get() else { return self.id };
        let load = |worker: &WorkerHandle| worker.sessions.load(Ordering::Relaxed);
        let mine = workers.get(self.id).map_or(0, load);
        let others = workers.iter().enumerate().map(|(id, worker)| (load(worker), id));
        others.filter(|&(load, _)| load < mine).min().map_or(self.id, |(_, id)| id)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use bindproxy_core::store::HashKey;

    use super::*;

    /// Creates a worker of a process with one listener, `ldap`.
    pub(crate) fn worker() -> Rc<Worker> {
        let text = "listeners: [{name: ldap, address: '127.0.0.1:0'}]\nupstreams: [{name: a, host: 127.0.0.1}]";
        let loaded = crate::config::load_text(text, std::path::Path::new(".")).unwrap();
        let metrics = Metrics::new(&["ldap".to_owned()], &["a".to_owned()]);
        let settings = Settings::build(&loaded, &metrics, None).unwrap();
        let cache = BindCache::new(10, settings::policy(&loaded, &HashKey::from_bytes([7; 32])));
        let clock = Clock::start();
        let shared = Shared::new(clock, cache, ClusterClock::alone(clock), metrics, 1);
        Worker::new(0, shared, settings, Arc::default())
    }
}
