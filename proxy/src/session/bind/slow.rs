//! Waits for the answer to a bind that the directory is slow to answer.
//!
//! A bind that takes longer than `requestTimeoutSeconds` is *overdue*. That counts against its server, but does not end
//! the wait. A client that is disconnected may send its bind again, and the directory would count each copy as a
//! failure. Another client may never reconnect.

use std::future::pending;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use tokio::sync::oneshot;

use super::BindExchange;
use super::deadline::REVIEW_INTERVAL;
use crate::codec::bind::Bind;
use crate::codec::frame::Peek;
use crate::directory_server::connection::{ExchangeError, PendingBind};
use crate::metrics::{Operation, UpstreamResult};
use crate::refusal::Unanswered;
use crate::upstream::routing::Destination;
use bindproxy_core::failover::Standing;

pub(super) struct SlowBind {
    pending: PendingBind,
    sent_at: ProcessTick,
    /// When the bind was sent or last counted against its server, and that server's answer count at the time.
    counted: (ProcessTick, u64),
    timeouts: u32,
    /// Set once the bind is overdue. Completes if another client needs the bind's connection.
    must_close: Option<oneshot::Receiver<()>>,
}

pub(super) enum Waited {
    Answered(Vec<u8>, Peek),
    /// The connection is lost, and has been dropped.
    Lost,
    /// The proxy has closed the connection, although the directory may still count the bind.
    Closed,
    Pending(Outlook),
}

#[derive(Clone, Copy)]
pub(super) struct Outlook {
    pub(super) is_overdue: bool,
    /// True if the bind has timed out often enough to make its server suspect by itself.
    hangs: bool,
    pub(super) standing: Standing,
}

impl SlowBind {
    pub(super) fn new(pending: PendingBind, sent_at: ProcessTick, answers_before: u64) -> Self {
        Self { pending, sent_at, counted: (sent_at, answers_before), timeouts: 0, must_close: None }
    }

    pub(super) fn is_overdue(&self) -> bool {
        self.must_close.is_some()
    }
}

impl BindExchange<'_> {
    /// Waits a moment for the answer to `bind`, which is the client's bind or one that is sent before it.
    pub(super) async fn wait_for(&mut self, slow: &mut SlowBind, bind: &Bind) -> Waited {
        let Some(mut own) = self.session.link.own() else { return Waited::Lost };
        let must_close = async {
            match &mut slow.must_close {
                Some(must_close) => drop(must_close.await),
                None => pending().await,
            }
        };
        let answered = tokio::select! {
            biased;
            answered = own.bind_answer(&mut slow.pending, bind) => Some(answered),
            () = must_close => Some(Err(ExchangeError::Timeout(Duration::ZERO))),
            () = tokio::time::sleep(REVIEW_INTERVAL) => None,
        };
        match answered {
            // A server that `bindproxy reload --force` has removed may be compromised, so its answer is not used.
            _ if self.session.is_at_revoked_server() => {
                self.session.link.drop_and_forget_server();
                Waited::Lost
            }
            Some(Ok((message, peek))) => Waited::Answered(message, peek),
            Some(Err(ExchangeError::Timeout(_))) => self.close_overdue(),
            Some(Err(error)) => {
                self.lose_connection(&error);
                Waited::Lost
            }
            None => self.review(slow),
        }
    }

    /// Waits for the answer to a bind whose result matters only to the client.
    pub(super) async fn wait_while_client_does(
        &mut self,
        slow: &mut SlowBind,
        bind: &Bind,
    ) -> Result<(Vec<u8>, Peek), Unanswered> {
        loop {
            match self.wait_for(slow, bind).await {
                Waited::Answered(message, peek) => return Ok((message, peek)),
                Waited::Lost => return Err(Unanswered::ConnectionLost),
                Waited::Closed => return Err(Unanswered::TimedOut),
                Waited::Pending(outlook) if self.sends_client_away(outlook, false) => {
                    self.close_overdue();
                    return Err(Unanswered::TimedOut);
                }
                Waited::Pending(_) => {}
            }
        }
    }

    fn review(&mut self, slow: &mut SlowBind) -> Waited {
        let worker = self.session.worker.clone();
        let routing = &worker.pool.routing;
        let now = worker.now();
        let timeout = worker.with_settings(|settings| settings.request_timeout);
        let Some(mut own) = self.session.link.own() else { return Waited::Lost };
        // Each timeout counts, not only the first. Identical binds wait for this one, and Dovecot sends all its logins
        // on one connection, so there may be no other bind to show that the password backend hangs.
        let (counted_at, answers_before) = slow.counted;
        if now.since(counted_at) >= timeout {
            if self.has_client {
                routing.report_overdue_bind(&own, self.request, timeout, answers_before);
            }
            slow.counted = (now, own.target().state.answer_count());
            slow.timeouts += 1;
            slow.must_close.get_or_insert_with(|| own.target().state.capacity.overdue_binds.add());
            own.release_slot();
        }
        if now.since(slow.sent_at) >= worker.with_settings(|settings| settings.config.upstream_policy.bind_limit()) {
            return self.close_overdue();
        }
        let threshold = worker.with_settings(|settings| settings.config.upstream_policy.health_check.failure_threshold);
        let standing = routing.standing_of(&Destination::of(&own), self.request, slow.sent_at);
        Waited::Pending(Outlook { is_overdue: slow.is_overdue(), hangs: slow.timeouts >= threshold, standing })
    }

    /// Returns true if the client should wait no longer, and prepares for its next attempt in that case.
    pub(super) fn sends_client_away(&mut self, outlook: Outlook, may_be_typo: bool) -> bool {
        let worker = self.session.worker.clone();
        match outlook.standing {
            // Three slow rejections at once make a healthy server suspect. Each would count again at the standby.
            Standing::Suspect { accepts_slowly }
                if outlook.is_overdue && (outlook.hangs || accepts_slowly || !may_be_typo) =>
            {
                if let Some(own) = self.session.link.own() {
                    worker.pool.routing.report_sent_away(&own, self.request);
                }
                true
            }
            // A few new clients can mark a server down early in a short pause, so that alone disconnects no client.
            Standing::GivenUp if outlook.is_overdue => true,
            Standing::Chosen | Standing::Suspect { .. } | Standing::GivenUp => self.deadline.left(&worker).is_zero(),
        }
    }

    fn close_overdue(&mut self) -> Waited {
        self.count_at_server(UpstreamResult::Timeout);
        self.session.link.drop_and_forget_server();
        Waited::Closed
    }

    /// Drops a connection that has broken under a bind.
    #[cold]
    pub(super) fn lose_connection(&mut self, error: &ExchangeError) -> Unanswered {
        let worker = self.session.worker.clone();
        if let Some(own) = self.session.link.own() {
            worker.pool.routing.report_lost_bind(&own, self.request);
            tracing::debug!(upstream = %own.target().name, %error, "bind got no answer; it is not retried");
        }
        self.count_at_server(UpstreamResult::ConnectionLost);
        self.session.link.drop_and_forget_server();
        Unanswered::ConnectionLost
    }

    /// Counts the bind's result in the metrics of its server. A bind counts once, when its client stops waiting.
    pub(super) fn count_at_server(&self, result: UpstreamResult) {
        if let Some(attached) = self.session.link.attached().filter(|_| self.has_client) {
            attached.target().metrics.request(Operation::Bind, result);
        }
    }
}
