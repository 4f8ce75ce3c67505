//! Learns whether a server is far away, and for how long a connection to it may be idle without needing a probe. Does
//! no I/O.
//!
//! Behind a VPN, the time of a login is almost all round trips. The proxy then works ahead to save some, for example by
//! logging in the service account before it is needed. At a nearby server, working ahead would only add load, unless
//! the server's password hash makes every bind slow.

use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

/// A server is far away if no answer has ever come faster than this. Load can make a near server slow, but nothing
/// makes a distant one fast, so one fast answer settles it for good.
const MIN_FAR_LATENCY: Duration = Duration::from_millis(20);
/// It takes this many slow answers to count as far away, because a single one may come from a busy machine.
const MIN_SLOW_ANSWERS: u8 = 3;
const FAST: u8 = u8::MAX;
/// The upper bound for an idle time that counts as safe. It is below the timeouts of the usual firewalls and load
/// balancers, in case one connection has survived only because it takes another route.
const MAX_SAFE_IDLE_TIME: Duration = Duration::from_secs(120);

#[derive(Debug, Default)]
pub struct Distance {
    answers: Slowness,
    /// Whether the service account's logins are slow.
    logins: Slowness,
}

/// The number of slow answers, or [`FAST`].
#[derive(Debug, Default)]
struct Slowness(AtomicU8);

impl Distance {
    pub fn is_far(&self) -> bool {
        self.answers.is_slow()
    }

    /// Returns true if a client would notice a login of the service account, because the server is far away or has a
    /// slow password hash.
    pub fn has_slow_logins(&self) -> bool {
        self.is_far() || self.logins.is_slow()
    }

    /// Returns true if no further answer can change anything.
    pub fn is_near(&self) -> bool {
        self.answers.0.load(Ordering::Relaxed) == FAST
    }

    pub fn note_answer(&self, taken: Duration) {
        self.answers.note(taken);
    }

    pub fn note_login(&self, taken: Duration) {
        self.logins.note(taken);
    }
}

impl Slowness {
    fn is_slow(&self) -> bool {
        self.0.load(Ordering::Relaxed) == MIN_SLOW_ANSWERS
    }

    fn note(&self, taken: Duration) {
        let next =
            |slow: u8| if taken < MIN_FAR_LATENCY { Some(FAST) } else { (slow < MIN_SLOW_ANSWERS).then(|| slow + 1) };
        let _ = self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, next);
    }
}

/// The longest idle time that a connection to this address has survived. A connection that has been idle for less needs
/// no probe, which saves a round trip.
///
/// A firewall drops connections in two ways: each after a fixed idle time, or all at once when it restarts. A
/// connection that has survived a longer time rules out the first. The connection that the health check keeps open
/// rules out the second, so the idle time is trusted only while that one answers.
#[derive(Clone, Copy, Debug, Default)]
pub struct SafeIdleTime {
    longest: Duration,
    vouched_until: ProcessTick,
}

impl SafeIdleTime {
    pub fn survived(&mut self, idle_time: Duration) {
        self.longest = self.longest.max(idle_time.min(MAX_SAFE_IDLE_TIME));
    }

    pub fn vouch_until(&mut self, time: ProcessTick) {
        self.vouched_until = time;
    }

    pub fn covers(&self, idle_time: Duration, now: ProcessTick) -> bool {
        idle_time <= self.longest && now < self.vouched_until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_counts_as_distant_after_several_slow_answers_and_no_fast_one() {
        for (answers, is_far) in
            [(&[40, 40][..], false), (&[40; 3], true), (&[40; 300], true), (&[40, 40, 40, 1, 40, 40, 40], false)]
        {
            let distance = Distance::default();
            answers.iter().for_each(|taken| distance.note_answer(Duration::from_millis(*taken)));
            assert_eq!(distance.is_far(), is_far, "{answers:?}");
        }
    }

    #[test]
    fn a_nearby_server_counts_as_slow_to_log_in_after_several_slow_logins_and_no_fast_one() {
        for (logins, is_slow) in [(&[90, 90][..], false), (&[90; 3], true), (&[90, 1, 90, 90, 90], false)] {
            let distance = Distance::default();
            distance.note_answer(Duration::from_millis(1));
            logins.iter().for_each(|taken| distance.note_login(Duration::from_millis(*taken)));
            assert_eq!((distance.has_slow_logins(), distance.is_far()), (is_slow, false), "{logins:?}");
        }
    }

    #[test]
    fn an_idle_connection_is_reused_untested_if_another_survived_idling_as_long_and_health_checks_work() {
        let (mut idle_time, seconds) = (SafeIdleTime::default(), Duration::from_secs);
        idle_time.survived(seconds(9));
        idle_time.survived(seconds(5));
        assert!(!idle_time.covers(seconds(4), ProcessTick(1)));
        idle_time.vouch_until(ProcessTick(10));
        assert!(
            idle_time.covers(seconds(9), ProcessTick(9))
                && !idle_time.covers(seconds(10), ProcessTick(9))
                && !idle_time.covers(seconds(4), ProcessTick(10))
        );
        idle_time.survived(seconds(600));
        assert!(
            idle_time.covers(MAX_SAFE_IDLE_TIME, ProcessTick(9))
                && !idle_time.covers(MAX_SAFE_IDLE_TIME + seconds(1), ProcessTick(9))
        );
    }
}
