//! What a bind waits for, so that the binds in flight for an account cannot lock it together: a cluster-wide mutex on
//! the account, a login slot, or a pause after a change of the password.

use std::time::Duration;

use super::{Concurrency, FlowContext, Stage};
use crate::account::PasswordChange;
use crate::account::decide::SETTLING_TIME;
use crate::decision::account_lock::AccountLock;
use crate::decision::accounts::{Found, Read, Threshold};
use crate::decision::judge::PasswordClass;
use crate::decision::step::{Driver, FlowError, Slots, Step};
use crate::store::PasswordTags;
use crate::store::record::{Record, RecordKey};

/// A bind needs another account mutex whenever a read leads to another account or shows a newer password change.
/// Replicas that disagree could cause that indefinitely, so a bind that needs more mutexes than this gets "busy".
const MAX_LOCKS_PER_BIND: u32 = 4;
/// The time within which a login that is already in flight at a password change is expected to fail, and all members to
/// learn of that failure.
pub const LOGIN_DRAIN_TIME: Duration = Duration::from_millis(250);

/// How many of an account's logins may be in flight at this member.
#[derive(Clone, Copy)]
pub(super) enum SlotLimit {
    One,
    /// This member's share of [`max_logins_in_flight`].
    MemberShare,
}

impl<D: Driver> FlowContext<'_, D> {
    /// Returns what the bind has to wait for, or `None` if this account read is enough to decide whether the bind is
    /// forwarded.
    pub(super) fn wait_before_ruling(
        &mut self,
        class: PasswordClass,
        record_key: RecordKey,
        record: &Record,
        password: PasswordTags,
        read: &Read,
    ) -> Option<Step<D::Ticket>> {
        let is_good = match class {
            // The decision about a known-bad password does not depend on the account's failure budget, so no other bind
            // can change it.
            PasswordClass::KnownBad => return None,
            PasswordClass::KnownGood => true,
            PasswordClass::ProbablyGood | PasswordClass::Stale | PasswordClass::Unknown => false,
        };
        let has_soft_lockout = self.has_soft_lockout();
        // A known-good password proceeds without the read, so that a slow directory does not keep the user out. With
        // soft lockout, any other password gets "busy" if the read timed out, because the failure count may be one
        // below the threshold. If the account cannot be read at all, the members use their own count.
        if matches!(read.found, Found::Late | Found::Unreadable) && (is_good || !has_soft_lockout) {
            return None;
        }
        if matches!(read.found, Found::Late) {
            return Some(self.fail(FlowError::FailuresUnknown));
        }
        let is_safe = is_good && !self.could_lock_if_changed(record, read, self.driver.members());
        // If this is the name's last known-good password and it needs the mutex for its password, the bind has already
        // taken that mutex before the account read.
        let needs_no_lock = is_safe && self.flow.admission.is_last_good;
        if let Some(lock) = self.missing_lock(record_key, password, is_safe).filter(|_| !needs_no_lock) {
            return Some(self.wait_for_lock(lock, Duration::ZERO));
        }
        if is_good {
            return self.take_slot(record_key, SlotLimit::One);
        }
        let after = self.pause_for_change(read).max(self.pause_for_logins(record, password));
        if let Some(lock) = self.flow.admission.lock.filter(|_| !after.is_zero()) {
            return Some(self.wait_for_lock(lock, after));
        }
        // After a password change, logins with the former password may still be in flight at this member, and the
        // failure count does not show their failures yet. Asking for a login slot with a limit of one waits until they
        // have all ended.
        record.changed_since_login().and_then(|_| self.take_slot(record_key, SlotLimit::One))
    }

    /// Returns how long a password that is not known-good must wait because the entry was changed a moment ago.
    ///
    /// OpenLDAP, 389 DS and FreeIPA store the time of a change in whole seconds. If the user logged in and changed the
    /// password again within that second, the proxy would not notice. The intermediate password would stay known-good,
    /// and be sent even if its failure locks the account. So wait until that second is over.
    ///
    /// 389 DS also writes that time only after it has answered. A new password that succeeded before then would be
    /// recorded under the old version, and look like the former one afterwards. So with 389 DS, wait after any write.
    fn pause_for_change(&mut self, read: &Read) -> Duration {
        let Some(state) = read.state().filter(|_| self.has_soft_lockout()) else { return Duration::ZERO };
        let dated = if let PasswordChange::Password(changed) = state.changed { Some(changed) } else { None };
        // A job may write to the entry all the time. Stop waiting for writes before the bind reaches its limit on
        // taking the account's mutex, or the user could never log in.
        let written = state.last_write.filter(|_| self.flow.admission.locks_taken < MAX_LOCKS_PER_BIND);
        let Some(changed) = dated.max(written) else { return Duration::ZERO };
        let settled = self.flow.admission.waited_out_change.replace((state.password_version, changed));
        let has_waited = settled.is_some_and(|(version, time)| version == state.password_version && time >= changed);
        if has_waited || !state.directory.dates_changes_by_the_second() {
            return Duration::ZERO;
        }
        // We know the server's clock only to within a second, so count two seconds from the change. But never wait
        // longer than one, because the second in question had already begun when we read the entry.
        SETTLING_TIME.saturating_sub(state.read_at.since(changed)).min(SETTLING_TIME / 2)
    }

    /// Returns how long to wait for logins that were sent before the password change was recorded. A bind waits for
    /// them only once.
    ///
    /// Until the change was recorded, the other members sent the former password as known-good, without the account's
    /// mutex. Those logins may be failing right now, and a password that is sent concurrently could be the failure that
    /// locks the account. Without soft lockout, only the former password waits, so that it reuses their failure instead
    /// of adding its own.
    fn pause_for_logins(&mut self, record: &Record, password: PasswordTags) -> Duration {
        let Some(noted_at) = record.changed_since_login() else { return Duration::ZERO };
        let may_have_raced =
            if self.has_soft_lockout() { self.driver.members() > 1 } else { record.good_password(password).is_some() };
        if !may_have_raced || self.flow.admission.has_waited_for_logins {
            return Duration::ZERO;
        }
        let pause = self.now.until(noted_at.after(LOGIN_DRAIN_TIME)).min(LOGIN_DRAIN_TIME);
        self.flow.admission.has_waited_for_logins = !pause.is_zero();
        pause
    }

    /// Returns true if a known-good password, together with the given number of `others` in flight, could lock the
    /// account if the password was changed and the read does not show that.
    ///
    /// This happens where changes do not show at all, and at FreeIPA, where a change just after the read leaves the
    /// failure count as it is. At 4 failures of 5, the user's phone would then lock the account. Otherwise there is no
    /// such risk: OpenLDAP and 389 DS clear the count with the change, and Active Directory usually does not count the
    /// former password.
    pub(super) fn could_lock_if_changed(&self, record: &Record, read: &Read, others: u32) -> bool {
        let (Some(state), Some(policy)) = (read.state(), read.policy()) else { return false };
        let kind = state.directory;
        let may_count =
            !state.shows_changes() || (kind.keeps_failures_after_change() && !kind.spares_former_password());
        let spent = self.count(policy, record, read).spent();
        let can_lock = !state.lock.is_in_force() && !state.policy.is_exempt();
        may_count && spent > 0 && can_lock && policy.would_lock(spent.saturating_add(others))
    }

    /// Returns the account mutex that the bind needs and does not hold yet. `is_safe` says that the password is
    /// known-good, and is not expected to lock the account. The mutex for the failure budget also serves as the mutex
    /// for any single password.
    pub(super) fn missing_lock(
        &self,
        record_key: RecordKey,
        password: PasswordTags,
        is_safe: bool,
    ) -> Option<AccountLock> {
        let needed = if self.has_soft_lockout() && !is_safe {
            AccountLock::Budget(record_key)
        } else if self.flow.protection.is_shadow || record_key.account().is_none() {
            return None;
        } else {
            AccountLock::Password(record_key, password.current)
        };
        let has_it = [Some(needed), Some(AccountLock::Budget(record_key))].contains(&self.flow.admission.lock);
        (!has_it).then_some(needed)
    }

    /// Returns the step that waits for the mutex on the account's failure budget, or `None` if the bind holds it or, in
    /// shadow mode, needs none.
    pub(super) fn wait_for_budget(&mut self, record_key: RecordKey) -> Option<Step<D::Ticket>> {
        let lock = AccountLock::Budget(record_key);
        let needs_lock = !self.flow.protection.is_shadow && self.flow.admission.lock != Some(lock);
        needs_lock.then(|| self.wait_for_lock(lock, Duration::ZERO))
    }

    pub(super) fn wait_for_lock(&mut self, lock: AccountLock, after: Duration) -> Step<D::Ticket> {
        self.send_if_too_many_wait(lock).unwrap_or_else(|| self.request_lock(lock, after, Stage::Locking(None)))
    }

    pub(super) fn request_lock(&mut self, lock: AccountLock, after: Duration, stage: Stage) -> Step<D::Ticket> {
        (self.flow.admission.lock, self.flow.admission.slots) = (Some(lock), None);
        // A bind that waits for an account mutex is no longer part of a burst (logins sent together beyond the
        // concurrency limit), and has to get a login slot again.
        if self.flow.admission.concurrency == Concurrency::Burst {
            self.flow.admission.concurrency = Concurrency::WithinLimit;
        }
        self.flow.admission.locks_taken += 1;
        if self.flow.admission.locks_taken > MAX_LOCKS_PER_BIND {
            return self.fail(FlowError::FailuresUnknown);
        }
        self.flow.stage = stage;
        Step::Lock { lock, after }
    }

    /// Returns the step that takes one of the account's slots for concurrent logins, unless the bind needs none or
    /// already has one under a limit at least as strict.
    ///
    /// The limit applies even to Active Directory. It ignores failures of the former password only if the domain keeps
    /// a password history. Without one, a password change would make twenty logins in flight count, and lock the
    /// account.
    pub(super) fn take_slot(&mut self, account: RecordKey, limit: SlotLimit) -> Option<Step<D::Ticket>> {
        if !self.has_soft_lockout() || self.flow.admission.concurrency != Concurrency::WithinLimit {
            return None;
        }
        let (admission, members) = (&mut self.flow.admission, self.driver.members());
        let count = match self.accounts.last_read(&self.flow.credential.name).map(|read| read.threshold) {
            // Until the account's lockout policy is read, assume the lowest threshold and allow one login at a time.
            None => 1,
            // No policy is known that locks the account, or it is exempt, so its logins are not limited.
            Some(Threshold::NeverLocks | Threshold::Unknown) => u32::MAX,
            Some(Threshold::LocksAt(threshold)) => {
                admission.has_too_many_members = members > max_logins_in_flight(threshold);
                match limit {
                    SlotLimit::One => 1,
                    SlotLimit::MemberShare => (max_logins_in_flight(threshold) / members).max(1),
                }
            }
        };
        if admission.slots.is_some_and(|held| held.count <= count) {
            return None;
        }
        self.flow.stage = Stage::TakingSlot;
        Some(Step::TakeSlot(*admission.slots.insert(Slots {
            account,
            count,
            is_for_good_password: admission.judgment.is_good(),
        })))
    }
}

/// Returns how many logins of one account all members together may have in flight.
///
/// At a threshold of 5, the limit is 3. If a password change makes all three fail, the account is not locked, and the
/// new password can still be sent, because even its failure would only be the fourth.
pub fn max_logins_in_flight(threshold: u32) -> u32 {
    threshold.saturating_sub(2)
}
