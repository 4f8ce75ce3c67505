//! Finds the connection on which a bind is sent.

use std::pin::pin;
use std::sync::Arc;

use super::BindExchange;
use super::deadline::within;
use crate::directory_server::affinity::NameHash;
use crate::net::stream::Liveness;
use crate::refusal::Unanswered;
use crate::session::link::{Login, OwnConnection};
use crate::upstream::attachment::Attachment;
use crate::upstream::pool::{CheckoutError, Need};

impl BindExchange<'_> {
    /// Returns a connection on which the bind may be sent. `simple` says what to ask the pool for if it is a simple
    /// bind: a connection for the bind itself, or for reading its account first.
    pub(super) async fn attach(
        &mut self,
        simple: fn(Option<NameHash>) -> Need,
    ) -> Result<OwnConnection<'_>, Unanswered> {
        self.leave_unfit_connection()?;
        if !self.continues_login()
            && let Some(mut own) = self.session.link.own()
            && !own.is_alive(&self.session.worker.pool).await
        {
            self.session.link.drop_connection();
            self.session.become_anonymous();
        }
        if self.session.link.attached().is_none() {
            let need = match self.need() {
                Need::SimpleBind(name) if self.needs_new_connection => Need::SecondTry(name),
                Need::SimpleBind(name) => simple(name),
                other => other,
            };
            if let Some(avoided) = self.session.worker.pool.routing.address_to_avoid(self.request) {
                Box::pin(self.session.link.attach_avoiding(&self.session.worker.pool, &avoided, need)).await;
            }
            if self.session.link.attached().is_none() {
                let worker = &self.session.worker;
                let attaching = pin!(self.session.link.attach_for_bind(worker, need));
                within(|| self.deadline.left(worker), attaching).await.ok_or(Unanswered::TimedOut)??;
            }
        }
        self.session.link.own().ok_or_else(|| CheckoutError::Unavailable.into())
    }

    /// Makes the bind, and the reads of its account, use newly opened connections instead of pooled ones. A session
    /// keeps a connection with an unfinished paged search, because the client may ask for the next page after its bind.
    #[cold]
    pub(super) fn insist_on_new_connection(&mut self) {
        self.needs_new_connection = true;
        self.session.link.declare_server_state(&self.session.operations);
        if !self.session.link.attached().is_some_and(Attachment::has_server_side_state) {
            self.session.link.log_out_and_detach(&self.session.worker.pool, &self.session.operations);
        }
    }

    /// Returns true if the bind would be sent on the connection that the session has.
    pub(super) fn has_connection(&self) -> bool {
        let Some(Attachment::Own(own, _)) = self.session.link.attached() else { return false };
        own.is_clean()
            && match self.session.worker.pool.routing.address_to_avoid(self.request) {
                Some(avoided) => !Arc::ptr_eq(own.address(), &avoided) && own.address().plan().is_healthy(),
                None => self.session.worker.pool.routing.is_right_server(own, self.need().name()),
            }
    }

    fn need(&self) -> Need {
        self.pinned_account
            .map_or_else(|| self.session.worker.pool.need_of(self.request), |account| Need::SimpleBind(Some(account)))
    }

    /// All steps of a SASL or NTLM login must use the same connection.
    pub(super) fn continues_login(&self) -> bool {
        !self.request.is_simple()
            && matches!(
                self.session.link.login(),
                Login::SaslUnderWay | Login::Opaque { .. } | Login::OpaqueMaybeWrapped { .. }
            )
    }

    /// Gives the attached connection up if the bind must not be sent on it.
    fn leave_unfit_connection(&mut self) -> Result<(), Unanswered> {
        self.session.link.declare_server_state(&self.session.operations);
        if self.session.link.is_dedicated() {
            self.session.link.detach(&self.session.worker.pool, &self.session.operations);
        }
        let Some(attached) = self.session.link.attached() else { return Ok(()) };
        let continues = self.continues_login();
        // No bind is sent on a connection that others use.
        let is_fit = continues || self.has_connection();
        // The server may have just closed the connection. Check before the write, because a bind is never sent twice.
        let gone = match attached.liveness() {
            Liveness::Quiet => false,
            // Readable data may be a late answer to an abandoned operation, which must not interrupt a multi-step
            // login.
            Liveness::Readable => !continues,
            Liveness::Closed => true,
        };
        if gone {
            self.session.link.drop_connection();
            if continues && *self.session.link.login() == Login::SaslUnderWay {
                return Err(Unanswered::ConnectionLost);
            }
        } else if !is_fit {
            // The bind needs another connection. This one may be shared, or may still deliver late answers to abandoned
            // operations, one of which could pass for the answer to the bind. It may have carried a bind of version 2,
            // after which 389 DS rejects the controls of the next bind. Or the failures of this name are counted at
            // another server.
            self.session.link.log_out_and_detach(&self.session.worker.pool, &self.session.operations);
        }
        Ok(())
    }
}
