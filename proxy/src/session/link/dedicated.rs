//! With `upstreamPolicy.reuseConnections: false`, a session has one new upstream connection for its whole life.
//!
//! Some gateways for a second factor let the first bind of a connection pass, which they take for the application's
//! service account, and ask the person's phone only at the second. If the proxy sent Alice's bind on another
//! connection, it could be the first there, and she would get in without her second factor. So the session ends with
//! its connection, and never gets a second one.

use std::cell::Cell;

use super::UpstreamLink;
use crate::net::stream::Liveness;
use crate::upstream::attachment::Attachment;
use crate::upstream::connection::exclusive::ExclusiveConnection;
use crate::upstream::pool::{CheckoutError, Need};
use crate::worker::Worker;

#[derive(Default)]
pub(super) struct Dedicated {
    connection: ConnectionState,
    /// True once the client has had the answer to a bind, from the directory or from the proxy.
    client_has_bound: Cell<bool>,
    /// True once a bind was sent on the connection.
    connection_has_bound: bool,
}

#[derive(Default)]
enum ConnectionState {
    #[default]
    NotOpened,
    /// The session has attached it. If the session has no attachment, it is lost.
    Attached,
    /// The session has detached it, and keeps it for its next request. It may still have a login that the client no
    /// longer has.
    Parked(Box<ExclusiveConnection>),
}

impl Dedicated {
    pub(super) fn is_opened(&self) -> bool {
        !matches!(self.connection, ConnectionState::NotOpened)
    }

    pub(super) fn park(&mut self, connection: Box<ExclusiveConnection>) {
        self.connection = ConnectionState::Parked(connection);
    }

    /// Returns the session's connection, fit for `need`.
    pub(super) async fn attach(&mut self, worker: &Worker, need: Need) -> Result<Attachment, CheckoutError> {
        if !self.is_opened() {
            self.park(worker.pool.checkout(Need::Dedicated(need.name()), None).await?);
        }
        let ConnectionState::Parked(mut own) = std::mem::replace(&mut self.connection, ConnectionState::Attached)
        else {
            return Err(CheckoutError::Unavailable);
        };
        if matches!(own.transport().liveness(), Liveness::Closed) {
            return Err(CheckoutError::Unavailable);
        }
        let needs_anonymous = need == Need::Anonymous && !own.is_anonymous();
        // If the proxy has answered the client's first bind itself, the gateway has seen none, and would let the
        // client's second bind pass as the first. So an anonymous bind is sent in place of the first.
        if needs_anonymous || self.client_has_bound.get() && !self.connection_has_bound {
            self.connection_has_bound = true;
            let limit = worker.with_settings(|settings| settings.request_timeout);
            match own.bind_anonymously(limit).await {
                Ok(is_anonymous) if is_anonymous || need != Need::Anonymous => {}
                Ok(_) | Err(_) => return Err(CheckoutError::Unavailable),
            }
        }
        Ok(Attachment::Own(own, None))
    }
}

impl UpstreamLink {
    #[inline]
    pub fn is_dedicated(&self) -> bool {
        self.dedicated.is_some()
    }

    #[inline]
    pub fn note_sent_bind(&mut self) {
        if let Some(dedicated) = &mut self.dedicated {
            dedicated.connection_has_bound = true;
        }
    }

    #[inline]
    pub fn note_answered_bind(&self) {
        if let Some(dedicated) = &self.dedicated {
            dedicated.client_has_bound.set(true);
        }
    }

    #[inline]
    pub fn has_lost_dedicated(&self) -> bool {
        let was_attached = |dedicated: &Dedicated| matches!(dedicated.connection, ConnectionState::Attached);
        self.attached.is_none() && self.dedicated.as_deref().is_some_and(was_attached)
    }
}
