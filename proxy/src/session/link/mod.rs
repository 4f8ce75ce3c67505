//! A session's login and its upstream connection, which must agree whenever a request is forwarded.
//!
//! If Alice's session got a connection on which Bob is still logged in, her search would run with his rights. So only
//! this folder can change either of them. It gets connections for binds ([`bind`]) and for other requests
//! ([`attach`]), and gives them up ([`release`]). The rest of the session uses them through [`handles`].

mod attach;
mod bind;
mod dedicated;
mod expired;
mod handles;
mod login;
mod paging;
mod release;
mod requests;

use std::cell::Cell;
use std::sync::Arc;

pub use self::attach::AttachError;
use bindproxy_core::client_origin::ClientOrigin;

use self::dedicated::Dedicated;
pub use self::handles::OwnConnection;
pub use self::login::{Layer, Login};
use self::paging::Paging;
use crate::directory_server::connection::BindHistory;
use crate::directory_server::endpoint::TargetState;
use crate::upstream::attachment::Attachment;

/// A client's identity at the directory, its upstream connection, and the state that ties it to that connection.
pub struct UpstreamLink {
    /// Decides which connections the session can get.
    origin: ClientOrigin,
    login: Login,
    /// The upstream connection that the session uses now: one of its own, or those that it shares with other sessions.
    attached: Option<Attachment>,
    /// `None` if the session takes its connections from the pool.
    dedicated: Option<Box<Dedicated>>,
    /// The server of the connection that the session gave up last.
    last_server: Option<Arc<TargetState>>,
    paging: Paging,
    /// True from the checkout of a connection until its first request is sent.
    is_just_attached: bool,
    /// True once the client has run a paged search, read its answers slowly, or needed a connection of its own. Such a
    /// client would delay others on a shared connection, so when connections run short, other sessions are asked to
    /// share first.
    shares_last: bool,
    /// True once the client has sent a write. An anonymous session then stays off shared connections: they may lead to
    /// a replica that does not have the write yet.
    has_written: bool,
    /// What the client's binds were answered with, by the directory or by the proxy.
    client_binds: Cell<BindHistory>,
}

impl UpstreamLink {
    /// Creates the link of an anonymous session that has no connection yet.
    #[inline]
    pub fn new(origin: ClientOrigin, reuses_connections: bool) -> Self {
        Self {
            origin,
            login: Login::Anonymous,
            attached: None,
            dedicated: (!reuses_connections).then(Box::default),
            last_server: None,
            paging: Paging::default(),
            is_just_attached: false,
            shares_last: false,
            has_written: false,
            client_binds: Cell::new(BindHistory::NoBind),
        }
    }

    #[inline]
    pub fn origin(&self) -> ClientOrigin {
        self.origin
    }

    #[inline]
    pub fn login(&self) -> &Login {
        &self.login
    }

    #[inline]
    pub fn attached(&self) -> Option<&Attachment> {
        self.attached.as_ref()
    }

    #[inline]
    pub fn has_own_connection(&self) -> bool {
        matches!(self.attached, Some(Attachment::Own(..)))
    }

    /// Returns true if the pool has just chosen this connection for the next request. The session must then use it: if
    /// it asked for a better one, it could get the same connection again, in an endless loop.
    #[inline]
    pub fn is_just_attached(&self) -> bool {
        self.is_just_attached
    }

    /// Returns whether only a part of the directory's last message has been passed on to the client.
    #[inline]
    pub fn is_mid_message(&self) -> bool {
        self.attached.as_ref().is_some_and(Attachment::is_mid_message)
    }

    /// Returns whether the session's next request may depend on state that the directory keeps on the present
    /// connection, such as the cookie of a paged search.
    #[inline]
    pub fn is_tied_to_connection(&self) -> bool {
        self.paging.is_open() || self.attached.as_ref().is_some_and(Attachment::has_server_side_state)
    }

    /// Returns whether the session can switch to another upstream connection without losing its login or other state at
    /// the directory.
    pub fn can_move(&self) -> bool {
        self.login.is_anonymous() && self.dedicated.is_none() && !self.is_tied_to_connection()
    }
}
