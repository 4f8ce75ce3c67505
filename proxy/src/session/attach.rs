//! The upstream connection of a session. It is attached when the first operation needs one, and given back to the pool
//! when the session no longer has a login, an operation or a paged search on it.

use std::task::Context;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::link::Login;
use super::link::paging::Paging;
use super::sharing::{Class, is_harmless, is_listing};
use super::{Next, Session};
use crate::codec::frame::Peek;
use crate::codec::{extended, oid};
use crate::metrics::{Operation, OwnReason, RequestResult, UpstreamResult};
use crate::refusal::{Closing, End, ErrorAnswer, Refusal};
use crate::upstream::attachment::Attachment;
use crate::upstream::connection::ServerState;
use crate::upstream::pool::{CheckoutError, Need};
use crate::upstream::server::TargetState;
use crate::upstream::server::session_slots::HeldByClients;
use crate::upstream::shared::membership::Membership;
use crate::worker::sessions::Phase;

const LOGIN_LOST: Next = Next::Disconnect(End::Closed(Closing::LoginLost));

impl Session {
    /// Prepares the attached connection for a request. Returns false if there is none that fits, and the session must
    /// call [`Self::attach_for`] first.
    pub(super) fn is_attached_for(&mut self, request: &[u8], peek: &Peek, class: Class) -> bool {
        if matches!(&self.attached, Some(Attachment::Shared(channel)) if channel.is_anonymous())
            && !(class == Class::Shared && self.shares_anonymously(request, peek))
        {
            return false;
        }
        match (&mut self.attached, class) {
            (None, _) | (Some(Attachment::Shared(_)), Class::Own(_)) => false,
            (Some(Attachment::Own(..)), Class::Shared | Class::Paged) => true,
            (Some(own @ Attachment::Own(..)), Class::Own(reason)) => {
                if own.make_unshareable() {
                    self.worker.shared.metrics.sharing.own_connection(reason);
                }
                true
            }
            (Some(Attachment::Shared(channel)), Class::Shared) => channel.choose_connection(),
            (Some(Attachment::Shared(channel)), Class::Paged) => {
                channel.has_paging_place() && self.paging.allows(request, peek) && channel.choose_connection()
            }
        }
    }

    /// Returns whether an anonymous session should give its connection back before the next request. A firewall may
    /// have forgotten a connection that was idle for so long, and the request would be lost on it. The pool probes such
    /// a connection at its next checkout.
    pub(super) fn should_return_connection_for_probe(&self, now: ProcessTick) -> bool {
        self.login == Login::Anonymous
            && self.attached.as_ref().is_some_and(|attached| attached.is_due_for_probe(now))
            && self.dedicated.is_none()
            && !self.is_answering()
            && !self.is_tied_to_connection()
    }

    /// Returns whether an anonymous session sends this request of class [`Class::Shared`] on a shared connection.
    ///
    /// If two clients list the whole directory on one connection, both get their entries at the pace of the slower
    /// reader. So a search that may have a large answer is shared only while connections are short.
    fn shares_anonymously(&self, request: &[u8], peek: &Peek) -> bool {
        !self.has_written
            && is_harmless(request, peek)
            && !(is_listing(request, peek) && self.worker.groups.shares_only_lookups())
    }

    /// Attaches a connection for the client's next request, or answers that request with an error. Only an anonymous
    /// session gets one from the pool, because the operations of any other would run as anonymous on it.
    pub(super) async fn attach_for(&mut self, request: &Peek, class: Class) -> Next {
        let error = match &self.login {
            Login::Anonymous => match self.attach_anonymous(request, class).await {
                Ok(attached) => {
                    self.attached = Some(attached);
                    return Next::Continue;
                }
                Err(error) => error,
            },
            Login::Bound(_) => return self.attach_in_group(request, class).await,
            Login::Unattached(held) => return self.refuse_unattached(request, held.clone()),
            Login::Restricted(_) | Login::SaslUnderWay | Login::Opaque | Login::OpaqueMaybeWrapped => {
                CheckoutError::Unavailable
            }
        };
        self.refuse_request(request, error);
        Next::Continue
    }

    async fn attach_anonymous(&mut self, request: &Peek, class: Class) -> Result<Attachment, CheckoutError> {
        self.detach();
        let last = self.last_server.clone();
        if let Some(dedicated) = self.take_dedicated(Need::Anonymous).await? {
            return Ok(dedicated);
        }
        let worker = self.worker.clone();
        let mut attached = self.borrow_anonymous(request, class, last.as_deref()).await?;
        if let Attachment::Own(own, _) = &mut attached
            && !worker.pool.is_ready_for(own, request.message_id).await
        {
            drop(attached);
            let unused = Box::pin(worker.pool.checkout(Need::Unused, last.as_deref())).await?;
            return Ok(Attachment::Own(unused, Some(worker.groups.anonymous_membership())));
        }
        Ok(attached)
    }

    async fn borrow_anonymous(
        &mut self,
        request: &Peek,
        class: Class,
        last: Option<&TargetState>,
    ) -> Result<Attachment, CheckoutError> {
        let worker = self.worker.clone();
        match class {
            Class::Shared if self.shares_anonymously(&self.client.unread[..request.total], request) => {
                return worker.groups.attach_anonymous(last).await;
            }
            // Only one client at a time can page on a shared connection. Anybody could take that place without an
            // account and keep the others waiting, so an anonymous client pages on a connection of its own.
            Class::Paged => worker.shared.metrics.sharing.own_connection(OwnReason::Paging),
            Class::Shared | Class::Own(_) => {}
        }
        let extended = extended::parse_request(&self.client.unread[..request.total], request);
        // Active Directory accepts its fast bind mode only on a connection that has had no successful bind.
        let need = if extended.is_ok_and(|it| it.oid == oid::FAST_BIND) { Need::Unused } else { Need::Anonymous };
        Ok(Attachment::Own(worker.pool.checkout(need, last).await?, Some(worker.groups.anonymous_membership())))
    }

    /// Finds a connection for a logged-in session among those of its group.
    async fn attach_in_group(&mut self, request: &Peek, class: Class) -> Next {
        let Some(Attachment::Shared(channel)) = &mut self.attached else { return LOGIN_LOST };
        let metrics = &self.worker.shared.metrics.sharing;
        if !channel.has_paging_place() {
            self.paging = Paging::default();
        }
        let (refusal, next) = match class {
            _ if !channel.has_connection() => (Refusal::ConnectionLost, LOGIN_LOST),
            Class::Shared => return Next::Continue,
            Class::Paged if !self.paging.allows(&self.client.unread[..request.total], request) => {
                (Refusal::OldCookie, Next::Continue)
            }
            Class::Paged => {
                if channel.take_paging_place().await || !channel.has_connection() {
                    return Next::Continue;
                }
                (Refusal::NoPagingPlace, Next::Continue)
            }
            Class::Own(reason) => {
                if let Some(own) = channel.claim().await {
                    metrics.own_connection(reason);
                    self.attached = Some(Attachment::Own(own, None));
                    return Next::Continue;
                }
                // The request can only work after a new bind, which gives the client a connection of its own. An
                // application does not read that advice in the error, but it does bind again after a disconnection.
                (Refusal::NeedsOwnConnection, Next::Disconnect(Closing::NeedsOwnConnection.into()))
            }
        };
        if matches!(refusal, Refusal::NoPagingPlace | Refusal::NeedsOwnConnection) {
            metrics.refused.inc();
        }
        self.refuse_request(request, refusal);
        next
    }

    /// Records the result of a paged search.
    pub(super) fn note_page(&mut self, result: &[u8], peek: &Peek, now: ProcessTick) {
        self.paging.answer(result, peek);
        if let Some(Attachment::Shared(channel)) = &self.attached {
            channel.note_page(self.paging.endings(), now);
        }
    }

    /// Lets the next client page, if this one has finished.
    pub(super) fn free_paging_place(&self) {
        if let Some(Attachment::Shared(channel)) = &self.attached
            && !self.paging.is_open()
        {
            channel.free_paging_place();
        }
    }

    /// Returns the session's membership in its group, if it could give up its own connection and use the shared ones.
    pub(super) fn could_share(&self) -> Option<&Membership> {
        self.attached.as_ref()?.could_share().filter(|_| !self.paging.is_open())
    }

    /// Returns whether the session's next request may depend on state that the directory keeps on the present
    /// connection, such as the cookie of a paged search.
    pub(super) fn is_tied_to_connection(&self) -> bool {
        self.paging.is_open() || self.attached.as_ref().is_some_and(Attachment::has_server_side_state)
    }

    /// Makes the session anonymous, which every bind does first (RFC 4513 section 4). A connection that still has the
    /// old login is given back before the client gets an answer.
    pub(super) fn become_anonymous(&mut self) {
        self.login = Login::Anonymous;
        if self.attached.as_ref().is_some_and(|attached| !attached.is_anonymous()) {
            self.detach();
        }
    }

    /// Gives the connection back before a bind waits for another one, and returns the time limit for waiting. Otherwise
    /// the waiting binds could hold all connections of the pool, and the bind that they wait for would get none.
    pub(super) fn prepare_to_wait(&mut self) -> Duration {
        self.declare_server_state();
        // Keep a connection with an unfinished paged search. The pool would close it instead of reusing it, and the
        // client may ask for the next page after its bind.
        if !self.attached.as_ref().is_some_and(Attachment::has_server_side_state) {
            self.become_anonymous();
        }
        self.worker.with_settings(|settings| settings.request_timeout)
    }

    /// Makes this session one of the last that are asked to share a connection.
    pub(super) fn share_last(&mut self) {
        self.shares_last = true;
        if let Some(attached) = &self.attached {
            attached.share_last();
        }
    }

    /// Tells the connection whether the session has left state at the server: an unfinished paged search or an
    /// unanswered request. Call it before a bind or another session uses the connection.
    pub(super) fn declare_server_state(&mut self) {
        let is_clean = std::mem::take(&mut self.paging).is_finished() && self.operations.is_empty();
        if let Some(attached) = &mut self.attached {
            attached.declare(if is_clean { ServerState::None } else { ServerState::Lasting });
        }
    }

    /// Returns whether a session that is about to sleep should call [`Self::detach_or_share`] first.
    pub(super) fn is_due_to_detach(&self, cx: &Context<'_>, phase: Phase) -> bool {
        let is_waited_for = |attached: &Attachment| attached.target().state.capacity.is_waited_for();
        phase == Phase::IdleAttached && self.attached.as_ref().is_some_and(is_waited_for)
            || matches!(phase, Phase::Idle | Phase::IdleAttached)
                && self.could_share().is_some_and(|membership| membership.is_due_to_share(cx))
    }

    /// Gives up the connection of an idle session, which keeps its identity.
    pub(super) fn detach_or_share(&mut self) {
        if self.login == Login::Anonymous {
            self.detach();
        } else {
            self.declare_server_state();
            self.attached = self.attached.take().map(Attachment::into_shared);
        }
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

    /// Gives the upstream connection back. The pool closes it if the next session could notice traces of this one.
    pub(super) fn detach(&mut self) {
        self.declare_server_state();
        let Some(mut attached) = self.attached.take() else { return };
        if !self.operations.is_empty() {
            attached.taint();
        }
        self.last_server = Some(attached.target().state.clone());
        match (attached, &mut self.dedicated) {
            (Attachment::Own(own, _), Some(dedicated)) => dedicated.park(own),
            (Attachment::Own(own, _), None) => self.worker.pool.give_back(*own),
            (Attachment::Shared(channel), _) => drop(channel),
        }
    }

    /// Handles the loss of the upstream connection, and answers all outstanding operations with an error.
    ///
    /// A session that was bound must end, unless its group has another connection: the proxy keeps no password, so it
    /// cannot restore the login, and the next operation would run as anonymous. An anonymous session goes on, except
    /// between two pages of a search. Its cookie is unknown on any other connection, and 389 DS would then answer as if
    /// the search were not paged.
    pub(super) fn lose_upstream(&mut self, detail: &str) -> Next {
        let was_paging = std::mem::take(&mut self.paging).is_open();
        self.last_server = None;
        if let Some(attached) = self.attached.take() {
            let is_cut_off = matches!(&attached, Attachment::Shared(channel) if channel.is_cut_off());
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
            match (is_cut_off, attached.is_mid_message()) {
                (true, true) => return Next::End(Closing::Backlog.into()),
                (true, false) => return Next::Disconnect(Closing::Backlog.into()),
                (false, true) => return Next::End(End::Explained(Closing::AnswerCutShort, detail.to_owned())),
                (false, false) => {}
            }
            if let Attachment::Shared(mut channel) = attached
                && channel.has_connection()
            {
                channel.start_over();
                self.attached = Some(Attachment::Shared(channel));
                return Next::Continue;
            }
        }
        if self.login == Login::Anonymous && !was_paging { Next::Continue } else { LOGIN_LOST }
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
