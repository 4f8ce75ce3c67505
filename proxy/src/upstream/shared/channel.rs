//! A session's access to the connections of its group. It is used like a socket to the directory.
//!
//! All outstanding requests of a session are on one connection, so the directory gets them in order.

use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};

use super::connection::{PagingPlace, SharedConnection};
use super::group::Kind;
use super::group::paging::NEXT_PAGE;
use super::membership::Membership;
use super::queue::{ChannelQueue, Interruption};
use crate::clock::Tick;
use crate::upstream::connection::UpstreamConnection;
use crate::upstream::pool::exclusive::ExclusiveConnection;
use crate::upstream::target::Target;

pub struct Channel {
    membership: Membership,
    queue: Rc<ChannelQueue>,
    /// The connection of the last request. It may have ended since.
    connection: Rc<SharedConnection>,
    /// True from the choice of a connection until the requests are sent.
    has_chosen: bool,
    /// Octets that were received and held back.
    pub held: Vec<u8>,
    /// Octets still to come of the message that is being passed on.
    pub streaming: usize,
}

impl Channel {
    pub fn open(membership: Membership, shared: Rc<SharedConnection>) -> Self {
        shared.target.metrics.shared_sessions.inc();
        let queue = membership.group.add_queue(membership.login, &shared.target);
        Self { membership, queue, connection: shared, has_chosen: false, held: Vec::new(), streaming: 0 }
    }

    /// Gives the connection on which a member has logged in to its group.
    pub fn in_exchange_for(connection: UpstreamConnection, membership: Membership) -> Self {
        let shared = membership.group.add_connection(membership.login, connection);
        let channel = Self::open(membership, shared);
        channel.membership.group.tidy();
        channel
    }

    #[must_use]
    pub fn target(&self) -> &Arc<Target> {
        &self.connection.target
    }

    #[must_use]
    pub fn is_anonymous(&self) -> bool {
        self.membership.group.kind == Kind::Anonymous
    }

    /// Chooses the connection for the next request. Returns false if the group has none that the session may use.
    pub fn choose_connection(&mut self) -> bool {
        if !(self.has_chosen || self.queue.is_busy() || self.has_paging_place()) {
            let Some(shared) = self.membership.group.choose(&self.queue) else { return false };
            self.membership.group.grow(&shared);
            self.move_to(shared);
        }
        self.has_chosen = true;
        true
    }

    fn move_to(&mut self, shared: Rc<SharedConnection>) {
        if !Arc::ptr_eq(&shared.target, &self.connection.target) {
            self.connection.target.metrics.shared_sessions.dec();
            shared.target.metrics.shared_sessions.inc();
            self.queue.server.replace(shared.target.clone());
        }
        self.queue.connection.set(shared.bound);
        self.connection = shared;
    }

    #[must_use]
    pub fn has_paging_place(&self) -> bool {
        self.connection.is_paged_by(&self.queue)
    }

    /// Waits for a paging place, long enough for a forgotten one to become free. Returns false if there was none. No
    /// request of the session may be outstanding.
    pub async fn take_paging_place(&mut self) -> bool {
        let (group, queue) = (&self.membership.group, &self.queue);
        // The client has abandoned whatever is left.
        self.connection.leave(queue);
        group.start_paging(queue);
        let granted = poll_fn(|cx| {
            queue.register(cx);
            let shared = group.paged_by(queue);
            if shared.is_none() && group.choose(queue).is_some() { Poll::Pending } else { Poll::Ready(shared) }
        });
        let limit = NEXT_PAGE + group.resources.pool.targets().policy.connect_timeout_seconds.duration();
        match tokio::time::timeout(limit, granted).await {
            Ok(Some(shared)) => self.move_to(shared),
            Ok(None) | Err(_) => group.stop_paging(queue),
        }
        self.has_paging_place()
    }

    /// Restarts the time for the request of the next page.
    pub fn note_page(&self, now: Tick) {
        if self.has_paging_place() {
            self.connection.paging.replace(PagingPlace::Taken(self.queue.clone(), now));
        }
    }

    pub fn free_paging_place(&self) {
        if self.has_paging_place() && self.queued_len() == 0 {
            self.membership.group.stop_paging(&self.queue);
        }
    }

    /// Takes a connection out of the group, if the other sessions can do without it.
    pub async fn claim(&self) -> Option<Box<ExclusiveConnection>> {
        self.membership.group.claim(&self.queue).await.map(ExclusiveConnection::new)
    }

    /// Returns whether the client left more answers unread than it may.
    #[must_use]
    pub fn is_cut_off(&self) -> bool {
        self.queue.interruption.get() == Some(Interruption::CutOff)
    }

    /// Returns whether the group has a connection that the session may use.
    #[must_use]
    pub fn has_connection(&self) -> bool {
        self.membership.group.choose(&self.queue).is_some()
    }

    /// Forgets all outstanding requests, after the session has answered them with an error.
    pub fn start_over(&mut self) {
        self.connection.leave(&self.queue);
        self.queue.keep_only(0);
        self.queue.interruption.set(None);
        self.held = Vec::new();
    }

    #[must_use]
    pub fn queued_len(&self) -> usize {
        self.queue.waiting.borrow().len()
    }

    /// Sends whole requests on the chosen connection.
    pub fn send(&mut self, requests: &[u8]) {
        // Without a choice these are abandons, and their requests may be answered and their connection gone.
        let is_needed = std::mem::take(&mut self.has_chosen) || self.queue.is_busy();
        if is_needed && self.queue.interruption.get().is_none() {
            self.connection.send(&self.queue, requests);
        }
    }

    /// Ready when no requests wait.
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
        self.connection.target.metrics.shared_sessions.dec();
        self.connection.leave(&self.queue);
        self.membership.group.remove_queue(&self.queue);
    }
}
