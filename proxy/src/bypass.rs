//! The emergency bypass, during which every listener forwards every bind.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bindproxy_client::MAX_BYPASS;
use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// The latest `bindproxy bypass` command that a member knows. It has no time of day, because the members' clocks may
/// differ.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BypassOrder {
    /// Of two bypass commands, the one with the higher number wins. Without this number, a member that has missed
    /// `--end` would start the bypass again.
    pub number: u64,
    pub remaining_milliseconds: u64,
}

#[derive(Debug, Default)]
pub struct Bypass {
    number: Mutex<u64>,
    /// The end of the bypass, as a [`ProcessTick`]. Every bind reads it.
    until: AtomicU64,
}

impl Bypass {
    pub fn is_active(&self, now: ProcessTick) -> bool {
        now.0 < self.until.load(Ordering::Relaxed)
    }

    pub fn remaining(&self, now: ProcessTick) -> Duration {
        now.until(ProcessTick(self.until.load(Ordering::Relaxed)))
    }

    pub fn order(&self, now: ProcessTick) -> BypassOrder {
        let number = self.number.lock();
        BypassOrder { number: *number, remaining_milliseconds: self.remaining(now).as_millis() as u64 }
    }

    /// Starts a bypass, or ends it if `length` is zero. The command's number is based on the wall-clock time, so that
    /// it outranks earlier commands that this member has missed.
    pub fn issue(&self, length: Duration, since_1970: Duration, now: ProcessTick) -> BypassOrder {
        let number = self.number.lock().saturating_add(1).max(since_1970.as_micros() as u64);
        let order = BypassOrder { number, remaining_milliseconds: length.as_millis() as u64 };
        self.adopt(order, now);
        order
    }

    /// Applies the bypass command `order`, unless a later one is known.
    pub fn adopt(&self, order: BypassOrder, now: ProcessTick) {
        let mut number = self.number.lock();
        if order.number > *number {
            *number = order.number;
            let remaining = Duration::from_millis(order.remaining_milliseconds).min(MAX_BYPASS);
            self.until.store(if remaining.is_zero() { 0 } else { now.after(remaining).0 }, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    #[test]
    fn a_bypass_ends_at_the_same_time_on_a_member_that_learns_of_it_later() {
        let (first, second) = (Bypass::default(), Bypass::default());
        first.issue(HOUR, HOUR, ProcessTick(0));
        second.adopt(first.order(ProcessTick(600_000)), ProcessTick(5));
        assert_eq!([3_599_999, 3_600_000].map(|at| first.is_active(ProcessTick(at))), [true, false]);
        assert_eq!([3_000_004, 3_000_005].map(|at| second.is_active(ProcessTick(at))), [true, false]);
    }

    #[test]
    fn a_member_that_missed_the_end_does_not_restart_the_bypass_even_if_its_clock_is_ahead() {
        let (ahead, behind, now) = (Bypass::default(), Bypass::default(), ProcessTick(0));
        behind.adopt(ahead.issue(HOUR, 9 * HOUR, now), now);
        behind.issue(Duration::ZERO, HOUR, now);
        behind.adopt(ahead.order(now), now);
        ahead.adopt(behind.order(now), now);
        assert_eq!([&ahead, &behind].map(|it| it.is_active(now)), [false, false]);
    }

    #[test]
    fn no_bypass_lasts_longer_than_the_maximum_duration() {
        let bypass = Bypass::default();
        bypass.adopt(BypassOrder { number: 1, remaining_milliseconds: u64::MAX }, ProcessTick(7));
        assert_eq!(bypass.remaining(ProcessTick(7)), MAX_BYPASS);
    }
}
