//! Calculates how long a failure is cached.

use std::time::Duration;

use crate::account::safety::TtlRange;
use crate::time::Tick;

/// The configured TTLs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ttls {
    /// The TTL of an ordinary first failure (escalation level 1). Each further level doubles it.
    pub(super) ttl: Duration,
    /// Upper limit of the TTL. An expired entry keeps its escalation level, which determines its next TTL, for the same
    /// time.
    pub(super) max_ttl: Duration,
    /// The short TTL (escalation level 0) for a failure that may soon be outdated.
    pub(super) first_ttl: Duration,
    pub(super) servers: Servers,
}

/// Whether binds go to one directory server or to several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Servers {
    /// The server's answers are always current.
    One,
    /// A server may not know yet about a password that was changed on another one.
    Several,
}

impl Ttls {
    /// See [`TtlRange::of_level`].
    pub(super) fn of_level(&self, level: u8) -> Duration {
        TtlRange { first_ttl: self.first_ttl, ttl: self.ttl, max_ttl: self.max_ttl }.of_level(u32::from(level))
    }

    /// Returns how many attempts with a password failed within `window` (`None`: ever). `level` is the escalation level
    /// of its cached failure, which determines the TTL. `last` is the start of the latest attempt.
    pub(super) fn attempts_within(&self, level: u8, last: Tick, window: Option<Duration>, now: Tick) -> u32 {
        let counts = |at: Tick| window.is_none_or(|window| now <= at.after(window));
        let mut at = last;
        let mut attempts = 0;
        for level in (1..=level.max(1)).rev() {
            if !counts(at) {
                break;
            }
            attempts += 1;
            // The previous attempt was earlier by at least the TTL of the previous escalation level, because the cache
            // rejected the password for that long.
            at = Tick(at.0.saturating_sub(Tick(0).after(self.of_level(level - 1)).0));
        }
        attempts
    }
}

/// The tick of an event, or "never".
///
/// Stored as the tick plus one, with zero for "never". This is half the size of an `Option`, and the store holds
/// millions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct EventTime(u64);

impl EventTime {
    pub const NEVER: Self = Self(0);

    pub fn at(tick: Tick) -> Self {
        Self(tick.0.saturating_add(1))
    }

    /// Returns the time just before `tick`, which does not cover an attempt sent at `tick`.
    pub(super) fn before(tick: Tick) -> Self {
        Self(tick.0)
    }

    pub(super) fn bits(self) -> u64 {
        self.0
    }

    pub fn tick(self) -> Option<Tick> {
        self.0.checked_sub(1).map(Tick)
    }

    /// Returns whether an attempt sent at `sent` is older than this event. The same tick counts as older.
    pub(super) fn covers(self, sent: Tick) -> bool {
        sent.0 < self.0
    }

    /// Returns whether the event happened less than `life` before `now`.
    pub(super) fn within(self, life: Duration, now: Tick) -> bool {
        self.tick().is_some_and(|tick| now < tick.after(life))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ttls_double_up_to_the_maximum() {
        let ttls = Ttls {
            ttl: Duration::from_secs(900),
            max_ttl: Duration::from_secs(86_400),
            first_ttl: Duration::from_secs(10),
            servers: Servers::One,
        };
        let seconds: Vec<u64> = (0..=9).map(|level| ttls.of_level(level).as_secs()).collect();
        assert_eq!(seconds, [10, 900, 1800, 3600, 7200, 14_400, 28_800, 57_600, 86_400, 86_400]);
        assert_eq!(ttls.of_level(u8::MAX).as_secs(), 86_400);
    }

    #[test]
    fn the_number_of_recent_attempts_is_estimated_from_how_often_the_ttl_has_doubled() {
        let [ttl, max_ttl, first_ttl] = [900, 86_400, 10].map(Duration::from_secs);
        let ttls = Ttls { ttl, max_ttl, first_ttl, servers: Servers::One };
        let within = |level, minutes: Option<u64>| {
            let window = minutes.map(|minutes| Duration::from_secs(minutes * 60));
            ttls.attempts_within(level, Tick(1_000_000_000), window, Tick(1_000_060_000))
        };
        // The latest attempt was a minute ago. The earlier ones were at least 15, 30, and 60 minutes apart.
        assert_eq!([0, 1, 2, 3, 4].map(|level| within(level, Some(30))), [1, 1, 2, 1, 1]);
        assert_eq!([3, 4].map(|level| within(level, Some(70))), [3, 2]);
        assert_eq!([within(2, None), within(1, Some(0))], [2, 0]);
    }

    #[test]
    fn an_event_time_applies_to_bind_attempts_sent_at_or_before_it_but_not_to_later_ones() {
        assert!(!EventTime::NEVER.covers(Tick(0)));
        assert!(EventTime::at(Tick(0)).covers(Tick(0)));
        assert!(EventTime::at(Tick(5)).covers(Tick(5)) && !EventTime::at(Tick(5)).covers(Tick(6)));
        assert!(EventTime::at(Tick(5)) > EventTime::NEVER);
        assert_eq!((EventTime::at(Tick(5)).tick(), EventTime::NEVER.tick()), (Some(Tick(5)), None));
        let life = Duration::from_millis(10);
        assert!(EventTime::at(Tick(5)).within(life, Tick(14)) && !EventTime::at(Tick(5)).within(life, Tick(15)));
    }
}
