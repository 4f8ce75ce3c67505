//! Lets one login of the service account at a time proceed in this process, and counts those that wait.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

/// How long the next turn to log in stays reserved for a health check that has missed its turn. It is longer than the
/// usual interval of the health checks.
const RESERVATION: Duration = Duration::from_secs(7);

pub(super) struct LocalLease {
    permit: Arc<Semaphore>,
    waiting: AtomicU32,
    /// 1 while the login whose turn it is in this process waits for the other members, otherwise 0.
    asking: AtomicU32,
    success: Notify,
    /// When a health check last waited for its turn to log in without getting it.
    missed_check: Mutex<Option<ProcessTick>>,
}

/// Counts a login as waiting until it gets its turn or gives up.
pub(super) struct Waiting<'a>(&'a AtomicU32);

impl LocalLease {
    pub(super) fn new() -> Self {
        Self {
            permit: Arc::new(Semaphore::new(1)),
            waiting: AtomicU32::new(0),
            asking: AtomicU32::new(0),
            success: Notify::new(),
            missed_check: Mutex::default(),
        }
    }

    pub(super) async fn acquire(&self) -> Option<OwnedSemaphorePermit> {
        let _waiting = Waiting::begin(&self.waiting);
        self.permit.clone().acquire_owned().await.ok()
    }

    /// Notes that the login whose turn it is waits for the other members, until the returned guard is dropped.
    pub(super) fn ask_members(&self) -> Waiting<'_> {
        Waiting::begin(&self.asking)
    }

    pub(super) fn waits_for_members(&self) -> bool {
        self.asking.load(Ordering::Relaxed) > 0
    }

    pub(super) fn acquire_if_free(&self) -> Option<OwnedSemaphorePermit> {
        self.permit.clone().try_acquire_owned().ok()
    }

    /// Wakes all waiting logins at once after a successful login, because they may no longer need to wait. If each
    /// found that out only at its own turn, the last one would wait for a busy worker once for every login before it.
    pub(super) fn announce_success(&self) {
        self.success.notify_waiters();
    }

    /// Returns after the first announced success at which `condition` holds.
    pub(super) async fn after_success_when(&self, condition: impl Fn() -> bool) {
        loop {
            self.success.notified().await;
            if condition() {
                return;
            }
        }
    }

    pub(super) fn note_check(&self, has_missed_lease: bool, now: ProcessTick) {
        *self.missed_check.lock() = has_missed_lease.then_some(now);
    }

    /// Returns true if logins at a stalled server must leave their turn to a health check. Each such login keeps all
    /// other logins waiting until its timeout, so the check could otherwise never show that another server has the
    /// entries.
    pub(super) fn is_reserved_for_check(&self, now: ProcessTick) -> bool {
        self.missed_check.lock().is_some_and(|at| now.since(at) < RESERVATION)
    }

    pub(super) fn is_held(&self) -> bool {
        self.permit.available_permits() == 0
    }

    pub(super) fn waiting(&self) -> u32 {
        self.waiting.load(Ordering::Relaxed)
    }
}

impl<'a> Waiting<'a> {
    fn begin(count: &'a AtomicU32) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Waker};

    use super::*;

    #[tokio::test]
    async fn the_count_of_waiting_logins_includes_only_those_that_still_wait() {
        let lease = LocalLease::new();
        let _held = lease.acquire().await;
        assert_eq!(lease.waiting(), 0);
        let mut next = Box::pin(lease.acquire());
        assert!(next.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        assert_eq!(lease.waiting(), 1);
        drop(next);
        assert_eq!(lease.waiting(), 0);
    }
}
