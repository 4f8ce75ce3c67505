//! Learns whether a server is far away, and for how long a connection to it may rest. Pure.
//!
//! At a server that is far away, a login is its round trips. The proxy then works ahead to save some, which at a near one
//! would only cost the server operations.

use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

/// A server is far away if no answer has ever come faster.
const FAR: Duration = Duration::from_millis(20);
/// One slow answer may be that of a busy machine.
const SLOW_ANSWERS: u8 = 3;
const NEAR: u8 = u8::MAX;
/// Below the idle times of the usual firewalls and balancers, in case connections take different ways.
const LONGEST_REST: Duration = Duration::from_secs(120);

/// The number of slow answers, or [`NEAR`].
#[derive(Debug, Default)]
pub struct Distance(AtomicU8);

impl Distance {
    #[must_use]
    pub fn is_far(&self) -> bool {
        self.0.load(Ordering::Relaxed) == SLOW_ANSWERS
    }

    /// Returns true if no further answer can change anything.
    #[must_use]
    pub fn is_near(&self) -> bool {
        self.0.load(Ordering::Relaxed) == NEAR
    }

    pub fn note_answer(&self, taken: Duration) {
        let next = |slow: u8| if taken < FAR { Some(NEAR) } else { (slow < SLOW_ANSWERS).then(|| slow + 1) };
        let _ = self.0.fetch_update(Ordering::Relaxed, Ordering::Relaxed, next);
    }
}

/// The longest rest that connections have survived.
///
/// A firewall forgets a connection after a fixed time, or all of them when it restarts. So a rest is safe if a longer one
/// was, while the connection that the health check keeps is alive.
#[derive(Clone, Copy, Debug, Default)]
pub struct SafeRest {
    longest: Duration,
    vouched_until: ProcessTick,
}

impl SafeRest {
    pub fn survived(&mut self, rest: Duration) {
        self.longest = self.longest.max(rest.min(LONGEST_REST));
    }

    pub fn vouch_until(&mut self, time: ProcessTick) {
        self.vouched_until = time;
    }

    #[must_use]
    pub fn covers(&self, rest: Duration, now: ProcessTick) -> bool {
        rest <= self.longest && now < self.vouched_until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_far_away_while_all_of_several_answers_were_slow() {
        for (answers, is_far) in
            [(&[40, 40][..], false), (&[40; 3], true), (&[40; 300], true), (&[40, 40, 40, 1, 40, 40, 40], false)]
        {
            let distance = Distance::default();
            answers.iter().for_each(|taken| distance.note_answer(Duration::from_millis(*taken)));
            assert_eq!(distance.is_far(), is_far, "{answers:?}");
        }
    }

    #[test]
    fn a_rest_is_safe_if_a_longer_one_was_and_a_check_vouches_for_it() {
        let (mut rest, seconds) = (SafeRest::default(), Duration::from_secs);
        rest.survived(seconds(9));
        rest.survived(seconds(5));
        assert!(!rest.covers(seconds(4), ProcessTick(1)));
        rest.vouch_until(ProcessTick(10));
        assert!(
            rest.covers(seconds(9), ProcessTick(9))
                && !rest.covers(seconds(10), ProcessTick(9))
                && !rest.covers(seconds(4), ProcessTick(10))
        );
        rest.survived(seconds(600));
        assert!(rest.covers(LONGEST_REST, ProcessTick(9)) && !rest.covers(LONGEST_REST + seconds(1), ProcessTick(9)));
    }
}
