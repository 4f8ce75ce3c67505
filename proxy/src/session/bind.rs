//! Serves one bind: answers it from the cache, takes it through the decision ([`super::decide`]), or forwards it.
//!
//! Three guarantees: the session is anonymous before the client gets an answer, a bind is sent to a directory at most
//! once, and the directory's verdict is recorded even if the client has disconnected.

use std::sync::Arc;

use bindproxy_core::stats::PasswordCounter;
use bindproxy_core::store::Verdict;
use rand::RngExt;

use super::bind_plan::BindPlan;
use super::forward_bind::Answer;
use super::state::Login;
use super::{Flow, Session};
use crate::codec::bind::Bind;
use crate::codec::op;
use crate::metrics::{BindDecision, BindResult};
use crate::refusal::{ErrorAnswer, Refusal};

impl Session {
    pub(super) async fn exchange_bind(&mut self, bind: Bind, plan: BindPlan) -> Flow {
        match plan {
            BindPlan::Answer { verdict, name: _, password } => {
                self.answer_locally(&bind, &verdict, BindDecision::CacheRejected, password).await;
            }
            BindPlan::Decide(attempt, step) => self.decide(&bind, attempt, *step).await,
            BindPlan::Forward => match Box::pin(self.ask_directory(&bind)).await {
                Ok(answer) => Box::pin(self.pass_answer(&bind, answer)).await,
                Err(error) => self.answer_unavailable(&bind, error),
            },
            BindPlan::ForwardOpaque(layer) => self.pass_opaque(&bind, layer).await,
            BindPlan::Refuse(refusal) => self.refuse(&bind, refusal),
        }
        self.counted_at = None;
        Flow::Continue
    }

    /// Sends the bind, and gives the session the login that follows from the answer.
    pub(super) async fn ask_directory(&mut self, bind: &Bind) -> Result<Answer, ErrorAnswer> {
        self.note_bind_for_searches();
        let answer = self.send_bind(bind).await?;
        self.login = Login::after(bind, answer.verdict.as_ref());
        self.record_bind(bind, &answer);
        self.log_answer(bind, &answer);
        Ok(answer)
    }

    /// Gives the client the directory's answer.
    pub(super) async fn pass_answer(&mut self, bind: &Bind, answer: Answer) {
        let membership =
            matches!(self.login, Login::Bound(_)).then(|| self.worker.groups.admit(bind, answer.serial)).flatten();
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

    pub(super) fn answer_unavailable(&mut self, bind: &Bind, error: impl Into<ErrorAnswer>) {
        self.answer_with_error(bind, error);
        self.count_bind(BindDecision::Unavailable, BindResult::Error);
    }

    fn refuse(&mut self, bind: &Bind, refusal: Refusal) {
        self.answer_with_error(bind, refusal);
        self.count_bind(BindDecision::LocalRefusal, BindResult::Other);
    }

    fn answer_with_error(&mut self, bind: &Bind, error: impl Into<ErrorAnswer>) {
        self.become_anonymous();
        let answer = self.error_for(bind.message_id(), op::BIND_REQUEST, error);
        self.client.queue().extend_from_slice(&answer);
    }
}
