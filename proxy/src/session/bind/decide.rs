//! Drives the core's state machine for a bind that the negative cache could not answer at once. The core names the next
//! step, such as a wait, a read of the account or sending the bind. This module performs it and reports the result.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bindproxy_core::account::invisible;
use bindproxy_core::decision::account_lock::AccountLock;
use bindproxy_core::decision::login_queue::AcceptedLogin;
use bindproxy_core::decision::step::{
    BindOutcome, FlowError, LOGIN_SLOT_TIMEOUT, RefusalReason, SlotResult, Step, StepResult,
};
use bindproxy_core::stats::obstacles::Obstacle;
use bindproxy_core::stats::{Failed, PasswordCounter};
use bindproxy_core::store::{Outcome, ProvisionalFailure, Verdict};
use bindproxy_core::time::ProcessTick;

use super::BindExchange;
use super::answer::Answer;
use super::forward::{Sent, UnansweredBind};
use super::read_account::ReadNeed;
use super::simple::SimpleBind;
use crate::codec::code;
use crate::directory_server::affinity::NameHash;
use crate::gate::{AccountGuard, Attempt, SlotGuard, SlotRequest, Ticket, await_equal, await_slot};
use crate::refusal::Unanswered;
use crate::service_account::obstacle_in;

/// If an account's lock is free, it is granted within this time, even by another member. A bind keeps its connection
/// for this long, so that it need not read the account again.
const FREE_LOCK_TIMEOUT: Duration = Duration::from_millis(10);

/// The state of one bind while it runs through the decision flow, including the resources that it holds.
pub(super) struct FlowDriver<'e, 'a> {
    pub(super) exchange: &'e mut BindExchange<'a>,
    pub(super) attempt: Attempt,
    pub(super) lock: Option<AccountGuard>,
    pub(super) slot: Option<SlotGuard>,
    has_read: bool,
    /// The directory's answer, and when the bind was sent.
    answer: Option<(Answer, ProcessTick)>,
    /// The reason why the last read or bind reached no directory.
    pub(super) unanswered: Option<Unanswered>,
    /// Set if the directory has refused the password without showing that it has the account.
    provisional: Option<ProvisionalFailure>,
    /// True if the directory's answer says that the account is locked or disabled.
    is_locked_or_disabled: bool,
}

impl<'e, 'a> FlowDriver<'e, 'a> {
    pub(super) fn new(exchange: &'e mut BindExchange<'a>, attempt: Attempt) -> Self {
        Self {
            exchange,
            attempt,
            lock: None,
            slot: None,
            has_read: false,
            answer: None,
            unanswered: None,
            provisional: None,
            is_locked_or_disabled: false,
        }
    }

    /// Performs the steps of the flow. Returns the bind if its client should not wait for the directory's answer.
    pub(super) async fn run(&mut self, mut step: Step<Ticket>) -> Option<Box<UnansweredBind>> {
        let request = self.exchange.request;
        let simple = request.parsed().as_ref().and_then(SimpleBind::of)?;
        loop {
            if self.attempt.flow.is_second_try() && !self.exchange.needs_new_connection {
                self.exchange.insist_on_new_connection();
            }
            let worker = &self.exchange.session.worker;
            let pins_accounts = |_: &_| worker.with_settings(|settings| settings.targets.pins_accounts());
            self.exchange.pinned_account =
                self.attempt.flow.account_to_pin().filter(pins_accounts).map(NameHash::of_account);
            // The rare steps are boxed, because they would enlarge the future of every login.
            let happened = match step {
                Step::AwaitIdentical(ticket) => Box::pin(self.await_identical(ticket)).await,
                Step::AskCoordinator => Box::pin(self.ask_coordinator()).await,
                Step::Lock { lock, after } => Box::pin(self.lock_account(lock, after)).await,
                Step::TakeSlot(slots) => {
                    self.slot = None;
                    let (slot, rate) = worker.shared.gate.request_slot(slots, self.attempt.step_began);
                    self.slot = match slot {
                        SlotRequest::Granted(slot) => Some(slot),
                        SlotRequest::Queued(queued) => {
                            self.exchange.session.prepare_to_wait();
                            Box::pin(await_slot(queued, LOGIN_SLOT_TIMEOUT)).await
                        }
                    };
                    StepResult::Slot(self.slot.as_ref().map_or(SlotResult::Missed, SlotGuard::result), rate)
                }
                Step::Read { after, is_needed } => Box::pin(self.read(after, is_needed)).await,
                Step::Send { unprotected } => {
                    if let Some(reason) = unprotected {
                        self.exchange.report().unprotected(request, reason);
                    }
                    self.exchange.session.note_bind_for_searches();
                    match self.exchange.send().await {
                        Ok((forwarded, Sent::Answered(message, peek))) => {
                            let answer = self.exchange.receive(forwarded, message, &peek, false);
                            self.take_answer(answer)
                        }
                        Ok((forwarded, Sent::Slow(slow))) => {
                            let mut bind = Box::new(UnansweredBind { forwarded, slow });
                            match Box::pin(self.await_slow(&mut bind)).await {
                                Some(happened) => happened,
                                None => return Some(bind),
                            }
                        }
                        Err(error) => self.take_answer(Err(error)),
                    }
                }
                Step::Imitate { duration } => Box::pin(self.imitate(duration)).await,
                Step::PassAnswer(outcome) => {
                    self.settle(&simple, &outcome);
                    match self.answer.take() {
                        _ if !self.exchange.has_client => {}
                        Some((answer, _)) => self.exchange.pass_answer(answer).await,
                        None => self.answer_error(FlowError::NoDirectory),
                    }
                    return None;
                }
                Step::Refuse { verdict, reason } => {
                    Box::pin(self.refuse(&simple, &verdict, reason)).await;
                    return None;
                }
                Step::Fail(error) => {
                    self.exchange.report().news(request, &self.attempt.flow);
                    self.answer_error(error);
                    return None;
                }
            };
            step = self.advance(&simple, happened);
        }
    }

    /// Performs the steps that follow the result of a bind that was sent earlier.
    pub(super) async fn resume(&mut self, happened: StepResult) {
        let request = self.exchange.request;
        if let Some(simple) = request.parsed().as_ref().and_then(SimpleBind::of) {
            let step = self.advance(&simple, happened);
            self.run(step).await;
        }
    }

    #[inline]
    fn advance(&mut self, simple: &SimpleBind<'_>, happened: StepResult) -> Step<Ticket> {
        let session = &*self.exchange.session;
        let (step, provisional) =
            simple.present(session, session.worker.now(), |presented| self.attempt.advance(presented, happened));
        self.provisional = provisional;
        step
    }

    async fn await_identical(&mut self, ticket: Ticket) -> StepResult {
        let BindExchange { session, deadline, .. } = self.exchange;
        session.prepare_to_wait();
        await_equal(ticket, deadline.until_over(&session.worker, &session.client.transport)).await
    }

    async fn ask_coordinator(&mut self) -> StepResult {
        let BindExchange { session, deadline, .. } = self.exchange;
        session.prepare_to_wait();
        self.attempt.ask_coordinator(deadline.until_over(&session.worker, &session.client.transport)).await
    }

    async fn lock_account(&mut self, wanted: AccountLock, after: Duration) -> StepResult {
        (self.lock, self.slot) = (None, None);
        let may_keep_read = self.has_read && after.is_zero() && self.exchange.has_connection();
        let depends_on_lock = self.attempt.flow.depends_on_lock();
        let deadline = self.exchange.deadline;
        let (session, held) = (&mut *self.exchange.session, &mut self.lock);
        let (worker, source) = (&*session.worker, session.source);
        let client = &session.client.transport;
        let stop = async {
            if depends_on_lock {
                deadline.until_over(worker, client).await;
            } else {
                tokio::time::sleep(worker.with_settings(|settings| settings.request_timeout)).await;
            }
        };
        let gate = &worker.shared.gate;
        let mut locking = pin!(async { gate.lock_account(wanted, source, stop).await.map(|lock| *held = Some(lock)) });
        if may_keep_read && let Ok(locked) = tokio::time::timeout(FREE_LOCK_TIMEOUT, &mut locking).await {
            return if locked.is_ok() { StepResult::LockedWithoutWaiting } else { StepResult::Locked(locked) };
        }
        // Give the connection back before waiting. Otherwise the binds that wait for the lock could hold all
        // connections, and the bind that has the lock would get none.
        session.link.log_out_and_detach(&session.worker.pool, &session.operations);
        if !after.is_zero() {
            tokio::time::sleep(after).await;
        }
        StepResult::Locked(locking.await)
    }

    async fn read(&mut self, after: Duration, is_needed: bool) -> StepResult {
        self.send_refusal_early().await;
        if !after.is_zero() {
            tokio::time::sleep(after).await;
        }
        let refused_at = self.answer.as_ref().and_then(|(answer, _)| Some(&answer.refused_at.as_ref()?.1));
        let need = match is_needed {
            false => ReadNeed::Optional,
            true if self.attempt.flow.is_reading_before_send() => ReadNeed::BeforeSend,
            true => ReadNeed::Needed,
        };
        let read = self.exchange.read_account(need, refused_at).await;
        self.has_read = true;
        StepResult::Read(read.map_err(|error| self.unanswered = Some(error)).ok())
    }

    async fn imitate(&mut self, duration: Duration) -> StepResult {
        self.unanswered = self.exchange.imitate_bind(duration).await.err();
        StepResult::Imitated(self.unanswered.map_or(Ok(()), |_| Err(FlowError::NoDirectory)))
    }

    /// Sends the rejection to the client before the account is read again, if the service account's login for that read
    /// is slow. Only the next attempt for the account has to wait for the read.
    ///
    /// If the account behind the bind name is not known yet, the next attempt cannot be made to wait for the read. A
    /// client that tries another of the account's names would then overtake the read, and its old password would fail a
    /// second time. A name without an account is answered early too, so that its response time is the same.
    async fn send_refusal_early(&mut self) {
        let Some((answer, _)) = &mut self.answer else { return };
        let (gate, name) = (&self.exchange.session.worker.shared.gate, self.attempt.flow.credential().name);
        if answer.refused_at.as_ref().is_some_and(|(_, address)| address.distance.has_slow_logins())
            && (gate.record_key_without_read(name).account().is_some() || self.attempt.flow.has_no_account())
        {
            let client = &mut self.exchange.session.client;
            client.queue().extend_from_slice(&std::mem::take(&mut answer.message));
            // Bytes that the socket does not accept now are sent after the read.
            let _ = poll_fn(|cx| Poll::Ready(client.poll_flush(cx))).await;
        }
    }

    pub(super) fn take_answer(&mut self, answer: Result<Answer, Unanswered>) -> StepResult {
        let Ok(answer) = answer.map_err(|error| self.unanswered = Some(error)) else {
            return StepResult::Answered(Outcome::Fault);
        };
        self.exchange.conclude(&answer);
        // The decision flow learns of a rejection only after another account read, so tell the account's login queue
        // now. Otherwise the queue could release many logins with the same password meanwhile, and each would count as
        // a failure at the directory.
        if let Some(slot) = self.slot.as_ref().filter(|_| answer.refused_at.is_some()) {
            slot.refused(self.exchange.session.worker.now());
        }
        let rejection = answer.verdict.as_ref().filter(|_| answer.refused_at.is_some());
        self.is_locked_or_disabled =
            matches!(rejection.and_then(obstacle_in), Some(Obstacle::Locked | Obstacle::Disabled));
        StepResult::Answered(self.answer.insert((answer, self.attempt.step_began)).0.take_outcome())
    }

    /// Releases the account's waiting binds, and reports the outcome of the directory's answer.
    fn settle(&mut self, simple: &SimpleBind<'_>, outcome: &BindOutcome) {
        self.lock = None;
        if let (Some((code::SUCCESS, _)), Some((_, sent_at))) = (outcome.answer, &self.answer) {
            self.report_success_to_login_queue(*sent_at);
        }
        self.slot = None;
        let (exchange, flow) = (&*self.exchange, &self.attempt.flow);
        simple.note_spray_evidence(exchange.session, flow.credential().name, flow.spray_evidence());
        exchange.report().settled(exchange.request, flow.credential(), outcome);
        exchange.report().news(exchange.request, flow);
        if let Some(sample) = outcome.clock_sample {
            exchange.measure_clock(sample);
        }
        self.report_suspicious_refusal();
        self.report_gaps(outcome);
    }

    /// Reports what the answer shows about accounts that the proxy does not protect.
    fn report_gaps(&self, outcome: &BindOutcome) {
        let Some((answer, _)) = &self.answer else { return };
        let name = self.exchange.request.name();
        let gap = self.exchange.gap.filter(|_| outcome.has_logged_in);
        if outcome.invisible.is_some() || gap.is_some() {
            self.exchange.session.worker.with_settings(|settings| {
                let Some(service_account) = &settings.targets.service_account else { return };
                if let Some(sign) = outcome.invisible {
                    let login = invisible::Login { name, sign, has_policy_control: answer.has_policy_control };
                    service_account.note_invisible_login(&answer.upstream, login);
                }
                if let Some(gap) = gap {
                    service_account.note_gap(&answer.upstream, name, gap);
                }
            });
        }
        if let Some((target, _)) = answer.refused_at.as_ref().filter(|_| outcome.is_uncached_rejection) {
            target.answers.note_real_account(name, |verdict| obstacle_in(verdict).is_none());
        }
    }

    fn report_success_to_login_queue(&mut self, sent_at: ProcessTick) {
        let answered_at = self.attempt.step_began;
        if let Some(slot) = self.slot.take() {
            slot.succeeded(sent_at, answered_at);
        } else if let Some(account) = self.attempt.flow.login_queue_key() {
            let success = AcceptedLogin { sent_at, answered_at, was_in_burst: false };
            self.exchange.session.worker.shared.gate.note_success_without_slot(account, success);
        }
    }

    /// Reports a rejection that may be the server's fault and not the client's: the server did not show that it has the
    /// account, as an empty replica would not, or it rejected a password that was correct before.
    fn report_suspicious_refusal(&mut self) {
        let Some((Answer { refused_at: Some((target, address)), .. }, sent_at)) = &self.answer else { return };
        if let Some(failure) = self.provisional.take() {
            // A server that has shown the entry and has accepted the service account belongs to this directory, and has
            // counted the failure. If each member dropped the cached failure when it removes the server, an old
            // password would fail again through the members that reload later.
            let has_counted = failure.shows_entry()
                && self.exchange.session.worker.with_settings(|settings| {
                    settings
                        .targets
                        .service_account
                        .as_ref()
                        .is_some_and(|service_account| service_account.is_accepted_at(&target.name))
                });
            if !has_counted {
                target.state.probation.note_failure(&failure);
            }
            if !failure.shows_entry() {
                let worker = &self.exchange.session.worker;
                // After a reload has overtaken this bind, no check will show whether the server had the account.
                if worker.with_settings(|settings| settings.targets.has_removed(target)) {
                    let gate = &worker.shared.gate;
                    gate.publish(gate.cache().withdraw_failures(failure.into(), gate.time().now()));
                } else {
                    address.note_provisional_failure(failure, *sent_at);
                }
            }
        }
        let (worker, request) = (&self.exchange.session.worker, self.exchange.request);
        let cache = worker.shared.gate.cache();
        // Do not replace the connection if the client must not learn that its password was correct. A new connection
        // would slow the next guess down, and so reveal it.
        let is_hidden = self.attempt.flow.hides_correct_password() || self.is_locked_or_disabled;
        if !is_hidden && cache.shards().was_right(self.attempt.flow.credential()) {
            worker.pool.routing.report_good_password_refused(target, address, request, cache.suspects(&target.name));
            // Behind a load balancer, this connection may lead to an empty replica that a new connection would not
            // reach.
            if let Some(mut attached) = self.exchange.session.link.traffic() {
                attached.taint();
            }
        }
    }

    async fn refuse(&mut self, simple: &SimpleBind<'_>, verdict: &Arc<Verdict>, reason: RefusalReason) {
        (self.lock, self.slot) = (None, None);
        let (exchange, flow) = (&mut *self.exchange, &self.attempt.flow);
        simple.note_spray_evidence(exchange.session, flow.credential().name, flow.spray_evidence());
        exchange.report().refused(exchange.request, reason);
        exchange.report().news(exchange.request, flow);
        let password = PasswordCounter::one(&flow.credential().digest);
        match reason {
            RefusalReason::Blocked => return exchange.answer_blocked(verdict).await,
            RefusalReason::Coalesced if verdict.code() != code::INVALID_CREDENTIALS => {
                exchange.session.become_anonymous();
                exchange.write_verdict(verdict);
                return exchange.report().coalesced(exchange.request.name());
            }
            RefusalReason::StillWrong
            | RefusalReason::Coalesced
            | RefusalReason::Throttled { .. }
            | RefusalReason::NoAccount
            | RefusalReason::Sprayed => {}
        }
        let failed = match reason {
            _ if flow.was_throttled() => Failed::Throttled(password),
            // The identical bind that this one waited for has already been counted in the device statistics, and the
            // directory may not have found the password incorrect.
            RefusalReason::Coalesced => Failed::Here(PasswordCounter::NONE),
            _ => Failed::Here(password),
        };
        if flow.has_imitated_directory() {
            exchange.write_verdict(verdict);
            exchange.report_local_answer(reason, failed);
        } else {
            exchange.answer_locally(verdict, reason, failed).await;
        }
    }

    fn answer_error(&mut self, error: FlowError) {
        self.exchange.leave_unanswered(match error {
            FlowError::CoordinatorUnreachable => Unanswered::CoordinatorUnreachable,
            FlowError::TimedOut => Unanswered::TimedOut,
            FlowError::FailuresUnknown => Unanswered::FailuresUnknown,
            FlowError::NoDirectory => self.unanswered.unwrap_or(Unanswered::NoServer),
        });
    }
}
