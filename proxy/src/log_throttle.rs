//! Rate-limits a log message, so that a recurring problem does not flood the log.

use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;

#[derive(Debug)]
pub struct LogThrottle {
    interval: Duration,
    last: Mutex<Option<ProcessTick>>,
}

impl LogThrottle {
    pub const fn every(interval: Duration) -> Self {
        Self { interval, last: Mutex::new(None) }
    }

    /// Returns whether to log now.
    pub fn is_due(&self, now: ProcessTick) -> bool {
        let mut last = self.last.lock();
        let is_due = last.is_none_or(|last| now.since(last) >= self.interval);
        if is_due {
            *last = Some(now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_is_logged_and_then_one_in_each_interval() {
        let throttle = LogThrottle::every(Duration::from_secs(60));
        assert_eq!([0, 59_999, 60_000, 60_001].map(|at| throttle.is_due(ProcessTick(at))), [true, false, true, false]);
    }
}
