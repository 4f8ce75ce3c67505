//! Takes a bind from its first lookup to what is learned from the directory's answer.
//!
//! A flow is a state machine: it gets the result of one [`Step`] and returns the next. Clients' binds, the logins of
//! the service account, the locks on accounts, the simulations and the exhaustive check all take this path:
//!
//! ```text
//! screen ── the source is stopped ────────────────────────────────► refuse
//!    ▼ (after waiting behind uncounted guesses)
//! the account is locked ──► lock ──► read ──► send, whatever the password
//!    ▼
//! look up ── remembered ──────────────────────────────────────────► refuse
//!    ├─ an identical bind is in flight: await it ─────────────────► refuse, or go on
//!    ├─ remembered, but the account may have changed: read ───────► refuse, or go on
//!    ▼
//! ask the owner ──► admit (lock, slot, read) ──► send ──► read ──► learn ► pass the answer
//! ```
//!
//! A *routine login* is the common case: the name's last known-good password, with no failure or password change since.
//! It needs no account read and no mutex on the account, and writes nothing to the record of its account.

mod admit;
mod after_read;
mod events;
mod evidence;
mod first_read;
mod guesses;
mod judgment;
mod learn;
mod lockout;
mod lookup;
mod old_password;
mod origin;
mod possible_lockout;
mod preview;
mod refusal;
mod screen;
mod shadow;
mod slow_bind;
mod waits;

use std::mem;
use std::sync::Arc;
use std::time::Duration;

pub use self::guesses::PreventedLockout;
use self::judgment::Judgment;
use self::lockout::LockedStage;
use self::preview::Prediction;
use self::screen::AccountRead;
use self::shadow::Shadow;
use self::slow_bind::UnansweredFailure;
pub use self::waits::{LOGIN_DRAIN_TIME, max_logins_in_flight};
use super::account_lock::AccountLock;
use super::accounts::{Accounts, Read};
use super::judge::Block;
use super::login_queue::LoginRate;
use super::step::{BindOutcome, Driver, FlowError, Output, Protection, RefusalReason, Slots, Step, StepResult};
use super::unprotected::UnprotectedAttempt;
use crate::account::{AccountId, AccountState, DirectoryTime, PasswordVersion};
use crate::stats::preview::Previewed;
use crate::store::guess_queue::Place;
use crate::store::record::{EventKind, RecordKey};
use crate::store::sprays::SprayEvidence;
use crate::store::{
    BindCache, CachedFailure, Conclusion, Credential, Lease, Outcome, PasswordTags, Release, Source, Verdict,
};
use crate::time::Tick;

/// One bind that the store could not answer at once. It must reach its last step, or be [abandoned](Self::abandon).
#[cfg_attr(test, derive(Clone))]
pub struct Flow {
    credential: Credential,
    source: Source,
    protection: Protection,
    admission: Admission,
    is_second_try: bool,
    /// See [`Self::may_be_locked_in`]. It is set when the directory rejects the bind.
    may_be_locked: bool,
    /// True if the password has a cached failure, but takes the steps of a guess ([`possible_lockout`]).
    is_disguised: bool,
    has_imitated: bool,
    shadow: Shadow,
    /// The right to ask the directory. Identical binds wait for as long as the flow holds it.
    lease: Option<Lease>,
    /// The bind's place in a guess limit queue. Held while the bind waits there, and while other binds may have to wait
    /// there for it.
    place: Option<Place>,
    spray_evidence: Option<SprayEvidence>,
    news: Option<Box<FlowNews>>,
    was_throttled: bool,
    /// See [`Self::count_as_failure`].
    counted_in_advance: Option<Box<UnansweredFailure>>,
    /// True once the flow has yielded to an identical bind that was hashed with the other key during a key rotation.
    has_waited_under_other_key: bool,
    stage: Stage,
}

/// What a bind has found out that is rare enough to be reported individually.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FlowNews {
    Previewed(Previewed),
    PreventedLockout(PreventedLockout),
    /// This is the first bind in the whole cluster that the block has rejected.
    Block(Block),
}

/// What is known about a bind between two steps.
#[derive(Default)]
#[cfg_attr(test, derive(Clone, Hash))]
struct Admission {
    /// The account for which the bind has passed the guess limit check. The check is not repeated, because a password
    /// that was evaluated must be counted even if its source is blocked in the meantime.
    screened: Option<AccountId>,
    /// True if this name's last login was with this password.
    is_last_good: bool,
    /// True if a known-good password is sent without an account read, and no account is known for its name.
    is_sent_by_name: bool,
    judgment: Judgment,
    /// True if the last read has shown that the directory has locked the account.
    is_account_locked: bool,
    /// Set while the bind is in the flow for locked accounts ([`lockout`]), and after that flow has sent it.
    locked_account: Option<AccountId>,
    /// The record of the account, and the password's hashes in it. `None` for a routine login, which needs no record.
    record_key: Option<(RecordKey, PasswordTags)>,
    lock: Option<AccountLock>,
    locks_taken: u32,
    slots: Option<Slots>,
    concurrency: Concurrency,
    rate: LoginRate,
    /// True if one login in flight at each member would be too many for the account's threshold.
    has_too_many_members: bool,
    has_waited_for_logins: bool,
    /// The password version and the time of the entry's last write, for which this bind has already paused. See
    /// `pause_for_change`.
    waited_out_change: Option<(PasswordVersion, DirectoryTime)>,
}

/// How many other binds of the same account may be in flight together with this one.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
enum Concurrency {
    /// Few enough that the account is not locked even if they all fail.
    #[default]
    WithinLimit,
    /// Any number, but all with a known-good password.
    Burst,
    /// Any number, because this bind has given up waiting for the account's mutex or one of its login slots.
    Uncontrolled,
}

impl Admission {
    /// Returns true if the bind is reported as one of too many concurrent logins, regardless of its result.
    ///
    /// A browser's burst of logins is at risk only for a moment, and an alert for each page would be noise. A service
    /// account that logs in all day is at risk whenever its password is changed, and its administrator must know that
    /// in advance.
    fn counts_as_too_many_logins(&self) -> bool {
        let exceeds_limit = self.concurrency == Concurrency::Burst || self.has_too_many_members;
        self.concurrency == Concurrency::Uncontrolled
            || (exceeds_limit && self.judgment.is_good() && self.rate == LoginRate::Busy)
    }
}

#[cfg_attr(test, derive(Clone))]
enum Stage {
    AwaitingTurn(AccountId),
    CheckingBlock(AccountId),
    CountingFailedGuess(FlowError),
    AwaitingIdentical,
    Rechecking(CachedFailure),
    LookingForReset {
        verdict: Arc<Verdict>,
        sent: Tick,
    },
    AskingCoordinator,
    AwaitingFirstRead,
    ReadingFirst,
    /// The bind waits for the account's mutex. Holds the preceding account read, if reusing it may save another read.
    Locking(Option<Box<Read>>),
    TakingSlot,
    ReadingBefore,
    AtLockout(LockedStage),
    Sent(Forwarded),
    ReadingAfter {
        sent: Forwarded,
        verdict: Verdict,
        upstream: Arc<str>,
        reads: u32,
    },
    Imitating {
        verdict: Arc<Verdict>,
        reason: RefusalReason,
    },
    Ended,
}

/// A bind on its way to the directory.
#[cfg_attr(test, derive(Clone))]
struct Forwarded {
    at: Tick,
    before: Option<Box<Read>>,
    /// The account's failure count before this attempt. Set only if it was checked against the failure budget, or
    /// against the spare failure.
    spent: Option<u32>,
    is_stale: bool,
    /// True if the password is known-bad, and is retried before its cached failure has ended, or if it may use the
    /// spare failure.
    is_retry: bool,
    prediction: Prediction,
}

impl Forwarded {
    fn state(&self) -> Option<&AccountState> {
        self.before.as_ref()?.state()
    }
}

/// A flow with everything that it needs to work out its next step. The other files of this folder add the methods.
struct FlowContext<'a, D: Driver> {
    flow: &'a mut Flow,
    driver: &'a D,
    cache: &'a BindCache<D::Waiter>,
    accounts: &'a Accounts,
    now: Tick,
    out: &'a mut Output<D::Waiter>,
}

/// The result of the bind's first lookup in the negative cache.
#[must_use = "an open flow must reach its last step, or be abandoned"]
pub enum FirstLookup<Ticket> {
    /// The same password has failed for this name, and this was the answer.
    Remembered(Arc<Verdict>),
    /// The guess limit has blocked the source, which gets this answer regardless of the password.
    Blocked(Arc<Verdict>),
    Open(Box<Flow>, Step<Ticket>),
}

impl Flow {
    /// Returns true if the password was correct before and has failed once, so that another failure would cache it for
    /// a full TTL.
    #[inline]
    pub fn is_second_try(&self) -> bool {
        self.is_second_try
    }

    /// Returns true if the session must not do anything for this bind that depends on whether its password was correct.
    pub fn hides_correct_password(&self) -> bool {
        self.is_at_lockout() || self.may_be_locked
    }

    fn is_at_lockout(&self) -> bool {
        self.admission.locked_account.is_some()
    }

    /// Returns true if the flow is searching for the account again after the rejection of a name that has no account.
    pub fn has_no_account(&self) -> bool {
        matches!(&self.stage, Stage::ReadingAfter { sent, .. } if sent.has_no_account())
    }

    /// Takes the result of the last step, and returns the next one.
    pub fn advance<D: Driver>(
        &mut self,
        driver: &D,
        happened: StepResult,
        out: &mut Output<D::Waiter>,
    ) -> Step<D::Ticket> {
        let stage = mem::replace(&mut self.stage, Stage::Ended);
        let mut bind = FlowContext {
            flow: self,
            driver,
            cache: driver.cache(),
            accounts: driver.accounts(),
            now: driver.now(),
            out,
        };
        match (stage, happened) {
            (Stage::AwaitingTurn(account), StepResult::Released(Some(Release::Turn))) => {
                bind.screen_and_go_on(account, AccountRead::NotYet)
            }
            (Stage::AwaitingTurn(_) | Stage::AwaitingFirstRead, StepResult::Released(None)) => {
                bind.fail(FlowError::TimedOut)
            }
            (Stage::CheckingBlock(account), StepResult::Read(read)) => bind.on_block_checked(account, read.as_ref()),
            (Stage::CountingFailedGuess(error), StepResult::Read(read)) => bind.count_and_fail(error, read.as_ref()),
            (Stage::AwaitingIdentical, StepResult::Released(release)) => bind.on_released(release),
            (Stage::Rechecking(remembered), StepResult::Read(read)) => bind.on_rechecked(remembered, read.as_ref()),
            (Stage::LookingForReset { verdict, sent }, StepResult::Read(read)) => {
                bind.on_looked_for_reset(verdict, sent, read.as_ref())
            }
            (Stage::AskingCoordinator, StepResult::CoordinatorAnswered(answer)) => bind.on_coordinator_answered(answer),
            (Stage::AwaitingFirstRead, StepResult::Released(Some(Release::Turn))) => bind.after_first_read(),
            (Stage::ReadingFirst, StepResult::Read(Some(read))) => bind.on_first_read(read),
            (Stage::Locking(_), StepResult::Locked(result)) => bind.on_locked(result),
            (Stage::Locking(read), StepResult::LockedWithoutWaiting) => bind.on_locked_at_once(read),
            (Stage::TakingSlot, StepResult::Slot(result, rate)) => bind.on_slot_taken(result, rate),
            (Stage::ReadingBefore, StepResult::Read(Some(read))) => bind.judge_after_read(read),
            (Stage::AtLockout(stage), happened) => bind.advance_at_lockout(stage, happened),
            (Stage::Sent(sent), StepResult::Answered(Outcome::Verdict { verdict, upstream }))
                if bind.needs_read(&sent, &verdict) =>
            {
                bind.read(Stage::ReadingAfter { sent, verdict, upstream, reads: 1 }, Duration::ZERO)
            }
            (Stage::Sent(sent), StepResult::Answered(outcome)) => bind.learn(&sent, outcome, None),
            (Stage::Sent(sent), StepResult::GaveUp) => bind.on_gave_up(&sent),
            (Stage::ReadingAfter { sent, verdict, upstream, reads }, StepResult::Read(read)) => {
                match sent.pause_for_count(read.as_ref(), reads) {
                    Some(pause) => bind.read(Stage::ReadingAfter { sent, verdict, upstream, reads: reads + 1 }, pause),
                    None => bind.learn(&sent, Outcome::Verdict { verdict, upstream }, read.as_ref()),
                }
            }
            (Stage::Imitating { verdict, reason }, StepResult::Imitated(Ok(()))) => {
                bind.flow.has_imitated = true;
                bind.refuse_at_once(verdict, reason)
            }
            (Stage::Imitating { .. }, StepResult::Imitated(Err(error))) => bind.fail(error),
            (Stage::ReadingFirst | Stage::ReadingBefore, StepResult::Read(None)) => bind.fail(FlowError::NoDirectory),
            // The driver has reported a result that belongs to a different step. The stages are listed explicitly, so
            // that a new one fails to compile until it is handled.
            (
                Stage::AwaitingTurn(_)
                | Stage::CheckingBlock(_)
                | Stage::CountingFailedGuess(_)
                | Stage::AwaitingIdentical
                | Stage::Rechecking(_)
                | Stage::LookingForReset { .. }
                | Stage::AskingCoordinator
                | Stage::AwaitingFirstRead
                | Stage::ReadingFirst
                | Stage::Locking(_)
                | Stage::TakingSlot
                | Stage::ReadingBefore
                | Stage::Sent(_)
                | Stage::ReadingAfter { .. }
                | Stage::Imitating { .. }
                | Stage::Ended,
                _,
            ) => bind.fail(FlowError::NoDirectory),
        }
    }

    /// Ends the flow as after a transport error, so that the next identical bind may ask the directory. Does nothing if
    /// the flow has already ended.
    pub fn abandon<W>(&mut self, cache: &BindCache<W>, now: Tick, out: &mut Output<W>) {
        self.stage = Stage::Ended;
        self.leave_queue(cache, out);
        let Some(lease) = self.lease.take() else { return };
        out.outcome = Some(BindOutcome::unanswered(self.shadow.would_be_refused()));
        out.add(if self.is_disguised { cache.hand_over(lease, now) } else { cache.settle(lease, Outcome::Fault, now) });
    }

    #[inline]
    fn leave_queue<W>(&mut self, cache: &BindCache<W>, out: &mut Output<W>) {
        if let Some(next) = self.place.take().and_then(|place| cache.guess_queues.leave(place)) {
            out.released.push((next, Release::Turn));
        }
    }

    pub fn has_ended(&self) -> bool {
        matches!(self.stage, Stage::Ended) && self.lease.is_none() && self.place.is_none()
    }

    /// Returns what the bind has found out, once the flow has ended.
    #[inline]
    pub fn news(&self) -> Option<&FlowNews> {
        self.news.as_deref()
    }

    pub fn credential(&self) -> &Credential {
        &self.credential
    }

    /// Returns true if the cache had an answer for this password. A flow begins in that case only in shadow mode,
    /// or if the name may be locked.
    pub fn was_remembered(&self) -> bool {
        self.shadow == Shadow::WouldAnswerFromCache || self.is_disguised
    }

    /// Returns true if the rejection has taken as long as the directory's, so that a further delay would reveal it.
    pub fn has_imitated_directory(&self) -> bool {
        self.has_imitated
    }

    /// Returns true if the flow has throttled the password: the directory has not rejected it, and it may be correct.
    pub fn was_throttled(&self) -> bool {
        self.was_throttled
    }

    /// Returns what the bind contributes to the detection of password spraying, once the flow has ended.
    pub fn spray_evidence(&self) -> Option<SprayEvidence> {
        self.spray_evidence
    }

    /// Returns the account if the soft lockout is counting this attempt. Each domain controller shows only its own
    /// `badPwdCount`, so the driver sends all such attempts of one account to the same controller where it can.
    pub fn account_to_pin(&self) -> Option<AccountId> {
        self.protection.enforced_soft_lockout().and(self.account())
    }

    /// Returns the key of the login queue that must be notified of this bind's success, because that may release
    /// waiting logins.
    pub fn login_queue_key(&self) -> Option<RecordKey> {
        let Admission { slots, record_key, .. } = &self.admission;
        self.protection.enforced_soft_lockout()?;
        slots.map(|slots| slots.account).or(record_key.map(|(record_key, _)| record_key))
    }

    fn account(&self) -> Option<AccountId> {
        self.admission.record_key?.0.account()
    }
}

impl<D: Driver> FlowContext<'_, D> {
    fn secret(&self) -> &[u8] {
        self.driver.request().secret
    }

    fn has_soft_lockout(&self) -> bool {
        self.flow.protection.enforced_soft_lockout().is_some()
    }

    /// Drop any `Arc<Record>` of this account first, or the record has to be copied.
    fn add_event(&mut self, record_key: RecordKey, kind: EventKind, at: Tick) {
        self.out.effects.extend(self.cache.add_event(record_key, kind, at));
    }

    #[inline]
    fn leave_queue(&mut self) {
        self.flow.leave_queue(self.cache, self.out);
    }

    fn read(&mut self, stage: Stage, after: Duration) -> Step<D::Ticket> {
        let is_unsent_login = self.flow.admission.judgment.is_good() && matches!(stage, Stage::ReadingBefore);
        self.flow.stage = stage;
        Step::Read { after, is_needed: self.has_soft_lockout() && !is_unsent_login }
    }

    fn read_before(&mut self) -> Step<D::Ticket> {
        self.read(Stage::ReadingBefore, Duration::ZERO)
    }

    fn forwarded(&self, before: Option<Read>) -> Forwarded {
        let (before, prediction) = (before.map(Box::new), Prediction::NotNeeded);
        Forwarded { at: self.now, before, spent: None, is_stale: false, is_retry: false, prediction }
    }

    fn send(&mut self, sent: Forwarded, unprotected: Option<UnprotectedAttempt>) -> Step<D::Ticket> {
        // Leave the guess limit's queue: the directory counts this attempt itself, and a two-factor gateway may take
        // half a minute to respond.
        self.leave_queue();
        self.flow.stage = Stage::Sent(sent);
        let too_many = self.flow.admission.counts_as_too_many_logins().then_some(UnprotectedAttempt::TooManyLogins);
        Step::Send { unprotected: unprotected.or(too_many).filter(|_| self.has_soft_lockout()) }
    }

    /// Adds the bind's hashes under the new key if the hashing key was rotated since it began. Returns true in that
    /// case.
    fn rehash(&mut self) -> bool {
        let (cache, request, Some(lease)) = (self.cache, self.driver.request(), &mut self.flow.lease) else {
            return false;
        };
        let hasher = cache.hasher();
        let has_changed =
            hasher.rehash(lease, || Some(hasher.credential(request.version, request.name, request.secret)));
        self.flow.credential = *lease.credential();
        has_changed
    }

    /// Returns the evidence for the detection of password spraying, if this failure is a guess.
    ///
    /// A password that was once correct for the name is not a guess: if a class of students all change the same initial
    /// password, and their phones keep sending it, that would look like spraying. A failure at a locked account is not
    /// a guess either, because the directory may reject the correct password too.
    fn evidence_of_guess(&self, is_account_locked: bool) -> Option<SprayEvidence> {
        let counts = !is_account_locked && !self.cache.shards().was_right(&self.flow.credential);
        counts.then(|| SprayEvidence::Guess(self.flow.account()))
    }

    /// Ends the flow if an identical bind has failed while this one waited.
    fn refuse_if_failed_meanwhile(&mut self) -> Option<Step<D::Ticket>> {
        let verdict = self.cache.shards().stored_verdict(&self.flow.credential, self.now)?;
        Some(self.refuse(verdict, RefusalReason::Coalesced))
    }

    /// Rejects the bind, and gives the identical binds that wait for it the same answer.
    fn refuse(&mut self, verdict: Arc<Verdict>, reason: RefusalReason) -> Step<D::Ticket> {
        if matches!(reason, RefusalReason::StillWrong | RefusalReason::Coalesced | RefusalReason::Throttled { .. })
            && let Some(step) = self.send_if_in_doubt()
        {
            return step;
        }
        let reason = if self.flow.is_disguised { RefusalReason::StillWrong } else { reason };
        self.imitate_directory(&verdict, reason).unwrap_or_else(|| self.refuse_at_once(verdict, reason))
    }

    fn refuse_at_once(&mut self, verdict: Arc<Verdict>, reason: RefusalReason) -> Step<D::Ticket> {
        self.flow.stage = Stage::Ended;
        self.leave_queue();
        if let Some(lease) = self.flow.lease.take() {
            self.out.add(self.cache.conclude(lease, Conclusion::Verdict(Arc::clone(&verdict)), self.now));
        }
        self.flow.was_throttled = match reason {
            RefusalReason::StillWrong | RefusalReason::Blocked => false,
            RefusalReason::NoAccount | RefusalReason::Sprayed => true,
            RefusalReason::Throttled { .. } => self.is_throttled_untried().unwrap_or(true),
            RefusalReason::Coalesced => self.has_soft_lockout() && self.is_throttled_untried().unwrap_or(false),
        };
        if matches!(reason, RefusalReason::Throttled { .. } | RefusalReason::NoAccount) {
            self.flow.spray_evidence =
                self.driver.sprays().and_then(|_| self.evidence_of_guess(self.flow.admission.is_account_locked));
        }
        Step::Refuse { verdict, reason }
    }

    fn fail(&mut self, error: FlowError) -> Step<D::Ticket> {
        self.flow.abandon(self.cache, self.now, self.out);
        Step::Fail(error)
    }
}

fn waiter<D: Driver>(driver: &D, ticket: &mut Option<D::Ticket>) -> D::Waiter {
    let (waiter, new) = driver.new_waiter();
    *ticket = Some(new);
    waiter
}

#[cfg(test)]
impl Flow {
    /// Returns the state that distinguishes two flows of one login, excluding times.
    pub(super) fn progress(&self) -> impl std::hash::Hash {
        let sent = match &self.stage {
            Stage::Sent(sent) | Stage::ReadingAfter { sent, .. } => Some(sent),
            _ => None,
        };
        let kept = if let Stage::Locking(read) = &self.stage { read.as_ref() } else { None };
        let before = kept.or(sent.and_then(|sent| sent.before.as_ref())).and_then(|read| read.state());
        let before = before.map(|it| (it.password_version, it.failures));
        let lease = self.lease.as_ref().map(Lease::is_shared);
        let waited_out_change = self.admission.waited_out_change.map(|(version, _)| (version, DirectoryTime(0)));
        let known = (mem::discriminant(&self.stage), Admission { waited_out_change, ..self.admission }, lease, before);
        let at_lockout = if let Stage::AtLockout(stage) = self.stage { Some(stage) } else { None };
        (known, at_lockout, sent.map(|sent| sent.spent), self.place.is_some())
    }
}
