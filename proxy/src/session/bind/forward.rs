//! Sends one bind to the directory, at most once.

use bindproxy_core::store::Verdict;

use super::BindExchange;
use super::answer::{Account, Answer};
use crate::codec::{code, edit};
use crate::directory_server::connection::{ExchangeError, PolicyControl};
use crate::metrics::{Operation, UpstreamResult};
use crate::refusal::Unanswered;
use crate::upstream::pool::{CheckoutError, Need};
use crate::upstream::routing::bind_report::ForwardedBind;

impl BindExchange<'_> {
    /// Sends the bind to a directory, at most once, and returns the answer.
    pub(super) async fn send(&mut self) -> Result<Answer, Unanswered> {
        let bind = self.request;
        let worker = self.session.worker.clone();
        let serial = worker.groups.next_serial();
        // Boxed, because these rare steps would enlarge the future of every login.
        let canary = if worker.pool.routing.has_server_that_looks_empty() {
            Box::pin(self.session.link.attach_for_canary_login(&worker.pool, &self.session.operations, bind)).await
        } else {
            None
        };
        if canary.is_none() {
            self.attach(Need::SimpleBind).await?;
        }
        if self.session.is_at_revoked_server() {
            self.session.link.drop_and_forget_server();
            return Err(Unanswered::ConnectionLost);
        }
        self.session.record_upstream();
        if self.session.link.would_pass_for_first_bind() {
            Box::pin(self.send_first_bind()).await?;
        }
        let addressed = self.session.bind_with_client_address(bind);
        let Some(mut attached) = self.session.link.own() else {
            return Err(CheckoutError::Unavailable.into());
        };
        let bind = addressed.as_ref().unwrap_or(bind);
        let (adds, timeout) = worker.with_settings(|settings| {
            (settings.targets.adds_password_policy(attached.target()), settings.request_timeout)
        });
        let policy = if adds && bind.lacks_password_policy() { PolicyControl::Added } else { PolicyControl::AsSent };
        let (started, answers_before) = (worker.shared.clock.precise(), attached.target().state.answer_count());
        let exchanged = attached.bind(bind, policy, timeout).await;
        let verdict =
            exchanged.as_ref().ok().and_then(|(message, answer)| Verdict::from_response(message, answer).ok());
        let result = exchanged.as_ref().map(|_| verdict.as_ref());
        let outcome = ForwardedBind { bind, result, answers_before, adds_password_policy: adds };
        let has_rule = |verdict: &Verdict| worker.shared.gate.cache().has_rule_for(verdict);
        worker.pool.routing.report_bind(&attached, &outcome, has_rule);
        let metrics = &attached.target().metrics;
        match exchanged {
            Ok((message, answer)) => {
                let taken = started.elapsed();
                metrics.duration(Operation::Bind, taken);
                worker.shared.metrics.request_forwarded(Operation::Bind, taken);
                metrics.request(Operation::Bind, upstream_result(verdict.as_ref()));
                let code = verdict.as_ref().map(Verdict::code);
                let refused_at =
                    (code != Some(code::SUCCESS)).then(|| (attached.target().clone(), attached.address().clone()));
                let stripped = match policy {
                    PolicyControl::Added => edit::strip_password_policy_response(&message, &answer).ok(),
                    PolicyControl::AsSent => None,
                };
                let upstream = attached.target().name.clone();
                let may_lack_account = code == Some(code::INVALID_CREDENTIALS)
                    && (adds || bind.asks_for_password_policy())
                    && attached.address().health().may_be_partial_copy();
                let message = stripped.unwrap_or(message);
                let has_policy_control = verdict.as_ref().is_some_and(Verdict::has_password_policy_control);
                let account = Account::Assumed;
                let answer = Answer { message, verdict, upstream, refused_at, account, has_policy_control, serial };
                if canary.is_some() || may_lack_account {
                    return Box::pin(self.examine(answer, canary)).await;
                }
                Ok(answer)
            }
            Err(error) => {
                let (result, cause) = failure_of(&error);
                metrics.request(Operation::Bind, result);
                tracing::debug!(upstream = %attached.target().name, %error, "bind got no answer; it is not retried");
                self.session.link.drop_and_forget_server();
                Err(cause)
            }
        }
    }

    async fn send_first_bind(&mut self) -> Result<(), Unanswered> {
        let worker = self.session.worker.clone();
        let timeout = worker.with_settings(|settings| settings.request_timeout);
        let answers_before = self.session.link.attached().map_or(0, |it| it.target().state.answer_count());
        let Err(error) = self.session.link.send_first_bind(timeout).await else { return Ok(()) };
        // Unless the failure is reported, clients would stay at a server that stalls every bind.
        if let Some(attached) = self.session.link.own() {
            let outcome =
                ForwardedBind { bind: self.request, result: Err(&error), answers_before, adds_password_policy: false };
            worker.pool.routing.report_bind(&attached, &outcome, |_| false);
            attached.target().metrics.request(Operation::Bind, failure_of(&error).0);
        }
        self.session.link.drop_and_forget_server();
        Err(failure_of(&error).1)
    }
}

fn failure_of(error: &ExchangeError) -> (UpstreamResult, Unanswered) {
    match error {
        ExchangeError::Timeout(_) => (UpstreamResult::Timeout, Unanswered::TimedOut),
        ExchangeError::Lost(_) | ExchangeError::Disconnected | ExchangeError::Garbage(_) => {
            (UpstreamResult::ConnectionLost, Unanswered::ConnectionLost)
        }
    }
}

fn upstream_result(verdict: Option<&Verdict>) -> UpstreamResult {
    verdict.map_or(UpstreamResult::Other, |verdict| UpstreamResult::from_code(verdict.code()))
}
