//! Determines what the directory's answer implies about the password, and how long the result is cached for the name.

use std::time::Duration;

use bindproxy_codec::code;

use super::events::Answered;
use super::{Concurrency, FlowContext, Forwarded};
use crate::account::decide::{Refused, Retention, WasRight};
use crate::account::invisible::Sign;
use crate::account::{AccountState, ClockSample, Lock, PasswordVersion};
use crate::decision::accounts::{Found, Read};
use crate::decision::ask_coordinator::RETRY_PAUSE;
use crate::decision::step::{BindOutcome, Driver, FlowError, Step};
use crate::decision::unprotected::UnprotectedAttempt;
use crate::stats::lock_sightings::BindAtLock;
use crate::store::sprays::SprayEvidence;
use crate::store::{Outcome, PolicyError, Verdict, VerdictClass};

const MAX_READS_AFTER: u32 = 3;

impl Forwarded {
    /// Returns the pause before the account is read again, given the number of `reads` so far, or `None` if no further
    /// read is needed.
    ///
    /// 389 DS and FreeIPA count a failure just after they have answered, so the first read may lack it. Until a read
    /// has shown it, the proxy cannot tell a late count from a failure count that was reset. Right after an unlock, it
    /// could then still count the failure and throttle the user's password.
    pub(super) fn pause_for_count(&self, after: Option<&Read>, reads: u32) -> Option<Duration> {
        let (before, after) = (self.state()?, after?.state()?);
        let is_missing = after.failures.is_some() && after.failures == before.failures && after.lock == Lock::Open;
        let may_come = self.spent.is_some() && after.directory.counts_after_answering() && reads < MAX_READS_AFTER;
        (is_missing && may_come).then(|| RETRY_PAUSE * reads)
    }

    pub(super) fn has_no_account(&self) -> bool {
        self.before.as_ref().is_some_and(|before| matches!(before.found, Found::Nobody))
    }

    /// Returns true if the account was not locked before the bind, and is locked now.
    pub(super) fn has_locked(&self, after: Option<&Read>) -> bool {
        let is_locked = |state: Option<&AccountState>| state.map(|state| state.lock.is_in_force());
        is_locked(self.state()) == Some(false) && is_locked(after.and_then(Read::state)) == Some(true)
    }
}

/// Returns true if the answer says "locked", and the read right after it shows no lockout.
fn is_idle_lock(outcome: &Outcome, after: Option<&Read>) -> bool {
    let Outcome::Verdict { verdict, upstream: _ } = outcome else { return false };
    let Some(state) = after.and_then(Read::state) else { return false };
    state.directory.locks_idle_accounts()
        && state.lock == Lock::Open
        && verdict.password_policy_error() == Some(PolicyError::AccountLocked)
}

impl<D: Driver> FlowContext<'_, D> {
    /// Returns true if the account must be read again, on the connection that has brought this answer.
    ///
    /// Only that read shows whether the directory has counted a rejection, and whether the account was changed or
    /// locked in the meantime. If the earlier read was skipped or too slow, another read is worthwhile only for a
    /// known-good password, whose failure is the first sign of a password change. A name without an account is read
    /// again too, or its faster rejection would reveal that it has no account.
    ///
    /// The read logs in as the service account, so it would end the login that a client needs to change an expired
    /// password. OpenLDAP does not count that rejection, so there is nothing to read.
    pub(super) fn needs_read(&self, sent: &Forwarded, verdict: &Verdict) -> bool {
        if verdict.may_keep_login() {
            return false;
        }
        let is_readable = match sent.before.as_ref().map(|before| &before.found) {
            Some(Found::Account(_) | Found::Nobody) => true,
            Some(Found::Unreadable) => false,
            Some(Found::Late) | None => self.flow.admission.is_last_good || self.flow.admission.judgment.is_good(),
        };
        self.flow.protection.reads_accounts() && verdict.code() == code::INVALID_CREDENTIALS && is_readable
    }

    /// Records the directory's answer for the name and for its account. `after` is the account read that followed a
    /// rejection.
    pub(super) fn learn(&mut self, sent: &Forwarded, outcome: Outcome, after: Option<&Read>) -> Step<D::Ticket> {
        self.rehash();
        let Some(mut lease) = self.flow.lease.take() else { return Step::Fail(FlowError::NoDirectory) };
        lease.inspect(self.driver.request().password);
        // An account that was created meanwhile has not seen this failure.
        let after = after.filter(|_| !sent.has_no_account());
        let refused = after.and_then(|after| self.refused(sent, after));
        let (code, is_for_expiry) = match &outcome {
            Outcome::Verdict { verdict, upstream: _ } => (Some(verdict.code()), verdict.has_no_grace_login()),
            Outcome::Fault => (None, false),
        };
        self.flow.may_be_locked =
            code.is_some_and(|code| code != code::SUCCESS) && self.flow.may_be_locked_in(self.cache);
        if code != Some(code::SUCCESS) {
            self.note_possible_lockout(sent, &outcome);
        }
        if let (Some(account), Some(code::SUCCESS)) = (self.flow.admission.locked_account, code) {
            self.accounts.locked.note_login(account, self.now);
        }
        let is_idle_lock = is_idle_lock(&outcome, after);
        let answered = Answered { sent, after, refused, is_for_expiry };
        let retention = self.retention(&answered);
        self.note_origin(&lease, &outcome, refused);
        let mut settled = self.cache.settle_by_state(lease, outcome, retention, self.now);
        let class = settled.class;
        if let Some(state) =
            sent.state().filter(|it| it.is_lock_assumed() && class == Some(VerdictClass::NotAboutPassword))
        {
            self.accounts.locked.note(state.account, self.now);
        }
        if class.is_some_and(VerdictClass::is_wrong) && settled.effects.is_empty() {
            // An identical bind was in flight too, and its failure is already stored. `Enforce` mode would have let
            // this one wait for that answer, so shadow mode counts it as rejected.
            self.flow.shadow.note_refusal();
        }
        if let Some(class) = class {
            self.record_answer(&answered, class, &mut settled.effects);
            if class.is_wrong() {
                self.note_failure(&answered);
            }
            if (sent.before.is_some() || after.is_some()) && self.flow.protection.soft_lockout.is_none() {
                self.preview(&answered, class);
            }
            self.flow.spray_evidence = self.driver.sprays().and_then(|_| self.spray_evidence(&answered, class));
        }
        self.out.add(settled);
        self.flow.stop_counting_as_failure(self.cache, self.out);
        let admission = &self.flow.admission;
        // A burst of concurrent logins is not reported when it is sent, unless the account logs in constantly. Now that
        // a login of the burst has failed, the burst may have locked the account, so report it.
        let has_failed_in_burst = admission.concurrency == Concurrency::Burst
            && code == Some(code::INVALID_CREDENTIALS)
            && !admission.counts_as_too_many_logins();
        let invisible = match sent.before.as_deref().map(|before| &before.found) {
            _ if code != Some(code::SUCCESS) => None,
            Some(Found::Nobody | Found::Unreadable) => Some(Sign::NotFound),
            None if admission.is_sent_by_name => Some(Sign::NeverFound),
            Some(Found::Account(_) | Found::Late) | None => None,
        };
        let is_uncached_rejection =
            class == Some(VerdictClass::NotAboutPassword) && (sent.state().is_some() || self.knows_login(None));
        let has_logged_in = class.is_some_and(VerdictClass::is_right) || self.knows_login(None);
        Step::PassAnswer(*self.out.outcome.insert(BindOutcome {
            answer: code.zip(class),
            retention,
            would_be_refused: self.flow.shadow.would_be_refused(),
            has_locked: sent.has_locked(after),
            is_idle_lock,
            has_helped_to_lock: refused.is_some_and(|it| it.has_helped_to_lock()),
            at_lock: refused.and_then(|it| BindAtLock::of(sent.at, it.before, it.after)),
            clock_sample: refused.and_then(|it| Some(ClockSample { written: it.failed_at()?, elapsed: it.elapsed })),
            unprotected: has_failed_in_burst.then_some(UnprotectedAttempt::TooManyLogins),
            invisible,
            is_uncached_rejection,
            has_logged_in,
        }))
    }

    fn refused<'r>(&self, sent: &'r Forwarded, after: &'r Read) -> Option<Refused<'r>> {
        let before = sent.before.as_ref().filter(|before| before.server == after.server).and_then(|it| it.state());
        let (record_key, after) = (after.record_key(self.flow.credential.name)?, after.state()?);
        let record = self.cache.record(record_key);
        let password = self.cache.hasher().password_tags(record_key, self.secret());
        let was_right = match record.good_password(password) {
            Some(right) => WasRight::Yes(right.version),
            None if self.flow.admission.is_last_good && record.failure(password).is_none() => WasRight::Yes(None),
            None => WasRight::No,
        };
        let is_change_settled =
            self.flow.admission.waited_out_change.is_some_and(|(version, _)| version == after.password_version);
        Some(Refused { before, after, elapsed: self.now.since(sent.at), was_right, is_change_settled })
    }

    /// Returns how long an incorrect password is cached for the name.
    fn retention(&self, answered: &Answered<'_>) -> Retention {
        // Shadow mode also forwards the repetitions that `Enforce` would have answered from the cache. If their
        // failures were stored, they could raise the TTL beyond what `Enforce` would have reached.
        if self.flow.shadow.would_be_refused() == Some(true) {
            return Retention::Nothing;
        }
        let last_read = answered.after.or(answered.sent.before.as_deref());
        if last_read.is_some_and(|read| matches!(read.found, Found::Nobody)) {
            return Retention::ForTtl(PasswordVersion::NO_ACCOUNT);
        }
        match answered.refused {
            Some(refused) if answered.is_for_expiry => refused.retention_for_expiry(),
            Some(refused) => refused.retention(),
            None if answered.sent.state().is_some_and(|it| it.directory.hides_locks() && it.checks_no_password()) => {
                Retention::Nothing
            }
            None if self.flow.may_be_locked => Retention::AsIfUnknown,
            None => Retention::PlainTtl,
        }
    }

    fn spray_evidence(&self, answered: &Answered<'_>, class: VerdictClass) -> Option<SprayEvidence> {
        match class {
            VerdictClass::Success | VerdictClass::PasswordWasRight => Some(SprayEvidence::Right),
            VerdictClass::NotAboutPassword => None,
            // A rejection for expiry is not evidence of spraying: ten new employees may all type the correct initial
            // password, which has expired.
            _ if answered.is_for_expiry => None,
            VerdictClass::WrongPassword | VerdictClass::WrongPasswordShort => {
                self.evidence_of_guess(answered.sent.state().is_some_and(|state| state.lock.is_in_force()))
            }
        }
    }
}
