//! A connection that one session has for itself.

use std::sync::Arc;
use std::time::Duration;

use super::{BindHistory, ExchangeError, UpstreamConnection};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::route::{Route, Standing};
use crate::directory_server::endpoint::session_slots::SlotKind;
use crate::net::outbox::Outbox;
use crate::net::stream::Transport;

/// An upstream connection that only one session uses.
pub struct ExclusiveConnection {
    pub(crate) connection: UpstreamConnection,
    pub(crate) outbox: Outbox,
    /// The number of bytes still to be received of the message that is being streamed to the client.
    pub(crate) streaming: usize,
    /// True after an operation was abandoned, because the directory may still answer it.
    pub(crate) expects_strays: bool,
}

impl ExclusiveConnection {
    pub fn new(connection: UpstreamConnection) -> Box<Self> {
        Box::new(Self { connection, outbox: Outbox::default(), streaming: 0, expects_strays: false })
    }

    /// Returns the connection if another session may use it.
    pub(crate) fn release(self) -> Option<UpstreamConnection> {
        self.is_reusable().then_some(self.connection)
    }

    pub fn target(&self) -> &Arc<Target> {
        &self.connection.target
    }

    pub fn address(&self) -> &Arc<Address> {
        &self.connection.address
    }

    pub fn route(&self) -> Option<&Route> {
        self.connection.route.as_deref()
    }

    /// Returns true if the clients of this connection must leave, because the configuration no longer allows it.
    pub fn is_retired(&self) -> bool {
        self.connection
            .route
            .as_ref()
            .is_some_and(|route| matches!(route.standing(), Standing::Retired { .. } | Standing::Revoked))
    }

    /// Returns whether the connection holds no state from this session.
    pub fn is_reusable(&self) -> bool {
        self.is_clean() && self.connection.is_reusable()
    }

    /// Returns whether the connection is clean: no request and no answer is on its way in either direction.
    pub fn is_clean(&self) -> bool {
        self.streaming == 0 && self.outbox.is_empty() && self.connection.is_clean()
    }

    /// Counts a logged-in connection as one that its session keeps, even when other sessions are waiting for a
    /// connection.
    pub(crate) fn count_as_login(&mut self) {
        if !self.connection.is_anonymous() {
            self.connection.slot = self.connection.slot.take().and_then(|slot| slot.pass_to(SlotKind::Login));
        }
    }

    pub fn binds(&self) -> BindHistory {
        self.connection.binds
    }

    pub fn is_anonymous(&self) -> bool {
        self.connection.is_anonymous()
    }

    /// Sends an anonymous bind. Returns `false` if the directory refuses it.
    ///
    /// State that an LDAPv2 or SASL bind has left on the connection prevents its use by other sessions, but not by this
    /// one.
    ///
    /// # Errors
    /// After an error, the connection cannot be used any more.
    pub async fn bind_anonymously(&mut self, limit: Duration) -> Result<bool, ExchangeError> {
        self.connection.bind_anonymously(limit).await
    }

    /// Returns the stream, for bytes that are not LDAP messages.
    pub fn transport(&mut self) -> &mut Transport {
        &mut self.connection.transport
    }

    /// Removes and returns the buffered bytes.
    pub fn take_held(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.connection.unread)
    }
}
