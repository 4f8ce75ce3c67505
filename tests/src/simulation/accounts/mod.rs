//! Members that read the state of accounts, in front of directories whose replicas lag, with devices that keep old
//! passwords, owners, changes and unlocks at the directory, flushes, reads that fail, and attackers.
//!
//! Checked against what the directory itself counts:
//! * With soft lockout, binds through the members never lock an account.
//! * A wrong password reaches the directory once until the account changes, under all names together.
//! * A right password is accepted `checkSeconds` after the directory has it, and the last good one always, under every name.
//! * The first sentence of `explain` agrees with a direct bind of the right password, and with the soft lockout.
//!
//! The turn that one session has for an account, or for a password, is a lock here: `super::cluster` shows that members
//! grant it to one session at a time.

mod bind;
mod explain;
mod plan;
mod promises;
mod timeline;
mod world;

use super::{Report, Violation};

/// A fault that is built in on purpose, so that a test sees the checks fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Sessions do not wait for the account's turn.
    NoTurns,
    /// The read after a refusal shows an open account that has counted it.
    EveryRefusalLooksCounted,
    /// A change of the account gives no password a new chance.
    ChangesAreIgnored,
    /// Members that are cut off from each other try passwords at the same time.
    NoSlices,
    /// Members keep the records of accounts to themselves.
    RecordsAreNotShared,
    /// `explain` does not ask the soft lockout.
    SoftLockoutIsNotAsked,
    /// `explain` takes a record that has just begun for a complete one.
    RestartIsNotTold,
}

/// Runs one seed, with a fault built in or without.
pub fn run(seed: u64, fault: Option<Fault>) -> Result<Report, Violation> {
    // A run that fails is repeated, this time with a record of what happens.
    world::run(seed, fault, false).or_else(|_| world::run(seed, fault, true))
}
