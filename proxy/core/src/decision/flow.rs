//! Takes a bind from its first lookup to what is learned from the directory's answer.
//!
//! A flow is told what happened and returns the next [`Step`]. Clients' binds, the logins of the reading account, the
//! locks on accounts, the simulation and the exhaustive check all take this path:
//!
//! ```text
//! look up ── remembered ──────────────────────────────────────────► refuse
//!    ├─ an equal bind is under way: await it ─────────────────────► refuse, or go on
//!    ├─ remembered, but the account may have changed: read ───────► refuse, or go on
//!    ▼
//! ask the owner ──► admit (lock, slot, read) ──► send ──► read ──► learn ► pass the answer
//! ```

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use super::account_lock::AccountLock;
use super::accounts::{LastRead, Read};
use super::admit::{Admission, Admit, AdmitStep};
use super::ask_owner::Permit;
use super::forwarded::{Answered, Forwarded};
use super::standing::note_device;
use super::step::{Driver, FlowError, Happened, Output, Protection, RefusalReason, Settlement, SlotResult, Step};
use crate::account::decide::{self, Retention, RetryDecision};
use crate::account::{AccountId, ClockSample};
use crate::store::sprays::SprayEvidence;
use crate::store::{
    BindCache, CachedFailure, Conclusion, Credential, Decision, Lease, Outcome, Release, Settled, Source, Verdict,
    VerdictClass,
};
use crate::time::Tick;

/// One bind that the store could not answer at once. It must reach its last step, or be [abandoned](Self::abandon).
#[cfg_attr(test, derive(Clone))]
pub struct Flow {
    credential: Credential,
    source: Source,
    protection: Protection,
    admission: Admission,
    /// Only in shadow mode does a flow begin for a password that the store has an answer to.
    was_remembered: bool,
    /// In shadow mode, whether `Enforce` would have kept the bind from the directory.
    would_be_refused: Option<bool>,
    /// Equal binds wait while the flow has it.
    lease: Option<Lease>,
    clock_sample: Option<ClockSample>,
    spray_evidence: Option<SprayEvidence>,
    stage: Stage,
}

#[cfg_attr(test, derive(Clone))]
enum Stage {
    AwaitingEqual,
    Rechecking(CachedFailure),
    AskingOwner,
    /// With the read that has led to the lock, if it shows no failure.
    Locking(AccountLock, Option<Box<Read>>),
    TakingSlot,
    ReadingBefore,
    Sent(Forwarded),
    ReadingAfter {
        forwarded: Forwarded,
        verdict: Verdict,
        upstream: Arc<str>,
        reads: u32,
    },
    Ended,
}

/// The result of the first lookup.
pub enum Begun<Ticket> {
    /// The same password has failed for this name, and this was the answer.
    Remembered(Arc<Verdict>),
    Open(Box<Flow>, Step<Ticket>),
}

impl Flow {
    /// Looks the bind up. A remembered failure is answered without an allocation.
    pub fn begin<D: Driver>(
        driver: &D,
        credential: &Credential,
        source: Source,
        protection: Protection,
        out: &mut Output<D::Waiter>,
    ) -> Begun<D::Ticket> {
        let (cache, now) = (driver.cache(), driver.now());
        out.effects = cache.align_twins(credential, now);
        let (last, mut reached_threshold) = (protection.check_after.and_then(|_| last_read(driver, credential)), None);
        let holds = |version: Option<_>, hits: u32| {
            let within = protection.check_after?;
            let Some(last) = &last else { return version.map(|_| false) };
            // With its failure and with this try.
            reached_threshold = last.threshold.filter(|threshold| *threshold == hits.saturating_add(2));
            last.holds(version?, within, now)
        };
        let (mut ticket, mut would_be_refused) = (None, None);
        let lease = if protection.is_shadow {
            let (is_remembered, lease) = cache.decide_in_shadow(credential, source, holds, now);
            would_be_refused = Some(is_remembered);
            Some(lease)
        } else {
            match cache.decide_by_state(credential, source, holds, now, || waiter(driver, &mut ticket)) {
                Decision::Answer(verdict) => {
                    if let Some(threshold) = reached_threshold {
                        out.effects.extend(note_device(cache, credential, driver.request().secret, threshold));
                    }
                    return Begun::Remembered(verdict);
                }
                Decision::Lead(lease) => Some(lease),
                Decision::Wait => None,
            }
        };
        let mut flow = Box::new(Self {
            credential: *credential,
            source,
            protection,
            admission: Admission::default(),
            was_remembered: would_be_refused == Some(true),
            would_be_refused,
            lease,
            clock_sample: None,
            spray_evidence: None,
            stage: Stage::AwaitingEqual,
        });
        let step = match ticket {
            Some(ticket) => Step::AwaitEqual(ticket),
            None => flow.lead(driver, out),
        };
        Begun::Open(flow, step)
    }

    /// Takes the result of the last step, and returns the next one.
    pub fn advance<D: Driver>(
        &mut self,
        driver: &D,
        happened: Happened,
        out: &mut Output<D::Waiter>,
    ) -> Step<D::Ticket> {
        match (mem::replace(&mut self.stage, Stage::Ended), happened) {
            (Stage::AwaitingEqual, Happened::Released(release)) => self.released(driver, release, out),
            (Stage::Rechecking(remembered), Happened::Read(read)) => self.rechecked(driver, remembered, read, out),
            (Stage::AskingOwner, Happened::OwnerAnswered(permit)) => self.owner_answered(driver, permit, out),
            (Stage::Locking(lock, _), Happened::Locked(result)) => self.locked(driver, lock, result, out),
            (Stage::Locking(_, read), Happened::LockedAtOnce) => {
                self.admit(driver, out, |admit| admit.locked_at_once(read))
            }
            (Stage::TakingSlot, Happened::Slot(result)) => self.slot_taken(driver, result, out),
            (Stage::ReadingBefore, Happened::Read(Some(read))) => self.admit(driver, out, |admit| admit.read(read)),
            (Stage::ReadingBefore, Happened::Read(None)) => self.fail(driver, FlowError::NoDirectory, out),
            (Stage::Sent(forwarded), Happened::Answered(Outcome::Verdict { verdict, upstream }))
                if forwarded.needs_read(&verdict) =>
            {
                self.stage = Stage::ReadingAfter { forwarded, verdict, upstream, reads: 1 };
                self.read_after(Duration::ZERO)
            }
            (Stage::Sent(forwarded), Happened::Answered(outcome)) => self.learn(driver, &forwarded, outcome, None, out),
            (Stage::ReadingAfter { forwarded, verdict, upstream, reads }, Happened::Read(read)) => {
                let Some(after) = forwarded.pause_for_count(read.as_ref(), reads) else {
                    return self.learn(driver, &forwarded, Outcome::Verdict { verdict, upstream }, read, out);
                };
                self.stage = Stage::ReadingAfter { forwarded, verdict, upstream, reads: reads + 1 };
                self.read_after(after)
            }
            // The driver has reported the result of another step. Nothing is sent or learned after that.
            (_, _) => self.fail(driver, FlowError::NoDirectory, out),
        }
    }

    /// Ends the flow as after a transport error, so that the next equal bind gets its turn. Does nothing after its end.
    pub fn abandon<W>(&mut self, cache: &BindCache<W>, now: Tick, out: &mut Output<W>) {
        self.stage = Stage::Ended;
        let Some(lease) = self.lease.take() else { return };
        out.settlement = Some(self.settlement(None, Retention::Nothing));
        pass_on(cache.settle(lease, Outcome::Fault, now), out);
    }

    #[must_use]
    pub fn has_ended(&self) -> bool {
        matches!(self.stage, Stage::Ended) && self.lease.is_none()
    }

    #[must_use]
    pub fn credential(&self) -> &Credential {
        &self.credential
    }

    #[must_use]
    pub fn was_remembered(&self) -> bool {
        self.was_remembered
    }

    /// Returns the time that the directory has written for the bind's failure, once the flow has ended.
    #[must_use]
    pub fn clock_sample(&self) -> Option<ClockSample> {
        self.clock_sample
    }

    /// Returns what the bind has shown about its password, once the flow has ended.
    #[must_use]
    pub fn spray_evidence(&self) -> Option<SprayEvidence> {
        self.spray_evidence
    }

    /// Returns the account whose attempts must all go to one server, where no server sees the failures at the others.
    #[must_use]
    pub fn counted_account(&self) -> Option<AccountId> {
        self.protection.enforced_soft_lockout().and(self.admission.account())
    }

    fn lead<D: Driver>(&mut self, driver: &D, out: &mut Output<D::Waiter>) -> Step<D::Ticket> {
        if self.protection.is_shadow {
            return self.start_admission(driver, out);
        }
        if self.protection.reads_accounts()
            && let Some(remembered) = driver.cache().remembered(&self.credential, driver.now())
        {
            self.stage = Stage::Rechecking(remembered);
            return self.read_after(Duration::ZERO);
        }
        self.ask_owner(driver).unwrap_or_else(|| self.start_admission(driver, out))
    }

    /// Returns the step if another member owns the name. An account that logs in all the time does not wait for itself.
    fn ask_owner<D: Driver>(&mut self, driver: &D) -> Option<Step<D::Ticket>> {
        let credential = &self.credential;
        if !driver.is_owned_by_another(credential) || driver.cache().has_just_succeeded_again(credential, driver.now())
        {
            return None;
        }
        self.stage = Stage::AskingOwner;
        Some(Step::AskOwner)
    }

    fn released<D: Driver>(
        &mut self,
        driver: &D,
        release: Option<Release>,
        out: &mut Output<D::Waiter>,
    ) -> Step<D::Ticket> {
        match release {
            None => Step::Fail(FlowError::TimedOut),
            Some(Release::Answer(verdict)) => self.refuse(driver, verdict, RefusalReason::Coalesced, out),
            Some(Release::Forward(lease)) => {
                self.credential = *lease.credential();
                self.lease = Some(lease);
                self.ask_owner(driver).unwrap_or_else(|| self.after_waiting(driver, out))
            }
        }
    }

    fn rechecked<D: Driver>(
        &mut self,
        driver: &D,
        CachedFailure { verdict, failure, has_expired }: CachedFailure,
        read: Option<Read>,
        out: &mut Output<D::Waiter>,
    ) -> Step<D::Ticket> {
        let (cache, credential, now) = (driver.cache(), &self.credential, driver.now());
        let present = read.as_ref().and_then(|read| driver.accounts().note(cache, credential.name, read, now));
        let decision = match present {
            Some(present) => decide::repeated(&failure, present),
            None if has_expired => RetryDecision::Retry,
            None => RetryDecision::Refuse,
        };
        if decision.refuses() {
            cache.confirm(credential, decision == RetryDecision::StillWrong, now);
            let threshold = read.as_ref().and_then(Read::policy).map(|policy| policy.max_failures);
            out.effects.extend(threshold.and_then(|it| note_device(cache, credential, driver.request().secret, it)));
            return self.refuse(driver, verdict, RefusalReason::StillWrong, out);
        }
        if decision == RetryDecision::NewChance {
            // Otherwise the owner of the name would answer with the failure that is in doubt.
            out.effects.extend(cache.account_changed(credential, now));
        }
        self.ask_owner(driver).unwrap_or_else(|| self.after_waiting(driver, out))
    }

    fn owner_answered<D: Driver>(
        &mut self,
        driver: &D,
        permit: Permit,
        out: &mut Output<D::Waiter>,
    ) -> Step<D::Ticket> {
        let verdict = match permit {
            // The failure may have become known while the owner was asked.
            Permit::Go => driver.cache().stored_verdict(&self.credential, driver.now()),
            Permit::Answer(verdict) => Some(verdict),
            Permit::Busy => return self.fail(driver, FlowError::OwnerUnreachable, out),
            Permit::TimedOut => return self.fail(driver, FlowError::TimedOut, out),
        };
        match verdict {
            Some(verdict) => self.refuse(driver, verdict, RefusalReason::Coalesced, out),
            None => self.after_waiting(driver, out),
        }
    }

    /// If the hashing key has changed meanwhile, the bind also meets the failures and the attempts under the other key.
    fn after_waiting<D: Driver>(&mut self, driver: &D, out: &mut Output<D::Waiter>) -> Step<D::Ticket> {
        let (cache, now) = (driver.cache(), driver.now());
        if self.rehash(driver)
            && let Some(verdict) = cache.stored_verdict(&self.credential, now)
        {
            return self.refuse(driver, verdict, RefusalReason::Coalesced, out);
        }
        let mut ticket = None;
        if let Some(lease) = &self.lease {
            cache.join_under_other_key(lease, || waiter(driver, &mut ticket));
        }
        let Some(ticket) = ticket else { return self.start_admission(driver, out) };
        self.abandon(cache, now, out);
        self.stage = Stage::AwaitingEqual;
        Step::AwaitEqual(ticket)
    }

    fn locked<D: Driver>(
        &mut self,
        driver: &D,
        lock: AccountLock,
        result: Result<(), FlowError>,
        out: &mut Output<D::Waiter>,
    ) -> Step<D::Ticket> {
        match (lock, result) {
            (AccountLock::Budget(_), Err(error)) if !self.admission.is_good => return self.fail(driver, error, out),
            (AccountLock::Budget(_), Err(_)) => self.admission.is_out_of_turn = true,
            (AccountLock::Budget(_) | AccountLock::Password(..), _) => {}
        }
        self.admit(driver, out, |admit| admit.locked())
    }

    /// The binds that had the slots may have found the password wrong.
    fn slot_taken<D: Driver>(
        &mut self,
        driver: &D,
        result: SlotResult,
        out: &mut Output<D::Waiter>,
    ) -> Step<D::Ticket> {
        if result != SlotResult::Alone
            && let Some(verdict) = driver.cache().stored_verdict(&self.credential, driver.now())
        {
            return self.refuse(driver, verdict, RefusalReason::Coalesced, out);
        }
        if let Some(lease) = &mut self.lease {
            lease.begin_again(driver.now());
        }
        self.admit(driver, out, |admit| admit.slot_taken(result))
    }

    fn read_after<Ticket>(&self, after: Duration) -> Step<Ticket> {
        let is_unsent_login = self.admission.is_good && matches!(self.stage, Stage::ReadingBefore);
        Step::Read { after, is_needed: self.protection.enforced_soft_lockout().is_some() && !is_unsent_login }
    }

    fn rehash<D: Driver>(&mut self, driver: &D) -> bool {
        let (cache, Some(lease)) = (driver.cache(), &mut self.lease) else { return false };
        let hash = || Some(driver.request()).map(|it| cache.credential(it.version, it.name, it.secret));
        let has_changed = cache.rehash(lease, hash);
        self.credential = *lease.credential();
        has_changed
    }

    fn start_admission<D: Driver>(&mut self, driver: &D, out: &mut Output<D::Waiter>) -> Step<D::Ticket> {
        let sprays = driver.sprays().filter(|sprays| !self.protection.is_shadow && sprays.may_refuse());
        self.admit(driver, out, |admit| admit.start(sprays))
    }

    fn admit<D: Driver>(
        &mut self,
        driver: &D,
        out: &mut Output<D::Waiter>,
        judge: impl FnOnce(&mut Admit<'_, D::Waiter>) -> AdmitStep,
    ) -> Step<D::Ticket> {
        let step = judge(&mut Admit {
            cache: driver.cache(),
            accounts: driver.accounts(),
            protection: &self.protection,
            credential: &self.credential,
            secret: driver.request().secret,
            source: self.source,
            members: &|| driver.members(),
            now: driver.now(),
            admission: &mut self.admission,
            effects: &mut out.effects,
        });
        match step {
            AdmitStep::Lock { lock, after, read } => {
                self.stage = Stage::Locking(lock, read);
                Step::Lock { lock, after }
            }
            AdmitStep::Read => {
                self.stage = Stage::ReadingBefore;
                self.read_after(Duration::ZERO)
            }
            AdmitStep::TakeSlot(slots) => {
                self.stage = Stage::TakingSlot;
                Step::TakeSlot(slots)
            }
            AdmitStep::Send(forwarded) => {
                self.would_be_refused = self.would_be_refused.map(|would| would || forwarded.was_known_wrong);
                let unprotected = forwarded.unprotected;
                self.stage = Stage::Sent(forwarded);
                Step::Send { unprotected }
            }
            AdmitStep::Refuse(verdict, reason) => self.refuse(driver, verdict, reason, out),
            AdmitStep::Busy => self.fail(driver, FlowError::FailuresUnknown, out),
        }
    }

    /// Records the directory's answer for the name and for its account.
    fn learn<D: Driver>(
        &mut self,
        driver: &D,
        forwarded: &Forwarded,
        outcome: Outcome,
        after: Option<Read>,
        out: &mut Output<D::Waiter>,
    ) -> Step<D::Ticket> {
        self.rehash(driver);
        let Some(mut lease) = self.lease.take() else { return Step::Fail(FlowError::NoDirectory) };
        let (cache, accounts, request, now) = (driver.cache(), driver.accounts(), driver.request(), driver.now());
        lease.inspect(request.password);
        let (credential, source, has_locked) = (self.credential, self.source, forwarded.has_locked(after.as_ref()));
        let answered = Answered { cache, accounts, credential, password: request.secret, source, after, now };
        // A failure that `Enforce` would have answered itself teaches nothing, or each repetition would raise its TTL.
        let retention =
            if self.would_be_refused == Some(true) { Retention::Nothing } else { forwarded.retention(&answered) };
        let code = match &outcome {
            Outcome::Verdict { verdict, upstream: _ } => Some(verdict.code()),
            Outcome::Fault => None,
        };
        let mut settled = cache.settle_by_state(lease, outcome, retention, now);
        let class = settled.class;
        if class.is_some_and(VerdictClass::is_wrong) && settled.effects.is_empty() {
            // An equal bind was on its way, and its failure is recorded. `Enforce` would have waited for its answer.
            self.would_be_refused = self.would_be_refused.map(|_| true);
        }
        settled.effects.extend(forwarded.record(&answered, (class, retention), &settled.effects));
        pass_on(settled, out);
        self.spray_evidence = driver.sprays().and(class).and_then(|class| forwarded.spray_evidence(&answered, class));
        self.clock_sample = forwarded.clock_sample(&answered);
        let settlement = Settlement { has_locked, ..self.settlement(code.zip(class), retention) };
        out.settlement = Some(settlement);
        Step::PassAnswer(settlement)
    }

    fn settlement(&self, answer: Option<(u32, VerdictClass)>, retention: Retention) -> Settlement {
        let would_be_refused = self.would_be_refused;
        Settlement { answer, retention, would_be_refused, has_locked: false }
    }

    /// Ends the flow with an answer that equal binds get too.
    fn refuse<D: Driver>(
        &mut self,
        driver: &D,
        verdict: Arc<Verdict>,
        reason: RefusalReason,
        out: &mut Output<D::Waiter>,
    ) -> Step<D::Ticket> {
        let cache = driver.cache();
        self.stage = Stage::Ended;
        if let Some(lease) = self.lease.take() {
            pass_on(cache.conclude(lease, Conclusion::Verdict(Arc::clone(&verdict)), driver.now()), out);
        }
        // A password that was held back counts as a guess, unless it was right once or the account refuses every one.
        let is_guess = matches!(reason, RefusalReason::HeldBack { .. } | RefusalReason::NoAccount)
            && driver.sprays().is_some()
            && !self.admission.is_account_locked
            && !cache.was_right(&self.credential);
        self.spray_evidence = is_guess.then(|| SprayEvidence::Guess(self.admission.account()));
        Step::Refuse { verdict, reason }
    }

    fn fail<D: Driver>(&mut self, driver: &D, error: FlowError, out: &mut Output<D::Waiter>) -> Step<D::Ticket> {
        self.abandon(driver.cache(), driver.now(), out);
        Step::Fail(error)
    }
}

/// Returns the last read of the name. It holds no password back that has succeeded under another name since it failed.
fn last_read<D: Driver>(driver: &D, credential: &Credential) -> Option<LastRead> {
    let (cache, mut last) = (driver.cache(), driver.accounts().last_read(&credential.name)?);
    if last.holds_stale_back
        && let Some((record_key, record)) = cache.record_of(credential)
    {
        let password = cache.password_tags(record_key, driver.request().secret);
        last.holds_stale_back = record.good_password(password).is_none();
    }
    Some(last)
}

fn waiter<D: Driver>(driver: &D, ticket: &mut Option<D::Ticket>) -> D::Waiter {
    let (waiter, new) = driver.new_waiter();
    *ticket = Some(new);
    waiter
}

fn pass_on<W>(Settled { class: _, conclusion, released, effects }: Settled<W>, out: &mut Output<W>) {
    if out.effects.is_empty() {
        out.effects = effects;
    } else {
        out.effects.extend(effects);
    }
    out.released = released;
    out.conclusion = Some(conclusion);
}

#[cfg(test)]
impl Flow {
    /// Returns what tells two flows of one login apart.
    pub(super) fn progress(&self) -> impl std::hash::Hash {
        let sent = match &self.stage {
            Stage::Sent(forwarded) | Stage::ReadingAfter { forwarded, .. } => Some(forwarded),
            _ => None,
        };
        let kept = if let Stage::Locking(_, read) = &self.stage { read.as_ref() } else { None };
        let before = kept.or(sent.and_then(|sent| sent.before.as_ref())).and_then(|read| read.state());
        let before = before.map(|it| (it.password_version, it.failures));
        let lease = self.lease.as_ref().map(Lease::is_shared);
        let known = (mem::discriminant(&self.stage), format!("{:?}", self.admission), lease, before);
        (known, sent.map(|sent| sent.spent))
    }
}
