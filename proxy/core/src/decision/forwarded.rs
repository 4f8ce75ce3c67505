//! What the answer to a bind says about its account.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_codec::code;

use super::accounts::{Accounts, Found, Read};
use crate::account::decide::{self, Refused, Retention, WasRight};
use crate::account::{AccountState, Kind, Lock, PasswordVersion};
use crate::store::record::{EventKind, FailedAttempt, PresentedPassword, Record, RecordKey, Validity};
use crate::store::sprays::SprayEvidence;
use crate::store::{BindCache, Credential, PasswordTags, Source, StoreEffect, Verdict, VerdictClass};
use crate::time::Tick;

const ONE_TICK: Duration = Duration::from_millis(1);
const RECOUNT_PAUSES: [Duration; 2] = [Duration::from_millis(30), Duration::from_millis(120)];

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
    /// `None` for the usual login, whose success changes no record.
    pub(super) record_key: Option<RecordKey>,
    /// The failures before this attempt. Set if the soft lockout has counted them.
    pub(super) spent: Option<u32>,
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
        let is_readable = if self.before.is_some() { self.before().is_some() } else { self.was_last_good };
        self.reads_accounts && verdict.code() == code::INVALID_CREDENTIALS && is_readable
    }

    /// Returns the pause before the account is read once more, after so many `reads`: the soft lockout waits a moment for a
    /// plugin that counts after the answer. Until it has seen the failure, it cannot tell an unlock from a late count.
    #[must_use]
    pub(super) fn pause_for_count(&self, after: Option<&Read>, reads: usize) -> Option<Duration> {
        let (before, after) = (self.before()?, after?.state()?);
        let counts_late = matches!(after.directory, Kind::DirectoryServer389 | Kind::FreeIpa);
        let is_missing = after.failures.is_some() && after.failures == before.failures && after.lock == Lock::Open;
        let pause = RECOUNT_PAUSES.get(reads.checked_sub(1)?).copied();
        pause.filter(|_| self.spent.is_some() && counts_late && is_missing)
    }

    /// Returns true if the account was open before the bind, and is locked now.
    #[must_use]
    pub(super) fn has_locked(&self, after: Option<&Read>) -> bool {
        let is_locked = |state: Option<&AccountState>| state.map(|state| state.lock.is_in_force());
        is_locked(self.before()) == Some(false) && is_locked(after.and_then(Read::state)) == Some(true)
    }

    /// Returns for how long the name remembers the password, if it was wrong.
    #[must_use]
    pub(super) fn retention<W>(&self, answered: &Answered<'_, W>) -> Retention {
        let read = answered.after.as_ref().or(self.before.as_deref());
        if read.is_some_and(|read| matches!(read.found, Found::Nobody)) && !self.was_last_good {
            return Retention::ForTtl(PasswordVersion::NO_ACCOUNT);
        }
        let subject = answered.after.as_ref().and_then(|_| self.subject(answered));
        let refused = subject.as_ref().and_then(|subject| self.refused(answered, subject));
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
        let read = after.as_ref().and_then(Read::state).map(|state| RecordKey::Account(state.account));
        let known = || Some(cache.record_of(credential).filter(|_| self.reads_accounts)?.0);
        let record_key = read.or(self.record_key).or_else(known)?;
        let record = cache.record(record_key);
        // Only the soft lockout needs the record of a name.
        let is_needed = matches!(record_key, RecordKey::Account(_))
            || self.spent.is_some()
            || !record.has_no_attempts_since_success();
        is_needed.then(|| Subject { record_key, record, password: cache.password_tags(record_key, password) })
    }

    fn refused<'a, W>(&'a self, answered: &'a Answered<'_, W>, subject: &Subject) -> Option<Refused<'a>> {
        let after = answered.after.as_ref()?;
        let was_right = match subject.record.good_password(subject.password) {
            Some(right) => WasRight::Yes(right.version),
            None if self.was_last_good && subject.record.failure(subject.password).is_none() => WasRight::Yes(None),
            None => WasRight::No,
        };
        let before = self.before.as_ref().filter(|before| before.server == after.server).and_then(|it| it.state());
        Some(Refused { before, after: after.state()?, elapsed: answered.now.since(self.sent_at), was_right })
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
        // A failure that was answered meanwhile may have come after it, and must keep counting.
        let failed = record.failure(*password);
        let at = self.sent_at.max(failed.map_or(Tick(0), |(at, _)| at)).after(ONE_TICK);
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
        let Subject { record_key: _, record, password } = subject;
        let refused = self.refused(answered, subject);
        let state = refused.map(|refused| refused.after).or(self.before());
        let version = state.map(|state| state.password_version);
        let was_counted = refused.is_some_and(|refused| refused.was_counted());
        let is_former = refused.is_some_and(|refused| refused.is_former());
        let is_active_directory = state.is_some_and(|state| state.directory == Kind::ActiveDirectory);
        let learned_ttl = learned.iter().find_map(|effect| match effect {
            StoreEffect::Learned { ttl, level, password_version, .. } => Some((*ttl, *level, *password_version)),
            _ => None,
        });
        let validity = match learned_ttl {
            None => Validity::ThisNameOnly,
            // Active Directory gives the same answer to a right password with a domain that it does not know.
            Some(_) if is_active_directory && !was_counted && !is_former => Validity::ThisNameOnly,
            Some((_, _, tied)) if tied.is_some() && tied == version => Validity::UntilChange,
            Some(_) if is_former && state.is_some_and(decide::is_settling) => Validity::Settling,
            Some(_) => Validity::ForTtl,
        };
        let counter = refused.and_then(|refused| refused.after.failures);
        let spent = match counter {
            Some(_) if is_active_directory && !was_counted => 0,
            _ => self.spent.unwrap_or(0).saturating_add(1).max(counter.unwrap_or(0)),
        };
        let shown_by = answered.after.as_ref().map(|after| after.server).filter(|_| was_counted);
        // A success that was sent in the same tick must not look like the later one.
        let at = answered.now.max(record.last_success().map_or(Tick(0), |at| at.after(ONE_TICK)));
        let (ttl, level, _) = learned_ttl.unwrap_or_default();
        let presented = PresentedPassword {
            password: password.current,
            source: answered.source.tag(),
            version,
            is_stale: record.is_stale(*password, version),
        };
        let wrong = FailedAttempt { presented, validity, until: answered.now.after(ttl), level, spent, shown_by };
        // Active Directory takes the former password for a while after a change, and then no more.
        let was_changed_unseen = was_counted
            && !is_active_directory
            && record
                .good_password(*password)
                .is_some_and(|right| right.version == version && record.failures_forgotten_at() < Some(right.at));
        let unseen = version.filter(|_| was_changed_unseen).map(EventKind::ChangedUnseen);
        let events = unseen.into_iter().chain([EventKind::Failed(wrong)]);
        events.filter(|_| retention != Retention::Nothing).map(|kind| (kind, at)).collect()
    }
}
