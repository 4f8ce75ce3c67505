//! Attaches a connection to a session for a request other than a bind.

use super::UpstreamLink;
use super::login::Login;
use super::paging::Paging;
use crate::codec::frame::Peek;
use crate::codec::{extended, oid};
use crate::directory_server::endpoint::session_slots::HeldByClients;
use crate::metrics::OwnReason;
use crate::session::sharing::{Class, is_harmless, is_listing};
use crate::session::state::Operations;
use crate::upstream::attachment::Attachment;
use crate::upstream::pool::{CheckoutError, Need};
use crate::worker::Worker;

/// Why no connection could be attached for a request. The session's login is unchanged.
pub enum AttachError {
    Checkout(CheckoutError),
    /// See [`Login::Unattached`].
    Unattached(HeldByClients),
    /// The connection on which the client has logged in is gone. Its group (the sessions with the same identity, which
    /// share connections) has no other connection that it may use.
    LoginLost,
    OldCookie,
    NoPagingPlace,
    NeedsOwnConnection,
}

impl UpstreamLink {
    /// Prepares the attached connection for a request. Returns false if no suitable connection is attached. The session
    /// must then call [`Self::attach_for`] first.
    #[inline]
    pub fn is_attached_for(&mut self, worker: &Worker, request: &[u8], peek: &Peek, class: Class) -> bool {
        if matches!(&self.attached, Some(Attachment::Shared(channel)) if channel.is_anonymous())
            && !(class == Class::Shared && self.shares_anonymously(worker, request, peek))
        {
            return false;
        }
        match (&mut self.attached, class) {
            (None, _) | (Some(Attachment::Shared(_)), Class::Own(_)) => false,
            (Some(Attachment::Own(..)), Class::Shared | Class::Paged) => true,
            (Some(own @ Attachment::Own(..)), Class::Own(reason)) => {
                if own.make_unshareable() {
                    worker.shared.metrics.sharing.own_connection(reason);
                }
                true
            }
            (Some(Attachment::Shared(channel)), Class::Shared) => channel.choose_connection(),
            (Some(Attachment::Shared(channel)), Class::Paged) => {
                channel.has_paging_place() && self.paging.allows(request, peek) && channel.choose_connection()
            }
        }
    }

    /// Returns whether an anonymous session sends this request of class [`Class::Shared`] on a shared connection.
    ///
    /// If two clients list the whole directory on one connection, both get their entries at the pace of the slower
    /// client. So a search that may have a large answer is shared only while connections are scarce.
    fn shares_anonymously(&self, worker: &Worker, request: &[u8], peek: &Peek) -> bool {
        !self.has_written
            && is_harmless(request, peek)
            && !(is_listing(request, peek) && worker.groups.shares_only_lookups())
    }

    /// Attaches an upstream connection for a request. Only an anonymous session gets one from the pool, because the
    /// operations of a logged-in session would run as anonymous on a pooled connection.
    pub async fn attach_for(
        &mut self,
        worker: &Worker,
        operations: &Operations,
        request: &[u8],
        peek: &Peek,
        class: Class,
    ) -> Result<(), AttachError> {
        match &self.login {
            Login::Anonymous => {}
            Login::Bound(_) => return self.attach_in_group(worker, request, peek, class).await,
            Login::Unattached(held) => return Err(AttachError::Unattached(held.clone())),
            Login::Restricted(_)
            | Login::Expired(_)
            | Login::SaslUnderWay
            | Login::Opaque { .. }
            | Login::OpaqueMaybeWrapped { .. } => {
                return Err(CheckoutError::Unavailable.into());
            }
        }
        self.detach(&worker.pool, operations);
        self.is_just_attached = true;
        if let Some(dedicated) = &mut self.dedicated {
            self.attached = Some(dedicated.attach(worker, Need::Anonymous, self.origin).await?);
            return Ok(());
        }
        let mut attached = self.checkout_anonymous(worker, request, peek, class).await?;
        if let Attachment::Own(own, _) = &mut attached
            && !worker.pool.is_ready_for(own, peek.message_id).await
        {
            drop(attached);
            let unused = Box::pin(worker.pool.checkout(Need::Unused, self.origin, self.last_server.as_deref())).await?;
            attached = Attachment::Own(unused, Some(worker.groups.anonymous_membership(self.origin)));
        }
        self.attached = Some(attached);
        Ok(())
    }

    async fn checkout_anonymous(
        &self,
        worker: &Worker,
        request: &[u8],
        peek: &Peek,
        class: Class,
    ) -> Result<Attachment, CheckoutError> {
        let last = self.last_server.as_deref();
        match class {
            Class::Shared if self.shares_anonymously(worker, request, peek) => {
                return worker.groups.attach_anonymous(self.origin, last).await;
            }
            // Only one client at a time can run a paged search on a shared connection. An attacker without an account
            // could occupy that slot and keep other clients waiting, so an anonymous client's paged search gets a
            // connection of its own.
            Class::Paged => worker.shared.metrics.sharing.own_connection(OwnReason::Paging),
            Class::Shared | Class::Own(_) => {}
        }
        let extended = extended::parse_request(request, peek);
        // Active Directory accepts its fast bind mode only on a connection that has had no successful bind.
        let need = if extended.is_ok_and(|it| it.oid == oid::FAST_BIND) { Need::Unused } else { Need::Anonymous };
        let own = worker.pool.checkout(need, self.origin, last).await?;
        Ok(Attachment::Own(own, Some(worker.groups.anonymous_membership(self.origin))))
    }

    /// Finds a connection for a logged-in session among those that it shares with other sessions of the same identity.
    async fn attach_in_group(
        &mut self,
        worker: &Worker,
        request: &[u8],
        peek: &Peek,
        class: Class,
    ) -> Result<(), AttachError> {
        let Some(Attachment::Shared(channel)) = &mut self.attached else { return Err(AttachError::LoginLost) };
        if !channel.has_paging_place() {
            self.paging = Paging::default();
        }
        match class {
            _ if !channel.has_connection() => Err(AttachError::LoginLost),
            Class::Shared => Ok(()),
            Class::Paged if !self.paging.allows(request, peek) => Err(AttachError::OldCookie),
            Class::Paged => {
                if channel.take_paging_place().await || !channel.has_connection() {
                    return Ok(());
                }
                Err(AttachError::NoPagingPlace)
            }
            Class::Own(reason) => {
                let own = channel.claim().await.ok_or(AttachError::NeedsOwnConnection)?;
                worker.shared.metrics.sharing.own_connection(reason);
                self.attached = Some(Attachment::Own(own, None));
                Ok(())
            }
        }
    }
}

impl From<CheckoutError> for AttachError {
    fn from(error: CheckoutError) -> Self {
        Self::Checkout(error)
    }
}
