//! Learns after which idle time a server, or a firewall in front of it, closes connections. Does no I/O.
//!
//! A server may close an idle connection at the moment when a bind is written to it, and a written bind is never
//! repeated. So the proxy closes idle connections before the server would.

use std::time::Duration;

use bindproxy_core::time::ProcessTick;

/// A connection closed after a shorter time points to a restart or a refusal, not to an idle timeout.
const MIN_PLAUSIBLE_TIMEOUT: Duration = Duration::from_secs(2);
/// Two idle times agree if they differ by at most one part in this many.
const TOLERANCE_DIVISOR: u32 = 5;
/// How long a learned idle limit is used. While it is in force, no connection stays idle for long enough to show that
/// the limit was wrong or has been raised, so without an expiry it would apply forever.
const LEARNED_LIMIT_LIFETIME: Duration = Duration::from_secs(3_600);
/// Spare connections that may stay idle for this long are replaced rarely enough, and need no keepalive.
const LONG_IDLE_LIMIT: Duration = Duration::from_secs(300);
/// The pool checks its connections every second, so this leaves it two chances to send a keepalive.
const KEEPALIVE_MARGIN: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IdleLimit {
    last: Option<Close>,
    learned: Option<Close>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Close {
    idle: Duration,
    at: ProcessTick,
}

impl IdleLimit {
    /// Records the end of a connection that had been idle for `idle`. Two consecutive closes after about the same idle
    /// time establish a limit.
    ///
    /// The second closed connection counts only if it was still in use after the first had ended. A restart ends all
    /// connections at once, and those that were opened together have the same age. They would establish a limit of a
    /// few seconds, and the proxy would replace its idle connections at that pace from then on.
    pub fn observe_close(&mut self, idle: Duration, now: ProcessTick) {
        if idle < MIN_PLAUSIBLE_TIMEOUT || self.last.is_some_and(|last| now.since(last.at) < idle) {
            return;
        }
        if let Some(last) = self.last.filter(|last| now.since(last.at) < LEARNED_LIMIT_LIFETIME)
            && last.idle.abs_diff(idle) <= last.idle.max(idle) / TOLERANCE_DIVISOR
        {
            let agreed = last.idle.min(idle);
            self.learned = Some(Close { idle: self.in_force(now).map_or(agreed, |it| it.min(agreed)), at: now });
        }
        self.last = Some(Close { idle, at: now });
    }

    /// Returns how long a connection may stay idle: four fifths of the learned time, at most `configured`.
    pub fn keep(&self, configured: Duration, now: ProcessTick) -> Duration {
        self.in_force(now).map_or(configured, |learned| configured.min(learned * 4 / 5))
    }

    fn in_force(&self, now: ProcessTick) -> Option<Duration> {
        self.learned.filter(|learned| now.since(learned.at) < LEARNED_LIMIT_LIFETIME).map(|learned| learned.idle)
    }
}

/// Returns true if a spare connection needs a probe now, to keep it from being closed at the idle time `limit`.
///
/// Each replacement costs a login of the service account. With a short limit, an idle proxy would otherwise keep the
/// server busy with password hashes and TLS handshakes.
pub fn needs_keepalive(idle: Duration, limit: Duration) -> bool {
    limit < LONG_IDLE_LIMIT && idle >= limit.saturating_sub(KEEPALIVE_MARGIN).max(limit / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many seconds a connection may stay idle at time `second`. `closes` lists the time and the idle
    /// duration of each earlier close, in seconds.
    fn kept(closes: &[(u64, u64)], second: u64) -> u64 {
        let mut limit = IdleLimit::default();
        for (at, idle) in closes {
            limit.observe_close(Duration::from_secs(*idle), ProcessTick(at * 1_000));
        }
        limit.keep(Duration::from_secs(600), ProcessTick(second * 1_000)).as_secs()
    }

    #[test]
    fn after_a_server_twice_closes_connections_at_one_idle_time_the_proxy_closes_them_earlier_for_an_hour() {
        assert_eq!(kept(&[(100, 60)], 200), 600);
        assert_eq!([200, 3_799, 3_800].map(|second| kept(&[(100, 60), (200, 61)], second)), [48, 48, 600]);
    }

    #[test]
    fn a_spare_connection_gets_a_keepalive_only_just_before_a_short_idle_timeout_of_the_server() {
        for (limit, expected) in [(2, Some(1)), (12, Some(10)), (240, Some(238)), (300, None), (600, None)] {
            let first = (0..limit).find(|idle| needs_keepalive(Duration::from_secs(*idle), Duration::from_secs(limit)));
            assert_eq!(first, expected, "{limit}");
        }
    }

    #[test]
    fn a_server_restart_does_not_shorten_the_idle_timeout() {
        assert_eq!(kept(&[(300, 3), (300, 40), (300, 200), (300, 7), (300, 0)], 301), 600);
        assert_eq!(kept(&[(300, 3), (300, 3), (301, 3), (302, 4)], 303), 600, "connections that were opened together");
        assert_eq!(kept(&[(300, 3), (86_700, 3)], 86_701), 600, "a restart every night");
    }
}
