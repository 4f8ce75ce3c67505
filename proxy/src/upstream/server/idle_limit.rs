//! Learns after which idle time a server closes its connections. Pure.
//!
//! A server may close an idle connection at the moment when a bind is written to it, and a written bind is never
//! repeated. So the proxy closes idle connections before the server would.

use std::time::Duration;

/// A connection closed after a shorter time points to a restart or a refusal, not to an idle timeout.
const SHORTEST_PLAUSIBLE: Duration = Duration::from_secs(2);
/// Two idle times agree if they differ by at most one part in this many.
const AGREEMENT: u32 = 5;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IdleLimit {
    last: Option<Duration>,
    learned: Option<Duration>,
}

impl IdleLimit {
    /// Records that the server closed a connection that had been idle for `idle`.
    ///
    /// One close proves nothing, because a restart closes connections of any age. Two in a row at about the same age
    /// do.
    pub fn observe_close(&mut self, idle: Duration) {
        if idle < SHORTEST_PLAUSIBLE {
            return;
        }
        if let Some(last) = self.last
            && last.abs_diff(idle) <= last.max(idle) / AGREEMENT
        {
            let agreed = last.min(idle);
            self.learned = Some(self.learned.map_or(agreed, |learned| learned.min(agreed)));
        }
        self.last = Some(idle);
    }

    /// Returns how long a connection may stay idle: four fifths of the learned time, at most `configured`.
    #[must_use]
    pub fn keep(&self, configured: Duration) -> Duration {
        self.learned.map_or(configured, |learned| configured.min(learned * 4 / 5))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIGURED: Duration = Duration::from_secs(600);

    #[test]
    fn two_agreeing_closes_teach_four_fifths() {
        let mut limit = IdleLimit::default();
        limit.observe_close(Duration::from_secs(60));
        assert_eq!(limit.keep(CONFIGURED), CONFIGURED);
        limit.observe_close(Duration::from_secs(61));
        assert_eq!(limit.keep(CONFIGURED), Duration::from_secs(48));
    }

    #[test]
    fn a_restart_teaches_nothing() {
        let mut limit = IdleLimit::default();
        for idle in [3, 40, 200, 7] {
            limit.observe_close(Duration::from_secs(idle));
        }
        limit.observe_close(Duration::from_millis(10));
        assert_eq!(limit.keep(CONFIGURED), CONFIGURED);
    }
}
