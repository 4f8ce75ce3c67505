//! How many connections a server may get, and whether they are scarce.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use super::candidates::Candidates;
use super::overdue_binds::OverdueBinds;
use super::permits::Permits;
use super::session_slots::SessionSlots;
use crate::config::UpstreamPolicy;
use crate::log_throttle::LogThrottle;

/// The limits on the connections to one server, and the sessions of all workers that wait for them or share them.
pub struct Capacity {
    pub permits: Arc<Permits>,
    pub overdue_binds: OverdueBinds,
    /// The limit on connections that sessions keep.
    pub slots: Arc<SessionSlots>,
    /// When sessions keep more connections than this, `sharing.mode: WhenNeeded` makes them share connections.
    sharing_threshold: AtomicU32,
    /// Each connection that a client keeps after the rejection of its expired password holds a clone.
    expired_logins: Arc<()>,
    pub(crate) candidates: Arc<Candidates>,
    /// Logged-in sessions that use shared connections.
    sharing_logins: AtomicU32,
    pub(crate) sharing_log: LogThrottle,
    pub(crate) refusal_log: LogThrottle,
    /// Sessions that wait for a connection.
    waiting: AtomicU32,
}

impl Capacity {
    pub(super) fn new(policy: &UpstreamPolicy) -> Self {
        Self {
            permits: Permits::new(policy.max_connections),
            overdue_binds: OverdueBinds::default(),
            slots: SessionSlots::new(policy.connections_to_keep()),
            sharing_threshold: AtomicU32::new(policy.sharing_threshold()),
            expired_logins: Arc::default(),
            candidates: Arc::default(),
            sharing_logins: AtomicU32::new(0),
            sharing_log: LogThrottle::every(Duration::from_secs(3_600)),
            refusal_log: LogThrottle::every(Duration::from_secs(60)),
            waiting: AtomicU32::new(0),
        }
    }

    /// Applies the limits of a changed configuration.
    pub fn set_limits(&self, policy: &UpstreamPolicy) {
        self.permits.set_limit(policy.max_connections);
        self.slots.set_limit(policy.connections_to_keep());
        self.sharing_threshold.store(policy.sharing_threshold(), Ordering::Relaxed);
    }

    /// Counts a session as waiting for a connection. Returns true if it is the only one.
    pub(crate) fn start_waiting(&self) -> bool {
        self.waiting.fetch_add(1, Ordering::Relaxed) == 0
    }

    pub(crate) fn stop_waiting(&self) {
        self.waiting.fetch_sub(1, Ordering::Relaxed);
    }

    /// Returns whether a session waits for a connection.
    pub fn is_waited_for(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }

    /// Returns whether clients that stay connected use nine tenths of the connections that they are allowed to keep.
    pub fn is_nearly_full(&self) -> bool {
        let usage = self.slots.usage();
        usage.kept >= usage.nearly_all
    }

    /// Lets a client keep the connection on which its expired password was rejected, unless such clients hold about a
    /// quarter of all connections. Most never change the password, and their idle connections cannot be shared.
    pub(crate) fn admit_expired_login(&self) -> Option<Arc<()>> {
        let holders = Arc::strong_count(&self.expired_logins) - 1;
        (holders * 4 < self.slots.usage().nearly_all as usize).then(|| self.expired_logins.clone())
    }

    /// Returns whether one more client can keep a connection without making others share.
    pub fn has_room_to_spare(&self) -> bool {
        self.slots.usage().kept < self.sharing_threshold.load(Ordering::Relaxed)
    }

    /// Returns how many connections sharing should free.
    ///
    /// Waiting sessions count only if the shortage is caused by clients that stay connected. A burst of logins passes
    /// by itself, and must not make an application's small pool lose its connections.
    pub fn excess(&self) -> u32 {
        let usage = self.slots.usage();
        let configured = self.sharing_threshold.load(Ordering::Relaxed);
        let room_for_waiters = if self.is_waited_for() { usage.nearly_all.saturating_sub(1) } else { u32::MAX };
        usage.kept.saturating_sub(configured.min(room_for_waiters))
    }

    /// Counts a logged-in session as using shared connections. Returns true if it is the only one.
    pub(crate) fn start_sharing(&self) -> bool {
        self.sharing_logins.fetch_add(1, Ordering::Relaxed) == 0
    }

    pub(crate) fn stop_sharing(&self) {
        self.sharing_logins.fetch_sub(1, Ordering::Relaxed);
    }

    /// Returns whether logged-in sessions share connections.
    pub fn is_sharing(&self) -> bool {
        self.sharing_logins.load(Ordering::Relaxed) > 0
    }
}
