//! Decides whether a shared connection reads on while one of its clients does not. Pure.
//!
//! Alone on the connection, a slow client sets the pace, as it would at the directory. While others wait for answers
//! behind its own, the connection reads on, up to a limit.

use std::time::Duration;

use bindproxy_core::time::ProcessTick;

/// A client at the limit is cut off when the others on its connection have received nothing for this long.
const BLOCKING_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    Read,
    Pause,
    CutOff,
}

#[derive(Debug, Default)]
pub struct Pacer {
    others_blocked_since: Option<ProcessTick>,
}

impl Pacer {
    /// `is_full` is true if the slow client may not leave more unread.
    pub fn decide(&mut self, others_wait: bool, is_full: bool, now: ProcessTick) -> Pace {
        match (others_wait, is_full) {
            (false, _) => {
                self.unblock();
                Pace::Pause
            }
            (true, false) => Pace::Read,
            (true, true) if now.since(*self.others_blocked_since.get_or_insert(now)) < BLOCKING_TIMEOUT => Pace::Pause,
            (true, true) => {
                self.unblock();
                Pace::CutOff
            }
        }
    }

    /// Records that a client that is not slow has received something, or that none is slow.
    pub fn unblock(&mut self) {
        self.others_blocked_since = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_that_is_alone_is_never_cut_off() {
        let mut pacer = Pacer::default();
        assert_eq!([0, 1_000_000].map(|at| pacer.decide(false, true, ProcessTick(at))), [Pace::Pause; 2]);
    }

    #[test]
    fn others_wait_only_at_the_limit_and_not_for_long() {
        let mut pacer = Pacer::default();
        assert_eq!(pacer.decide(true, false, ProcessTick(0)), Pace::Read);
        assert_eq!(pacer.decide(true, true, ProcessTick(5_000)), Pace::Pause);
        assert_eq!(pacer.decide(true, false, ProcessTick(6_000)), Pace::Read, "a sip gives no new time");
        assert_eq!(pacer.decide(true, true, ProcessTick(7_000)), Pace::CutOff);
    }

    #[test]
    fn two_large_answers_at_once_cut_nobody_off() {
        let mut pacer = Pacer::default();
        for second in 0..10 {
            assert_eq!(pacer.decide(true, true, ProcessTick(second * 1_000)), Pace::Pause);
            pacer.unblock();
        }
    }
}
