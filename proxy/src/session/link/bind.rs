//! Attaches a connection to a session for a bind, and updates the session's login according to the directory's answer.
//!
//! Between these two steps, the connection may have any identity. That is safe because a session forwards nothing else
//! during a bind, and a bind that gets no answer ends in [`UpstreamLink::become_anonymous`].

use std::sync::Arc;

use bindproxy_core::store::Verdict;

use super::UpstreamLink;
use super::login::{Layer, Login};
use crate::codec::bind::Bind;
use crate::directory_server::connection::BindHistory;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::session_slots::HeldByClients;
use crate::metrics::OwnReason;
use crate::session::state::Operations;
use crate::upstream::attachment::Attachment;
use crate::upstream::pool::{CheckoutError, Need, Pool};
use crate::upstream::shared::membership::Membership;
use crate::worker::Worker;

impl UpstreamLink {
    /// Attaches an upstream connection for a bind, when the session has no connection.
    pub async fn attach_for_bind(&mut self, worker: &Worker, need: Need) -> Result<(), CheckoutError> {
        self.attached = Some(match &mut self.dedicated {
            Some(dedicated) => dedicated.attach(worker, need, self.origin).await?,
            None => Attachment::Own(worker.pool.checkout(need, self.origin, self.last_server.as_deref()).await?, None),
        });
        Ok(())
    }

    /// Attaches a connection to a server address other than `avoided`, at which this login has failed before. If the
    /// login succeeds at the other address, the first server was at fault. Does nothing if there is no other address,
    /// or if the session already has its dedicated connection.
    pub async fn attach_avoiding(&mut self, pool: &Pool, avoided: &Arc<Address>, need: Need) {
        match &mut self.dedicated {
            None => {
                self.attached =
                    pool.checkout_avoiding(avoided, need, self.origin).await.map(|own| Attachment::Own(own, None))
            }
            Some(dedicated) if dedicated.is_opened() => {}
            Some(dedicated) => {
                if let Some(own) = pool.checkout_avoiding(avoided, Need::Dedicated(need.name()), self.origin).await {
                    dedicated.park(own);
                }
            }
        }
    }

    #[inline]
    pub fn note_answered_bind(&self, answered: BindHistory) {
        self.client_binds.update(|earlier| earlier.max(answered));
    }

    /// Returns true if the client's bind would be the first on the attached connection, or the first accepted one, but
    /// is not the client's first.
    #[inline]
    pub fn would_pass_for_first_bind(&self) -> bool {
        matches!(&self.attached, Some(Attachment::Own(own, _)) if own.binds() < self.client_binds.get())
    }

    /// Moves the connection, on which a bind awaits its answer, to the link of another session.
    pub fn hand_over_bind(&mut self, other: &mut Self) {
        (other.origin, other.attached) = (self.origin, self.attached.take());
        self.last_server = None;
    }

    /// Updates the login from the directory's answer to a simple bind. `verdict` is `None` if the answer cannot be
    /// parsed.
    #[inline]
    pub fn conclude_simple_bind(&mut self, bind: &Bind, verdict: Option<&Verdict>) {
        self.login = Login::after_simple(bind, verdict);
    }

    /// Updates the login from the directory's answer to one step of a SASL or NTLM login.
    pub fn conclude_opaque_bind(&mut self, bind: &Bind, result: Option<u32>, layer: Layer) {
        self.login = Login::after_opaque(bind, result, layer);
    }

    /// Notes that the client has sent plain LDAP, so its login has no security layer. A wrapped message would begin
    /// with 0x00, because it starts with its length, which is under 16 MiB (RFC 4422 section 3.7).
    #[inline]
    pub fn note_unwrapped_request(&mut self) {
        if let Login::OpaqueMaybeWrapped { has_name } = self.login {
            self.login = Login::Opaque { has_name };
        }
    }

    /// Keeps the upstream connection after a bind if the client has logged in on it. If the connection is needed for
    /// another client's bind, the session gives it back, and the login becomes [`Login::Unattached`].
    ///
    /// After a bind, an anonymous session keeps no connection: the one that carried the bind may still have an earlier
    /// identity. The pool makes it anonymous before it is checked out for anything but a simple bind.
    ///
    /// # Errors
    /// An error means that the connection was returned to the pool, although the next step of a SASL login, or its
    /// security layer, needs that same connection.
    pub async fn keep_or_detach(
        &mut self,
        worker: &Worker,
        operations: &Operations,
        membership: Option<Membership>,
    ) -> Result<(), HeldByClients> {
        if matches!(self.login, Login::Expired(_)) {
            let limit = worker.with_settings(|it| it.config.upstream_policy.connect_timeout_seconds.duration());
            // Boxed, because this rare step would enlarge the future of every login.
            Box::pin(self.confirm_expired_login(limit)).await;
        }
        let never_shares = match self.login {
            Login::Anonymous => {
                self.detach(&worker.pool, operations);
                return Ok(());
            }
            Login::Restricted(_) | Login::Expired(_) => Some(OwnReason::Restricted),
            Login::Opaque { .. } | Login::OpaqueMaybeWrapped { .. } => Some(OwnReason::Sasl),
            Login::Bound(_) | Login::Unattached(_) | Login::SaslUnderWay => None,
        };
        if let Some(reason) = never_shares {
            worker.shared.metrics.sharing.own_connection(reason);
        }
        if let Some(Attachment::Own(own, _)) = self.attached.take() {
            self.last_server = Some(own.target().state.clone());
            match worker.groups.keep(own, membership).await {
                Ok(kept) => self.attached = Some(kept),
                Err(held) if matches!(self.login, Login::SaslUnderWay | Login::OpaqueMaybeWrapped { .. }) => {
                    return Err(held);
                }
                // This client was told that its bind failed, so it expects to go on as anonymous.
                Err(_) if matches!(self.login, Login::Expired(_)) => self.login = Login::Anonymous,
                Err(held) => self.login = Login::Unattached(held),
            }
            if self.shares_last {
                self.share_last();
            }
        }
        Ok(())
    }
}
