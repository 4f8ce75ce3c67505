//! Treats all passwords of a locked account alike.
//!
//! The directory counts no guesses during a lockout. If the steps or the response of a bind depended on its password,
//! an attacker could test passwords without a limit. So every password skips the cache, waits for the mutex on the
//! account's failure budget, has the account read, and is sent. That mutex admits one bind at a time, so when the
//! lockout ends, at most one old password is on its way to the directory.

use std::time::Duration;

use super::judgment::Basis;
use super::screen::account_of;
use super::{Flow, FlowContext, Forwarded};
use crate::account::decide::CurrentVersion;
use crate::decision::account_lock::AccountLock;
use crate::decision::accounts::Read;
use crate::decision::judge::PasswordClass;
use crate::decision::step::{Driver, Protection, RefusalReason, Step};
use crate::store::guess_queue::Awaited;
use crate::store::record::{Record, RecordKey};
use crate::store::{BindCache, Credential};
use crate::time::Tick;

/// Without account state tracking, a name with this many failures since its last login may be locked. OpenLDAP's
/// responses do not reveal a lockout.
const FAILURES_OF_POSSIBLE_LOCKOUT: usize = 5;

/// Returns true if the last read of the name's account has shown a lockout that applies to this bind.
#[inline]
pub(super) fn is_locked<D: Driver>(driver: &D, credential: &Credential, protection: &Protection, now: Tick) -> bool {
    protection.reads_accounts() && !driver.accounts().locked.is_empty() && is_locked_by_record(driver, credential, now)
}

/// A password that has failed since the lockout was read is not treated as locked out. The directory has checked it, so
/// the lockout is over, whatever the entry and our clock say. Without the cache, a phone would lock the account again.
fn is_locked_by_record<D: Driver>(driver: &D, credential: &Credential, now: Tick) -> bool {
    let Some((account, record)) = account_of(driver, credential) else { return false };
    let Some(since) = driver.accounts().locked.since(account, now) else { return false };
    let password = driver.cache().hasher().password_tags(RecordKey::Account(account), driver.request().secret);
    record.failure(password).is_none_or(|(at, _)| at <= since)
}

impl Flow {
    /// Returns true if the session must not do anything for this bind that depends on whether its password was correct.
    pub fn hides_correct_password(&self) -> bool {
        self.admission.is_locked_out || self.may_be_locked
    }

    /// Returns true if the account cannot be read, and has enough failures that it may be locked.
    pub(super) fn may_be_locked_in<W>(&self, cache: &BindCache<W>) -> bool {
        !self.protection.reads_accounts()
            && cache.shards().failure_count(&self.credential) >= FAILURES_OF_POSSIBLE_LOCKOUT
    }
}

impl<D: Driver> FlowContext<'_, D> {
    pub(super) fn may_be_locked(&self) -> bool {
        self.flow.may_be_locked_in(self.cache)
    }

    /// Notes whether an account read, which [`crate::decision::Accounts`] has already stored, shows a lockout.
    ///
    /// After a read that fails, the account is no longer treated as locked. Otherwise, its binds would keep bypassing
    /// the cache while it cannot be read.
    pub(super) fn note_lockout(&mut self, read: &Read) {
        if self.flow.admission.is_locked_out
            && read.state().is_none()
            && let Some((account, _)) = account_of(self.driver, &self.flow.credential)
        {
            self.accounts.locked.remove(account);
        }
        self.flow.admission.is_locked_out =
            read.state().is_some() && is_locked(self.driver, &self.flow.credential, &self.flow.protection, self.now);
    }

    pub(super) fn note_login_at_lockout(&self) {
        if let Some(account) = self.flow.admission.record_key.and_then(|(record_key, _)| record_key.account()) {
            self.accounts.locked.note_login(account, self.now);
        }
    }

    /// Returns the next step for a bind at a locked account that has no valid account read.
    pub(super) fn prepare_at_lockout(&mut self) -> Step<D::Ticket> {
        self.flow.admission.judgment.update(Basis::Read(PasswordClass::Unknown));
        let Some((account, _)) = account_of(self.driver, &self.flow.credential) else { return self.read_before() };
        let record_key = RecordKey::Account(account);
        self.select_record(record_key);
        self.wait_at_lockout(record_key).unwrap_or_else(|| self.read_before())
    }

    /// Returns the next step after a read that shows the lockout.
    pub(super) fn send_at_lockout(&mut self, record_key: RecordKey, record: &Record, read: Read) -> Step<D::Ticket> {
        self.flow.admission.judgment.update(Basis::Read(PasswordClass::Unknown));
        if let Some(step) = self.wait_at_lockout(record_key) {
            return step;
        }
        // Count the cache hit: hits distinguish a device from a guess, in `explain` and after the lockout.
        self.cache.confirm(&self.flow.credential, false, self.now);
        let spent = self.guard(record_key, record, &read).spent();
        self.send(Forwarded { spent, ..self.forwarded(Some(read)) }, None)
    }

    /// Without soft lockout, binds beyond a short queue skip the account's mutex, because they would time out and lose
    /// their connections. That many different passwords can only come from an attacker, who could lock the account
    /// again anyway.
    fn wait_at_lockout(&mut self, record_key: RecordKey) -> Option<Step<D::Ticket>> {
        if !self.has_soft_lockout() && self.flow.place.is_none() {
            let queue = self.cache.guess_queues.lock(record_key, Awaited::Lock);
            if queue.is_full() {
                return None;
            }
            self.flow.place = Some(queue.enter(self.flow.source.tag(), || self.driver.new_waiter().0));
        }
        self.wait_for_budget(record_key)
    }

    /// Returns the step that waits for the mutex on the account's failure budget, or `None` if the bind holds it or, in
    /// shadow mode, needs none.
    pub(super) fn wait_for_budget(&mut self, record_key: RecordKey) -> Option<Step<D::Ticket>> {
        let lock = AccountLock::Budget(record_key);
        let needs_lock = !self.flow.protection.is_shadow && self.flow.admission.lock != Some(lock);
        needs_lock.then(|| self.wait_for_lock(lock, Duration::ZERO))
    }

    /// Applies the checks that a bind skipped because the account seemed locked, now that its own account read shows no
    /// lockout.
    pub(super) fn refuse_after_lockout(
        &mut self,
        read: &Read,
        current: Option<CurrentVersion>,
    ) -> Option<Step<D::Ticket>> {
        if self.flow.protection.is_shadow {
            return None;
        }
        let credential = &self.flow.credential;
        let refusal = if let Some(remembered) = self.cache.remembered(credential, self.now) {
            self.refuse_if_still_wrong(remembered, Some(read), current)
        } else if let Some((verdict, sent)) = self.cache.unversioned(credential, self.now) {
            self.refuse_unless_reset(verdict, sent, Some(read))
        } else {
            None
        };
        refusal.or_else(|| self.is_sprayed().then(|| self.refuse(self.refusal(None), RefusalReason::Sprayed)))
    }
}
