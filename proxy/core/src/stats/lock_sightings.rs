//! Distinguishes the failed binds that may have locked an account from those that arrived when it was already locked.
//!
//! For example, a Wi-Fi client causes four failures, and a phone causes the fifth and retries immediately. The
//! directory records failure times in whole seconds, so each retry looks as if it had been counted, and the phone alone
//! would seem to explain the lockout.

use std::collections::BTreeMap;

use crate::account::{AccountState, DirectoryTime};
use crate::store::NameKey;
use crate::time::Tick;

/// The maximum number of locked accounts that are tracked. A full table is cleared, so one more bind for each of its
/// accounts may then be wrongly assumed to have raised the directory's failure count.
const CAPACITY: usize = 4_096;

/// A failed bind after which the account was locked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BindAtLock {
    sent: Tick,
    before: StateBefore,
    failures: Option<u32>,
    /// The time of the last failure that the directory shows, which identifies the lockout.
    last_failure: Option<DirectoryTime>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StateBefore {
    Unread,
    Open { failures: Option<u32> },
    Locked,
}

impl BindAtLock {
    /// Returns `None` unless the read after the bind shows a lockout.
    pub(crate) fn of(sent: Tick, before: Option<&AccountState>, after: &AccountState) -> Option<Self> {
        let before = match before {
            None => StateBefore::Unread,
            Some(state) if state.lock.is_in_force() => StateBefore::Locked,
            Some(state) => StateBefore::Open { failures: state.failures },
        };
        after.lock.is_in_force().then_some(Self {
            sent,
            before,
            failures: after.failures,
            last_failure: after.last_failure,
        })
    }
}

#[derive(Debug)]
struct LockSighting {
    last_failure: DirectoryTime,
    first_seen: Tick,
    /// The lowest failure count before any of the binds. A bind without a read is assumed to have found 0.
    lowest_before: u32,
    counted: u32,
}

#[derive(Debug, Default)]
pub struct LockSightings(BTreeMap<NameKey, LockSighting>);

impl LockSightings {
    /// Notes a bind, and returns false if the directory has certainly not counted it.
    pub fn may_have_counted(&mut self, name: NameKey, bind: BindAtLock, now: Tick) -> bool {
        let failures_before = match bind.before {
            StateBefore::Locked => return false,
            StateBefore::Open { failures } => failures.unwrap_or(0),
            StateBefore::Unread => 0,
        };
        let Some(last_failure) = bind.last_failure else { return true };
        let known = self.0.get_mut(&name).filter(|known| known.last_failure == last_failure);
        match known {
            Some(known) if bind.sent < known.first_seen => {
                known.lowest_before = known.lowest_before.min(failures_before);
                known.counted += 1;
                bind.failures.is_none_or(|failures| known.lowest_before.saturating_add(known.counted) <= failures)
            }
            Some(_) if bind.before == StateBefore::Unread => false,
            // An account that was unlocked in between has a new lockout, even within the same second.
            Some(_) | None => {
                if self.0.len() >= CAPACITY {
                    self.0.clear();
                }
                self.0.insert(
                    name,
                    LockSighting { last_failure, first_seen: now, lowest_before: failures_before, counted: 1 },
                );
                true
            }
        }
    }
}
