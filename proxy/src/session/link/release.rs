//! Releases a session's connection.
//!
//! To *detach* a connection is to return it for reuse. To *drop* one is to close it. A connection that may be broken
//! must be dropped: the next client's bind would be lost on it, and a bind is never sent twice.

use super::UpstreamLink;
use super::login::Login;
use crate::directory_server::connection::ServerState;
use crate::session::state::Operations;
use crate::upstream::attachment::Attachment;
use crate::upstream::pool::Pool;

impl UpstreamLink {
    /// Gives the upstream connection back. The pool closes it if the next session could see state left by this one.
    pub fn detach(&mut self, pool: &Pool, operations: &Operations) {
        self.declare_server_state(operations);
        let Some(mut attached) = self.attached.take() else { return };
        if !operations.is_empty() {
            attached.taint();
        }
        self.last_server = Some(attached.target().state.clone());
        match (attached, &mut self.dedicated) {
            (Attachment::Own(own, _), Some(dedicated)) => dedicated.park(own),
            (Attachment::Own(own, _), None) => pool.give_back(*own),
            (Attachment::Shared(channel), _) => drop(channel),
        }
    }

    /// Releases the upstream connection of an idle session, to the pool or for sharing with other sessions. The session
    /// keeps its identity.
    pub fn detach_or_share(&mut self, pool: &Pool, operations: &Operations) {
        if self.login == Login::Anonymous {
            self.detach(pool, operations);
        } else {
            self.declare_server_state(operations);
            self.attached = self.attached.take().map(Attachment::into_shared);
        }
    }

    /// Makes the session anonymous, which every bind does first (RFC 4513 section 4). A connection that still has the
    /// old login is given back before the client gets an answer.
    #[inline]
    pub fn become_anonymous(&mut self, pool: &Pool, operations: &Operations) {
        self.login = Login::Anonymous;
        if self.attached.as_ref().is_some_and(|attached| !attached.is_anonymous()) {
            self.detach(pool, operations);
        }
    }

    /// Makes the session anonymous, and gives its connection back even if that is anonymous too.
    pub fn log_out_and_detach(&mut self, pool: &Pool, operations: &Operations) {
        self.login = Login::Anonymous;
        self.detach(pool, operations);
    }

    /// Gives the connection back, and no longer prefers its server for the next one.
    pub fn detach_and_forget_server(&mut self, pool: &Pool, operations: &Operations) {
        self.detach(pool, operations);
        self.last_server = None;
    }

    /// Gives the connection back at the end of the session. A dedicated one is closed.
    #[inline]
    pub fn close(&mut self, pool: &Pool, operations: &Operations) {
        self.detach(pool, operations);
        self.dedicated = None;
    }

    /// Closes a connection that has failed. The login stays until a bind replaces it or the session ends.
    pub fn drop_connection(&mut self) {
        self.attached = None;
    }

    /// Closes a connection on which a bind got no answer, and prefers no server for the next one.
    pub fn drop_and_forget_server(&mut self) {
        self.drop_connection();
        self.last_server = None;
    }

    /// Drops an idle connection that is lost. Returns whether the session can go on with the login that it has.
    ///
    /// A session that was bound must end, unless it can use another connection that it shares with sessions of the same
    /// identity: the proxy keeps no password, so it cannot restore the login, and the next operation would run as
    /// anonymous. An anonymous session goes on, except between two pages of a search. The cookie of a paged search is
    /// unknown on any other connection, and 389 DS would then answer as if the search were not paged.
    pub fn drop_lost_connection(&mut self) -> bool {
        let was_paging = std::mem::take(&mut self.paging).is_open();
        self.last_server = None;
        if let Some(Attachment::Shared(channel)) = &mut self.attached
            && channel.has_connection()
        {
            channel.start_over();
            return true;
        }
        self.drop_connection();
        self.login.is_anonymous() && !was_paging
    }

    /// Tells the connection whether the session has left state at the server: an unfinished paged search or an
    /// unanswered request. Call it before a bind or another session uses the connection.
    #[inline]
    pub fn declare_server_state(&mut self, operations: &Operations) {
        let is_clean = std::mem::take(&mut self.paging).is_finished() && operations.is_empty();
        if let Some(attached) = &mut self.attached {
            attached.declare(if is_clean { ServerState::None } else { ServerState::Lasting });
        }
    }
}
