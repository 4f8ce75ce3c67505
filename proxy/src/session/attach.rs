//! Decides when a session gives its upstream connection back, and what happens if it gets none or loses it.
//! A connection is attached when the first operation needs one, and given back to the pool when the session no longer
//! has a login, an operation or a paged search on it.

use std::task::Context;

use bindproxy_core::time::ProcessTick;

use super::link::AttachError;
use super::sharing::Class;
use super::{Next, Session};
use crate::codec::frame::Peek;
use crate::directory_server::endpoint::session_slots::HeldByClients;
use crate::metrics::{Operation, RequestResult, UpstreamResult};
use crate::refusal::{Closing, End, Unanswered};
use crate::upstream::attachment::Attachment;
use crate::upstream::pool::CheckoutError;
use crate::worker::sessions::Phase;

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

    /// Attaches a connection for the client's next request, or disconnects the client.
    pub(super) async fn attach_for(&mut self, peek: &Peek, class: Class) -> Next {
        let request = &self.client.unread[..peek.total];
        let Err(error) = self.link.attach_for(&self.worker, &self.operations, request, peek, class).await else {
            return Next::Continue;
        };
        let metrics = &self.worker.shared.metrics;
        metrics.request(Operation::from_tag(peek.op), RequestResult::Error);
        if matches!(error, AttachError::NoPagingPlace | AttachError::NeedsOwnConnection) {
            metrics.sharing.refused.inc();
        }
        Next::Disconnect(match error {
            AttachError::Checkout(error) => Unanswered::from(error).into(),
            AttachError::Unattached(held) => self.end_of_unattached(&held),
            AttachError::LoginLost => Unanswered::ConnectionLost.into(),
            AttachError::NoPagingPlace => Closing::NoPagingPlace.into(),
            AttachError::NeedsOwnConnection => Closing::NeedsOwnConnection.into(),
            AttachError::OldCookie => Closing::OldCookie.into(),
        })
    }

    /// Ends the login, and returns a connection that is still bound with it to the pool.
    pub(super) fn become_anonymous(&mut self) {
        self.link.become_anonymous(&self.worker.pool, &self.operations);
    }

    /// Gives the connection back before a bind waits for another bind. Otherwise the waiting binds could hold all
    /// connections of the pool, and the bind that they wait for would get none.
    pub(super) fn prepare_to_wait(&mut self) {
        self.link.declare_server_state(&self.operations);
        // Keep a connection with an unfinished paged search. The pool would close it instead of reusing it, and the
        // client may ask for the next page after its bind.
        if !self.link.attached().is_some_and(Attachment::has_server_side_state) {
            self.become_anonymous();
        }
    }

    /// Returns whether a session that is about to sleep should first give its connection back, or share it.
    pub(super) fn is_due_to_detach(&self, cx: &Context<'_>, phase: Phase) -> bool {
        let is_waited_for = |attached: &Attachment| attached.target().state.capacity.is_waited_for();
        phase == Phase::IdleAttached && self.link.attached().is_some_and(is_waited_for)
            || matches!(phase, Phase::Idle | Phase::IdleAttached)
                && self.link.could_share().is_some_and(|membership| membership.is_due_to_share(cx))
    }

    /// Returns how the session ends for a bound client that could not keep its upstream connection. The proxy cannot
    /// restore the login without the password, so the client must bind again.
    fn end_of_unattached(&self, held: &HeldByClients) -> End {
        self.worker.shared.metrics.pool_queue().timeouts.inc();
        if self.worker.with_settings(|settings| settings.targets.has_room_again(held)) {
            Closing::RoomAgain.into()
        } else {
            Unanswered::HeldByClients.into()
        }
    }

    /// Handles the loss of the upstream connection. Only a session without an outstanding request can go on.
    pub(super) fn lose_upstream(&mut self, detail: &str) -> Next {
        if let Some(attached) = self.link.attached() {
            tracing::debug!(upstream = %attached.target().name, detail, "upstream connection lost");
            if matches!(attached, Attachment::Shared(channel) if channel.is_cut_off()) {
                return self.give_up(UpstreamResult::ConnectionLost, Closing::Backlog.into());
            }
            if self.is_answering() {
                attached.address().note_broken_connection(self.worker.now());
                let end = if attached.is_mid_message() {
                    End::Explained(Closing::AnswerCutShort, detail.to_owned())
                } else {
                    Unanswered::ConnectionLost.into()
                };
                let next = self.give_up(UpstreamResult::ConnectionLost, end);
                self.link.drop_connection();
                return next;
            }
        }
        if self.link.drop_lost_connection() { Next::Continue } else { Next::Disconnect(Closing::LoginLost.into()) }
    }
}

impl From<CheckoutError> for Unanswered {
    fn from(error: CheckoutError) -> Self {
        match error {
            CheckoutError::Busy => Self::AllInUse,
            CheckoutError::Held(_) => Self::HeldByClients,
            CheckoutError::Unavailable => Self::NoServer,
        }
    }
}
