//! Takes a bind into and out of the [flow for locked accounts](crate::decision::locked_flow), and performs its steps.
//!
//! Such a bind never reaches the steps that look at its password: the cache, the coordinator's cache, the detection of
//! password spraying, and the judge. It returns to them only if its own account read does not show the lockout.

use std::time::Duration;

use super::after_read::Identified;
use super::judgment::Basis;
use super::screen::{AccountRead, account_of};
use super::{Concurrency, FlowContext, Forwarded, Stage};
use crate::account::AccountId;
use crate::decision::accounts::Read;
use crate::decision::judge::PasswordClass;
use crate::decision::locked_flow::{LockedBind, LockedStep};
use crate::decision::step::{Driver, FlowError, Protection, RefusalReason, Step, StepResult};
use crate::store::record::RecordKey;
use crate::store::{Credential, Release};
use crate::time::Tick;

/// What a bind at a locked account waits for before it is sent.
#[derive(Clone, Copy)]
#[cfg_attr(test, derive(Hash))]
pub(super) enum LockedStage {
    AwaitingIdentical,
    Locking,
    Reading,
}

/// Returns the name's account, if its last read has shown a lockout that applies to this bind.
#[inline]
pub(super) fn locked_account<D: Driver>(
    driver: &D,
    credential: &Credential,
    protection: &Protection,
    now: Tick,
) -> Option<AccountId> {
    if !protection.reads_accounts() || driver.accounts().locked.is_empty() {
        return None;
    }
    locked_by_record(driver, credential, now)
}

/// A password that has failed since the lockout was read is not treated as locked out. The directory has checked it, so
/// the lockout is over, whatever the entry and our clock say. Without the cache, a phone would lock the account again.
fn locked_by_record<D: Driver>(driver: &D, credential: &Credential, now: Tick) -> Option<AccountId> {
    let (account, record) = account_of(driver, credential)?;
    let since = driver.accounts().locked.since(account, now)?;
    let password = driver.cache().hasher().password_tags(RecordKey::Account(account), driver.request().secret);
    record.failure(password).is_none_or(|(at, _)| at <= since).then_some(account)
}

impl<D: Driver> FlowContext<'_, D> {
    pub(super) fn locked_account(&self) -> Option<AccountId> {
        locked_account(self.driver, &self.flow.credential, &self.flow.protection, self.now)
    }

    /// Returns the account if this read, which [`crate::decision::Accounts`] has already stored, shows its lockout.
    pub(super) fn lockout_in(&self, read: &Read) -> Option<AccountId> {
        let account = read.state()?.account;
        self.locked_account().and(Some(account))
    }

    /// Continues a bind that has the lease. `read` is set if the account has just been read.
    pub(super) fn go_on_at_lockout(&mut self, account: AccountId, read: Option<Read>) -> Step<D::Ticket> {
        self.flow.admission.locked_account = Some(account);
        self.flow.admission.judgment.update(Basis::Read(PasswordClass::Unknown));
        if let Some(step) = self.screen(account, if read.is_some() { AccountRead::Fresh } else { AccountRead::NotYet })
        {
            return step;
        }
        self.select_record(RecordKey::Account(account));
        let bind = LockedBind {
            account,
            source: self.flow.source.tag(),
            protection: &self.flow.protection,
            lock: self.flow.admission.lock,
            place: &mut self.flow.place,
            queues: &self.cache.guess_queues,
        };
        match bind.next_step(read, || self.driver.new_waiter().0) {
            LockedStep::Lock(lock) => self.request_lock(lock, Duration::ZERO, Stage::AtLockout(LockedStage::Locking)),
            LockedStep::Read => self.read(Stage::AtLockout(LockedStage::Reading), Duration::ZERO),
            LockedStep::Send(read) => self.send_at_lockout(RecordKey::Account(account), read),
        }
    }

    pub(super) fn advance_at_lockout(&mut self, stage: LockedStage, happened: StepResult) -> Step<D::Ticket> {
        let Some(account) = self.flow.admission.locked_account else { return self.fail(FlowError::NoDirectory) };
        match (stage, happened) {
            (LockedStage::AwaitingIdentical, StepResult::Released(release)) => match release {
                // The identical bind may have logged in, which shows that the account is not locked.
                Some(Release::Forward(lease)) if self.locked_account().is_some() => {
                    self.take_lease(lease);
                    self.go_on_at_lockout(account, None)
                }
                other => {
                    self.flow.admission.locked_account = None;
                    self.on_released(other)
                }
            },
            (LockedStage::Locking, StepResult::Locked(Err(error))) if self.flow.depends_on_lock() => {
                self.fail_after_wait(error)
            }
            (LockedStage::Locking, StepResult::Locked(Err(_))) => {
                self.flow.admission.concurrency = Concurrency::Uncontrolled;
                self.go_on_at_lockout(account, None)
            }
            (LockedStage::Locking, StepResult::Locked(Ok(())) | StepResult::LockedWithoutWaiting) => {
                self.go_on_at_lockout(account, None)
            }
            (LockedStage::Reading, StepResult::Read(Some(read))) => self.on_read_at_lockout(account, read),
            (LockedStage::AwaitingIdentical | LockedStage::Locking | LockedStage::Reading, _) => {
                self.fail(FlowError::NoDirectory)
            }
        }
    }

    fn on_read_at_lockout(&mut self, account: AccountId, read: Read) -> Step<D::Ticket> {
        self.flow.admission.is_last_good = self.cache.shards().is_last_good(&self.flow.credential);
        let identified = self.record_read(&read);
        // Otherwise, the account's binds would keep bypassing the cache while it cannot be read.
        if read.state().is_none() {
            self.accounts.locked.remove(account);
        }
        if self.lockout_in(&read).is_none() {
            self.flow.admission.locked_account = None;
            if let Some(refusal) = self.apply_skipped_checks(&identified, &read) {
                return refusal;
            }
        }
        self.go_on_after_read(identified, read)
    }

    fn send_at_lockout(&mut self, record_key: RecordKey, read: Read) -> Step<D::Ticket> {
        // Count the cache hit: hits distinguish a device from a guess, in `explain` and after the lockout.
        self.cache.confirm(&self.flow.credential, false, self.now);
        let spent = self.guard(record_key, &self.cache.record(record_key), &read).spent();
        self.send(Forwarded { spent, ..self.forwarded(Some(read)) }, None)
    }

    /// Applies the checks that a bind has skipped because its account seemed locked.
    fn apply_skipped_checks(&mut self, identified: &Identified, read: &Read) -> Option<Step<D::Ticket>> {
        if self.flow.protection.is_shadow {
            return None;
        }
        let &Identified { record_key, password, current_version } = identified;
        let credential = &self.flow.credential;
        let refusal = if let Some(remembered) = self.cache.remembered(credential, self.now) {
            self.refuse_if_still_wrong(remembered, Some(read), current_version)
        } else if let Some((verdict, sent)) = self.cache.unversioned(credential, self.now) {
            self.refuse_unless_reset(verdict, sent, Some(read))
        } else {
            None
        };
        let refusal =
            refusal.or_else(|| self.is_sprayed().then(|| self.refuse(self.refusal(None), RefusalReason::Sprayed)));
        // Without soft lockout, the other members hold the mutex for this one password while they send it. Only a retry
        // holds the mutex for the account's failure budget.
        let record = self.cache.record(record_key);
        if !self.has_soft_lockout()
            && !self.evidence(record_key, &record, password, read, current_version).deserves_retry()
        {
            self.flow.admission.lock = None;
        }
        refusal
    }
}
