//! What may happen in a world.

use super::directory::{Distortion, Password};
use super::guesser::Manner;
use crate::account::Kind;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// The password that is right at this moment.
    Owner {
        name: usize,
        source: u8,
    },
    /// This password, so many times in a row.
    Device {
        password: Password,
        name: usize,
        source: u8,
        times: u32,
    },
    /// Another password each time.
    Guess {
        source: u8,
    },
    /// One guess more than the limit has left, or as many as it takes to be stopped. `None`: each from another source.
    Attack {
        source: Option<u8>,
        manner: Manner,
    },
    /// The password is set at the directory.
    Change(Password),
    /// A failure that does not pass the members, unless it would lock.
    FailureElsewhere,
    /// Failures that do not pass the members lock the account.
    LockElsewhere,
    /// An unlock, or a login that does not pass the members.
    ResetCount,
    /// The lockout ends. It is for worlds in which only cached passwords follow.
    Unlock,
    Restart,
    Flush,
    Pause,
    /// Longer than the directory counts a failure.
    LongPause,
    /// Longer than a prevented lock lasts.
    NextDay,
}

/// Everything that may happen, in any order.
#[derive(Clone, Debug)]
pub(super) struct World {
    pub(super) kind: Kind,
    pub(super) threshold: u32,
    pub(super) distortion: Distortion,
    /// Without it, the same story is also played at a proxy without `directory`.
    pub(super) has_soft_lockout: bool,
    /// `None` in a world with too few guesses to reach the default. Nothing is counted there, and nobody may be stopped.
    pub(super) extra_guesses: Option<u32>,
    pub(super) members: u64,
    /// The most binds that are under way at once.
    pub(super) parallel: usize,
    /// Happens first, one after the other.
    pub(super) prologue: Vec<Action>,
    /// Each with the number of times that it may happen.
    pub(super) actions: Vec<(Action, u32)>,
}
