//! What the answer to a bind says about its account.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_codec::code;

use super::accounts::{Accounts, Found, Read};
use super::ask_owner::RETRY_PAUSE;
use crate::account::decide::{self, Refused, Retention, WasRight};
use crate::account::{AccountState, ClockSample, Lock, PasswordVersion};
use crate::store::record::{EventKind, FailedAttempt, PresentedPassword, Record, RecordKey, Validity};
use crate::store::sprays::SprayEvidence;
use crate::store::{BindCache, Credential, PasswordTags, Source, StoreEffect, Verdict, VerdictClass};
use crate::time::Tick;

const MAX_READS_AFTER: u32 = 3;

/// The reason why the soft lockout could not make sure that a forwarded password locks nobody.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum UnprotectedAttempt {
    /// No account was found for the name.
    UnresolvedName,
    /// The account could not be read at all.
    Unreadable,
    HiddenCounter,
    HiddenLock,
    HiddenChange,
    UnknownPolicy,
    /// A login got no slot in time.
    TooManyLogins,
    /// One failure may lock the account: the password is good but could have been changed unnoticed, or the counter is
    /// low only by a clock that nothing has confirmed.
    LastAttempt,
}

/// A bind that may be sent, with what was known before.
#[derive(Clone, Debug)]
pub(super) struct Forwarded {
    /// Set in shadow mode, if the account shows that the password would have been refused.
    pub(super) was_known_wrong: bool,
    /// The reason why the soft lockout cannot be sure that a failure locks nobody.
    pub(super) unprotected: Option<UnprotectedAttempt>,
    pub(super) reads_accounts: bool,
    pub(super) was_last_good: bool,
    pub(super) was_good: bool,
    pub(super) is_stale: bool,
    /// `None` for the usual login, whose success changes no record.
    pub(super) record_key: Option<RecordKey>,
    /// The failures before this attempt. Set if the soft lockout has counted them.
    pub(super) spent: Option<u32>,
    /// The version that no later change can share.
    pub(super) settled: Option<PasswordVersion>,
    pub(super) before: Option<Box<Read>>,
    pub(super) sent_at: Tick,
}

/// A bind that the directory has answered.
pub(super) struct Answered<'a, W> {
    pub(super) cache: &'a BindCache<W>,
    pub(super) accounts: &'a Accounts,
    pub(super) credential: Credential,
    /// As it went into `credential`.
    pub(super) password: &'a [u8],
    pub(super) source: Source,
    /// The account after a refusal, see [`Forwarded::needs_read`].
    pub(super) after: Option<Read>,
    pub(super) now: Tick,
}

/// The record that an answer goes into.
struct Subject {
    record_key: RecordKey,
    record: Arc<Record>,
    password: PasswordTags,
}

impl Forwarded {
    /// Returns true if the account must be read again, on the connection that has brought this answer.
    #[must_use]
    pub(super) fn needs_read(&self, verdict: &Verdict) -> bool {
        let is_readable = match self.before.as_ref().map(|before| &before.found) {
            Some(Found::Account(_)) => true,
            Some(Found::Nobody | Found::Unreadable) => false,
            Some(Found::Late) | None => self.was_last_good || self.was_good,
        };
        self.reads_accounts && verdict.code() == code::INVALID_CREDENTIALS && is_readable
    }

    /// Returns the pause before the account is read once more, after so many `reads`: the soft lockout waits a moment for a
    /// plugin that counts after the answer. Until it has seen the failure, it cannot tell an unlock from a late count.
    #[must_use]
    pub(super) fn pause_for_count(&self, after: Option<&Read>, reads: u32) -> Option<Duration> {
        let (before, after) = (self.before()?, after?.state()?);
        let is_missing = after.failures.is_some() && after.failures == before.failures && after.lock == Lock::Open;
        let may_come = self.spent.is_some() && after.directory.counts_late() && reads < MAX_READS_AFTER;
        (is_missing && may_come).then(|| RETRY_PAUSE * reads)
    }

    /// Returns true if the account was open before the bind, and is locked now.
    #[must_use]
    pub(super) fn has_locked(&self, after: Option<&Read>) -> bool {
        let is_locked = |state: Option<&AccountState>| state.map(|state| state.lock.is_in_force());
        is_locked(self.before()) == Some(false) && is_locked(after.and_then(Read::state)) == Some(true)
    }

    /// Returns the time that the directory has written for the failure, if both reads came from one server.
    #[must_use]
    pub(super) fn clock_sample<W>(&self, answered: &Answered<'_, W>) -> Option<ClockSample> {
        let refused = self.refused(answered, WasRight::No)?;
        Some(ClockSample { written: refused.failed_at()?, elapsed: refused.elapsed })
    }

    /// Returns for how long the name remembers the password, if it was wrong.
    #[must_use]
    pub(super) fn retention<W>(&self, answered: &Answered<'_, W>) -> Retention {
        let read = answered.after.as_ref().or(self.before.as_deref());
        if read.is_some_and(|read| matches!(read.found, Found::Nobody)) {
            return Retention::ForTtl(PasswordVersion::NO_ACCOUNT);
        }
        let subject = answered.after.as_ref().and_then(|_| self.subject(answered));
        let refused = subject.as_ref().and_then(|subject| self.refused(answered, self.was_right(subject)));
        refused.map_or(Retention::AsWithoutState, |refused| refused.retention())
    }

    /// Enters the answer into the record of the account. `learned` is what the cache made of it for the name.
    pub(super) fn record<W>(
        &self,
        answered: &Answered<'_, W>,
        (class, retention): (Option<VerdictClass>, Retention),
        learned: &[StoreEffect],
    ) -> Vec<StoreEffect> {
        let is_right = class.is_some_and(VerdictClass::is_right);
        let is_wrong = class.is_some_and(VerdictClass::is_wrong);
        let subject = if (is_right && self.record_key.is_some()) || is_wrong { self.subject(answered) } else { None };
        let Some(subject) = subject else { return Vec::new() };
        let events = if is_right {
            self.success_events(answered, &subject)
        } else {
            self.failure_events(answered, &subject, retention, learned)
        };
        let Answered { cache, accounts, credential, after, now, .. } = answered;
        let Subject { record_key, record, password } = subject;
        let has_failed = is_right && record.failure(password).is_some();
        let others = record.names().filter(|name| has_failed && !credential.name_keys().has(*name));
        let mut effects: Vec<StoreEffect> = others.map(|name| cache.end_failures(&name, self.sent_at)).collect();
        // A record that somebody holds is copied when it changes.
        drop(record);
        effects.extend(events.into_iter().filter_map(|(kind, at)| cache.add_event(record_key, kind, at)));
        if let Some(state) = after.as_ref().and_then(Read::state).or(self.before()).filter(|_| is_wrong) {
            effects.extend(cache.link_names(credential.name, state, *now));
        }
        if let Some(after) = after {
            accounts.note(cache, credential.name, after, *now);
        }
        effects
    }

    /// Returns what the answer says about the password. One that was right for the name before is no guess: a whole class
    /// may have had it. A locked account may refuse every password.
    #[must_use]
    pub(super) fn spray_evidence<W>(&self, answered: &Answered<'_, W>, class: VerdictClass) -> Option<SprayEvidence> {
        match class {
            VerdictClass::Success | VerdictClass::PasswordWasRight => Some(SprayEvidence::Right),
            VerdictClass::NotAboutPassword => None,
            VerdictClass::WrongPassword | VerdictClass::WrongPasswordShort => {
                let is_locked = self.before().is_some_and(|state| state.lock.is_in_force());
                let counts = !is_locked && !answered.cache.was_right(&answered.credential);
                counts.then(|| SprayEvidence::Guess(self.record_key.and_then(RecordKey::account)))
            }
        }
    }

    fn before(&self) -> Option<&AccountState> {
        self.before.as_ref()?.state()
    }

    fn subject<W>(&self, answered: &Answered<'_, W>) -> Option<Subject> {
        let Answered { cache, credential, password, after, .. } = answered;
        // A name belongs to an account only while the directory says so.
        let read = after.as_ref().and_then(|read| read.record_key(credential.name));
        let known = || Some(cache.record_of(credential).filter(|_| self.reads_accounts)?.0);
        let record_key = read.or(self.record_key).or_else(known)?;
        let record = cache.record(record_key);
        // Only the soft lockout needs the record of a name.
        let is_needed = matches!(record_key, RecordKey::Account(_))
            || self.spent.is_some()
            || !record.has_no_attempts_since_success();
        is_needed.then(|| Subject { record_key, record, password: cache.password_tags(record_key, password) })
    }

    fn was_right(&self, Subject { record_key: _, record, password }: &Subject) -> WasRight {
        match record.good_password(*password) {
            Some(right) => WasRight::Yes(right.version),
            None if self.was_last_good && record.failure(*password).is_none() => WasRight::Yes(None),
            None => WasRight::No,
        }
    }

    fn refused<'a, W>(&'a self, answered: &'a Answered<'_, W>, was_right: WasRight) -> Option<Refused<'a>> {
        let after = answered.after.as_ref()?;
        let before = self.before.as_ref().filter(|before| before.server == after.server).and_then(|it| it.state());
        let (after, elapsed) = (after.state()?, answered.now.since(self.sent_at));
        Some(Refused {
            before,
            after,
            elapsed,
            was_right,
            is_change_settled: self.settled == Some(after.password_version),
        })
    }

    fn success_events<W>(
        &self,
        answered: &Answered<'_, W>,
        Subject { record_key, record, password }: &Subject,
    ) -> Vec<(EventKind, Tick)> {
        let read = self.before().map(|state| state.password_version);
        let known = record.good_password(*password);
        if read.is_none()
            && known.is_some()
            && record.has_no_attempts_since_success()
            && record.logins().any(|name| name == answered.credential.name)
        {
            return Vec::new();
        }
        let failed = record.failure(*password);
        if self.was_good && failed.is_some() {
            // It has failed while this bind was in flight, which may have reached the directory just before a change.
            return Vec::new();
        }
        // A failure of another password that was answered meanwhile may have come after it, and must keep counting.
        let at = self.sent_at.max(failed.map_or(Tick(0), |(at, _)| at)).next();
        let version = read.or_else(|| known?.version);
        let mut events = vec![(EventKind::Succeeded { password: password.current, version }, at)];
        if matches!(record_key, RecordKey::Account(_)) {
            events.push((EventKind::LoggedInAs(answered.credential.name), at));
        }
        let was_tied = |(_, wrong): (Tick, FailedAttempt)| {
            wrong.validity == Validity::UntilChange && wrong.presented.version == read
        };
        events.extend(
            read.filter(|_| failed.is_some_and(was_tied)).map(|version| (EventKind::ChangedUnseen(version), at)),
        );
        events
    }

    fn failure_events<W>(
        &self,
        answered: &Answered<'_, W>,
        subject: &Subject,
        retention: Retention,
        learned: &[StoreEffect],
    ) -> Vec<(EventKind, Tick)> {
        if retention == Retention::Nothing {
            return Vec::new();
        }
        let Subject { record_key: _, record, password } = subject;
        let refused = self.refused(answered, self.was_right(subject));
        let state = refused.map(|refused| refused.after).or(self.before());
        let version = state.map(|state| state.password_version);
        let was_counted = refused.is_some_and(|refused| refused.was_counted());
        let is_former = refused.is_some_and(|refused| refused.is_former());
        let earlier = record.failure(*password);
        let is_stale = self.is_stale || is_former || earlier.is_some_and(|(_, it)| it.presented.is_stale);
        let source = answered.source.tag();
        let mut failed = FailedAttempt {
            presented: PresentedPassword { password: password.current, source, version, is_stale },
            validity: Validity::ThisNameOnly,
            until: answered.now,
            level: 0,
            spent: self.spent_with(refused),
            shown_by: answered.after.as_ref().map(|after| after.server).filter(|_| was_counted),
        };
        let learned = learned.iter().find_map(|effect| match effect {
            StoreEffect::Learned { ttl, level, password_version, .. } => Some((*ttl, *level, *password_version)),
            _ => None,
        });
        let equal = earlier.filter(|(at, it)| *at >= self.sent_at && it.presented.version == version);
        if let Some((_, equal)) = equal.filter(|(_, equal)| equal.validity != Validity::ThisNameOnly) {
            // An equal bind was in flight too, and has said all about the password.
            failed = FailedAttempt { spent: failed.spent.max(equal.spent), shown_by: failed.shown_by, ..equal };
        } else if let Some((ttl, level, tied_to)) = learned {
            let validity = validity(state, tied_to, was_counted, is_former);
            failed = FailedAttempt { validity, until: answered.now.after(ttl), level, ..failed };
        } else if is_former {
            // A success that was in flight beside it has kept the failure from its name. The change says which was first.
            failed.validity = Validity::Settling;
        }
        // A success that was sent in the same tick must not look like the later one.
        let at = answered.now.max(record.last_success().map_or(Tick(0), Tick::next));
        let unseen = state.filter(|_| was_counted).and_then(|state| unseen_change(subject, state, at));
        // The next password must wait for the logins in flight, also if only this read shows the change.
        let has_logins = is_former || record.last_success().is_some();
        let changed = version.filter(|_| has_logins && record.last_version() != version).map(EventKind::Changed);
        unseen.into_iter().chain(changed.map(|kind| (kind, at))).chain([(EventKind::Failed(failed), at)]).collect()
    }

    /// Returns the failures of the account with this one, or 0 if the directory is known not to have counted it.
    fn spent_with(&self, refused: Option<Refused<'_>>) -> u32 {
        let was_cleared =
            |it: Refused<'_>| it.has_changed_meanwhile() && !it.after.directory.keeps_failures_after_change();
        let own_count = self.spent.filter(|_| !refused.is_some_and(was_cleared)).unwrap_or(0).saturating_add(1);
        let Some((refused, counter)) = refused.and_then(|it| Some((it, it.after.failures?))) else { return own_count };
        if refused.after.directory.spares_former_password() && !refused.was_counted() {
            0
        } else {
            own_count.max(counter)
        }
    }
}

/// Returns for how long a failure holds under the other names. `tied_to` is the version that its own name has for it.
fn validity(
    state: Option<&AccountState>,
    tied_to: Option<PasswordVersion>,
    was_counted: bool,
    is_former: bool,
) -> Validity {
    let Some(state) = state else { return Validity::ForTtl };
    if state.directory.refuses_names_like_passwords() && !was_counted && !is_former {
        return Validity::ThisNameOnly;
    }
    if tied_to == Some(state.password_version) {
        return Validity::UntilChange;
    }
    if is_former && decide::is_settling(state) { Validity::Settling } else { Validity::ForTtl }
}

/// Returns the change that a password shows by failing under the version under which it was good. If another one has
/// succeeded since, the change came before that, and leaves the other one good.
fn unseen_change(subject: &Subject, state: &AccountState, failed_at: Tick) -> Option<(EventKind, Tick)> {
    let (record, version) = (&subject.record, state.password_version);
    let good = record.good_password(subject.password).filter(|good| good.version == Some(version))?;
    if state.directory.spares_former_password() || record.failures_forgotten_at() >= Some(good.at) {
        return None;
    }
    let followed_at = record.last_success().filter(|at| *at > good.at);
    Some((EventKind::ChangedUnseen(version), followed_at.unwrap_or(failed_at)))
}
