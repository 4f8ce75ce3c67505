//! Decides whether a password that the store has not answered may go to a directory.
//!
//! A password that is known to be right is sent at once. Any other waits for a lock on its account, has the account read,
//! and is then judged by the account's [`Record`] and its [`Budget`].

use std::sync::Arc;
use std::time::Duration;

use bindproxy_config::{SoftLockout, UnresolvedNames};

use super::account_lock::AccountLock;
use super::accounts::{Accounts, Found, Read};
use super::budget::{Budget, Candidate};
use super::forwarded::Forwarded;
use super::step::{Protection, RefusalReason, SprayCheck};
use crate::account::decide::{self, CurrentVersion};
use crate::account::{AccountId, AccountPolicy, AccountState, Kind, Lock, Lockout, PasswordChange, PasswordVersion};
use crate::decision::forwarded::UnprotectedAttempt;
use crate::store::record::{EventKind, FailedAttempt, PresentedPassword, Record, RecordKey, Validity};
use crate::store::{BindCache, Credential, PasswordTags, Source, StoreEffect, Verdict};
use crate::time::Tick;

/// Replicas may disagree for a while about the account that a name leads to.
const MAX_LOCKS: u32 = 4;
/// The time in which a login that was sent without a lock has failed, and all members know.
pub const LOGIN_ENDS: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(super) enum AdmitStep {
    Lock(AccountLock),
    Read {
        after: Duration,
    },
    Send(Forwarded),
    Refuse(Arc<Verdict>, RefusalReason),
    /// It is not known whether a failure would lock the account.
    Busy,
}

const READ: AdmitStep = AdmitStep::Read { after: Duration::ZERO };

/// What is known about a bind between two steps.
#[derive(Clone, Debug, Default)]
pub(super) struct Admission {
    is_last_good: bool,
    pub(super) is_account_locked: bool,
    record_key: Option<(RecordKey, PasswordTags)>,
    lock: Option<AccountLock>,
    locks_taken: u32,
    has_waited_for_logins: bool,
}

impl Admission {
    pub(super) fn account(&self) -> Option<AccountId> {
        self.record_key?.0.account()
    }
}

/// One step of the decision about a bind.
pub(super) struct Admit<'a, W> {
    pub(super) cache: &'a BindCache<W>,
    pub(super) accounts: &'a Accounts,
    pub(super) protection: &'a Protection,
    pub(super) credential: &'a Credential,
    /// As it went into `credential`.
    pub(super) secret: &'a [u8],
    pub(super) source: Source,
    pub(super) now: Tick,
    pub(super) admission: &'a mut Admission,
    /// What the other members must know.
    pub(super) effects: &'a mut Vec<StoreEffect>,
}

impl<W> Admit<'_, W> {
    /// Returns true if the password is refused as sprayed. That reads no account and uses none of its budget.
    fn is_sprayed(&self, sprays: &dyn SprayCheck) -> bool {
        let name = self.credential.name;
        if self.admission.is_last_good || self.cache.is_after_flush(&name, self.now) {
            return false;
        }
        let recorded = || self.cache.record_of(self.credential)?.0.account();
        let account =
            self.protection.reads_accounts().then(|| recorded().or_else(|| self.accounts.id(&name))).flatten();
        let is_known_good = account.map(RecordKey::Account).is_some_and(|record_key| {
            let record = self.cache.record(record_key);
            self.is_known_good(&record, self.cache.password_tags(record_key, self.secret), record.last_version())
        });
        !is_known_good && sprays.refuses(name, account)
    }

    /// Returns the first step. `sprays` is given if sprayed passwords are refused.
    pub(super) fn start(&mut self, sprays: Option<&dyn SprayCheck>) -> AdmitStep {
        let now = self.now;
        self.admission.is_last_good = self.cache.is_last_good(self.credential);
        if sprays.is_some_and(|sprays| self.is_sprayed(sprays)) {
            return AdmitStep::Refuse(self.refusal(None), RefusalReason::Sprayed);
        }
        if !self.protection.reads_accounts() {
            return AdmitStep::Send(self.forwarded(None, now));
        }
        let known = self.cache.record_of(self.credential);
        let is_usual = |(_, record): &(RecordKey, Arc<Record>)| {
            record.has_no_attempts_since_success()
                && record.changed_since_login().is_none()
                && !self.has_other_logins(record)
        };
        if self.admission.is_last_good && known.as_ref().is_none_or(is_usual) {
            return AdmitStep::Send(self.forwarded(None, now));
        }
        let seen = || Some(RecordKey::Account(self.accounts.id(&self.credential.name)?));
        let Some(record_key) = known.map(|(record_key, _)| record_key).or_else(seen) else { return READ };
        let (password, record) = (self.select_record(record_key), self.cache.record(record_key));
        let is_known_good = self.is_known_good(&record, password, record.last_version());
        // After a change, the former password would otherwise fail under all of its names at the same moment.
        let may_race = self.has_other_logins(&record) && !self.cache.has_just_succeeded(self.credential, now);
        match self.lock_for(record_key, password, is_known_good) {
            Some(lock) if may_race || !(is_known_good && self.admission.is_last_good) => self.wait_for(lock),
            Some(_) | None => self.locked(),
        }
    }

    /// Continues with the lock that was asked for.
    pub(super) fn locked(&mut self) -> AdmitStep {
        let now = self.now;
        let is_trusted = self.admission.is_last_good
            && self.admission.record_key.is_some_and(|(record_key, password)| {
                let record = self.cache.record(record_key);
                self.is_known_good(&record, password, record.last_version())
            });
        if is_trusted { AdmitStep::Send(self.forwarded(None, now)) } else { READ }
    }

    /// Continues with what the directory says about the account.
    pub(super) fn read(&mut self, read: Read) -> AdmitStep {
        let (name, now) = (self.credential.name, self.now);
        let present = self.accounts.note(self.cache, name, &read, now);
        self.admission.is_account_locked = read.state().is_some_and(|state| state.lock.is_in_force());
        let record_key = match &read.found {
            Found::Account(state) => RecordKey::Account(state.account),
            Found::Nobody => RecordKey::Name(name),
            Found::Unreadable | Found::Late => {
                self.admission.record_key.map_or(RecordKey::Name(name), |(record_key, _)| record_key)
            }
        };
        let password = self.select_record(record_key);
        self.note_shown_failures(record_key, &read);
        self.note_change(record_key, &read, now);
        let record = self.cache.record(record_key);
        if let Some(verdict) = present.and_then(|present| self.still_wrong(&record, password, &read, present, now)) {
            if self.protection.is_shadow {
                return AdmitStep::Send(Forwarded { was_known_wrong: true, ..self.forwarded(Some(read), now) });
            }
            return AdmitStep::Refuse(verdict, RefusalReason::StillWrong);
        }
        let is_known_good = self.is_known_good(&record, password, read.state().map(|state| state.password_version));
        let soft_lockout = self.protection.enforced_soft_lockout().filter(|_| !is_known_good);
        if soft_lockout.is_some() && matches!(read.found, Found::Late) {
            return AdmitStep::Busy;
        }
        let lock =
            self.lock_for(record_key, password, is_known_good).filter(|_| soft_lockout.is_some() || present.is_some());
        if let Some(lock) =
            lock.filter(|lock| ![Some(*lock), Some(AccountLock::Budget(record_key))].contains(&self.admission.lock))
        {
            return self.wait_for(lock);
        }
        if let Some(pause) = self.wait_for_logins(&record, password, &read, now).filter(|_| lock.is_some()) {
            self.admission.has_waited_for_logins = true;
            return AdmitStep::Read { after: pause };
        }
        match soft_lockout {
            Some(settings) => self.apply_soft_lockout(settings, record_key, record, read, now),
            None => AdmitStep::Send(self.forwarded(Some(read), now)),
        }
    }

    fn select_record(&mut self, record_key: RecordKey) -> PasswordTags {
        let known = self.admission.record_key.filter(|(known, _)| *known == record_key);
        let password = known.map_or_else(|| self.cache.password_tags(record_key, self.secret), |(_, tags)| tags);
        self.admission.record_key = Some((record_key, password));
        password
    }

    fn has_other_logins(&self, record: &Record) -> bool {
        record.logins().any(|name| !self.credential.name_keys().has(name))
    }

    /// Returns true if the password was right, and nothing says that it has been changed.
    fn is_known_good(&self, record: &Record, password: PasswordTags, version: Option<PasswordVersion>) -> bool {
        match record.good_password(password) {
            Some(right) => right.version.zip(version).is_none_or(|(then, now)| then == now),
            None => self.admission.is_last_good && record.failure(password).is_none(),
        }
    }

    fn lock_for(&self, record_key: RecordKey, password: PasswordTags, is_known_good: bool) -> Option<AccountLock> {
        if self.protection.enforced_soft_lockout().is_some() && !is_known_good {
            return Some(AccountLock::Budget(record_key));
        }
        if self.protection.is_shadow || record_key.account().is_none() {
            return None;
        }
        Some(AccountLock::Password(record_key, password.current))
    }

    fn wait_for(&mut self, lock: AccountLock) -> AdmitStep {
        self.admission.lock = Some(lock);
        self.admission.locks_taken += 1;
        if self.admission.locks_taken > MAX_LOCKS { AdmitStep::Busy } else { AdmitStep::Lock(lock) }
    }

    /// Marks the failures that this server's counter includes, so that they stop counting when it is reset.
    fn note_shown_failures(&mut self, record_key: RecordKey, read: &Read) {
        let Some(counter) = read.state().and_then(|state| state.failures) else { return };
        let is_shown =
            |(_, wrong): &(Tick, FailedAttempt)| wrong.shown_by.is_none() && (1..=counter).contains(&wrong.spent);
        let shown: Vec<_> = self.cache.record(record_key).failures().filter(is_shown).collect();
        for (at, wrong) in shown {
            self.effects.extend(self.cache.add_event(
                record_key,
                EventKind::Failed(FailedAttempt { shown_by: Some(read.server), ..wrong }),
                at,
            ));
        }
    }

    /// Records a change of the password, so that binds with the former one take the account lock at all members.
    fn note_change(&mut self, record_key: RecordKey, read: &Read, now: Tick) {
        let Some(version) = read.state().map(|state| state.password_version) else { return };
        let known =
            Some(self.cache.record(record_key)).and_then(|record| record.last_success().and(record.last_version()));
        if known.is_some_and(|known| known != version) {
            self.effects.extend(self.cache.add_event(record_key, EventKind::Changed(version), now));
        }
    }

    /// Until a change is noted, the former password is sent without a lock, so it may be failing at this moment. Returns
    /// how long to wait for that, if this is the same password or if two failures would lock the account.
    fn wait_for_logins(&self, record: &Record, password: PasswordTags, read: &Read, now: Tick) -> Option<Duration> {
        let (state, pause) = (read.state()?, now.until(record.changed_since_login()?.after(LOGIN_ENDS)));
        let failures = state.failures.unwrap_or_else(|| record.failures().count() as u32);
        let is_close = state.policy.limits().is_some_and(|policy| failures.saturating_add(2) >= policy.max_failures);
        let matters = is_close || record.good_password(password).is_some();
        (matters && !pause.is_zero() && !self.admission.has_waited_for_logins).then(|| pause.min(LOGIN_ENDS))
    }

    /// Returns the answer if the password has failed under this name or another one, and still would.
    fn still_wrong(
        &mut self,
        record: &Record,
        password: PasswordTags,
        read: &Read,
        present: CurrentVersion,
        now: Tick,
    ) -> Option<Arc<Verdict>> {
        let credential = self.credential;
        // The first decision may rest on another server, to which a change came earlier.
        if let Some(remembered) = self.cache.remembered(credential, now)
            && decide::repeated(&remembered.failure, Some(present)).refuses()
            && record.good_password(password).is_none_or(|right| now.since(right.at) > remembered.failure.age)
        {
            return Some(remembered.verdict);
        }
        let state = read.state()?;
        let (at, wrong) = record.failure_under(password, state.password_version)?;
        let failures_forgotten_at = record.failures_forgotten_at().max(self.cache.flushed_all().tick());
        let is_void = failures_forgotten_at >= Some(at) || record.changed_unseen(state.password_version) > Some(at);
        // A second change would have cleared the counter, or made another password right.
        let has_settled = !decide::is_settling(state)
            && (state.failures > Some(0) || record.has_success_under(state.password_version, at));
        let version = match wrong.validity {
            _ if is_void => return None,
            Validity::UntilChange => state.password_version,
            Validity::Settling if has_settled => state.password_version,
            Validity::Settling if decide::is_settling(state) => decide::for_ttl(state.password_version),
            Validity::Settling | Validity::ForTtl
                if now < wrong.until || decide::is_retry_too_risky(state, now.since(at)) =>
            {
                decide::for_ttl(state.password_version)
            }
            Validity::Settling | Validity::ForTtl | Validity::ThisNameOnly => return None,
        };
        let is_live = now < wrong.until || (wrong.validity == Validity::Settling && decide::is_settling(state));
        let failure = decide::RememberedFailure {
            password_version: version,
            expired: !is_live,
            is_live,
            has_failed_again: false,
            age: now.since(at),
        };
        if !decide::repeated(&failure, Some(present)).refuses() {
            return None;
        }
        let verdict = self.refusal(read.kind);
        let version = Some(version).filter(|_| wrong.validity != Validity::Settling || has_settled);
        self.effects.extend(self.cache.copy_failure_to_name(credential, (at, wrong), version, &verdict, now));
        self.effects.extend(self.cache.link_names(credential.name, state, now));
        Some(verdict)
    }

    /// Applies the soft lockout.
    fn apply_soft_lockout(
        &mut self,
        settings: &SoftLockout,
        record_key: RecordKey,
        record: Arc<Record>,
        read: Read,
        now: Tick,
    ) -> AdmitStep {
        let &SoftLockout { reserve, unresolved_names } = settings;
        let (password, state) = (self.select_record(record_key), read.state());
        if matches!(read.found, Found::Nobody) && unresolved_names == UnresolvedNames::Refuse {
            return AdmitStep::Refuse(self.refusal(read.kind), RefusalReason::HeldBack { began_at: None });
        }
        let unprotected = unprotected(&read);
        let lockout = match state.map(|state| state.policy) {
            Some(AccountPolicy::Own(lockout) | AccountPolicy::Assumed(lockout)) => Some(lockout),
            Some(AccountPolicy::Unknown) | None => read.lockout,
        };
        let Some(policy) = lockout.and_then(Lockout::policy) else {
            return AdmitStep::Send(Forwarded { unprotected, ..self.forwarded(Some(read), now) });
        };
        let failures_forgotten_at = match record_key {
            RecordKey::Account(_) => record.failures_forgotten_at(),
            RecordKey::Name(name) => self.cache.purged_at(&name),
        };
        let budget =
            Budget { policy, reserve, record: &record, state, server: read.server, failures_forgotten_at, now };
        let version = state.map(|state| state.password_version);
        let (source, is_stale, spent) = (self.source.tag(), record.is_stale(password, version), budget.spent());
        let was_right = record.good_password(password).is_some();
        if budget.allows(&Candidate { password, source, was_right, is_stale }) {
            return AdmitStep::Send(Forwarded { unprotected, spent: Some(spent), ..self.forwarded(Some(read), now) });
        }
        let began_at = record.hold_began(spent).is_none().then_some(spent);
        // A record that somebody holds is copied when it changes.
        drop(record);
        let held_back =
            EventKind::HeldBack(PresentedPassword { password: password.current, source, version, is_stale });
        let events = began_at.map(|spent| EventKind::HoldBegan { spent }).into_iter().chain([held_back]);
        self.effects.extend(events.filter_map(|kind| self.cache.add_event(record_key, kind, now)));
        self.effects
            .extend(state.into_iter().flat_map(|state| self.cache.link_names(self.credential.name, state, now)));
        AdmitStep::Refuse(self.refusal(read.kind), RefusalReason::HeldBack { began_at })
    }

    /// Returns an answer that cannot be told from the directory's own to a wrong password.
    fn refusal(&self, kind: Option<Kind>) -> Arc<Verdict> {
        let is_active_directory = kind == Some(Kind::ActiveDirectory);
        self.cache.usual_refusal(&self.credential.name).unwrap_or_else(|| {
            Arc::new(if is_active_directory { Verdict::of_active_directory() } else { Verdict::invalid_credentials() })
        })
    }

    fn forwarded(&self, before: Option<Read>, now: Tick) -> Forwarded {
        Forwarded {
            reads_accounts: self.protection.reads_accounts(),
            was_last_good: self.admission.is_last_good,
            was_known_wrong: false,
            unprotected: None,
            record_key: self.admission.record_key.map(|(record_key, _)| record_key),
            spent: None,
            before: before.map(Box::new),
            sent_at: now,
        }
    }
}

/// Returns the reason why the soft lockout cannot be sure about this account.
fn unprotected(read: &Read) -> Option<UnprotectedAttempt> {
    match &read.found {
        Found::Nobody => Some(UnprotectedAttempt::UnresolvedName),
        Found::Unreadable | Found::Late => Some(UnprotectedAttempt::Unreadable),
        Found::Account(AccountState { policy: AccountPolicy::Own(Lockout::Never), .. }) => None,
        Found::Account(AccountState { failures: None, .. }) => Some(UnprotectedAttempt::HiddenCounter),
        Found::Account(AccountState { policy: AccountPolicy::Assumed(_) | AccountPolicy::Unknown, .. }) => {
            Some(UnprotectedAttempt::UnknownPolicy)
        }
        Found::Account(AccountState { lock: Lock::Hidden, .. }) => Some(UnprotectedAttempt::HiddenLock),
        Found::Account(AccountState { changed: PasswordChange::Hidden, .. }) => Some(UnprotectedAttempt::HiddenChange),
        Found::Account(_) => None,
    }
}

#[cfg(test)]
mod tests;
