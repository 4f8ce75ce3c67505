//! The results of all attempts of many clients.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use super::attempt::Outcome;

#[derive(Clone, Debug)]
pub struct Attempt {
    /// When the attempt began, counted from the start of the clients.
    pub at: Duration,
    /// How long the attempt took, including retries and any time to connect.
    pub took: Duration,
    /// The address to which the bind was last sent.
    pub target: SocketAddr,
    pub name: String,
    pub outcome: Outcome,
    /// The outcomes that made the client retry this bind.
    pub before: Vec<Outcome>,
}

/// Every attempt, in the order in which they ended.
#[derive(Clone, Debug, Default)]
pub struct Log {
    pub attempts: Vec<Attempt>,
}

impl Log {
    pub fn len(&self) -> usize {
        self.attempts.len()
    }

    /// Whether the log has no attempts.
    pub fn is_empty(&self) -> bool {
        self.attempts.is_empty()
    }

    pub fn filter(&self, fits: impl Fn(&Attempt) -> bool) -> Self {
        Self { attempts: self.attempts.iter().filter(|attempt| fits(attempt)).cloned().collect() }
    }

    pub fn of(&self, name: &str) -> Self {
        self.filter(|attempt| attempt.name == name)
    }

    /// The attempts that began in this time span.
    pub fn between(&self, from: Duration, to: Duration) -> Self {
        self.filter(|attempt| (from..to).contains(&attempt.at))
    }

    /// Returns how often each outcome occurred.
    pub fn outcomes(&self) -> BTreeMap<Outcome, usize> {
        count(self.attempts.iter().map(|attempt| &attempt.outcome))
    }

    /// Attempts that ended with this result code.
    pub fn with_code(&self, code: u32) -> usize {
        self.attempts.iter().filter(|attempt| attempt.outcome == Outcome::Code(code)).count()
    }

    /// Returns the outcomes that made clients retry a bind, each with its count.
    pub fn tries_before(&self) -> BTreeMap<Outcome, usize> {
        count(self.attempts.iter().flat_map(|attempt| &attempt.before))
    }

    /// The number of attempts that got their answer only after a retry.
    pub fn retried(&self) -> usize {
        self.attempts.iter().filter(|attempt| !attempt.before.is_empty()).count()
    }

    /// Fails unless there are attempts and each ended with this result code. Earlier tries may have failed in other
    /// ways, but never with a result code, because an answer is not retried.
    pub fn expect_only(&self, code: u32) -> &Self {
        let unexpected = self.filter(|attempt| attempt.outcome != Outcome::Code(code));
        assert!(!self.is_empty(), "no attempt was made");
        assert!(
            unexpected.is_empty(),
            "not every attempt ended with result {code}: {self}\nfirst: {:?}",
            unexpected.attempts[0]
        );
        self
    }

    /// Returns this percentile of the attempts' durations: `percentile(99.0)`.
    pub fn percentile(&self, percent: f64) -> Duration {
        let mut times: Vec<Duration> = self.attempts.iter().map(|attempt| attempt.took).collect();
        times.sort_unstable();
        assert!(!times.is_empty(), "no attempt was made");
        let rank = (percent / 100.0 * times.len() as f64).ceil() as usize;
        times[rank.clamp(1, times.len()) - 1]
    }
}

impl fmt::Display for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} attempts", self.len())?;
        for (outcome, times) in self.outcomes() {
            write!(f, ", {times} x {outcome}")?;
        }
        let healed = self.tries_before();
        if !healed.is_empty() {
            write!(f, "; {} tried again after", self.retried())?;
            for (outcome, times) in healed {
                write!(f, " {times} x {outcome}")?;
            }
        }
        if !self.is_empty() {
            write!(f, "; p50 {:?}, p99 {:?}", self.percentile(50.0), self.percentile(99.0))?;
        }
        Ok(())
    }
}

fn count<'a>(outcomes: impl Iterator<Item = &'a Outcome>) -> BTreeMap<Outcome, usize> {
    let mut counted = BTreeMap::new();
    for outcome in outcomes {
        *counted.entry(outcome.clone()).or_insert(0) += 1;
    }
    counted
}
