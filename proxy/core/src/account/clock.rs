//! Compares the clock of a directory with this host's.

use std::time::Duration;

use super::lockout::TIMESTAMP_ROUNDING;
use super::time::DirectoryTime;

/// How far a directory's clock is ahead of this host's, in microseconds. It is 0 until something has been measured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockLead(pub i64);

/// The timestamp that a directory has recorded for a failed bind that the proxy forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockSample {
    pub written: DirectoryTime,
    /// The time since the bind was sent.
    pub elapsed: Duration,
}

impl ClockLead {
    /// Returns how far ahead a directory's clock is that showed `reported` when this host's showed `own`.
    pub fn between(reported: DirectoryTime, own: DirectoryTime) -> Self {
        Self(reported.0.saturating_sub(own.0))
    }

    /// Converts the time of this host to that of the directory.
    pub fn time(self, since_1970: Duration) -> DirectoryTime {
        DirectoryTime(DirectoryTime::of_unix(since_1970).0.saturating_add(self.0))
    }

    /// Returns this clock offset if it agrees with the sample, or else the smallest offset that does. If the
    /// directory's clock were assumed too far ahead, failures would look as if they had left the observation window
    /// while the directory still counts them, and the next guess could lock the account.
    pub fn corrected(self, ClockSample { written, elapsed }: ClockSample, since_1970: Duration) -> Self {
        if (written.before(TIMESTAMP_ROUNDING)..=written.after(elapsed + TIMESTAMP_ROUNDING))
            .contains(&self.time(since_1970))
        {
            return self;
        }
        Self::between(written, DirectoryTime::of_unix(since_1970))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_offset_of_the_directory_clock_is_kept_until_a_failure_timestamp_contradicts_it() {
        let corrected = |lead: i64, written| {
            let sample =
                ClockSample { written: DirectoryTime::from_unix_seconds(written), elapsed: Duration::from_secs(2) };
            ClockLead(lead * 1_000_000).corrected(sample, Duration::from_secs(1_000)).0 / 1_000_000
        };
        assert_eq!([996, 997, 1_001, 1_002, 700].map(|written| corrected(0, written)), [-4, 0, 0, 2, -300]);
        assert_eq!([699, 1_000].map(|written| corrected(-300, written)), [-300, 0]);
    }
}
