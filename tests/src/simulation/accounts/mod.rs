//! Simulates members that read account state, in front of directories whose replicas lag. Around them are users,
//! devices with old passwords, brute-force attacks, password changes and unlocks at the directory, flushes, and reads
//! that fail. In two runs of three, clients come through named applications with changing addresses.
//!
//! Checked against what the directory itself counts:
//! * With soft lockout, binds through the members never lock an account.
//! * A wrong password reaches the directory once until the account changes, under all names together.
//! * A correct password is accepted `checkSeconds` after the directory has it, and the last known-good one always,
//!   under every name.
//! * Attackers check no more passwords than the stated limit. A source is blocked only if the account would be locked
//!   without the proxy, and that is the one exception to the line above ([`super::guessing`]).
//! * The first sentence of `explain` agrees with a direct bind of the right password, and with the soft lockout.
//!
//! The per-account lock and the lease for a password are plain semaphores here. `super::cluster` checks that members
//! grant a lease to one session at a time.

mod applications;
mod attack;
mod bind;
mod explain;
mod limit;
mod plan;
mod promises;
mod timeline;
mod world;

use self::plan::Cast;
use super::{Report, Violation};

/// A fault that is built in on purpose, so that a test sees the checks fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Sessions do not take the per-account lock.
    NoTurns,
    /// The read after a refusal always shows an unlocked account that has counted the failure.
    EveryRefusalLooksCounted,
    /// Reads hide password changes, so a cached failed password never gets another attempt.
    ChangesAreIgnored,
    /// During a partition, members try passwords at the same time, instead of each in its own time slice.
    NoSlices,
    /// Members do not gossip the records of accounts.
    RecordsAreNotShared,
    /// `explain` does not ask the soft lockout.
    SoftLockoutIsNotAsked,
    /// `explain` treats a failure history that began at a recent restart as if it were complete.
    RestartIsNotTold,
    /// While the failure of a former password still counts, throttled guesses reach the directory anyway.
    OldPhoneEndsProtection,
    /// The members do not limit guessing, whatever the configuration says.
    NoLimit,
    /// The members allow no extra guesses, whatever the configuration says.
    NoExtraGuesses,
    /// The members refuse every sprayed password that is wrong, without counting it.
    SpraysAreNotCounted,
    /// The members use the addresses of an application's pods as sources, instead of the named application.
    ApplicationsAreNotNamed,
}

/// Runs one seed, optionally with an injected fault.
pub fn run(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_in(seed, Cast::WithAttacks, fault)
}

/// Runs one seed with `extraGuesses: -1`, and without the attacks on the guess limit.
pub fn run_without_limit(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    run_in(seed, Cast::WithoutLimit, fault)
}

fn run_in(seed: u64, cast: Cast, fault: Option<Fault>) -> Result<Report, Violation> {
    // A run that fails is repeated, this time with a record of what happens.
    world::run(seed, cast, fault, false).or_else(|_| world::run(seed, cast, fault, true))
}
