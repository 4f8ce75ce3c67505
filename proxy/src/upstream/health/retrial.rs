//! Decides when a writer is sent to a primary that looks empty.
//!
//! An empty slapd and one that hides its entries from strangers give a health check the same answer. Only a login can tell
//! them apart, and at an empty server that login fails. So it is risked only for a client that cannot work anyway, because
//! the standby has refused its write.

use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use crate::upstream::select::affinity::NameHash;

const FIRST_PAUSE: Duration = Duration::from_secs(60);
const MAX_PAUSE: Duration = Duration::from_secs(3_600);
const MAX_WRITERS: usize = 16;

#[derive(Debug, Default)]
pub struct Retrial {
    /// The names whose next login may be the trial.
    writers: Vec<NameHash>,
    /// When the last trial began, and how long the next one has to wait.
    last: Option<(ProcessTick, Duration)>,
}

impl Retrial {
    /// Notes a writer that a standby has refused, unless the last trial is too recent.
    pub fn invite(&mut self, writer: NameHash, now: ProcessTick) {
        if self.last.is_none_or(|(began, pause)| now.since(began) >= pause) && !self.has_invited(writer) {
            self.writers.truncate(MAX_WRITERS - 1);
            self.writers.insert(0, writer);
        }
    }

    #[must_use]
    pub fn has_invited(&self, writer: NameHash) -> bool {
        self.writers.contains(&writer)
    }

    /// Returns true if this login is the trial.
    pub fn begin(&mut self, writer: NameHash, now: ProcessTick) -> bool {
        if !self.has_invited(writer) {
            return false;
        }
        self.writers.clear();
        self.last = Some((now, self.last.map_or(FIRST_PAUSE, |(_, pause)| MAX_PAUSE.min(2 * pause))));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_login_of_a_refused_writer_is_the_trial_and_each_pause_is_twice_as_long_up_to_an_hour() {
        let (mut retrial, [writer, reader]) = (Retrial::default(), [b"writer", b"reader"].map(|it| NameHash::of(it)));
        let mut trials = Vec::new();
        for minute in 0..200 {
            let now = ProcessTick(minute * 60_000);
            retrial.invite(writer, now);
            let is_invited = retrial.has_invited(writer);
            assert_eq!([reader, writer, writer].map(|name| retrial.begin(name, now)), [false, is_invited, false]);
            trials.extend(is_invited.then_some(minute));
        }
        assert_eq!(trials, [0, 1, 3, 7, 15, 31, 63, 123, 183]);
    }
}
