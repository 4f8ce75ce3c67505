//! Decides whether a password that the cache has not answered may go to a directory. Pure: it is told what happened and
//! returns the next step, so the session and the simulation drive the same rules.
//!
//! A password that is known to be right is sent at once. Any other waits for a lock on its account, has the account read,
//! and is then judged by the account's [`Record`] and its [`Budget`].

use std::sync::Arc;
use std::time::Duration;

use bindproxy_config::{SoftLockout, UnresolvedNames};

use super::accounts::{Accounts, Found, Read};
use super::budget::{Budget, Candidate};
use super::forwarded::Forwarded;
use crate::account::decide::{self, CurrentVersion};
use crate::account::{AccountId, AccountPolicy, AccountState, Kind, Lock, Lockout, PasswordChange, PasswordVersion};
use crate::decision::forwarded::UnprotectedAttempt;
use crate::store::record::{EventKind, FailedAttempt, PresentedPassword, Record, RecordKey, Validity};
use crate::store::sprays::SprayEvidence;
use crate::store::{BindCache, Credential, PasswordTag, PasswordTags, Source, StoreEffect, Verdict};
use crate::time::Tick;

/// Replicas may disagree for a while about the account that a name leads to.
const MAX_LOCKS: u32 = 4;
/// The time in which a login that was sent without a lock has failed, and all members know.
pub const LOGIN_ENDS: Duration = Duration::from_millis(250);

/// What the configuration asks for.
#[derive(Clone, Debug)]
pub enum Protection {
    /// There is no `directory`.
    ByName,
    /// Every bind is sent. The soft lockout is left out, because the directory's counter includes the failures that
    /// `Enforce` would have kept from it.
    Shadow,
    ByAccount,
    SoftLockout(SoftLockout),
}

/// A simple bind.
#[derive(Clone, Copy)]
pub struct Bind<'a> {
    pub credential: Credential,
    /// As it went into `credential`. Not needed for [`Protection::ByName`].
    pub password: &'a [u8],
    pub source: Source,
}

/// The next step of a bind.
#[derive(Debug)]
pub enum AdmitStep {
    /// Give up an earlier lock, wait for this one, and call [`Admit::locked`].
    Lock(AccountLock),
    /// Read the account on the connection that would carry the bind, and call [`Admit::read`].
    Read,
    /// Keep the lock, wait so long, and then do as for [`Self::Read`].
    ReadAfter(Duration),
    /// Send the bind, and keep the lock until [`Forwarded::record`] has reached the other members.
    Send(Forwarded),
    Refuse(Arc<Verdict>, RefusalReason),
    /// Answer "busy": it is not known whether a failure would lock the account.
    Busy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalReason {
    /// The password has failed for this account.
    StillWrong,
    /// The soft lockout does not try it. `began_at` has the number of failures if it is the first such password.
    HeldBack { began_at: Option<u32> },
    /// The password has failed for many other accounts.
    Sprayed,
}

/// What one session of all members may do at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AccountLock {
    /// Try any password that is not known to be right, so that each sees the failures of the one before.
    Budget(RecordKey),
    /// Try this password, under whatever name. It only saves failures, so a bind may go on without it.
    Password(RecordKey, PasswordTag),
}

/// The decision about one bind.
pub struct Admit<'a, W> {
    cache: &'a BindCache<W>,
    accounts: &'a Accounts,
    protection: Protection,
    bind: Bind<'a>,
    is_last_good: bool,
    is_account_locked: bool,
    record_key: Option<(RecordKey, PasswordTags)>,
    lock: Option<AccountLock>,
    locks_taken: u32,
    has_waited_for_logins: bool,
    effects: Vec<StoreEffect>,
}

impl<'a, W> Admit<'a, W> {
    #[must_use]
    pub fn new(cache: &'a BindCache<W>, accounts: &'a Accounts, protection: Protection, bind: Bind<'a>) -> Self {
        let is_last_good = cache.is_last_good(&bind.credential);
        Self {
            cache,
            accounts,
            protection,
            bind,
            is_last_good,
            is_account_locked: false,
            record_key: None,
            lock: None,
            locks_taken: 0,
            has_waited_for_logins: false,
            effects: Vec::new(),
        }
    }

    /// Returns the refusal of a sprayed password, which comes before [`Self::start`] so that it reads no account and uses
    /// none of its budget. `is_sprayed` is asked only if the password would be refused, and gets the account if known.
    pub fn refuse_sprayed(&self, now: Tick, is_sprayed: impl FnOnce(Option<AccountId>) -> bool) -> Option<AdmitStep> {
        let credential = &self.bind.credential;
        if self.is_last_good || self.cache.is_after_flush(&credential.name, now) {
            return None;
        }
        let recorded = || self.cache.record_of(credential)?.0.account();
        let account = match self.protection {
            Protection::ByName => None,
            _ => recorded().or_else(|| self.accounts.id(&credential.name)),
        };
        let is_known_good = account.map(RecordKey::Account).is_some_and(|record_key| {
            let record = self.cache.record(record_key);
            self.is_known_good(&record, self.cache.password_tags(record_key, self.bind.password), record.last_version())
        });
        (!is_known_good && is_sprayed(account)).then(|| AdmitStep::Refuse(self.refusal(None), RefusalReason::Sprayed))
    }

    /// Returns what a refusal says about the password. One that was held back counts as wrong.
    #[must_use]
    pub fn spray_evidence(&self, refusal: RefusalReason) -> Option<SprayEvidence> {
        let counts = matches!(refusal, RefusalReason::HeldBack { .. })
            && !self.is_account_locked
            && !self.cache.was_right(&self.bind.credential);
        counts.then(|| SprayEvidence::Guess(self.record_key.and_then(|(record_key, _)| record_key.account())))
    }

    /// Returns the first step.
    pub fn start(&mut self, now: Tick) -> AdmitStep {
        if matches!(self.protection, Protection::ByName) {
            return AdmitStep::Send(self.forwarded(None, now));
        }
        let known = self.cache.record_of(&self.bind.credential);
        let is_usual = |(_, record): &(RecordKey, Arc<Record>)| {
            record.has_no_attempts_since_success()
                && record.changed_since_login().is_none()
                && !self.has_other_logins(record)
        };
        if self.is_last_good && known.as_ref().is_none_or(is_usual) {
            return AdmitStep::Send(self.forwarded(None, now));
        }
        let seen = || Some(RecordKey::Account(self.accounts.id(&self.bind.credential.name)?));
        let Some(record_key) = known.map(|(record_key, _)| record_key).or_else(seen) else { return AdmitStep::Read };
        let (password, record) = (self.select_record(record_key), self.cache.record(record_key));
        let is_known_good = self.is_known_good(&record, password, record.last_version());
        // After a change, the former password would otherwise fail under all of its names at the same moment.
        let may_race = self.has_other_logins(&record) && !self.cache.has_just_succeeded(&self.bind.credential, now);
        match self.lock_for(record_key, password, is_known_good) {
            Some(lock) if may_race || !(is_known_good && self.is_last_good) => self.wait_for(lock),
            Some(_) | None => self.locked(now),
        }
    }

    /// Continues with the lock that was asked for.
    pub fn locked(&mut self, now: Tick) -> AdmitStep {
        let is_trusted = self.is_last_good
            && self.record_key.is_some_and(|(record_key, password)| {
                let record = self.cache.record(record_key);
                self.is_known_good(&record, password, record.last_version())
            });
        if is_trusted { AdmitStep::Send(self.forwarded(None, now)) } else { AdmitStep::Read }
    }

    /// Continues with what the directory says about the account.
    pub fn read(&mut self, read: Read, now: Tick) -> AdmitStep {
        let name = self.bind.credential.name;
        let present = self.accounts.note(self.cache, name, &read, now);
        self.is_account_locked = read.state().is_some_and(|state| state.lock.is_in_force());
        let record_key = match &read.found {
            Found::Account(state) => RecordKey::Account(state.account),
            Found::Nobody => RecordKey::Name(name),
            Found::Unreadable | Found::Late => {
                self.record_key.map_or(RecordKey::Name(name), |(record_key, _)| record_key)
            }
        };
        let password = self.select_record(record_key);
        self.note_shown_failures(record_key, &read);
        self.note_change(record_key, &read, now);
        let record = self.cache.record(record_key);
        if let Some(verdict) = present.and_then(|present| self.still_wrong(&record, password, &read, present, now)) {
            return match self.protection {
                Protection::Shadow => {
                    AdmitStep::Send(Forwarded { was_known_wrong: true, ..self.forwarded(Some(read), now) })
                }
                _ => AdmitStep::Refuse(verdict, RefusalReason::StillWrong),
            };
        }
        let is_known_good = self.is_known_good(&record, password, read.state().map(|state| state.password_version));
        let soft_lockout = match (&self.protection, &read.found) {
            (Protection::SoftLockout(_), Found::Late) if !is_known_good => return AdmitStep::Busy,
            (Protection::SoftLockout(settings), _) if !is_known_good => Some(settings.clone()),
            _ => None,
        };
        let lock =
            self.lock_for(record_key, password, is_known_good).filter(|_| soft_lockout.is_some() || present.is_some());
        if let Some(lock) =
            lock.filter(|lock| ![Some(*lock), Some(AccountLock::Budget(record_key))].contains(&self.lock))
        {
            return self.wait_for(lock);
        }
        if let Some(pause) = self.wait_for_logins(&record, password, &read, now).filter(|_| lock.is_some()) {
            self.has_waited_for_logins = true;
            return AdmitStep::ReadAfter(pause);
        }
        match soft_lockout {
            Some(settings) => self.apply_soft_lockout(&settings, record_key, record, read, now),
            None => AdmitStep::Send(self.forwarded(Some(read), now)),
        }
    }

    /// Returns the account whose attempts must all go to one server, where no server sees the failures at the others.
    #[must_use]
    pub fn counted_account(&self) -> Option<AccountId> {
        match (&self.protection, self.record_key) {
            (Protection::SoftLockout(_), Some((RecordKey::Account(account), _))) => Some(account),
            _ => None,
        }
    }

    /// Returns what the other members must know. Call it after each step.
    pub fn take_effects(&mut self) -> Vec<StoreEffect> {
        std::mem::take(&mut self.effects)
    }

    fn select_record(&mut self, record_key: RecordKey) -> PasswordTags {
        let known = self.record_key.filter(|(known, _)| *known == record_key);
        let password = known.map_or_else(|| self.cache.password_tags(record_key, self.bind.password), |(_, tags)| tags);
        self.record_key = Some((record_key, password));
        password
    }

    fn has_other_logins(&self, record: &Record) -> bool {
        record.logins().any(|name| !self.bind.credential.name_keys().has(name))
    }

    /// Returns true if the password was right, and nothing says that it has been changed.
    fn is_known_good(&self, record: &Record, password: PasswordTags, version: Option<PasswordVersion>) -> bool {
        match record.good_password(password) {
            Some(right) => right.version.zip(version).is_none_or(|(then, now)| then == now),
            None => self.is_last_good && record.failure(password).is_none(),
        }
    }

    fn lock_for(&self, record_key: RecordKey, password: PasswordTags, is_known_good: bool) -> Option<AccountLock> {
        match (&self.protection, record_key) {
            (Protection::SoftLockout(_), _) if !is_known_good => Some(AccountLock::Budget(record_key)),
            (Protection::ByName | Protection::Shadow, _) | (_, RecordKey::Name(_)) => None,
            (_, RecordKey::Account(_)) => Some(AccountLock::Password(record_key, password.current)),
        }
    }

    fn wait_for(&mut self, lock: AccountLock) -> AdmitStep {
        self.lock = Some(lock);
        self.locks_taken += 1;
        if self.locks_taken > MAX_LOCKS { AdmitStep::Busy } else { AdmitStep::Lock(lock) }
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
        (matters && !pause.is_zero() && !self.has_waited_for_logins).then(|| pause.min(LOGIN_ENDS))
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
        let credential = &self.bind.credential;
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
        let (source, is_stale, spent) = (self.bind.source.tag(), record.is_stale(password, version), budget.spent());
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
            .extend(state.into_iter().flat_map(|state| self.cache.link_names(self.bind.credential.name, state, now)));
        AdmitStep::Refuse(self.refusal(read.kind), RefusalReason::HeldBack { began_at })
    }

    /// Returns an answer that cannot be told from the directory's own to a wrong password.
    fn refusal(&self, kind: Option<Kind>) -> Arc<Verdict> {
        let is_active_directory = kind == Some(Kind::ActiveDirectory);
        self.cache.usual_refusal(&self.bind.credential.name).unwrap_or_else(|| {
            Arc::new(if is_active_directory { Verdict::of_active_directory() } else { Verdict::invalid_credentials() })
        })
    }

    fn forwarded(&self, before: Option<Read>, now: Tick) -> Forwarded {
        Forwarded {
            reads_accounts: !matches!(self.protection, Protection::ByName),
            was_last_good: self.is_last_good,
            was_known_wrong: false,
            unprotected: None,
            record_key: self.record_key.map(|(record_key, _)| record_key),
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
