//! Decides whether a shared connection keeps reading answers while one of its clients does not read them. Does no I/O.
//!
//! A slow client that is alone on the connection sets the pace, as it would without the proxy. While other clients wait
//! for answers queued behind the slow client's, the connection keeps reading, up to a limit.

use std::time::Duration;

use bindproxy_core::time::ProcessTick;

/// A slow client at the limit of unread answers is disconnected when the other clients on its connection have received
/// nothing for this long.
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
    /// `is_full` is true if the slow client has reached its limit of unread answers.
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

    /// Records that the connection is not blocked: a client that reads promptly has received something, or no client is
    /// slow.
    pub fn unblock(&mut self) {
        self.others_blocked_since = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_client_that_is_alone_on_its_connection_is_never_cut_off() {
        let mut pacer = Pacer::default();
        assert_eq!([0, 1_000_000].map(|at| pacer.decide(false, true, ProcessTick(at))), [Pace::Pause; 2]);
    }

    #[test]
    fn a_slow_client_with_too_many_unread_answers_pauses_a_shared_connection_briefly_and_is_then_cut_off() {
        let mut pacer = Pacer::default();
        assert_eq!(pacer.decide(true, false, ProcessTick(0)), Pace::Read);
        assert_eq!(pacer.decide(true, true, ProcessTick(5_000)), Pace::Pause);
        assert_eq!(pacer.decide(true, false, ProcessTick(6_000)), Pace::Read, "a sip gives no new time");
        assert_eq!(pacer.decide(true, true, ProcessTick(7_000)), Pace::CutOff);
    }

    #[test]
    fn two_concurrent_large_answers_cut_off_no_client() {
        let mut pacer = Pacer::default();
        for second in 0..10 {
            assert_eq!(pacer.decide(true, true, ProcessTick(second * 1_000)), Pace::Pause);
            pacer.unblock();
        }
    }
}
