//! Sends one bind to the directory, at most once.

use std::pin::pin;

use bindproxy_core::store::Verdict;

use super::BindExchange;
use super::answer::Answer;
use super::deadline::{SLOW_AFTER, within};
use super::slow::SlowBind;
use crate::clock::Precise;
use crate::codec::bind::Bind;
use crate::codec::frame::Peek;
use crate::codec::{code, edit};
use crate::directory_server::connection::{ExchangeError, PolicyControl};
use crate::metrics::{Operation, UpstreamResult};
use crate::refusal::Unanswered;
use crate::upstream::pool::{CheckoutError, Need};
use crate::upstream::routing::bind_report::AnsweredBind;
use crate::upstream::shared::queue::Serial;

/// The facts about a sent bind that are needed to interpret its answer.
#[derive(Clone, Copy)]
pub(super) struct Forwarded {
    serial: Serial,
    adds_password_policy: bool,
    policy: PolicyControl,
    started: Precise,
}

pub(super) enum Sent {
    Answered(Vec<u8>, Peek),
    Slow(Box<SlowBind>),
}

/// A bind of the decision flow that has been sent, and has no answer yet.
pub(super) struct UnansweredBind {
    pub(super) forwarded: Forwarded,
    pub(super) slow: Box<SlowBind>,
}

impl BindExchange<'_> {
    /// Sends a bind whose result matters only to its client, and returns the answer.
    pub(super) async fn ask_directory(&mut self) -> Result<Answer, Unanswered> {
        let (forwarded, sent) = self.send().await?;
        match sent {
            Sent::Answered(message, peek) => self.receive(forwarded, message, &peek, false),
            Sent::Slow(mut slow) => {
                let (message, peek) = Box::pin(self.wait_while_client_does(&mut slow, self.request)).await?;
                self.receive(forwarded, message, &peek, slow.is_overdue())
            }
        }
    }

    /// Sends the bind to a directory, at most once.
    pub(super) async fn send(&mut self) -> Result<(Forwarded, Sent), Unanswered> {
        let bind = self.request;
        let worker = self.session.worker.clone();
        let serial = worker.groups.next_serial();
        self.attach_for_sending().await?;
        // A bind between two steps of a SASL login would end that login.
        if self.session.link.would_pass_for_first_bind() && !self.continues_login() {
            Box::pin(self.send_first_bind()).await?;
        }
        let addressed = self.session.bind_with_client_address(bind);
        let bind = addressed.as_ref().unwrap_or(bind);
        let target = self.session.link.attached().ok_or(CheckoutError::Unavailable)?.target();
        let adds = worker.with_settings(|settings| settings.targets.adds_password_policy(target));
        let policy = if adds && bind.lacks_password_policy() { PolicyControl::Added } else { PolicyControl::AsSent };
        let started = worker.shared.clock.precise();
        let sent = self.write(bind, policy, started).await?;
        Ok((Forwarded { serial, adds_password_policy: adds, policy, started }, sent))
    }

    /// Attaches a connection to a server that may still get binds.
    pub(super) async fn attach_for_sending(&mut self) -> Result<(), Unanswered> {
        self.attach(Need::SimpleBind).await?;
        if self.session.is_at_revoked_server() {
            self.session.link.drop_and_forget_server();
            return Err(Unanswered::ConnectionLost);
        }
        self.session.record_upstream();
        Ok(())
    }

    /// Writes a bind to the session's connection, and returns its answer unless that is slow.
    pub(super) async fn write(
        &mut self,
        bind: &Bind,
        policy: PolicyControl,
        started: Precise,
    ) -> Result<Sent, Unanswered> {
        let timeout = self.session.worker.with_settings(|settings| settings.request_timeout);
        let mut own = self.session.link.own().ok_or(CheckoutError::Unavailable)?;
        let answers_before = own.target().state.answer_count();
        let written = within(|| timeout, pin!(own.send_bind(bind, policy))).await;
        let mut pending = match written.unwrap_or(Err(ExchangeError::Timeout(timeout))) {
            Ok(pending) => pending,
            Err(error) => return Err(self.lose_connection(&error)),
        };
        match tokio::time::timeout(SLOW_AFTER, own.bind_answer(&mut pending, bind)).await {
            Ok(Ok((message, peek))) => Ok(Sent::Answered(message, peek)),
            Ok(Err(error)) => Err(self.lose_connection(&error)),
            Err(_) => {
                let sent_at = self.session.worker.shared.clock.tick_of(started);
                Ok(Sent::Slow(Box::new(SlowBind::new(pending, sent_at, answers_before))))
            }
        }
    }

    /// Interprets the directory's answer, and reports it to the health of its server.
    pub(super) fn receive(
        &mut self,
        Forwarded { serial, adds_password_policy, policy, started }: Forwarded,
        message: Vec<u8>,
        peek: &Peek,
        is_late: bool,
    ) -> Result<Answer, Unanswered> {
        let bind = self.request;
        let worker = &self.session.worker;
        let routing = &worker.pool.routing;
        let own = self.session.link.own().ok_or(Unanswered::ConnectionLost)?;
        let verdict = Verdict::from_response(&message, peek).ok();
        let code = verdict.as_ref().map(Verdict::code);
        // An answer that comes after the client was sent away must not bring the server back into use.
        if self.has_client {
            if !is_late || routing.report_late_answer(&own, code) {
                let answered = AnsweredBind { bind, verdict: verdict.as_ref(), adds_password_policy };
                routing.report_bind(&own, &answered, |verdict| worker.shared.gate.cache().has_rule_for(verdict));
            }
            let taken = started.elapsed();
            let metrics = &own.target().metrics;
            metrics.duration(Operation::Bind, taken);
            metrics.request(Operation::Bind, code.map_or(UpstreamResult::Other, UpstreamResult::from_code));
            worker.shared.metrics.request_forwarded(Operation::Bind, taken);
        } else {
            routing.report_answer_without_client(&own, bind);
        }
        let refused_at = (code != Some(code::SUCCESS)).then(|| (own.target().clone(), own.address().clone()));
        let stripped = match policy {
            PolicyControl::Added => edit::strip_password_policy_response(&message, peek).ok(),
            PolicyControl::AsSent => None,
        };
        let upstream = own.target().name.clone();
        let message = stripped.unwrap_or(message);
        let has_policy_control = verdict.as_ref().is_some_and(Verdict::has_password_policy_control);
        Ok(Answer { message, verdict, upstream, refused_at, has_policy_control, serial })
    }
}
