//! Simulates the proxy's decision logic in virtual time, on one thread. The same seed replays the same run.
//!
//! [`cluster`] simulates the negative cache of one pod or of several members, [`accounts`] account state and the soft
//! lockout, and [`searches`] the search cache. [`preview`] compares the soft lockout preview with soft lockout.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a simulation fails its test by panicking with a message")]

pub mod accounts;
pub mod cluster;
mod directory;
pub mod guessing;
mod login;
mod policy;
pub mod preview;
pub mod searches;

use std::fmt;

/// Returns how many of the latest events the report of a violation should show.
fn events_asked_for() -> Option<usize> {
    std::env::var("BINDPROXY_SIMULATION_EVENTS").ok()?.parse().ok()
}

/// Counts what happened in the runs, so that a test can notice runs that exercised nothing. Each simulation uses only
/// some of the counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Report {
    pub seeds: u64,
    /// The number of simulation events that were processed.
    pub events: u64,
    pub messages: u64,
    pub presented: u64,
    /// Binds that were answered from the negative cache.
    pub cached: u64,
    /// Cached answers whose failure another node had recorded.
    pub cached_elsewhere: u64,
    /// Binds that waited for an identical attempt of the same node.
    pub waited: u64,
    /// Binds that their name's coordinating member told to wait, or answered itself.
    pub waited_elsewhere: u64,
    /// Binds that another member, as the coordinator of their name, permitted to be forwarded.
    pub granted: u64,
    /// Binds that were forwarded without permission, because the coordinating member did not answer in time.
    pub unleased: u64,
    /// Attempts that reached the directory.
    pub received: u64,
    /// Attempts that ended without an answer.
    pub faults: u64,
    pub locks: u64,
    /// Passwords that soft lockout throttled.
    pub throttled: u64,
    /// How often the first sentence of `explain` said "can log in", and (the next field) "locked out".
    pub said_open: u64,
    pub said_locked: u64,
    /// Correct passwords that the proxy itself rejected, in cases that the rules allow.
    pub right_refused: u64,
    /// Distinct incorrect passwords that were checked, meaning that they would have logged in if they had been correct.
    pub checked: u64,
    /// The number of series of guesses after which the correct password reached the directory.
    pub runs_proven: u64,
    /// Binds from sources that were blocked by the guess limit.
    pub blocked: u64,
    /// Blocked binds with the correct password. Each was allowed only because the account would have been locked
    /// without the proxy.
    pub right_blocked: u64,
    /// Blocked binds that came after a password change, which their member had missed because its account read failed.
    pub blocked_unread: u64,
    pub acknowledged: u64,
    /// Comparisons of two members' caches (anti-entropy) that found a difference.
    pub repaired: u64,
    /// How often a clock was moved so far forward that cached failures had to be dropped.
    pub jumped: u64,
    /// State files that were restored, and (in the next field) those whose restore had to be lossless.
    pub restored: u64,
    pub restored_exactly: u64,
    /// How often a node began to suspect the directory of rejecting correct passwords.
    pub suspect: u64,
    /// Extra attempts with passwords that were rejected by a server suspected of rejecting correct ones.
    pub extra_tries: u64,
    /// Names and passwords that all nodes rejected from their caches at the end of a run.
    pub agreed: u64,
    /// How often a name's other cached failures were cleared because its last known-good password failed.
    pub others_purged: u64,
    /// Directory answers that came too late to be cached.
    pub late: u64,
    /// Answers that the directory gave without checking the password.
    pub unchecked: u64,
}

impl Report {
    /// The sums of two reports.
    pub fn plus(self, other: Self) -> Self {
        Self {
            seeds: self.seeds + other.seeds,
            events: self.events + other.events,
            messages: self.messages + other.messages,
            presented: self.presented + other.presented,
            cached: self.cached + other.cached,
            cached_elsewhere: self.cached_elsewhere + other.cached_elsewhere,
            waited: self.waited + other.waited,
            waited_elsewhere: self.waited_elsewhere + other.waited_elsewhere,
            granted: self.granted + other.granted,
            unleased: self.unleased + other.unleased,
            received: self.received + other.received,
            faults: self.faults + other.faults,
            locks: self.locks + other.locks,
            throttled: self.throttled + other.throttled,
            said_open: self.said_open + other.said_open,
            said_locked: self.said_locked + other.said_locked,
            right_refused: self.right_refused + other.right_refused,
            checked: self.checked + other.checked,
            runs_proven: self.runs_proven + other.runs_proven,
            blocked: self.blocked + other.blocked,
            right_blocked: self.right_blocked + other.right_blocked,
            blocked_unread: self.blocked_unread + other.blocked_unread,
            acknowledged: self.acknowledged + other.acknowledged,
            repaired: self.repaired + other.repaired,
            jumped: self.jumped + other.jumped,
            restored: self.restored + other.restored,
            restored_exactly: self.restored_exactly + other.restored_exactly,
            suspect: self.suspect + other.suspect,
            extra_tries: self.extra_tries + other.extra_tries,
            agreed: self.agreed + other.agreed,
            others_purged: self.others_purged + other.others_purged,
            late: self.late + other.late,
            unchecked: self.unchecked + other.unchecked,
        }
    }
}

/// A violated guarantee.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The seed that replays the violation.
    pub seed: u64,
    /// Virtual milliseconds since the start.
    pub at: u64,
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, at, what } = self;
        write!(
            f,
            "seed {seed}, at {at} ms: {what} (replay: BINDPROXY_SIMULATION_SEED={seed} cargo test --features slow --test simulation)"
        )
    }
}

impl std::error::Error for Violation {}
