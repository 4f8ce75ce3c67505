//! The guarantees about password guessing, for one account. Both the account simulation and the scenario tests against
//! real directories check them.
//!
//! 1. No more passwords are *checked* than the stated guess limit ([`Tally`]). A password is checked if it would have
//!    logged in, had it been correct.
//! 2. A source is blocked only if the same failures would have locked the account without the proxy ([`Twin`]).
//! 3. Guesses from one address block no other address, unless `extraGuesses` is very small ([`Twin`] too).

mod tally;
mod twin;

use std::time::Duration;

pub use self::tally::{Proof, Tally};
pub use self::twin::Twin;

/// The maximum duration of a prevented lockout: the period in which an account would have been locked without the
/// proxy.
const DAY: Duration = Duration::from_secs(86_400);

/// The parameters that the guarantees about password guessing depend on.
#[derive(Clone, Copy, Debug)]
pub struct Terms {
    pub threshold: u32,
    pub window: Option<Duration>,
    pub lock: Option<Duration>,
    /// The number of failures that soft lockout reserves for binds that bypass the proxy. `None`: soft lockout is
    /// disabled.
    pub reserve: Option<u32>,
    /// `None`: guessing is not limited.
    pub extra_guesses: Option<u32>,
    pub members: u32,
    /// The number of servers that count failures independently.
    pub counters: u32,
    /// By how much the members may be wrong about the end of an observation window or a lockout.
    pub rounding: Duration,
}

impl Terms {
    fn lock_time(&self) -> Duration {
        self.lock.map_or(DAY, |lock| lock.min(DAY))
    }
}
