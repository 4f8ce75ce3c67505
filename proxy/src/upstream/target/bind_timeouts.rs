//! Finds a server that answers health checks but no binds.
//!
//! Such a server is not counted as down: people who do not answer their phone for a second factor look the same, and must
//! not take the only server out of use. It is passed over for a while if another one is up.

use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use bindproxy_core::time::Tick;

pub const PASSED_OVER: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub struct BindTimeouts {
    in_a_row: AtomicU32,
    last: AtomicU64,
    is_passed_over: AtomicBool,
}

impl BindTimeouts {
    #[must_use]
    pub fn is_passed_over(&self) -> bool {
        self.is_passed_over.load(Ordering::Relaxed)
    }

    /// Counts a bind without an answer. Returns whether the server is passed over from now on.
    pub fn record(&self, threshold: u32, now: Tick) -> bool {
        self.last.store(now.0, Ordering::Relaxed);
        self.in_a_row.fetch_add(1, Ordering::Relaxed).saturating_add(1) >= threshold
            && !self.is_passed_over.swap(true, Ordering::Relaxed)
    }

    /// Records that the server has answered a bind, or is back after an outage.
    pub fn clear(&self) {
        if self.in_a_row.load(Ordering::Relaxed) > 0 {
            self.in_a_row.store(0, Ordering::Relaxed);
            self.is_passed_over.store(false, Ordering::Relaxed);
        }
    }

    /// Gives the server its next chance when the time is over. One more timeout ends it.
    pub fn sweep(&self, now: Tick) {
        if now.since(Tick(self.last.load(Ordering::Relaxed))) >= PASSED_OVER {
            self.is_passed_over.store(false, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_in_a_row_pass_a_server_over_until_its_next_chance() {
        let timeouts = BindTimeouts::default();
        assert_eq!([0, 1].map(|at| timeouts.record(3, Tick(at))), [false; 2]);
        timeouts.clear();
        assert_eq!([2, 3, 4, 5].map(|at| timeouts.record(3, Tick(at))), [false, false, true, false]);
        timeouts.sweep(Tick(60_004));
        assert!(timeouts.is_passed_over());
        timeouts.sweep(Tick(60_005));
        assert!(!timeouts.is_passed_over());
        assert!(timeouts.record(3, Tick(70_000)));
        timeouts.clear();
        assert!(!timeouts.is_passed_over());
    }
}
