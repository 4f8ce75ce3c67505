//! Moves a session with a connection of its own away from a server that is down, degraded or removed, or back to a
//! better server.
//!
//! An anonymous session just gives its connection back, and gets another with its next request. A logged-in one can
//! only be disconnected, because the proxy keeps no password with which to log in elsewhere.

use bindproxy_core::time::ProcessTick;

use super::link::Login;
use super::{Next, Session};
use crate::metrics::UpstreamResult;
use crate::refusal::{Closing, Unanswered};
use crate::upstream::attachment::Attachment;
use crate::worker::sessions::Phase;
use bindproxy_core::failover::Advice;

impl Session {
    pub(super) async fn follow_server(&mut self) -> Next {
        if self.is_at_revoked_server() {
            return self.give_up(UpstreamResult::ConnectionLost, Closing::ServerRemoved.into());
        }
        if let Some(since) = self.operations.waiting_since().or(self.link.is_mid_message().then_some(ProcessTick(0)))
            && self.waits_in_vain(since)
        {
            return self.give_up(UpstreamResult::Timeout, Unanswered::TimedOut.into());
        }
        self.client.is_leaving_server = self.is_finishing_at_removed_server();
        if self.client.is_leaving_server {
            return Next::Continue;
        }
        if !self.test_connection().await {
            return self.lose_upstream("the directory server does not answer on an open connection");
        }
        let can_move = self.link.can_move();
        match self.advice() {
            Advice::CutOff => return self.lose_upstream("the directory server does not respond"),
            Advice::Leave => {}
            Advice::Stay if can_move && self.link.has_own_connection() && self.has_better_server() => {}
            Advice::Stay if self.is_due_to_fail_back(self.worker.now()) && !can_move => {
                return Next::Disconnect(Closing::FailBack.into());
            }
            Advice::Stay => return Next::Continue,
        }
        if matches!(self.phase(), Phase::Working | Phase::Stalled) {
            self.client.is_leaving_server = true;
            return Next::Continue;
        }
        if !can_move {
            return Next::Disconnect(self.reason_for_leaving().into());
        }
        self.link.detach_and_forget_server(&self.worker.pool, &self.operations);
        Next::Continue
    }

    /// Returns true if `bindproxy reload --force` has removed the session's server, which must get no further request.
    #[inline]
    pub(super) fn is_at_revoked_server(&self) -> bool {
        self.worker.pool.routing.is_revoked(|| self.link.attached()?.route())
    }

    /// Returns true while a paged search or a transaction keeps the session at a server that was removed.
    pub(super) fn is_finishing_at_removed_server(&self) -> bool {
        let Some(Attachment::Own(own, _)) = self.link.attached() else { return false };
        let Some(route) = own.route() else { return false };
        let mut open = self.link.paged_searches().chain(self.transactions.progress());
        open.any(|work| route.lets_finish(work, self.worker.now()))
    }

    /// Lets the pool test a failing server on this connection, if the session is idle. Returns false if the connection
    /// is lost.
    ///
    /// A server at its limit of connections fails every health check, but still serves the clients that it has. Without
    /// a test on an open connection, those clients would all be disconnected from a server that works for them.
    async fn test_connection(&mut self) -> bool {
        let is_idle =
            matches!(self.link.login(), Login::Bound(_)) && matches!(self.phase(), Phase::Idle | Phase::IdleAttached);
        let is_clean =
            |attached: &Attachment| !attached.expects_strays() && !attached.is_sending() && attached.held_len() == 0;
        if !is_idle || !self.link.attached().is_some_and(is_clean) || self.large_request.is_some() {
            return true;
        }
        match self.link.own() {
            Some(own) => own.test_failing_server_if_due(&self.worker.pool.routing).await,
            None => true,
        }
    }

    pub(super) fn reason_for_leaving(&self) -> Closing {
        match self.link.attached() {
            Some(Attachment::Own(own, _)) if own.is_retired() => Closing::ServerRemoved,
            Some(Attachment::Own(..) | Attachment::Shared(_)) | None => Closing::ServerOutOfUse,
        }
    }

    /// Returns whether the session should leave its server. For a shared connection, the group of sessions that share
    /// it decides.
    pub(super) fn advice(&self) -> Advice {
        match self.link.attached() {
            Some(Attachment::Own(own, _)) => self.worker.pool.routing.advice(own),
            Some(Attachment::Shared(_)) | None => Advice::Stay,
        }
    }
}
