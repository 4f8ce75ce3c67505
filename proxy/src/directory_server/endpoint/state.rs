//! What all workers know about a server, and keep across a reload.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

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
use crate::directory_server::health::server::ServerHealth;
use crate::log_throttle::LogThrottle;

/// The most connection attempts that are open at a server that is down. More would fill the backlog of a server that
/// has paused, and at its return it would first have to work through connections whose clients have long given up.
const MAX_CONNECTS_WHILE_DOWN: usize = 16;

/// The state of an upstream that all workers share and that survives a reload.
pub struct TargetState {
    pub capacity: Capacity,
    pub root_dse: RootDse,
    pub probation: Probation,
    pub loop_guard: LoopGuard,
    pub(crate) certificate_log: LogThrottle,
    pub(crate) dns_log: LogThrottle,
    pub addresses: Addresses,
    health: Mutex<ServerHealth>,
    /// This and the following flags copy parts of the server's health state, so that a login can read them without
    /// locking a mutex.
    is_up: AtomicBool,
    is_degraded: AtomicBool,
    watches_logins: AtomicBool,
    watches_suffixes: AtomicBool,
    /// False while DNS omits the server. A health check that began before the DNS change still has the server in its
    /// list, and needs this flag to notice.
    is_listed: AtomicBool,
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
            addresses: Addresses::default(),
            health: Mutex::default(),
            is_up: AtomicBool::new(true),
            is_degraded: AtomicBool::new(false),
            watches_logins: AtomicBool::new(false),
            watches_suffixes: AtomicBool::new(false),
            is_listed: AtomicBool::new(true),
            connects_while_down: Semaphore::new(MAX_CONNECTS_WHILE_DOWN),
            idle_limit: Mutex::new(IdleLimit::default()),
            answers: AtomicU64::new(0),
            round_robin: AtomicU64::new(0),
        })
    }

    /// Returns whether the server is up and not degraded.
    pub fn is_healthy(&self) -> bool {
        self.is_up() && !self.is_degraded.load(Ordering::Relaxed)
    }

    pub fn health(&self) -> impl std::ops::Deref<Target = ServerHealth> {
        self.health.lock()
    }

    pub(crate) fn change_health<R>(&self, change: impl FnOnce(&mut ServerHealth) -> R) -> R {
        let mut health = self.health.lock();
        let result = change(&mut health);
        self.is_up.store(health.is_up(), Ordering::Relaxed);
        self.is_degraded.store(health.is_degraded(), Ordering::Relaxed);
        self.watches_logins.store(health.watches().logins, Ordering::Relaxed);
        self.watches_suffixes.store(health.watches().suffixes, Ordering::Relaxed);
        result
    }

    /// Returns true if so many logins fail here that it matters how they end at other servers.
    pub fn watches_logins(&self) -> bool {
        self.watches_logins.load(Ordering::Relaxed)
    }

    /// Returns true if a suffix fails here, so that it matters whether clients use it.
    pub fn watches_suffixes(&self) -> bool {
        self.watches_suffixes.load(Ordering::Relaxed)
    }

    /// Returns the earliest expiry time of the certificates that the server has shown, in seconds since 1970.
    pub fn certificate_expiry(&self) -> Option<i64> {
        self.addresses.listed().iter().filter_map(|address| *address.certificate_expiry.lock()).min()
    }

    pub fn is_listed(&self) -> bool {
        self.is_listed.load(Ordering::Relaxed)
    }

    pub fn set_listed(&self, is_listed: bool) {
        self.is_listed.store(is_listed, Ordering::Relaxed);
    }

    pub fn is_up(&self) -> bool {
        self.is_up.load(Ordering::Relaxed)
    }

    /// Returns whether the upstream is down, or has failed since it last answered a check.
    pub fn has_recent_failure(&self) -> bool {
        self.health.lock().has_recent_failure()
    }

    /// Returns a number that changes whenever the server answers a check or a bind.
    pub fn answer_count(&self) -> u64 {
        self.answers.load(Ordering::Relaxed)
    }

    pub(crate) fn count_answer(&self) {
        self.answers.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns whether a client may try this upstream although it is down.
    pub fn may_probe(&self, now: ProcessTick) -> bool {
        self.health.lock().may_probe(now)
    }

    /// Returns true if a server that is down is not worth an attempt: it has been silent for long, or must not be used.
    pub fn is_not_worth_trying(&self, now: ProcessTick) -> bool {
        let is_harmful = self.health().is_harmful();
        is_harmful || self.addresses.are_long_silent(now)
    }

    /// Returns true if the last attempt has failed at every address.
    pub fn is_failing(&self) -> bool {
        self.has_recent_failure() && !self.addresses.has_working_one()
    }

    /// Returns true if no client can be served here, and waiting will not help.
    pub fn is_unreachable(&self, now: ProcessTick) -> bool {
        let is_given_up = !self.is_up() && self.is_not_worth_trying(now);
        is_given_up || self.addresses.are_gone(now)
    }

    /// Returns true if the server is skipped only because it reports entries as missing, which it may merely hide.
    pub fn may_hide_entries(&self) -> bool {
        self.is_degraded.load(Ordering::Relaxed)
            && self.is_up()
            && self.addresses.listed().iter().all(|address| address.health().may_hide_entries())
    }

    /// Returns true if the server responds, but lacks entries at all of its addresses.
    pub fn only_lacks_entries(&self) -> bool {
        self.is_degraded.load(Ordering::Relaxed)
            && self.is_up()
            && self.addresses.listed().iter().all(|it| it.lacks_entries())
    }

    /// Returns true if the server is degraded, and one of its addresses answers reads of the rootDSE but not of the
    /// base entry.
    pub fn is_stalled(&self) -> bool {
        self.is_degraded.load(Ordering::Relaxed) && self.addresses.listed().iter().any(|address| address.is_stalled())
    }

    /// Returns true if an address responds, and lacks only its `contextCSN`.
    pub fn may_be_complete(&self) -> bool {
        self.addresses.listed().iter().any(|address| address.health().may_be_complete())
    }

    /// Returns true if the server was degraded when it last answered, whether it is up or not. An empty replica that
    /// stops answering for a moment must not move up from the degraded servers to those that are down, which are tried
    /// first.
    pub fn was_last_seen_degraded(&self) -> bool {
        let listed = self.addresses.listed();
        self.is_degraded.load(Ordering::Relaxed)
            || (!listed.is_empty() && listed.iter().all(|address| address.health().degradation().is_some()))
    }

    /// Returns true if a connection could only reach an address that lacks entries.
    pub fn lacks_entries(&self, now: ProcessTick) -> bool {
        self.addresses.listed().iter().any(|address| address.lacks_entries()) && self.addresses.complete(now).is_empty()
    }

    /// Returns whether the last health check arrived at this proxy itself, so the upstream's address is a loop.
    pub fn leads_back(&self) -> bool {
        self.health.lock().leads_back()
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
