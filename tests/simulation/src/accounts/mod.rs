//! Simulates members that read account state, in front of directories whose replicas lag. Around them are users,
//! devices with old passwords, brute-force attacks, password changes and unlocks at the directory, flushes, and account
//! reads that fail. In two runs of three, clients come through named applications with changing addresses.
//!
//! These guarantees are checked against the failures that the directory itself counts:
//! * With soft lockout, binds through the members never lock an account.
//! * A wrong password reaches the directory only once until the account changes, counted over all names of the account.
//! * As many old passwords as the lockout verdict tolerates never lock an account, even without soft lockout.
//! * A correct password is accepted `checkSeconds` after the directory has it. The password that last logged in is
//!   always accepted, under every name of the account.
//! * Attackers can test no more passwords than the guess limit. A source is blocked only if the account would be locked
//!   without the proxy. Such a block is the one exception to accepting correct passwords ([`super::guessing`]).
//! * The first sentence of `explain` agrees with a direct bind of the right password, and with the soft lockout.
//!
//! The per-account lock and the lease (permission to forward a password) are plain semaphores here. `super::cluster`
//! checks that members grant a lease to one session at a time.

mod applications;
mod attack;
mod bind;
mod explain;
mod limit;
mod old_passwords;
mod plan;
mod promises;
mod timeline;
mod world;

use self::plan::Cast;
use super::{Report, Violation};

/// A bug that is injected on purpose, to show that the simulation's checks detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Sessions do not take the lock that serializes the binds of one account.
    NoTurns,
    /// The account read after a rejected bind always shows an unlocked account that has counted the failure.
    EveryRefusalLooksCounted,
    /// Account reads hide password changes, so a cached failed password never gets another attempt.
    ChangesAreIgnored,
    /// During a partition, members try passwords at the same time, instead of each in its own time slice.
    NoSlices,
    /// Members do not gossip what they have recorded about accounts.
    RecordsAreNotShared,
    /// `explain` ignores the state of soft lockout.
    SoftLockoutIsNotAsked,
    /// `explain` treats a failure history that began at a recent restart as if it were complete.
    RestartIsNotTold,
    /// While the failure of a former password still counts in the directory, guesses that should be throttled reach the
    /// directory anyway.
    OldPhoneEndsProtection,
    /// The members do not limit guessing, whatever the configuration says.
    NoLimit,
    /// The members allow no extra guesses, whatever the configuration says.
    NoExtraGuesses,
    /// The members reject every incorrect sprayed password without counting it against the guess limit.
    SpraysAreNotCounted,
    /// The members use the addresses of an application's pods as sources, instead of the named application.
    ApplicationsAreNotNamed,
}

/// Runs the simulation for one seed, optionally with an injected bug.
pub fn run(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_in(seed, Cast::WithAttacks, fault)
}

/// Runs the simulation for one seed with `extraGuesses: -1` (no guess limit), and without the attackers who try to
/// exceed that limit.
pub fn run_without_limit(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_in(seed, Cast::WithoutLimit, fault)
}

/// Runs the simulation for one seed with as many old passwords as the lockout verdict tolerates, and no guesses.
pub fn run_with_old_passwords(seed: u64) -> Result<Report, Violation> {
    run_in(seed, Cast::OldPasswords, None)
}

fn run_in(seed: u64, cast: Cast, fault: Option<Fault>) -> Result<Report, Violation> {
    // A run that fails is repeated, this time with a record of what happens.
    world::run(seed, cast, fault, false).or_else(|_| world::run(seed, cast, fault, true))
}
