//! A session's access to the connections that it shares with its group (the sessions with the same identity). It is
//! used like a socket to the directory.
//!
//! All outstanding requests of a session are on one connection, so the directory gets them in order.

use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};

use bindproxy_core::time::ProcessTick;

use super::connection::{PagingPlace, SharedConnection};
use super::group::Kind;
use super::group::paging::NEXT_PAGE_TIMEOUT;
use super::membership::Membership;
use super::queue::{ChannelQueue, Interruption};
use crate::config::SharingMode;
use crate::directory_server::connection::UpstreamConnection;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::route::Route;

#[must_use]
pub struct Channel {
    membership: Membership,
    queue: Rc<ChannelQueue>,
    /// The connection of the last request. It may have ended since.
    connection: Rc<SharedConnection>,
    /// True from the choice of a connection until the requests are sent.
    has_chosen: bool,
    /// Received bytes that are buffered until more of their message arrives.
    pub held: Vec<u8>,
    /// Bytes still to come of the message that is being passed on.
    pub streaming: usize,
}

impl Channel {
    pub fn open(mut membership: Membership, shared: Rc<SharedConnection>) -> Self {
        membership.withdraw_offer();
        count_in(&membership, &shared.target);
        let queue = membership.group.add_queue(membership.login, &shared.target);
        Self { membership, queue, connection: shared, has_chosen: false, held: Vec::new(), streaming: 0 }
    }

    /// Gives the connection on which a session has logged in to the group of sessions with the same identity, and
    /// returns the session's channel to the group's connections.
    pub fn in_exchange_for(connection: UpstreamConnection, membership: Membership) -> Self {
        let shared = membership.group.add_connection(membership.login, connection);
        let channel = Self::open(membership, shared);
        channel.membership.group.tidy();
        channel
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

    pub fn is_anonymous(&self) -> bool {
        self.membership.group.kind == Kind::Anonymous
    }

    /// Chooses the shared connection for the next request. Returns false if there is none that the session may use, or
    /// if the session must first get its outstanding answers and then switch to another connection.
    pub fn choose_connection(&mut self) -> bool {
        if !self.has_chosen && self.queue.is_busy() && self.should_make_room() {
            return false;
        }
        if !(self.has_chosen || self.queue.is_busy() || self.has_paging_place()) {
            let Some(shared) = self.membership.group.choose(&self.queue) else { return false };
            self.membership.group.grow(&shared);
            self.move_to(shared);
        }
        self.has_chosen = true;
        true
    }

    fn should_make_room(&self) -> bool {
        let is_free = |other: Rc<SharedConnection>| other.slow_reader.get().is_none();
        self.connection.slow_reader.get().is_some_and(|slow| slow != self.queue.login)
            && !self.has_paging_place()
            && (self.is_anonymous() || self.membership.group.choose(&self.queue).is_some_and(is_free))
    }

    fn move_to(&mut self, shared: Rc<SharedConnection>) {
        if !Arc::ptr_eq(&shared.target, &self.connection.target) {
            count_in(&self.membership, &shared.target);
            count_out(&self.membership, &self.connection.target);
            self.queue.server.replace(shared.target.clone());
        }
        self.queue.connection.set(shared.bound);
        self.connection = shared;
    }

    pub fn has_paging_place(&self) -> bool {
        self.connection.is_paged_by(&self.queue)
    }

    /// Waits for the right to run paged searches on a shared connection (a paging place), long enough for another
    /// client's abandoned place to expire. Returns false if none became free. No request of the session may be
    /// outstanding.
    pub async fn take_paging_place(&mut self) -> bool {
        let (group, queue) = (&self.membership.group, &self.queue);
        // Any requests of this session that are still on the connection have been abandoned by the client.
        self.connection.leave(queue);
        group.start_paging(queue);
        let granted = poll_fn(|cx| {
            queue.register(cx);
            let shared = group.paged_by(queue);
            if shared.is_none() && group.choose(queue).is_some() { Poll::Pending } else { Poll::Ready(shared) }
        });
        let limit =
            NEXT_PAGE_TIMEOUT + group.resources.pool.routing.targets().policy.connect_timeout_seconds.duration();
        match tokio::time::timeout(limit, granted).await {
            Ok(Some(shared)) => self.move_to(shared),
            Ok(None) | Err(_) => group.stop_paging(queue),
        }
        self.has_paging_place()
    }

    /// Restarts the timeout for requesting the next page. `endings` are the requests that end the session's open paged
    /// searches. They are sent if the session now gives up its turn to run paged searches on the connection.
    pub fn note_page(&self, endings: Vec<Vec<u8>>, now: ProcessTick) {
        if self.has_paging_place()
            && let PagingPlace::Taken(_, progress) = &mut *self.connection.paging.borrow_mut()
        {
            self.queue.endings.set(endings.into());
            progress.last_step = now;
        }
    }

    pub fn free_paging_place(&self) {
        if self.has_paging_place() && self.queued_len() == 0 {
            self.membership.group.stop_paging(&self.queue);
        }
    }

    /// Takes one of the shared connections for this session's exclusive use, if the other sessions can do without it.
    pub async fn claim(&self) -> Option<Box<ExclusiveConnection>> {
        self.membership.group.claim(&self.queue).await.map(ExclusiveConnection::new)
    }

    /// Returns whether the client is being disconnected because it left more answers unread than it may.
    pub fn is_cut_off(&self) -> bool {
        self.queue.interruption.get() == Some(Interruption::CutOff)
    }

    /// Returns whether there is a shared connection that this session may use.
    pub fn has_connection(&self) -> bool {
        self.membership.group.choose(&self.queue).is_some()
    }

    /// Lets an idle session go on after its connection was lost.
    pub fn start_over(&mut self) {
        self.connection.leave(&self.queue);
        self.queue.keep_only(0);
        self.queue.interruption.set(None);
        self.held = Vec::new();
    }

    pub fn queued_len(&self) -> usize {
        self.queue.waiting.borrow().len()
    }

    pub fn is_sending_large(&self) -> bool {
        self.connection.is_sending_large_for(&self.queue)
    }

    /// Sends whole requests on the chosen connection.
    pub fn send(&mut self, requests: &[u8]) {
        // If no connection was chosen, these requests are abandons. The operations that they refer to may already be
        // answered, and their connection may be gone.
        let is_needed = std::mem::take(&mut self.has_chosen) || self.queue.is_busy();
        if is_needed && self.queue.interruption.get().is_none() {
            self.connection.send(&self.queue, requests);
        }
    }

    /// Ready when none of the session's requests is waiting to be sent.
    pub fn poll_flush(&mut self, cx: &Context<'_>) -> Poll<io::Result<()>> {
        self.queue.register(cx);
        if self.is_cut_off() {
            self.connection.leave(&self.queue);
            self.queue.keep_only(self.streaming);
            self.free_paging_place();
        }
        if self.queued_len() == 0 { Poll::Ready(Ok(())) } else { Poll::Pending }
    }

    pub fn poll_receive(&mut self, cx: &Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        self.queue.register(cx);
        self.queue.poll_receive(buffer)
    }
}

impl Drop for Channel {
    /// Abandons the requests that are not answered.
    fn drop(&mut self) {
        count_out(&self.membership, &self.connection.target);
        self.connection.leave(&self.queue);
        self.membership.group.remove_queue(&self.queue);
    }
}

fn count_in(membership: &Membership, server: &Target) {
    server.metrics.shared_sessions.inc();
    let resources = &membership.group.resources;
    if membership.group.kind == Kind::LoggedIn
        && server.state.capacity.start_sharing()
        && resources.limits.get().mode == SharingMode::WhenNeeded
        && server.state.capacity.sharing_log.is_due(resources.pool.now())
    {
        let threshold = resources.pool.routing.targets().policy.sharing_threshold();
        tracing::warn!(
            upstream = %server.name,
            "clients begin to share connections, because they hold more than {threshold} or other clients are waiting; \
             raise upstreamPolicy.maxConnections and sharing.aboveConnections if the server can accept more"
        );
    }
}

fn count_out(membership: &Membership, server: &Target) {
    server.metrics.shared_sessions.dec();
    if membership.group.kind == Kind::LoggedIn {
        server.state.capacity.stop_sharing();
    }
}
