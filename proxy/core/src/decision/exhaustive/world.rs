//! The actions that may happen in a scenario.

use super::attacker::Manner;
use super::directory::{Distortion, Password};
use crate::account::Kind;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// The user sends the currently correct password.
    User {
        name: usize,
        source: u8,
    },
    /// A device sends this password, the given number of times in a row.
    Device {
        password: Password,
        name: usize,
        source: u8,
        times: u32,
    },
    /// An attacker sends a different password each time.
    Guess {
        source: u8,
    },
    /// An attacker sends one guess more than the guess limit has left, or as many as it takes to be blocked. `None`
    /// means that each guess comes from a different source.
    Attack {
        source: Option<u8>,
        manner: Manner,
    },
    /// The password is set at the directory.
    Change(Password),
    /// A failure that bypasses the members, unless it would lock the account.
    FailureElsewhere,
    /// Failures that bypass the members lock the account.
    LockElsewhere,
    /// The directory's failure count is reset, by an unlock or by a login that bypasses the members.
    ResetCount,
    /// The lockout ends. Used in scenarios in which only cached passwords follow.
    Unlock,
    Restart,
    Flush,
    Pause,
    /// A pause that is longer than the observation window.
    LongPause,
    /// A pause that is longer than the time for which the guess limit blocks a source.
    NextDay,
}

/// A scenario: all actions that may happen, in any order.
#[derive(Clone, Debug)]
pub(super) struct World {
    pub(super) kind: Kind,
    pub(super) threshold: u32,
    pub(super) distortion: Distortion,
    /// Without soft lockout, the same action sequence is also run against a proxy that reads no account state.
    pub(super) has_soft_lockout: bool,
    /// `None` in a scenario with too few guesses to reach the default limit. No guesses are counted there, and no
    /// source may be blocked.
    pub(super) extra_guesses: Option<u32>,
    pub(super) members: u64,
    /// The maximum number of concurrent binds.
    pub(super) parallel: usize,
    /// The actions that happen first, in order.
    pub(super) prologue: Vec<Action>,
    /// Each action with the number of times that it may happen.
    pub(super) actions: Vec<(Action, u32)>,
}
