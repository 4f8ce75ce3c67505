//! Serves one bind: answers it from the cache, takes it through the decision ([`decide`]), or forwards it.
//!
//! Three guarantees: the session is anonymous before the client gets an answer, a bind is sent to a directory at most
//! once, and the directory's answer is recorded even if the client has disconnected.

mod answer;
mod connection;
mod controls;
mod deadline;
mod decide;
mod first_bind;
mod forward;
mod imitate;
mod late_answer;
mod plan;
mod read_account;
mod report;
mod sasl;
mod simple;
mod slow;

use std::sync::Arc;

use bindproxy_core::account::lockout_witnesses::BeforeRejection;
use bindproxy_core::decision::step::RefusalReason;
use bindproxy_core::stats::Failed;
use bindproxy_core::store::Verdict;
use bindproxy_status::UnprotectedReason;
use rand::RngExt;

use self::answer::Answer;
use self::deadline::Deadline;
use self::decide::FlowDriver;
pub use self::plan::BindPlan;
pub(super) use self::report::BindReport;
use super::link::Login;
use super::{Next, Session};
use crate::access_log::record::Ending;
use crate::codec::bind::Bind;
use crate::config::WhenDown;
use crate::directory_server::affinity::NameHash;
use crate::refusal::{Refusable, Refusal, Unanswered};

/// One bind, from the first decision about it to the response to the client. The session does nothing else meanwhile.
pub(super) struct BindExchange<'a> {
    session: &'a mut Session,
    request: &'a Bind,
    deadline: Deadline,
    /// False if the client no longer waits, and the answer is only recorded.
    has_client: bool,
    /// Set if the bind must go to the one server that counts the failures of its account. Each domain controller has
    /// its own `badPwdCount`, so the count would be read too low if the attempts were spread over several.
    pinned_account: Option<NameHash>,
    /// Set for the retry of a known-good password. One address may stand for several machines, as a Kubernetes Service
    /// does, and pooled connections may still lead to the empty replica that rejected the first attempt.
    needs_new_connection: bool,
    /// The server at which the last account read has found the account.
    account_found_at: Option<Arc<str>>,
    /// What the last account read has shown about the account's failure count.
    last_read: Option<BeforeRejection>,
    /// Why the last read found the account unprotected, such as attributes that are hidden in its entry.
    gap: Option<UnprotectedReason>,
    /// Set if the bind gets no response, so that the client must be disconnected.
    unanswered: Option<Unanswered>,
}

impl<'a> BindExchange<'a> {
    pub(super) fn new(session: &'a mut Session, request: &'a Bind) -> Self {
        Self {
            deadline: Deadline { began: session.handle.last_activity() },
            session,
            request,
            has_client: true,
            pinned_account: None,
            needs_new_connection: false,
            account_found_at: None,
            last_read: None,
            gap: None,
            unanswered: None,
        }
    }

    pub(super) async fn run(&mut self, plan: BindPlan) -> Next {
        match plan {
            BindPlan::Answer { verdict, name: _, password } => {
                self.answer_locally(&verdict, RefusalReason::StillWrong, Failed::Here(password)).await;
            }
            BindPlan::Blocked(verdict) => Box::pin(self.answer_blocked(&verdict)).await,
            BindPlan::Decide(attempt, step) => {
                let mut driver = FlowDriver::new(self, attempt);
                if let Some(unanswered) = driver.run(*step).await {
                    driver.continue_without_client(*unanswered);
                }
            }
            BindPlan::Forward => Box::pin(self.pass_uncached()).await,
            BindPlan::ForwardOpaque(layer) => self.pass_opaque(layer).await,
            BindPlan::Refuse(refusal) => self.refuse(refusal),
        }
        self.unanswered.map_or(Next::Continue, |cause| Next::Disconnect(cause.into()))
    }

    fn report(&self) -> BindReport<'_> {
        BindReport::new(self.session)
    }

    /// Forwards a simple bind that the cache does not cover.
    async fn pass_uncached(&mut self) {
        self.session.note_bind_for_searches();
        match self.ask_directory().await {
            Ok(answer) => {
                self.conclude(&answer);
                self.pass_answer(answer).await;
            }
            Err(error) => self.leave_unanswered(error),
        }
    }

    /// Updates the session's login according to the answer to a simple bind.
    fn conclude(&mut self, answer: &Answer) {
        if !self.has_client {
            return;
        }
        self.session.link.conclude_simple_bind(self.request, answer.verdict.as_ref());
        self.session.record_ending(Ending::Directory(answer.verdict.as_ref().map(Verdict::code)));
        self.report().answered_by_directory(self.request, answer);
    }

    /// Gives the client the directory's answer.
    async fn pass_answer(&mut self, answer: Answer) {
        let has_logged_in = matches!(self.session.link.login(), Login::Bound(_));
        let (groups, origin) = (&self.session.worker.groups, self.session.link.origin());
        let membership = has_logged_in.then(|| groups.admit(self.request, origin, answer.serial)).flatten();
        // The result is ignored, because keeping the connection can fail only after a SASL or NTLM bind.
        let _ = self.session.link.keep_or_detach(&self.session.worker, &self.session.operations, membership).await;
        self.session.client.queue().extend_from_slice(&answer.message);
    }

    /// Answers with a response that the directory gave earlier, after the configured delay. `failed` says how the
    /// failure counts in the report about devices.
    async fn answer_locally(&mut self, verdict: &Arc<Verdict>, reason: RefusalReason, failed: Failed) {
        self.write_refusal(verdict).await;
        self.report_local_answer(reason, failed);
    }

    fn report_local_answer(&mut self, reason: RefusalReason, failed: Failed) {
        self.session.discard_record();
        let (worker, name) = (&self.session.worker, self.request.name());
        let key = worker.shared.gate.cache().hasher().name_key(name);
        self.report().suppressed(key, name, failed, reason, worker.now());
    }

    async fn answer_blocked(&mut self, verdict: &Verdict) {
        self.write_refusal(verdict).await;
        self.session.record_ending(Ending::Refused(verdict.code()));
        self.report().blocked(self.request.name());
    }

    async fn write_refusal(&mut self, verdict: &Verdict) {
        self.session.become_anonymous();
        let delay = self.session.worker.with_settings(|settings| settings.answer_delay);
        if !delay.is_zero() {
            // The delay varies by up to a quarter, so that it does not reveal a cached answer.
            let jitter = crate::random::rng().random_range(0.75..1.25);
            tokio::time::sleep(delay.mul_f64(jitter)).await;
        }
        self.write_verdict(verdict);
    }

    fn write_verdict(&mut self, verdict: &Verdict) {
        let request = self.request;
        self.session.record_ending(Ending::EqualBind(verdict.code()));
        verdict.write_response_to(
            request.name(),
            self.session.client.queue(),
            request.message_id(),
            request.asks_for_password_policy(),
        );
    }

    fn leave_unanswered(&mut self, cause: Unanswered) {
        self.session.become_anonymous();
        self.report().unavailable(self.request.name(), cause);
        match self.session.listener.when_down {
            WhenDown::Refuse => {
                self.session.record_ending(Ending::CutOff);
                self.unanswered = Some(cause);
            }
            WhenDown::Answer => {
                self.session.record_ending(Ending::Refused(cause.bind_code()));
                let answer = cause.to_bind(self.request.message_id(), self.session.client_for_refusal());
                self.session.client.queue().extend_from_slice(&answer);
            }
        }
    }

    fn refuse(&mut self, refusal: Refusal) {
        self.session.become_anonymous();
        let answer = self.session.error_for(Refusable::bind(self.request.message_id()), refusal);
        self.session.client.queue().extend_from_slice(&answer);
        self.report().forbidden(self.request.name(), refusal);
    }
}
