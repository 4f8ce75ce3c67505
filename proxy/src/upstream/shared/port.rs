//! A session's access to the connections of its group. It is used like a socket to the directory.
//!
//! All outstanding requests of a session are on one line, so the directory gets them in order.

use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};

use super::group::Kind;
use super::group::paging::NEXT_PAGE;
use super::line::{Line, PagingPlace};
use super::member::Member;
use super::seat::{Interruption, Seat};
use crate::clock::Tick;
use crate::upstream::connection::UpstreamConnection;
use crate::upstream::pool::exclusive::OwnConnection;
use crate::upstream::target::Target;

pub struct Port {
    member: Member,
    seat: Rc<Seat>,
    /// The line of the last request. It may have ended since.
    line: Rc<Line>,
    /// True from the choice of a line until the requests are sent.
    has_chosen: bool,
    /// Octets that were received and held back.
    pub held: Vec<u8>,
    /// Octets still to come of the message that is being passed on.
    pub streaming: usize,
}

impl Port {
    pub fn open(member: Member, line: Rc<Line>) -> Self {
        line.target.metrics.shared_sessions.inc();
        let seat = member.group.add_seat(member.login, &line.target);
        Self { member, seat, line, has_chosen: false, held: Vec::new(), streaming: 0 }
    }

    /// Gives the connection on which a member has logged in to its group.
    pub fn in_exchange_for(connection: UpstreamConnection, member: Member) -> Self {
        let line = member.group.add_line(member.login, connection);
        let port = Self::open(member, line);
        port.member.group.tidy();
        port
    }

    #[must_use]
    pub fn target(&self) -> &Arc<Target> {
        &self.line.target
    }

    #[must_use]
    pub fn is_anonymous(&self) -> bool {
        self.member.group.kind == Kind::Anonymous
    }

    /// Chooses the line for the next request. Returns false if the group has none that the session may use.
    pub fn choose_line(&mut self) -> bool {
        if !(self.has_chosen || self.seat.is_busy() || self.has_paging_place()) {
            let Some(line) = self.member.group.choose(&self.seat) else { return false };
            self.member.group.grow(&line);
            self.move_to(line);
        }
        self.has_chosen = true;
        true
    }

    fn move_to(&mut self, line: Rc<Line>) {
        if !Arc::ptr_eq(&line.target, &self.line.target) {
            self.line.target.metrics.shared_sessions.dec();
            line.target.metrics.shared_sessions.inc();
            self.seat.server.replace(line.target.clone());
        }
        self.seat.line.set(line.bound);
        self.line = line;
    }

    #[must_use]
    pub fn has_paging_place(&self) -> bool {
        self.line.is_paged_by(&self.seat)
    }

    /// Waits for a paging place, long enough for a forgotten one to become free. Returns false if there was none. No
    /// request of the session may be outstanding.
    pub async fn take_paging_place(&mut self) -> bool {
        let (group, seat) = (&self.member.group, &self.seat);
        // The client has abandoned whatever is left.
        self.line.leave(seat);
        group.start_paging(seat);
        let granted = poll_fn(|cx| {
            seat.register(cx);
            let line = group.paged_by(seat);
            if line.is_none() && group.choose(seat).is_some() { Poll::Pending } else { Poll::Ready(line) }
        });
        let limit = NEXT_PAGE + group.resources.pool.targets().policy.connect_timeout_seconds.duration();
        match tokio::time::timeout(limit, granted).await {
            Ok(Some(line)) => self.move_to(line),
            Ok(None) | Err(_) => group.stop_paging(seat),
        }
        self.has_paging_place()
    }

    /// Restarts the time for the request of the next page.
    pub fn note_page(&self, now: Tick) {
        if self.has_paging_place() {
            self.line.paging.replace(PagingPlace::Taken(self.seat.clone(), now));
        }
    }

    pub fn free_paging_place(&self) {
        if self.has_paging_place() && self.queued_len() == 0 {
            self.member.group.stop_paging(&self.seat);
        }
    }

    /// Takes a connection out of the group, if the other sessions can do without it.
    pub async fn claim(&self) -> Option<Box<OwnConnection>> {
        self.member.group.claim(&self.seat).await.map(OwnConnection::new)
    }

    /// Returns whether the client left more answers unread than it may.
    #[must_use]
    pub fn is_cut_off(&self) -> bool {
        self.seat.interruption.get() == Some(Interruption::CutOff)
    }

    /// Returns whether the group has a line that the session may use.
    #[must_use]
    pub fn has_line(&self) -> bool {
        self.member.group.choose(&self.seat).is_some()
    }

    /// Forgets all outstanding requests, after the session has answered them with an error.
    pub fn start_over(&mut self) {
        self.line.leave(&self.seat);
        self.seat.keep_only(0);
        self.seat.interruption.set(None);
        self.held = Vec::new();
    }

    #[must_use]
    pub fn queued_len(&self) -> usize {
        self.seat.waiting.borrow().len()
    }

    /// Sends whole requests on the chosen line.
    pub fn send(&mut self, requests: &[u8]) {
        // Without a choice these are abandons, and their requests may be answered and their line gone.
        let is_needed = std::mem::take(&mut self.has_chosen) || self.seat.is_busy();
        if is_needed && self.seat.interruption.get().is_none() {
            self.line.send(&self.seat, requests);
        }
    }

    /// Ready when no requests wait.
    pub fn poll_flush(&mut self, cx: &Context<'_>) -> Poll<io::Result<()>> {
        self.seat.register(cx);
        if self.is_cut_off() {
            self.line.leave(&self.seat);
            self.seat.keep_only(self.streaming);
            self.free_paging_place();
        }
        if self.queued_len() == 0 { Poll::Ready(Ok(())) } else { Poll::Pending }
    }

    pub fn poll_receive(&mut self, cx: &Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        self.seat.register(cx);
        self.seat.poll_receive(buffer)
    }
}

impl Drop for Port {
    /// Abandons the requests that are not answered.
    fn drop(&mut self) {
        self.line.target.metrics.shared_sessions.dec();
        self.line.leave(&self.seat);
        self.member.group.remove_seat(&self.seat);
    }
}
