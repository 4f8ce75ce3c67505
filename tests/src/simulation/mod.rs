//! The product's decisions in virtual time, on one thread. The same seed replays the same run.
//!
//! [`cluster`] has the failed binds of one pod or of several members, [`accounts`] the state of accounts and the soft
//! lockout, and [`searches`] the search cache.

pub mod accounts;
pub mod cluster;
mod directory;
mod login;
mod policy;
pub mod searches;

use std::fmt;

/// Returns how many events a violation is to show.
fn events_asked_for() -> Option<usize> {
    std::env::var("BINDPROXY_SIMULATION_EVENTS").ok()?.parse().ok()
}

/// What runs did, so that a test can tell runs that exercised nothing. Each simulation leaves much of it at 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Report {
    pub seeds: u64,
    /// Steps of the virtual world.
    pub events: u64,
    pub messages: u64,
    pub presented: u64,
    /// Binds that were answered from a store.
    pub cached: u64,
    /// Those of them whose attempt another node had made.
    pub cached_elsewhere: u64,
    /// Binds that waited for an identical attempt of the same node.
    pub waited: u64,
    /// Binds that were told by the owner to wait, or what the answer is.
    pub waited_elsewhere: u64,
    /// Attempts that another member granted.
    pub granted: u64,
    /// Attempts whose owner did not answer in time.
    pub unleased: u64,
    /// Attempts that reached the directory.
    pub received: u64,
    /// Attempts that ended without an answer.
    pub faults: u64,
    pub locks: u64,
    /// Passwords that the soft lockout did not try.
    pub held_back: u64,
    /// First sentences of `explain` that say "can log in", and that say "locked out".
    pub said_open: u64,
    pub said_locked: u64,
    /// Right passwords that were refused from a store, all within the bounds.
    pub right_refused: u64,
    pub acknowledged: u64,
    /// Comparisons that found a difference.
    pub repaired: u64,
    /// Clocks that were raised so far that failures had to go.
    pub jumped: u64,
    /// Times that a node believed the directory no longer.
    pub distrusted: u64,
    /// Failures and passwords about which all nodes agreed in the end.
    pub agreed: u64,
    /// Purges of other entries because the last good password failed.
    pub others_purged: u64,
    /// Verdicts that came too late to be recorded.
    pub late: u64,
    /// Answers that were not about the password.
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
            held_back: self.held_back + other.held_back,
            said_open: self.said_open + other.said_open,
            said_locked: self.said_locked + other.said_locked,
            right_refused: self.right_refused + other.right_refused,
            acknowledged: self.acknowledged + other.acknowledged,
            repaired: self.repaired + other.repaired,
            jumped: self.jumped + other.jumped,
            distrusted: self.distrusted + other.distrusted,
            agreed: self.agreed + other.agreed,
            others_purged: self.others_purged + other.others_purged,
            late: self.late + other.late,
            unchecked: self.unchecked + other.unchecked,
        }
    }
}

/// A promise that did not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The seed that replays it.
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
            "seed {seed}, at {at} ms: {what} (replay: BINDPROXY_SIMULATION_SEED={seed} cargo test --test simulation)"
        )
    }
}

impl std::error::Error for Violation {}
