//! Decides when a session gives its upstream connection back, and what the client is told if it gets none or loses it.
//! A connection is attached when the first operation needs one, and given back to the pool when the session no longer
//! has a login, an operation or a paged search on it.

use std::task::Context;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::link::AttachError;
use super::sharing::Class;
use super::{Next, Session};
use crate::codec::frame::Peek;
use crate::metrics::{Operation, RequestResult, UpstreamResult};
use crate::refusal::{Closing, End, ErrorAnswer, Refusal};
use crate::upstream::attachment::Attachment;
use crate::upstream::pool::CheckoutError;
use crate::upstream::server::session_slots::HeldByClients;
use crate::worker::sessions::Phase;

const LOGIN_LOST: Next = Next::Disconnect(End::Closed(Closing::LoginLost));

impl Session {
    /// Returns whether an anonymous session should give its connection back before the next request. A firewall may
    /// have forgotten a connection that was idle for so long, and the request would be lost on it. The pool probes such
    /// a connection at its next checkout.
    pub(super) fn should_return_connection_for_probe(&self, now: ProcessTick) -> bool {
        self.link.login().is_anonymous()
            && self.link.attached().is_some_and(|attached| attached.is_due_for_probe(now))
            && !self.link.is_dedicated()
            && !self.is_answering()
            && !self.link.is_tied_to_connection()
    }

    /// Attaches a connection for the client's next request, or answers that request with an error.
    pub(super) async fn attach_for(&mut self, peek: &Peek, class: Class) -> Next {
        let request = &self.client.unread[..peek.total];
        let Err(error) = self.link.attach_for(&self.worker, &self.operations, request, peek, class).await else {
            return Next::Continue;
        };
        let (refusal, next) = match error {
            AttachError::Checkout(error) => {
                self.refuse_request(peek, error);
                return Next::Continue;
            }
            AttachError::Unattached(held) => return self.refuse_unattached(peek, held),
            AttachError::LoginLost => return LOGIN_LOST,
            AttachError::SharedConnectionsLost => (Refusal::ConnectionLost, LOGIN_LOST),
            AttachError::OldCookie => (Refusal::OldCookie, Next::Continue),
            AttachError::NoPagingPlace => (Refusal::NoPagingPlace, Next::Continue),
            // The request can only work after a new bind, which gives the client a connection of its own. An
            // application does not read that advice in the error, but it does bind again after a disconnection.
            AttachError::NeedsOwnConnection => {
                (Refusal::NeedsOwnConnection, Next::Disconnect(Closing::NeedsOwnConnection.into()))
            }
        };
        if matches!(refusal, Refusal::NoPagingPlace | Refusal::NeedsOwnConnection) {
            self.worker.shared.metrics.sharing.refused.inc();
        }
        self.refuse_request(peek, refusal);
        next
    }

    /// Ends the login, and gives back a connection that still has it.
    pub(super) fn become_anonymous(&mut self) {
        self.link.become_anonymous(&self.worker.pool, &self.operations);
    }

    /// Gives the connection back before a bind waits for another one, and returns the time limit for waiting. Otherwise
    /// the waiting binds could hold all connections of the pool, and the bind that they wait for would get none.
    pub(super) fn prepare_to_wait(&mut self) -> Duration {
        self.link.declare_server_state(&self.operations);
        // Keep a connection with an unfinished paged search. The pool would close it instead of reusing it, and the
        // client may ask for the next page after its bind.
        if !self.link.attached().is_some_and(Attachment::has_server_side_state) {
            self.become_anonymous();
        }
        self.worker.with_settings(|settings| settings.request_timeout)
    }

    /// Returns whether a session that is about to sleep should first give its connection back, or share it.
    pub(super) fn is_due_to_detach(&self, cx: &Context<'_>, phase: Phase) -> bool {
        let is_waited_for = |attached: &Attachment| attached.target().state.capacity.is_waited_for();
        phase == Phase::IdleAttached && self.link.attached().is_some_and(is_waited_for)
            || matches!(phase, Phase::Idle | Phase::IdleAttached)
                && self.link.could_share().is_some_and(|membership| membership.is_due_to_share(cx))
    }

    /// Refuses an operation of a bound client that could not keep its connection.
    fn refuse_unattached(&mut self, request: &Peek, held: HeldByClients) -> Next {
        self.worker.shared.metrics.pool_queue().timeouts.inc();
        let can_bind_again = self.worker.with_settings(|settings| settings.targets.has_room_again(&held));
        self.refuse_request(request, CheckoutError::from(held));
        if can_bind_again {
            // The proxy cannot restore the login without the password, so the client must bind again.
            return Next::Disconnect(Closing::RoomAgain.into());
        }
        Next::Continue
    }

    /// Handles the loss of the upstream connection, and answers all outstanding operations with an error.
    pub(super) fn lose_upstream(&mut self, detail: &str) -> Next {
        let mut end = None;
        if let Some(attached) = self.link.attached() {
            let is_cut_off = matches!(attached, Attachment::Shared(channel) if channel.is_cut_off());
            let refusal = if is_cut_off { Refusal::Backlog } else { Refusal::ConnectionLost };
            tracing::debug!(upstream = %attached.target().name, detail, "upstream connection lost");
            if !is_cut_off && !self.operations.is_empty() {
                attached.address().note_broken_connection(self.worker.now());
            }
            for operation in self.operations.take_all() {
                let kind = Operation::from_tag(operation.request);
                attached.target().metrics.request(kind, UpstreamResult::ConnectionLost);
                self.worker.shared.metrics.request(kind, RequestResult::Error);
                let answer = self.give_up(operation, refusal);
                // If a message was being streamed, it is incomplete, so the client could not read an answer after it.
                if !attached.is_mid_message() {
                    self.client.queue().extend_from_slice(&answer);
                }
            }
            end = match (is_cut_off, attached.is_mid_message()) {
                (true, true) => Some(Next::End(Closing::Backlog.into())),
                (true, false) => Some(Next::Disconnect(Closing::Backlog.into())),
                (false, true) => Some(Next::End(End::Explained(Closing::AnswerCutShort, detail.to_owned()))),
                (false, false) => None,
            };
        }
        let can_go_on = self.link.drop_lost_connection();
        end.unwrap_or(if can_go_on { Next::Continue } else { LOGIN_LOST })
    }

    /// Answers the client's next request with the reason for the missing connection, and removes it.
    fn refuse_request(&mut self, request: &Peek, error: impl Into<ErrorAnswer>) {
        self.answer_with_error(request, error);
        self.end_record();
        self.worker.shared.metrics.request(Operation::from_tag(request.op), RequestResult::Error);
        self.client.unread = self.client.unread.get(request.total..).unwrap_or_default().to_vec();
    }
}

impl From<CheckoutError> for ErrorAnswer {
    fn from(error: CheckoutError) -> Self {
        match error {
            CheckoutError::Busy => Refusal::AllInUse.into(),
            CheckoutError::Held(_) => Refusal::HeldByClients.telling(error.to_string()),
            CheckoutError::Unavailable => Refusal::NoServer.into(),
        }
    }
}
