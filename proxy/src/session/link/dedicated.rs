//! With `upstreamPolicy.reuseConnections: false`, a session has one new upstream connection for its whole life.
//!
//! Some MFA gateways exempt the first bind of a connection, prompt the user at the second, and reject any further one.
//! Logins work there only if the gateway sees the client's binds and no others. So the session ends with its
//! connection, and never gets a second one.

use bindproxy_core::client_origin::ClientOrigin;

use super::UpstreamLink;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::net::stream::Liveness;
use crate::upstream::attachment::Attachment;
use crate::upstream::pool::{CheckoutError, Need};
use crate::worker::Worker;

#[derive(Default)]
pub(super) struct Dedicated {
    connection: ConnectionState,
}

#[derive(Default)]
enum ConnectionState {
    #[default]
    NotOpened,
    /// The dedicated connection is attached to the session. If the session has no attached connection in this state,
    /// the connection was lost.
    Attached,
    /// The session has detached its dedicated connection, and keeps it for its next request. The connection may still
    /// be logged in, although the client no longer is.
    Parked(Box<ExclusiveConnection>),
}

impl Dedicated {
    pub(super) fn is_opened(&self) -> bool {
        !matches!(self.connection, ConnectionState::NotOpened)
    }

    pub(super) fn park(&mut self, connection: Box<ExclusiveConnection>) {
        self.connection = ConnectionState::Parked(connection);
    }

    /// Returns the session's dedicated upstream connection, prepared for the purpose that `need` states.
    pub(super) async fn attach(
        &mut self,
        worker: &Worker,
        need: Need,
        origin: ClientOrigin,
    ) -> Result<Attachment, CheckoutError> {
        if !self.is_opened() {
            self.park(worker.pool.checkout(Need::Dedicated(need.name()), origin, None).await?);
        }
        let ConnectionState::Parked(mut own) = std::mem::replace(&mut self.connection, ConnectionState::Attached)
        else {
            return Err(CheckoutError::Unavailable);
        };
        if matches!(own.transport().liveness(), Liveness::Closed) {
            return Err(CheckoutError::Unavailable);
        }
        if need == Need::Anonymous && !own.is_anonymous() {
            let limit = worker.with_settings(|settings| settings.request_timeout);
            if !matches!(own.bind_anonymously(limit).await, Ok(true)) {
                return Err(CheckoutError::Unavailable);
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
    pub fn has_lost_dedicated(&self) -> bool {
        let was_attached = |dedicated: &Dedicated| matches!(dedicated.connection, ConnectionState::Attached);
        self.attached.is_none() && self.dedicated.as_deref().is_some_and(was_attached)
    }
}
