//! Decides whether a password that the store has not answered may go to a directory.
//!
//! A good password takes a slot and is sent. Any other waits for a lock on its account, has the account read, and is then
//! judged by the account's [`Record`] and its [`Budget`]. Every wait makes the read before it void.

mod turns;

use std::sync::Arc;
use std::time::Duration;

use bindproxy_config::UnresolvedNames;

pub use self::turns::LOGIN_ENDS;
use super::account_lock::AccountLock;
use super::accounts::{Accounts, Found, Read};
use super::budget::{Budget, Candidate, FailureCount, RETRY_RESERVE};
use super::forwarded::{Forwarded, UnprotectedAttempt};
use super::standing::{Evidence, Standing};
use super::step::{Protection, RefusalReason, SlotResult, Slots, SprayCheck};
use super::wrong::{ValidFailure, valid_failure};
use crate::account::decide::{self, CurrentVersion, SETTLING};
use crate::account::{
    AccountId, AccountPolicy, AccountState, Kind, Lock, Lockout, LockoutPolicy, PasswordChange, PasswordVersion,
};
use crate::store::record::{EventKind, FailedAttempt, PresentedPassword, Record, RecordKey};
use crate::store::{BindCache, Credential, PasswordTags, Source, StoreEffect, Verdict};
use crate::time::Tick;

#[derive(Debug)]
pub(super) enum AdmitStep {
    Lock {
        lock: AccountLock,
        after: Duration,
        read: Option<Box<Read>>,
    },
    TakeSlot(Slots),
    Read,
    Send(Forwarded),
    Refuse(Arc<Verdict>, RefusalReason),
    /// It is not known whether a failure would lock the account.
    Busy,
}

/// What is known about a bind between two steps.
#[derive(Clone, Debug, Default)]
pub(super) struct Admission {
    is_last_good: bool,
    /// True if the password was good at the last look. It is then sent even without a lock or a read.
    pub(super) is_good: bool,
    pub(super) is_account_locked: bool,
    record_key: Option<(RecordKey, PasswordTags)>,
    lock: Option<AccountLock>,
    locks_taken: u32,
    slots: Option<Slots>,
    /// True if the bind has given up waiting for the others of its account.
    pub(super) is_out_of_turn: bool,
    has_waited_for_logins: bool,
    /// The version that no later change can share, because the bind has waited for that where it must.
    settled: Option<PasswordVersion>,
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
    pub(super) members: &'a dyn Fn() -> u32,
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
        self.admission.is_last_good = self.cache.is_last_good(self.credential);
        if sprays.is_some_and(|sprays| self.is_sprayed(sprays)) {
            return AdmitStep::Refuse(self.refusal(None), RefusalReason::Sprayed);
        }
        if self.protection.reads_accounts() { self.judge_unread() } else { AdmitStep::Send(self.forwarded(None)) }
    }

    /// Continues with the lock that was asked for.
    pub(super) fn locked(&mut self) -> AdmitStep {
        self.admission.is_last_good = self.cache.is_last_good(self.credential);
        self.judge_unread()
    }

    /// Continues with a lock that was free. The read before it still holds if no member has met the account: whoever had
    /// the lock meanwhile has left something in its record.
    pub(super) fn locked_at_once(&mut self, read: Option<Box<Read>>) -> AdmitStep {
        let is_unmet =
            self.admission.record_key.is_some_and(|(record_key, _)| self.cache.record(record_key).is_empty());
        match read {
            Some(read) if is_unmet && !self.cache.is_last_good(self.credential) => self.read(*read),
            Some(_) | None => self.locked(),
        }
    }

    /// Continues after the wait for a slot.
    pub(super) fn slot_taken(&mut self, result: SlotResult) -> AdmitStep {
        self.admission.is_out_of_turn |= result == SlotResult::Missed;
        if result == SlotResult::AmongOthers && self.accounts.takes_policy_read(&self.credential.name, self.now) {
            return AdmitStep::Read;
        }
        self.locked()
    }

    /// Continues with what the directory says about the account.
    pub(super) fn read(&mut self, read: Read) -> AdmitStep {
        let (name, state) = (self.credential.name, read.state());
        let present = self.accounts.note(self.cache, name, &read, self.now);
        self.admission.is_account_locked = state.is_some_and(|state| state.lock.is_in_force());
        let known = self.admission.record_key.map(|(record_key, _)| record_key);
        let record_key = read.record_key(name).or(known).unwrap_or(RecordKey::Name(name));
        let password = self.select_record(record_key);
        self.note_shown_failures(record_key, &read);
        self.note_change(record_key, &read);
        let record = self.cache.record(record_key);
        if let Some(verdict) = present.and_then(|present| self.still_wrong(&record, password, &read, present)) {
            if self.protection.is_shadow {
                return AdmitStep::Send(Forwarded { was_known_wrong: true, ..self.forwarded(Some(read)) });
            }
            return AdmitStep::Refuse(verdict, RefusalReason::StillWrong);
        }
        self.admission.is_good = self.is_known_good(&record, password, state.map(|state| state.password_version))
            && !state.is_some_and(|state| is_superseded(&record, password, state));
        match self.wait_for_turn(record_key, &record, password, &read) {
            Some(AdmitStep::Lock { lock, after: Duration::ZERO, .. })
                if state.is_some_and(|state| state.failures == Some(0)) =>
            {
                return AdmitStep::Lock { lock, after: Duration::ZERO, read: Some(Box::new(read)) };
            }
            Some(step) => return step,
            None => {}
        }
        match read.policy() {
            _ if self.admission.is_good || self.protection.is_shadow => self.send_read(&record, read),
            _ if self.refuses_name(&read) => AdmitStep::Refuse(self.refusal(read.kind), RefusalReason::NoAccount),
            Some(policy) => self.apply_budget(policy, record_key, record, read),
            None => AdmitStep::Send(Forwarded { unprotected: self.unprotected(&read), ..self.forwarded(Some(read)) }),
        }
    }

    fn send_read(&self, record: &Record, read: Read) -> AdmitStep {
        let is_last = self.protection.enforced_soft_lockout().is_some() && self.may_lock_beside(record, &read, 0);
        let forwarded = self.forwarded(Some(read));
        let unprotected = forwarded.unprotected.or(is_last.then_some(UnprotectedAttempt::LastAttempt));
        AdmitStep::Send(Forwarded { unprotected, ..forwarded })
    }

    fn select_record(&mut self, record_key: RecordKey) -> PasswordTags {
        let known = self.admission.record_key.filter(|(known, _)| *known == record_key);
        let password = known.map_or_else(|| self.cache.password_tags(record_key, self.secret), |(_, tags)| tags);
        self.admission.record_key = Some((record_key, password));
        password
    }

    /// Returns true if the password was right, and nothing says that it has been changed.
    fn is_known_good(&self, record: &Record, password: PasswordTags, version: Option<PasswordVersion>) -> bool {
        match record.good_password(password) {
            Some(right) if right.version.and_then(|it| record.changed_unseen(it)) > Some(right.at) => false,
            Some(right) => right.version.zip(version).is_none_or(|(then, now)| then == now),
            // The record may have it under a hashing key that is gone. But the name may also have missed later passwords.
            None => self.admission.is_last_good && record.failure(password).is_none() && self.is_latest_login(record),
        }
    }

    fn is_latest_login(&self, record: &Record) -> bool {
        // The record has a success one tick after it was sent.
        let within = |at: Tick| self.now.max(at).next().next().since(at);
        record.last_success().is_none_or(|at| self.cache.has_succeeded_within(self.credential, within(at), self.now))
    }

    /// Marks the failures that this server's counter includes, so that they stop counting when it is reset.
    fn note_shown_failures(&mut self, record_key: RecordKey, read: &Read) {
        let Some(counter) = read.state().and_then(|state| state.failures) else { return };
        let is_shown =
            |(_, wrong): &(Tick, FailedAttempt)| wrong.shown_by.is_none() && (1..=counter).contains(&wrong.spent);
        let shown: Vec<_> = self.cache.record(record_key).failures().filter(is_shown).collect();
        for (at, wrong) in shown {
            let shown = FailedAttempt { shown_by: Some(read.server), ..wrong };
            self.effects.extend(self.cache.add_event(record_key, EventKind::Failed(shown), at));
        }
    }

    /// Records a change of the password, so that binds with the former one take the account lock at all members.
    fn note_change(&mut self, record_key: RecordKey, read: &Read) {
        let Some(version) = read.state().map(|state| state.password_version) else { return };
        let known =
            Some(self.cache.record(record_key)).and_then(|record| record.last_success().zip(record.last_version()));
        if let Some((succeeded_at, _)) = known.filter(|(_, known)| *known != version) {
            // The member that has seen the success may have a clock that is ahead.
            let at = self.now.max(succeeded_at.next());
            self.effects.extend(self.cache.add_event(record_key, EventKind::Changed(version), at));
        }
    }

    /// Returns the answer if the password has failed under this name or another one, and still would.
    fn still_wrong(
        &mut self,
        record: &Record,
        password: PasswordTags,
        read: &Read,
        present: CurrentVersion,
    ) -> Option<Arc<Verdict>> {
        let (credential, now) = (self.credential, self.now);
        // The first decision may rest on another server, to which a change came earlier.
        if let Some(remembered) = self.cache.remembered(credential, now)
            && decide::repeated(&remembered.failure, present).refuses()
            && record.good_password(password).is_none()
        {
            return Some(remembered.verdict);
        }
        let state = read.state()?;
        let forgotten_at = record.failures_forgotten_at().max(self.cache.flushed_all().tick());
        let ValidFailure { failure, version } = valid_failure(record, password, state, forgotten_at, now)?;
        let verdict = self.refusal(read.kind);
        self.effects.extend(self.cache.copy_failure_to_name(credential, failure, version, &verdict, now));
        self.effects.extend(self.cache.link_names(credential.name, state, now));
        Some(verdict)
    }

    fn refuses_name(&self, read: &Read) -> bool {
        let refuses = |it: &bindproxy_config::SoftLockout| it.unresolved_names == UnresolvedNames::Refuse;
        matches!(read.found, Found::Nobody) && self.protection.enforced_soft_lockout().is_some_and(refuses)
    }

    fn count<'r>(&self, policy: LockoutPolicy, record: &'r Record, read: &'r Read) -> FailureCount<'r> {
        FailureCount { policy, record, state: read.state(), server: read.server, now: self.now }
    }

    /// Sends a password that is not good, or holds it back.
    fn apply_budget(
        &mut self,
        policy: LockoutPolicy,
        record_key: RecordKey,
        record: Arc<Record>,
        read: Read,
    ) -> AdmitStep {
        let (password, state, now) = (self.select_record(record_key), read.state(), self.now);
        let forgotten_at = match record_key {
            RecordKey::Account(_) => record.failures_forgotten_at(),
            RecordKey::Name(name) => self.cache.flushed_at(&name),
        };
        let since_settled = state.and_then(|it| Some(it.read_at.since(it.changed.time()?).saturating_sub(SETTLING)));
        let evidence = Evidence {
            record: &record,
            password,
            state,
            threshold: policy.max_failures,
            forgotten_at: forgotten_at.max(self.cache.flushed_all().tick()),
            has_succeeded_since_change: since_settled
                .is_some_and(|time| self.cache.has_succeeded_within(self.credential, time, now)),
            remembered_under: self.cache.remembered(self.credential, now).map(|it| it.failure.password_version),
            hits: self.cache.hits(self.credential),
        };
        let (standing, source) = (evidence.standing(), self.source.tag());
        let reserve = self.protection.enforced_soft_lockout().map(|it| it.reserve);
        let budget = Budget {
            count: self.count(policy, &record, &read),
            reserve: reserve.unwrap_or(RETRY_RESERVE),
            forgotten_at,
        };
        let is_sent = match reserve {
            Some(_) => budget.allows(&Candidate { password, source, standing }),
            None => state.is_none() || standing != Standing::Stale || !evidence.has_failed() || budget.allows_retry(),
        };
        let (spent, is_stale, failure) = (budget.count.spent(), standing == Standing::Stale, evidence.failure());
        if is_sent {
            let (unprotected, spent) = (self.unprotected(&read), reserve.map(|_| spent));
            return AdmitStep::Send(Forwarded { unprotected, spent, is_stale, ..self.forwarded(Some(read)) });
        }
        let verdict = self.refusal(read.kind);
        if let Some(state) = state {
            self.effects.extend(self.cache.link_names(self.credential.name, state, now));
            if is_stale {
                self.save_next_reads(state, failure, &verdict);
            }
        }
        if reserve.is_none() {
            return AdmitStep::Refuse(verdict, RefusalReason::StillWrong);
        }
        let began_at = record.hold_began(spent).is_none().then_some(spent);
        let tries = record.held(password).map_or(0, |held| held.tries).saturating_add(1);
        // A record that somebody holds is copied when it changes.
        drop(record);
        let version = state.map(|state| state.password_version);
        let presented = PresentedPassword { password: password.current, source, version, is_stale };
        let events = began_at
            .map(|spent| EventKind::HoldBegan { spent })
            .into_iter()
            .chain([EventKind::HeldBack { presented, tries }]);
        self.effects.extend(events.filter_map(|kind| self.cache.add_event(record_key, kind, now)));
        AdmitStep::Refuse(verdict, RefusalReason::HeldBack { began_at })
    }

    /// Lets the name answer a stale password that has failed, for as long as this read is used.
    fn save_next_reads(
        &mut self,
        state: &AccountState,
        failure: Option<(Tick, FailedAttempt)>,
        verdict: &Arc<Verdict>,
    ) {
        self.accounts.hold_stale_back(&self.credential.name);
        let Some((at, failed)) = failure else { return };
        let (ended, version) =
            (FailedAttempt { until: self.now, ..failed }, Some(decide::for_ttl(state.password_version)));
        self.effects.extend(self.cache.copy_failure_to_name(self.credential, (at, ended), version, verdict, self.now));
    }

    /// Returns an answer that cannot be told from the directory's own to a wrong password.
    fn refusal(&self, kind: Option<Kind>) -> Arc<Verdict> {
        self.cache.usual_refusal(&self.credential.name).unwrap_or_else(|| {
            Arc::new(match kind {
                Some(Kind::ActiveDirectory) => Verdict::of_active_directory(),
                Some(Kind::OpenLdap | Kind::DirectoryServer389 | Kind::FreeIpa) | None => {
                    Verdict::invalid_credentials()
                }
            })
        })
    }

    fn unprotected(&self, read: &Read) -> Option<UnprotectedAttempt> {
        self.protection.enforced_soft_lockout().and_then(|_| hidden(read).or(self.out_of_turn()))
    }

    fn out_of_turn(&self) -> Option<UnprotectedAttempt> {
        self.admission.is_out_of_turn.then_some(UnprotectedAttempt::TooManyLogins)
    }

    fn forwarded(&self, before: Option<Read>) -> Forwarded {
        Forwarded {
            reads_accounts: self.protection.reads_accounts(),
            was_last_good: self.admission.is_last_good,
            was_known_wrong: false,
            was_good: self.admission.is_good,
            is_stale: false,
            unprotected: self.out_of_turn(),
            record_key: self.admission.record_key.map(|(record_key, _)| record_key),
            spent: None,
            settled: self.admission.settled,
            before: before.map(Box::new),
            sent_at: self.now,
        }
    }
}

/// Returns true if another password has succeeded since this one. Two changes within a second show as one.
fn is_superseded(record: &Record, password: PasswordTags, state: &AccountState) -> bool {
    !state.directory.spares_former_password()
        && record.good_password(password).is_some_and(|good| Some(good.at) < record.last_success())
}

/// Returns the reason why the soft lockout cannot be sure about this account.
fn hidden(read: &Read) -> Option<UnprotectedAttempt> {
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
        Found::Account(AccountState { failures: Some(failures), doubtful_failures: doubtful @ 1.., .. }) => {
            read.policy().filter(|it| it.would_lock(failures + doubtful)).map(|_| UnprotectedAttempt::LastAttempt)
        }
        Found::Account(_) => None,
    }
}
