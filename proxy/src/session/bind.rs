//! Serves one bind: answers it from the cache, waits for an identical bind, or asks the directory ([`super::forward_bind`]).
//!
//! Three guarantees: the session is anonymous before the client gets an answer, a bind is sent to a directory at most
//! once, and the directory's verdict is recorded even if the client has disconnected.

use std::sync::Arc;

use bindproxy_core::stats::PasswordCounter;
use bindproxy_core::store::Verdict;
use rand::RngExt;

use super::bind_plan::{BindPlan, Refusal};
use super::forward_bind::Unanswered;
use super::state::Login;
use super::{Flow, Session};
use crate::codec::bind::Bind;
use crate::codec::{build, code};
use crate::gate::{Attempt, WaitError, WaitFor, WaitOutcome};
use crate::metrics::{BindDecision, BindResult};
use crate::upstream::attachment::Attachment;

impl Session {
    pub(super) async fn exchange_bind(&mut self, bind: Bind, plan: BindPlan) -> Flow {
        match plan {
            BindPlan::Answer { verdict, name: _, password } => {
                self.answer_locally(&bind, &verdict, BindDecision::CacheRejected, password).await;
            }
            BindPlan::Check(recheck) => {
                let read = self.read_account(&bind).await.ok();
                let password = recheck.password();
                match recheck.settle(read.as_ref()) {
                    Ok(turn) => self.wait_for_turn(&bind, turn).await,
                    Err(verdict) => {
                        self.answer_locally(&bind, &verdict, BindDecision::CacheRejected, password).await;
                    }
                }
            }
            BindPlan::Wait(turn) => self.wait_for_turn(&bind, turn).await,
            BindPlan::Go(attempt) => self.ask_directory(&bind, Some(*attempt)).await,
            BindPlan::Forward => self.ask_directory(&bind, None).await,
            BindPlan::ForwardOpaque(layer) => self.pass_opaque(&bind, layer).await,
            BindPlan::Refuse(refusal) => self.refuse(&bind, refusal),
        }
        self.counted_at = None;
        Flow::Continue
    }

    /// Forwards the bind if it may be, records the verdict, and answers the client.
    async fn ask_directory(&mut self, bind: &Bind, attempt: Option<Attempt>) {
        let admitted = match attempt {
            None => None,
            Some(attempt) => match self.admit(bind, attempt).await {
                None => return,
                admitted => admitted,
            },
        };
        self.note_bind_for_searches();
        let serial = self.worker.groups.next_serial();
        let mut answer = match self.send_bind(bind).await {
            Ok(answer) => answer,
            Err(Unanswered { code, text }) => {
                // Dropping the attempt counts as a transport error, and the next waiting bind gets its turn.
                drop(admitted);
                self.answer_unavailable(bind, code, &text);
                return;
            }
        };
        self.login = Login::after(bind, answer.verdict.as_ref());
        self.record_bind(bind, &answer);
        self.log_answer(bind, &answer);
        if let Some(admitted) = admitted {
            self.learn(bind, admitted, &mut answer).await;
        }
        let membership =
            matches!(self.login, Login::Bound(_)).then(|| self.worker.groups.admit(bind, serial)).flatten();
        if let Err(held) = self.keep_or_detach(membership).await {
            self.login = Login::Unattached(held);
        }
        self.client.queue().extend_from_slice(&answer.message);
    }

    /// Answers with a known verdict, after the configured delay. `password` is for the report about devices, and may be
    /// missing.
    pub(super) async fn answer_locally(
        &mut self,
        bind: &Bind,
        verdict: &Arc<Verdict>,
        decision: BindDecision,
        password: PasswordCounter,
    ) {
        self.become_anonymous();
        let delay = self.worker.with_settings(|settings| settings.answer_delay);
        if !delay.is_zero() {
            // The delay varies by up to a quarter, so that it does not reveal a cached answer.
            let jitter = rand::rng().random_range(0.75..1.25);
            tokio::time::sleep(delay.mul_f64(jitter)).await;
        }
        verdict.write_response(self.client.queue(), bind.message_id(), bind.asks_for_password_policy());
        let key = self.worker.shared.gate.cache.name_key(bind.name());
        self.record_suppressed(key, bind.name(), password, decision, self.worker.now());
    }

    async fn wait_for_turn(&mut self, bind: &Bind, turn: WaitFor) {
        // The bind whose turn it is may need the connection. One with an unfinished search would only be closed, and
        // the client may go on with that search after its bind.
        self.account_for_requests();
        if !self.attached.as_ref().is_some_and(Attachment::has_lasting_traces) {
            self.become_anonymous();
        }
        let limit = self.worker.with_settings(|settings| settings.request_timeout);
        let gate = self.worker.shared.gate.clone();
        match gate.wait_under_both_keys(turn, limit, || self.credential_of(bind)).await {
            WaitOutcome::Go(attempt) => self.ask_directory(bind, Some(*attempt)).await,
            WaitOutcome::Answer(verdict) => self.answer_coalesced(bind, &verdict).await,
            WaitOutcome::Failed(no_turn) => self.answer_without_turn(bind, no_turn),
        }
    }

    pub(super) fn answer_without_turn(&mut self, bind: &Bind, no_turn: WaitError) {
        let (code, text) = match no_turn {
            WaitError::Busy => {
                (code::BUSY, "the cluster member that coordinates binds for this account cannot be reached; try again")
            }
            WaitError::TimedOut => (code::UNAVAILABLE, "the directory did not answer in time"),
        };
        self.answer_unavailable(bind, code, text);
    }

    /// Answers with the verdict on an identical bind, which this process or another member forwarded.
    async fn answer_coalesced(&mut self, bind: &Bind, verdict: &Arc<Verdict>) {
        if verdict.code() == code::INVALID_CREDENTIALS {
            self.answer_locally(bind, verdict, BindDecision::Coalesced, PasswordCounter::default()).await;
        } else {
            self.become_anonymous();
            verdict.write_response(self.client.queue(), bind.message_id(), bind.asks_for_password_policy());
            self.count_bind(BindDecision::Coalesced, BindResult::Other);
        }
    }

    pub(super) fn answer_unavailable(&mut self, bind: &Bind, code: u32, text: &str) {
        self.become_anonymous();
        self.client.queue().extend_from_slice(&build::bind_response(bind.message_id(), code, text));
        self.count_bind(BindDecision::Unavailable, BindResult::Error);
    }

    fn refuse(&mut self, bind: &Bind, refusal: Refusal) {
        self.become_anonymous();
        let (code, text) = match refusal {
            Refusal::Unauthenticated => {
                (code::UNWILLING_TO_PERFORM, "unauthenticated bind (name without password) is not allowed")
            }
            Refusal::External => (
                code::AUTH_METHOD_NOT_SUPPORTED,
                "SASL EXTERNAL is not possible through this proxy: it would log the client in as the proxy",
            ),
        };
        self.client.queue().extend_from_slice(&build::bind_response(bind.message_id(), code, text));
        self.count_bind(BindDecision::LocalRefusal, BindResult::Other);
    }
}
