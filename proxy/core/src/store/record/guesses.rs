//! The events with which the members count the guesses at an account. The rules are in `decision::judge::limit`.

use std::cmp::Ordering;

use crate::account::{DirectoryTime, PasswordVersion};
use crate::store::key::PasswordTag;
use crate::store::origin::Origin;
use crate::store::source::Source;
use crate::time::Tick;

/// The guesses that one member has throttled instead of forwarding them to the directory.
///
/// Gossip is not synchronized with the cluster-wide mutex on the account. If all members incremented one count, a
/// member that has not received the latest value would overwrite it. So each member keeps its own count, and the counts
/// are added up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GuessCount {
    pub member: Origin,
    /// The time of the first counted guess.
    pub since: Tick,
    pub guesses: u32,
    pub last_password: PasswordTag,
    /// The time of the newest failure or password change that the directory had reported when the count began.
    pub newest_shown: Option<DirectoryTime>,
}

/// The time for which the directory would have locked the account, if it had seen the guesses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PreventedLock {
    pub began: Tick,
    pub until: Tick,
    /// The newest password version that an account read had shown when the prevented lockout began or was ended.
    pub version: Option<PasswordVersion>,
    /// The time of the password change that had led to the password version in `version`.
    pub changed: Option<DirectoryTime>,
    /// Whether sources may be blocked. False if the proxy cannot know that the directory would have locked the account.
    pub blocks_sources: bool,
    /// True once a bind was rejected because all sources are blocked.
    pub has_blocked_all: bool,
}

/// A source from which guesses have come while the account would have been locked without the proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct GuessingSource {
    pub source: Source,
    /// The source's guesses, counted only up to the number that can get it blocked.
    pub guesses: u8,
    /// True once a bind was rejected because this source is blocked.
    pub was_blocked: bool,
}

/// Of two events with the same time, a record keeps the greater one. The order is part of the protocol: members with
/// different orders could keep different counts, and send them to each other for ever. A stored copy may have `::` for
/// the pod's address, and must not replace the original.
impl Ord for GuessingSource {
    fn cmp(&self, other: &Self) -> Ordering {
        let key = |&Self { source, guesses, was_blocked }: &Self| {
            let is_original = source.address().is_none_or(|address| !address.is_unspecified());
            (source.counted_address(), guesses, was_blocked, is_original, source)
        };
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for GuessingSource {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
