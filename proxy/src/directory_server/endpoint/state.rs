//! What all workers know about a server, and keep across a reload.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::addresses::Addresses;
use super::capacity::Capacity;
use super::idle_limit::IdleLimit;
use super::loop_guard::LoopGuard;
use super::probation::Probation;
use super::root_dse::RootDse;
use crate::config::UpstreamPolicy;
use crate::log_throttle::LogThrottle;
use bindproxy_core::failover::{ServerHealth, ServerPlan};

/// The most connection attempts that are open at a server that is down. More would fill the backlog of a server that
/// has paused, and at its return it would first have to work through connections whose clients have long given up.
const MAX_CONNECTS_WHILE_DOWN: usize = 16;

/// Makes a new failover plan after something has been observed at a server.
pub(in crate::directory_server) trait Replan: Send + Sync {
    fn replan(&self);
}

/// The state of an upstream that all workers share and that survives a reload.
pub struct TargetState {
    pub capacity: Capacity,
    pub root_dse: RootDse,
    pub probation: Probation,
    pub loop_guard: LoopGuard,
    pub(crate) certificate_log: LogThrottle,
    pub(crate) dns_log: LogThrottle,
    pub(crate) remote_clients_log: LogThrottle,
    pub addresses: Addresses,
    pub(in crate::directory_server) health: Mutex<ServerHealth>,
    pub(in crate::directory_server) plan: ArcSwap<ServerPlan>,
    /// Set once the server is in use.
    pub(in crate::directory_server) planner: OnceLock<Weak<dyn Replan>>,
    /// Limits the connection attempts while the server is down.
    pub(crate) connects_while_down: Semaphore,
    idle_limit: Mutex<IdleLimit>,
    /// Counts the answers to checks, binds and the proxy's other requests.
    answers: AtomicU64,
    /// The round-robin counter.
    round_robin: AtomicU64,
}

impl TargetState {
    /// Creates the state of a new upstream, which counts as up until shown otherwise.
    pub fn new(policy: &UpstreamPolicy) -> Arc<Self> {
        Arc::new(Self {
            capacity: Capacity::new(policy),
            root_dse: RootDse::default(),
            probation: Probation::default(),
            loop_guard: LoopGuard::default(),
            certificate_log: LogThrottle::every(Duration::from_secs(86_400)),
            dns_log: LogThrottle::every(Duration::from_secs(60)),
            remote_clients_log: LogThrottle::every(Duration::from_secs(60)),
            addresses: Addresses::default(),
            health: Mutex::default(),
            plan: ArcSwap::default(),
            planner: OnceLock::new(),
            connects_while_down: Semaphore::new(MAX_CONNECTS_WHILE_DOWN),
            idle_limit: Mutex::new(IdleLimit::default()),
            answers: AtomicU64::new(0),
            round_robin: AtomicU64::new(0),
        })
    }

    /// Returns the earliest expiry time of the certificates that the server has shown, in seconds since 1970.
    pub fn certificate_expiry(&self) -> Option<i64> {
        self.addresses.listed().iter().filter_map(|address| *address.certificate_expiry.lock()).min()
    }

    /// Returns a number that changes whenever the server answers a check or a bind.
    pub fn answer_count(&self) -> u64 {
        self.answers.load(Ordering::Relaxed)
    }

    pub(crate) fn count_answer(&self) {
        self.answers.fetch_add(1, Ordering::Relaxed);
    }

    /// Records that the server closed a connection that had been idle for this long.
    pub fn observe_idle_close(&self, idle: Duration, now: ProcessTick) {
        self.idle_limit.lock().observe_close(idle, now);
    }

    /// Returns how long an idle connection may be kept.
    pub fn keep_idle(&self, configured: Duration, now: ProcessTick) -> Duration {
        self.idle_limit.lock().keep(configured, now)
    }

    /// Returns the round-robin counter, and advances it.
    pub fn next_round_robin(&self) -> u64 {
        self.round_robin.fetch_add(1, Ordering::Relaxed)
    }
}
