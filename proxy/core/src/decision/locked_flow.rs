//! Chooses the steps of a bind at a locked account: wait for the account's mutex, read the account, and send.
//!
//! The directory counts no guesses during a lockout. If the steps of a bind depended on its password, an attacker could
//! test passwords without a limit. So this module gets neither the password nor anything that is stored about it. The
//! mutex admits one bind at a time, so when the lockout ends, at most one old password is on its way to the directory.

use super::account_lock::AccountLock;
use super::accounts::Read;
use super::step::Protection;
use crate::account::AccountId;
use crate::store::guess_queue::{Awaited, GuessQueues, Place};
use crate::store::record::{RecordKey, SourceTag};

/// Everything that may influence the steps of a bind at a locked account.
pub(super) struct LockedBind<'a, W> {
    pub(super) account: AccountId,
    pub(super) source: SourceTag,
    pub(super) protection: &'a Protection,
    /// The mutex that the bind holds.
    pub(super) lock: Option<AccountLock>,
    pub(super) place: &'a mut Option<Place>,
    pub(super) queues: &'a GuessQueues<W>,
}

#[expect(clippy::large_enum_variant, reason = "it is never stored")]
pub(super) enum LockedStep {
    Lock(AccountLock),
    Read,
    Send(Read),
}

impl<W> LockedBind<'_, W> {
    /// Returns the next step. `read` is set if the last step was an account read that shows the lockout.
    pub(super) fn next_step(mut self, read: Option<Read>, waiter: impl FnOnce() -> W) -> LockedStep {
        let lock = AccountLock::Budget(RecordKey::Account(self.account));
        if !self.protection.is_shadow && self.may_queue(waiter) && self.lock != Some(lock) {
            return LockedStep::Lock(lock);
        }
        read.map_or(LockedStep::Read, LockedStep::Send)
    }

    /// Without soft lockout, binds beyond a short queue skip the account's mutex, because they would time out and lose
    /// their connections. That many different passwords can only come from an attacker, who could lock the account
    /// again anyway.
    fn may_queue(&mut self, waiter: impl FnOnce() -> W) -> bool {
        if self.protection.enforced_soft_lockout().is_some() || self.place.is_some() {
            return true;
        }
        let queue = self.queues.lock(RecordKey::Account(self.account), Awaited::Lock);
        if queue.is_full() {
            return false;
        }
        *self.place = Some(queue.enter(self.source, waiter));
        true
    }
}
