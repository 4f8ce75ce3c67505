//! Performs the steps that the core's flow asks for, from a bind that the store could not answer to the client's answer.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bindproxy_core::decision::account_lock::AccountLock;
use bindproxy_core::decision::login_queue::Success;
use bindproxy_core::decision::step::{FlowError, Happened, RefusalReason, SLOT_WAIT, Settlement, SlotResult};
use bindproxy_core::stats::{Failed, PasswordCounter};
use bindproxy_core::store::{Credential, DoubtfulFailure, Outcome, Verdict};

use super::Session;
use super::forward_bind::Answer;
use super::simple_bind::SimpleBind;
use crate::codec::bind::Bind;
use crate::codec::code;
use crate::gate::{AccountGuard, Attempt, SlotGuard, SlotRequest, Step, await_equal, await_slot};
use crate::logged_name::LoggedName;
use crate::metrics::{BindDecision, BindResult, UnprotectedAttempt};
use crate::refusal::{Denial, ErrorAnswer, Refusal};
use crate::upstream::health::address::Observation;
use crate::upstream::select::affinity::NameHash;
use crate::upstream::server::Target;
use crate::upstream::server::addresses::Address;

/// Another member grants a lock that is free within this time.
const FREE_LOCK: Duration = Duration::from_millis(10);

impl Session {
    pub(super) async fn decide(&mut self, bind: &Bind, mut attempt: Attempt, mut step: Step) {
        let Some(simple) = bind.parsed().as_ref().and_then(SimpleBind::of) else { return };
        let (mut lock, mut slot, mut answer, mut unanswered) = (None, None, None::<Answer>, None);
        let (mut doubtful, mut has_read, mut sent_at) = (None, false, attempt.step_began);
        loop {
            let counts_apart = |_: &_| self.worker.with_settings(|settings| settings.targets.counts_apart());
            self.counted_at = attempt.flow.counted_account().filter(counts_apart).map(NameHash::of_account);
            let credential = attempt.flow.credential();
            let happened = match step {
                Step::AwaitEqual(ticket) => Box::pin(await_equal(ticket, self.prepare_to_wait())).await,
                Step::AskOwner => Box::pin(attempt.ask_owner(self.prepare_to_wait())).await,
                Step::Lock { lock: wanted, after } => {
                    (lock, slot) = (None, None);
                    let may_keep_read = has_read && after.is_zero() && self.has_connection_for(bind);
                    Box::pin(self.lock_account(wanted, after, &mut lock, may_keep_read)).await
                }
                Step::TakeSlot(slots) => {
                    drop(slot);
                    let (request, rate) = self.worker.shared.gate.login_slots.request(slots, attempt.step_began);
                    slot = match request {
                        SlotRequest::Granted(guard) => Some(guard),
                        SlotRequest::Queued(queued) => {
                            self.prepare_to_wait();
                            Box::pin(await_slot(queued, SLOT_WAIT)).await
                        }
                    };
                    Happened::Slot(slot.as_ref().map_or(SlotResult::Missed, SlotGuard::result), rate)
                }
                Step::Read { after, is_needed } => {
                    if let Some(answer) = &mut answer {
                        self.pass_refusal_ahead(answer).await;
                    }
                    if !after.is_zero() {
                        Box::pin(tokio::time::sleep(after)).await;
                    }
                    let refused_at = answer.as_ref().and_then(|answer| Some(&answer.refused_at.as_ref()?.1));
                    let read = Box::pin(self.read_account(bind, is_needed, refused_at)).await;
                    has_read = true;
                    Happened::Read(read.map_err(|error| unanswered = Some(error)).ok())
                }
                Step::Send { unprotected } => {
                    if let Some(reason) = unprotected {
                        self.note_unprotected(bind, reason);
                    }
                    let sent = self.ask_directory(bind).await.map_err(|error| unanswered = Some(error));
                    (answer, sent_at) = (sent.ok(), attempt.step_began);
                    if let Some(slot) =
                        slot.as_ref().filter(|_| answer.as_ref().is_some_and(|it| it.refused_at.is_some()))
                    {
                        slot.refused(self.worker.now());
                    }
                    Happened::Answered(answer.as_mut().map_or(Outcome::Fault, Answer::take_outcome))
                }
                Step::PassAnswer(settlement) => {
                    drop(lock);
                    let answered_at = attempt.step_began;
                    match (matches!(settlement.answer, Some((code::SUCCESS, _))), slot) {
                        (true, Some(slot)) => slot.succeeded(sent_at, answered_at),
                        (true, None) => {
                            if let Some(account) = attempt.flow.limited_account() {
                                let success = Success { sent_at, answered_at, was_in_burst: false };
                                self.worker.shared.gate.login_slots.note_success(account, success);
                            }
                        }
                        (false, slot) => drop(slot),
                    }
                    if let Some(reason) = settlement.unprotected {
                        self.note_unprotected(bind, reason);
                    }
                    self.note_spray_evidence(&simple, credential.name, attempt.flow.spray_evidence());
                    self.count_failure(bind, credential, &settlement);
                    if let Some(sample) = settlement.clock_sample {
                        self.measure_clock(sample);
                    }
                    if let Some((target, address)) = answer.as_ref().and_then(|answer| answer.refused_at.as_ref()) {
                        self.note_refusal(target, address, bind, credential, doubtful);
                    }
                    return match answer {
                        Some(answer) => self.pass_answer(bind, answer).await,
                        None => self.answer_error(bind, FlowError::NoDirectory, unanswered),
                    };
                }
                Step::Refuse { verdict, reason } => {
                    drop((lock, slot));
                    self.note_spray_evidence(&simple, credential.name, attempt.flow.spray_evidence());
                    let password = PasswordCounter::one(&credential.digest);
                    return Box::pin(self.answer_refusal(bind, &verdict, reason, password)).await;
                }
                Step::Fail(error) => return self.answer_error(bind, error, unanswered),
            };
            (step, doubtful) =
                self.present(&simple, self.worker.now(), |presented| attempt.advance(presented, happened));
        }
    }

    /// Answers before the read that follows a refusal, if that takes long. The next attempt for the account waits for it.
    async fn pass_refusal_ahead(&mut self, answer: &mut Answer) {
        if answer.refused_at.as_ref().is_some_and(|(_, address)| address.distance.is_far()) {
            let message = std::mem::take(&mut answer.message);
            self.client.queue().extend_from_slice(&message);
            // What the socket does not take now is sent after the read.
            let _ = poll_fn(|cx| Poll::Ready(self.client.poll_flush(cx))).await;
        }
    }

    async fn lock_account(
        &mut self,
        wanted: AccountLock,
        after: Duration,
        held: &mut Option<AccountGuard>,
        may_keep_read: bool,
    ) -> Happened {
        let (gate, limit) =
            (self.worker.shared.gate.clone(), self.worker.with_settings(|settings| settings.request_timeout));
        let source = self.source;
        let mut locking = pin!(async { gate.lock_account(wanted, source, limit).await.map(|lock| *held = Some(lock)) });
        if may_keep_read && let Ok(locked) = tokio::time::timeout(FREE_LOCK, &mut locking).await {
            return if locked.is_ok() { Happened::LockedAtOnce } else { Happened::Locked(locked) };
        }
        // A session that waits must not keep a connection, because the one that has the lock needs one.
        self.become_anonymous();
        self.detach();
        if !after.is_zero() {
            tokio::time::sleep(after).await;
        }
        Happened::Locked(locking.await)
    }

    /// Tells the health of a server about a password that it has refused.
    fn note_refusal(
        &self,
        target: &Target,
        address: &Address,
        bind: &Bind,
        credential: &Credential,
        doubtful: Option<DoubtfulFailure>,
    ) {
        let cache = &self.worker.shared.gate.cache;
        if let Some(failure) = doubtful {
            target.observe(address, Observation::DoubtfulFailure(failure));
        }
        if cache.was_right(credential) {
            self.worker.pool.report_good_password_refused(target, address, bind, cache.distrusts(&target.name));
        }
    }

    fn note_unprotected(&self, bind: &Bind, reason: UnprotectedAttempt) {
        let metrics = &self.worker.shared.metrics;
        metrics.unprotected_attempt(reason);
        let reader = self.worker.with_settings(|settings| settings.targets.reader.clone());
        if reason != UnprotectedAttempt::TooManyLogins || reader.is_none_or(|reader| !reader.note_too_many_logins()) {
            return;
        }
        metrics.lockout_safe(false);
        tracing::warn!(
            name = %self.logged_name(bind),
            "an account logs in so often that a change of its password could lock it; exempt it from the lockout policy"
        );
    }

    fn logged_name<'b>(&self, bind: &'b Bind) -> LoggedName<'b> {
        let name = self.worker.shared.gate.cache.name_key(bind.name());
        LoggedName::new(bind.name(), name.short(), self.worker.with_settings(|it| it.config.logging.redact_names))
    }

    /// Records a password that the directory has refused, for the reports.
    fn count_failure(&self, bind: &Bind, credential: &Credential, settlement: &Settlement) {
        let Some((code::INVALID_CREDENTIALS, _)) = settlement.answer else { return };
        let passwords = PasswordCounter::one(&credential.digest);
        let failed = match settlement.would_be_refused {
            None => Failed::Forwarded(passwords),
            Some(avoidable) => Failed::InShadow { passwords, avoidable },
        };
        self.record_failure(credential.name, bind.name(), failed, self.worker.now());
        if settlement.would_be_refused.is_some() && settlement.has_locked {
            self.worker.shared.gate.record_lockout(credential.name);
        }
    }

    async fn answer_refusal(
        &mut self,
        bind: &Bind,
        verdict: &Arc<Verdict>,
        reason: RefusalReason,
        password: PasswordCounter,
    ) {
        if let Some(denial) = Denial::of_bind(reason) {
            denial.log(self.as_refused(), || self.logged_name(bind));
        }
        let (decision, password) = match reason {
            RefusalReason::StillWrong => (BindDecision::CacheRejected, password),
            RefusalReason::Sprayed => (BindDecision::SprayRefused, password),
            RefusalReason::NoAccount => (BindDecision::LockoutRefused, password),
            RefusalReason::HeldBack { began_at } => {
                if let Some(failures) = began_at {
                    self.log_holding_back(bind, failures);
                }
                (BindDecision::LockoutRefused, password)
            }
            RefusalReason::Coalesced if verdict.code() == code::INVALID_CREDENTIALS => {
                (BindDecision::Coalesced, PasswordCounter::default())
            }
            RefusalReason::Coalesced => {
                self.become_anonymous();
                verdict.write_response(self.client.queue(), bind.message_id(), bind.asks_for_password_policy());
                return self.count_bind(BindDecision::Coalesced, BindResult::Other);
            }
        };
        self.answer_locally(bind, verdict, decision, password).await;
    }

    fn log_holding_back(&self, bind: &Bind, failures: u32) {
        tracing::warn!(
            name = %self.logged_name(bind),
            source = %self.source,
            failures,
            "new and stale passwords are held back, because more failures would lock the account"
        );
    }

    /// `unanswered` is the reason why the last read or bind reached no directory.
    fn answer_error(&mut self, bind: &Bind, error: FlowError, unanswered: Option<ErrorAnswer>) {
        let answer = match error {
            FlowError::OwnerUnreachable => Refusal::OwnerUnreachable.into(),
            FlowError::TimedOut => Refusal::TimedOut.into(),
            FlowError::FailuresUnknown => Refusal::FailuresUnknown.into(),
            FlowError::NoDirectory => unanswered.unwrap_or_else(|| Refusal::NoServer.into()),
        };
        self.answer_unavailable(bind, answer);
    }
}
