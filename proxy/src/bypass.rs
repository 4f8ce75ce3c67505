//! The emergency bypass, during which every listener forwards every bind.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bindproxy_client::MAX_BYPASS;
use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// How often an active bypass is saved again, so that a restart notices a clock that was set back.
const RESAVE_SECONDS: u64 = 60;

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

/// The latest `bindproxy bypass` command, as it is kept across a restart. Times are in seconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedBypass {
    pub number: u64,
    /// The end of the bypass, or 0 if it has ended.
    until: u64,
    /// What the host's clock showed when `until` was computed. Files of 0.10.0 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    saved_at: Option<u64>,
}

impl SavedBypass {
    /// Returns what to save in place of `self`. It rarely differs, so the file is rarely written.
    ///
    /// A bypass that has expired is saved as ended. Otherwise, it would return if the host booted with its clock behind.
    pub fn updated(self, BypassOrder { number, remaining_milliseconds }: BypassOrder, since_1970: Duration) -> Self {
        if remaining_milliseconds == 0 {
            return Self { number, until: 0, saved_at: None };
        }
        let now = since_1970.as_secs();
        if number == self.number
            && self.saved_at.is_some_and(|at| (at..at.saturating_add(RESAVE_SECONDS)).contains(&now))
        {
            return self;
        }
        let until = since_1970 + Duration::from_millis(remaining_milliseconds);
        Self { number, until: until.as_secs(), saved_at: Some(now) }
    }

    fn order(self, since_1970: Duration) -> BypassOrder {
        // A command's number is the time at which it was given.
        let saved_at = self.saved_at.unwrap_or(Duration::from_micros(self.number).as_secs());
        if self.until != 0 && since_1970.as_secs() < saved_at {
            // The clock was set back, so the bypass may have expired long ago. With the preceding number, this member
            // still follows the members that have this command, but none that has an older one.
            return BypassOrder { number: self.number.saturating_sub(1), remaining_milliseconds: 0 };
        }
        let remaining = Duration::from_secs(self.until).saturating_sub(since_1970);
        BypassOrder { number: self.number, remaining_milliseconds: remaining.as_millis() as u64 }
    }
}

#[derive(Debug, Default)]
struct Latest {
    number: u64,
    /// True if the end of the bypass was computed from the host's clock after a restart.
    is_restored: bool,
}

#[derive(Debug, Default)]
pub struct Bypass {
    latest: Mutex<Latest>,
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
        let latest = self.latest.lock();
        BypassOrder { number: latest.number, remaining_milliseconds: self.remaining(now).as_millis() as u64 }
    }

    /// Starts a bypass, or ends it if `length` is zero. The command's number is based on the wall-clock time, so that
    /// it outranks earlier commands that this member has missed.
    pub fn issue(&self, length: Duration, since_1970: Duration, now: ProcessTick) -> BypassOrder {
        let number = self.latest.lock().number.saturating_add(1).max(since_1970.as_micros() as u64);
        let order = BypassOrder { number, remaining_milliseconds: length.as_millis() as u64 };
        self.adopt(order, now);
        order
    }

    /// Applies the bypass command `order`, unless a later one is known.
    pub fn adopt(&self, order: BypassOrder, now: ProcessTick) {
        let mut latest = self.latest.lock();
        let remaining = Duration::from_millis(order.remaining_milliseconds).min(MAX_BYPASS);
        let until = if remaining.is_zero() { 0 } else { now.after(remaining).0 };
        if order.number > latest.number {
            *latest = Latest { number: order.number, is_restored: false };
            self.until.store(until, Ordering::Relaxed);
        } else if order.number == latest.number && latest.is_restored {
            // If this host's clock stood still while it was down, only the other members know that the bypass has
            // expired.
            self.until.fetch_min(until, Ordering::Relaxed);
        }
    }

    /// Resumes the bypass of the previous run, unless it has ended. Call it before any other member is asked.
    pub fn restore(&self, saved: SavedBypass, since_1970: Duration, now: ProcessTick) {
        self.adopt(saved.order(since_1970), now);
        self.latest.lock().is_restored = true;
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

    const NOW: ProcessTick = ProcessTick(0);

    /// Returns a bypass of an hour that began at ten o'clock, and its file.
    fn started() -> (Bypass, SavedBypass) {
        let bypass = Bypass::default();
        let saved = SavedBypass::default().updated(bypass.issue(HOUR, 10 * HOUR, NOW), 10 * HOUR);
        (bypass, saved)
    }

    fn restarted(saved: SavedBypass, since_1970: Duration) -> Bypass {
        let bypass = Bypass::default();
        bypass.restore(saved, since_1970, NOW);
        bypass
    }

    #[test]
    fn a_bypass_that_has_expired_does_not_return_whatever_the_clock_shows() {
        let (bypass, saved) = started();
        assert_eq!(restarted(saved, 10 * HOUR + HOUR / 2).remaining(NOW), HOUR / 2);
        let saved = saved.updated(bypass.order(NOW.after(HOUR)), 11 * HOUR);
        for clock in [Duration::ZERO, 9 * HOUR, 10 * HOUR, 10 * HOUR + HOUR / 2] {
            assert!(!restarted(saved, clock).is_active(NOW), "{clock:?}");
        }
    }

    #[test]
    fn a_host_whose_clock_was_set_back_resumes_a_bypass_only_if_another_member_has_it() {
        let (other, first) = started();
        let later = first.updated(other.order(NOW.after(HOUR / 2)), 10 * HOUR + HOUR / 2);
        let of_release = serde_json::from_str(r#"{"number": 36000000000, "until": 39600}"#).unwrap();
        assert!(restarted(of_release, 10 * HOUR).is_active(NOW));
        for (saved, clock) in [(first, 9 * HOUR), (later, 10 * HOUR), (of_release, 9 * HOUR)] {
            let bypass = restarted(saved, clock);
            bypass.adopt(BypassOrder { number: 7, remaining_milliseconds: 1_000 }, NOW);
            assert!(!bypass.is_active(NOW), "{saved:?}");
            bypass.adopt(other.order(NOW), NOW);
            assert!(bypass.is_active(NOW), "{saved:?}");
        }
    }

    #[test]
    fn a_restored_bypass_ends_when_that_of_a_running_member_does_but_cannot_end_it() {
        let (running, saved) = started();
        running.adopt(restarted(saved, 12 * HOUR).order(NOW), NOW);
        assert!(running.is_active(NOW));
        let behind = restarted(saved, 10 * HOUR);
        behind.adopt(running.order(NOW.after(HOUR)), NOW);
        assert!(!behind.is_active(NOW));
    }

    #[test]
    fn no_bypass_lasts_longer_than_the_maximum_duration() {
        let bypass = Bypass::default();
        bypass.adopt(BypassOrder { number: 1, remaining_milliseconds: u64::MAX }, ProcessTick(7));
        assert_eq!(bypass.remaining(ProcessTick(7)), MAX_BYPASS);
    }
}
