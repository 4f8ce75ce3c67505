//! Finds the connection on which a bind is sent, and keeps it afterwards if the client has logged in on it.

use std::sync::Arc;

use super::BindExchange;
use crate::metrics::OwnReason;
use crate::net::stream::Liveness;
use crate::refusal::{ErrorAnswer, Refusal};
use crate::session::link::Login;
use crate::upstream::attachment::Attachment;
use crate::upstream::connection::exclusive::ExclusiveConnection;
use crate::upstream::pool::{CheckoutError, Need};
use crate::upstream::select::affinity::NameHash;
use crate::upstream::server::addresses::Address;
use crate::upstream::server::session_slots::HeldByClients;
use crate::upstream::shared::membership::Membership;

impl BindExchange<'_> {
    /// Returns a connection on which the bind may be sent. `simple` says what to ask the pool for if it is a simple
    /// bind: a connection for the bind itself, or for reading its account first.
    pub(super) async fn attach(
        &mut self,
        simple: fn(Option<NameHash>) -> Need,
    ) -> Result<&mut ExclusiveConnection, ErrorAnswer> {
        let worker = self.session.worker.clone();
        self.leave_unfit_connection()?;
        if !self.continues_login()
            && let Some(attached) = self.session.attached.as_mut().and_then(Attachment::own)
            && !worker.pool.is_alive(attached).await
        {
            self.session.attached = None;
            self.session.login = Login::Anonymous;
        }
        if self.session.attached.is_none() {
            let need = match self.need() {
                Need::SimpleBind(name) if self.needs_new_connection => Need::SecondTry(name),
                Need::SimpleBind(name) => simple(name),
                other => other,
            };
            if let Some(avoided) = worker.pool.routing.address_to_avoid(self.request) {
                Box::pin(self.attach_avoiding(&avoided, need)).await;
            }
            if self.session.attached.is_none() {
                self.session.attached = Some(match self.session.take_dedicated(need).await? {
                    Some(dedicated) => dedicated,
                    None => {
                        Attachment::Own(worker.pool.checkout(need, self.session.last_server.as_deref()).await?, None)
                    }
                });
            }
        }
        self.session.attached.as_mut().and_then(Attachment::own).ok_or_else(|| CheckoutError::Unavailable.into())
    }

    /// Lets the bind, and the reads of its account, go on new connections. A session keeps one with an unfinished paged
    /// search, because the client may ask for the next page after its bind.
    #[cold]
    pub(super) fn insist_on_new_connection(&mut self) {
        self.needs_new_connection = true;
        self.session.declare_server_state();
        if !self.session.attached.as_ref().is_some_and(Attachment::has_server_side_state) {
            self.session.become_anonymous();
            self.session.detach();
        }
    }

    /// Takes a connection to another address than `avoided`, at which this login has failed before. If it succeeds
    /// there, the first server was at fault. Does nothing if there is no other, or if the session already has its
    /// dedicated connection.
    async fn attach_avoiding(&mut self, avoided: &Arc<Address>, need: Need) {
        let pool = &self.session.worker.pool;
        match &mut self.session.dedicated {
            None => {
                self.session.attached =
                    pool.checkout_avoiding(avoided, need).await.map(|own| Attachment::Own(own, None))
            }
            Some(dedicated) if dedicated.is_opened() => {}
            Some(dedicated) => {
                if let Some(own) = pool.checkout_avoiding(avoided, Need::Dedicated(need.name())).await {
                    dedicated.park(own);
                }
            }
        }
    }

    /// Returns true if the bind would be sent on the connection that the session has.
    pub(super) fn has_connection(&self) -> bool {
        let Some(Attachment::Own(own, _)) = &self.session.attached else { return false };
        own.is_clean()
            && match self.session.worker.pool.routing.address_to_avoid(self.request) {
                Some(avoided) => !Arc::ptr_eq(own.address(), &avoided) && own.address().is_healthy(),
                None => self.session.worker.pool.routing.is_right_server(own, self.need().name()),
            }
    }

    fn need(&self) -> Need {
        self.pinned_account
            .map_or_else(|| self.session.worker.pool.need_of(self.request), |account| Need::SimpleBind(Some(account)))
    }

    /// All steps of a SASL or NTLM login must use the same connection.
    fn continues_login(&self) -> bool {
        !self.request.is_simple()
            && matches!(self.session.login, Login::SaslUnderWay | Login::Opaque | Login::OpaqueMaybeWrapped)
    }

    /// Gives the attached connection up if the bind must not be sent on it.
    fn leave_unfit_connection(&mut self) -> Result<(), ErrorAnswer> {
        self.session.declare_server_state();
        if self.session.dedicated.is_some() {
            self.session.detach();
        }
        let Some(attached) = &self.session.attached else { return Ok(()) };
        let continues = self.continues_login();
        // No bind is sent on a connection that others use.
        let is_fit = continues || self.has_connection();
        // The server may have just closed the connection. Check before the write, because a bind is never sent twice.
        let gone = match attached.liveness() {
            Liveness::Quiet => false,
            // Late answers to an abandoned operation do not end an exchange.
            Liveness::Readable => !continues,
            Liveness::Closed => true,
        };
        if gone {
            self.session.attached = None;
            if continues && self.session.login == Login::SaslUnderWay {
                return Err(Refusal::ConnectionLost.into());
            }
        } else if !is_fit {
            // The bind needs another connection. This one may be shared, or may still deliver late answers to abandoned
            // operations, one of which could pass for the answer to the bind. It may have carried a bind of version 2,
            // after which 389 DS refuses the controls of the next. Or the failures of this name are counted at another
            // server.
            self.session.login = Login::Anonymous;
            self.session.detach();
        }
        Ok(())
    }

    /// Keeps the connection if the client has logged in on it.
    ///
    /// After a bind, an anonymous session keeps no connection: the one that carried the bind may still have an earlier
    /// identity. The pool makes it anonymous before it is checked out for anything but a simple bind.
    ///
    /// # Errors
    /// The login has no connection, because the next bind of another client needs it.
    pub(super) async fn keep_or_detach(&mut self, membership: Option<Membership>) -> Result<(), HeldByClients> {
        let worker = self.session.worker.clone();
        let never_shares = match self.session.login {
            Login::Anonymous => {
                self.session.detach();
                return Ok(());
            }
            Login::Restricted(_) => Some(OwnReason::Restricted),
            Login::Opaque | Login::OpaqueMaybeWrapped => Some(OwnReason::Sasl),
            Login::Bound(_) | Login::Unattached(_) | Login::SaslUnderWay => None,
        };
        if let Some(reason) = never_shares {
            worker.shared.metrics.sharing.own_connection(reason);
        }
        if let Some(Attachment::Own(own, _)) = self.session.attached.take() {
            self.session.last_server = Some(own.target().state.clone());
            self.session.attached = Some(worker.groups.keep(own, membership).await?);
            if self.session.shares_last {
                self.session.share_last();
            }
        }
        Ok(())
    }
}
