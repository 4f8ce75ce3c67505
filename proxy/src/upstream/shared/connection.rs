//! One shared connection. It writes the requests of all sessions together, and reads at the [`super::pace`] that they allow.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::pace::{Pace, Pacer};
use super::queue::{Backlog, ChannelQueue, Serial};
use crate::codec::multiplex::{Multiplexer, Piece, Receiver};
use crate::codec::{build, frame, op, paged};
use crate::directory_server::connection::{PROBE_AFTER_IDLE, ServerState, UpstreamConnection};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::route::{Progress, Route};
use crate::directory_server::endpoint::session_slots::SessionSlot;
use crate::metrics::labels::PoolState;
use crate::net::outbox::Outbox;

/// After reading this many bytes of answers, the connection yields so that the sessions can pass them on.
pub const YIELD_AFTER_BYTES: usize = 64 * 1024;
/// A longer request is counted against the memory of the process until it is written.
const LARGE_REQUEST_BYTES: usize = 64 * 1024;
/// A write is put off for at most this many rounds of the event loop.
///
/// `sched_yield` would batch more requests, but on a busy host it makes the latency about ten times as long. A short
/// sleep gains nothing.
const MAX_GATHERING_ROUNDS: u8 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Serving,
    /// The connection delivers its outstanding answers, and then goes to a session that needs a connection of its own.
    Claimed,
    /// The connection delivers its outstanding answers, and then goes back to the pool.
    Retiring,
    Ended,
}

/// The right to run paged searches on a connection. slapd remembers only one paged search for each connection.
pub enum PagingPlace {
    Free,
    /// In use by a session, with the time of the last page.
    Taken(Rc<ChannelQueue>, Progress),
    /// The client that last ran paged searches on this connection has left. The next client may start as soon as the
    /// directory has dropped that client's requests and searches, and has answered the proxy's own requests. Otherwise
    /// a late page would replace the next client's cookie.
    Left,
}

pub struct SharedConnection {
    pub bound: Serial,
    pub target: Arc<Target>,
    pub address: Arc<Address>,
    pub route: Option<Arc<Route>>,
    pub opened: ProcessTick,
    pub role: Cell<Role>,
    /// False if this connection's server should get no more requests from the sessions that share it.
    pub is_wanted: Cell<bool>,
    pub paging: RefCell<PagingPlace>,
    /// The number of requests that were sent or that wait for the in-flight limit. Requests that are buffered for the
    /// next write do not count, so that the sessions of one round of the event loop choose the same connection.
    pub load: Cell<usize>,
    /// The login serial number of a session that has been slow to read an answer which is still coming. Other sessions
    /// use another connection if they can.
    pub slow_reader: Cell<Option<Serial>>,
    /// `None` when the connection has ended.
    open: RefCell<Option<Box<Open>>>,
}

struct Open {
    connection: UpstreamConnection,
    outbox: Outbox,
    multiplexer: Multiplexer<Rc<ChannelQueue>>,
    max_in_flight: usize,
    /// Requests for the next write.
    requests: Vec<u8>,
    /// The number of rounds for which the next write was put off, and the length of `requests` at the last of them.
    gathered: (u8, usize),
    /// The sessions whose requests wait because the connection is at its limit of requests in flight. They are served
    /// round-robin.
    waiting_sessions: VecDeque<Rc<ChannelQueue>>,
    /// Since when the connection has been idle. `None` if something was written since the last periodic check (sweep).
    idle_since: Option<ProcessTick>,
    /// The sessions whose large requests are not written yet.
    large_senders: Vec<Rc<ChannelQueue>>,
    expects_paging: bool,
    pacer: Pacer,
    task: Option<Waker>,
}

impl SharedConnection {
    pub fn new(bound: Serial, mut connection: UpstreamConnection, max_in_flight: usize) -> Rc<Self> {
        connection.count_as(PoolState::Shared);
        let multiplexer = Multiplexer::after(connection.message_ids.next_own());
        Rc::new(Self {
            bound,
            target: connection.target.clone(),
            address: connection.address.clone(),
            route: connection.route.clone(),
            opened: connection.opened,
            role: Cell::new(Role::Serving),
            is_wanted: Cell::new(true),
            paging: RefCell::new(PagingPlace::Free),
            load: Cell::new(0),
            slow_reader: Cell::new(None),
            open: RefCell::new(Some(Box::new(Open {
                connection,
                outbox: Outbox::default(),
                multiplexer,
                max_in_flight,
                requests: Vec::new(),
                gathered: (0, 0),
                waiting_sessions: VecDeque::new(),
                idle_since: None,
                large_senders: Vec::new(),
                expects_paging: false,
                pacer: Pacer::default(),
                task: None,
            }))),
        })
    }

    fn if_open<T>(&self, act: impl FnOnce(&mut Open) -> T) -> Option<T> {
        self.open.borrow_mut().as_deref_mut().map(act)
    }

    pub fn is_serving(&self) -> bool {
        self.role.get() == Role::Serving
    }

    /// Returns whether the server is up and should get requests.
    pub fn has_good_server(&self) -> bool {
        self.is_wanted.get() && self.target.plan().is_up
    }

    /// Returns whether the connection leads to this server. A reload may replace a server's `Target`, but keeps its
    /// state object.
    pub fn leads_to(&self, server: &Target) -> bool {
        Arc::ptr_eq(&self.target.state, &server.state)
    }

    pub fn is_paged_by(&self, queue: &ChannelQueue) -> bool {
        matches!(&*self.paging.borrow(), PagingPlace::Taken(holder, _) if **holder == *queue)
    }

    /// Returns whether a session would notice if the connection ended.
    pub fn is_used(&self) -> bool {
        matches!(*self.paging.borrow(), PagingPlace::Taken(..))
            || self.if_open(|open| open.multiplexer.has_clients() || !open.waiting_sessions.is_empty()) == Some(true)
    }

    pub fn is_abandoning(&self) -> bool {
        self.if_open(|open| open.multiplexer.is_abandoning()) == Some(true)
    }

    /// Returns whether late answers to abandoned requests may arrive, at any time.
    pub fn expects_strays(&self) -> bool {
        self.if_open(|open| open.multiplexer.expects_strays()) != Some(false)
    }

    /// Returns whether nothing is on its way in either direction.
    pub fn is_clean(&self) -> bool {
        let is_clean = |open: &mut Open| {
            open.multiplexer.is_clean()
                && open.requests.is_empty()
                && open.outbox.is_empty()
                && open.connection.is_clean()
        };
        self.if_open(is_clean) == Some(true)
    }

    pub fn is_sending_large_for(&self, queue: &Rc<ChannelQueue>) -> bool {
        self.if_open(|open| open.large_senders.contains(queue)) == Some(true)
    }

    /// Returns whether the connection is unused, and has been idle for so long that a firewall may have dropped it.
    pub fn is_due_for_probe(&self, now: ProcessTick) -> bool {
        !self.is_used() && self.if_open(|open| open.connection.idle_for(now) >= PROBE_AFTER_IDLE) == Some(true)
    }

    /// Prepares the connection for its first paged search, and returns false if that has been done before.
    ///
    /// 389 DS closes a connection when the time limit of an unfinished paged search expires, even after a page of size
    /// 0, unless it has seen two paged searches at once on that connection. It never discards a search that begins with
    /// size 0, so such a search is sent first.
    pub fn prepare_for_paging(&self) -> bool {
        let prepare = |open: &mut Open| {
            if std::mem::replace(&mut open.expects_paging, true) {
                return false;
            }
            // Keep the pool from reusing this connection, because a client may leave while its first page is on the
            // way.
            open.connection.server_state = ServerState::Lasting;
            let search = build::base_search(1, "", &["1.1"], 0);
            let Ok(Some(peek)) = frame::peek_tolerant(&search, usize::MAX) else { return false };
            open.multiplexer.clean_up(&paged::ending(&search, &peek, b"").unwrap_or_default(), &mut open.requests);
            open.wake();
            true
        };
        self.if_open(prepare) == Some(true)
    }

    /// Takes the right to run paged searches on this connection from the session that holds it, and ends that session's
    /// unfinished searches.
    pub fn vacate_paging_place(&self) {
        let PagingPlace::Taken(queue, _) = self.paging.replace(PagingPlace::Left) else { return };
        self.if_open(|open| {
            for ending in queue.endings.take() {
                open.multiplexer.clean_up(&ending, &mut open.requests);
                open.wake();
            }
        });
    }

    pub fn take_slot(&self) -> Option<SessionSlot> {
        self.if_open(|open| open.connection.slot.take()).flatten()
    }

    /// Sends whole requests. Those that exceed the connection's limit of requests in flight wait in the queue.
    pub fn send(&self, queue: &Rc<ChannelQueue>, requests: &[u8]) {
        let sent = self.if_open(|open| {
            let mut waiting = queue.waiting.borrow_mut();
            let taken = if waiting.is_empty() { open.take(queue, requests, usize::MAX) } else { 0 };
            if taken < requests.len() {
                if waiting.is_empty() {
                    open.waiting_sessions.push_back(queue.clone());
                }
                waiting.extend_from_slice(&requests[taken..]);
            }
            if !open.has_room() {
                self.load.set(open.load());
            }
            open.wake();
        });
        if sent.is_none() {
            queue.lose();
        }
    }

    /// Abandons the requests of a session.
    pub fn leave(&self, queue: &Rc<ChannelQueue>) {
        if queue.is_busy() {
            queue.waiting.take();
            queue.in_flight.set(0);
            self.if_open(|open| {
                open.waiting_sessions.retain(|other| other != queue);
                open.multiplexer.leave(queue);
                open.wake();
            });
        }
    }

    /// Applies a changed limit of requests in flight, and keeps the directory from closing an idle connection: without
    /// the password, the proxy could not replace it.
    pub fn sweep(&self, now: ProcessTick, max_in_flight: usize, max_idle: Duration) {
        self.if_open(|open| {
            open.max_in_flight = max_in_flight;
            // Free the unused part of the buffer. Requests that were sent may hold new passwords, and memory is wiped
            // when it is freed.
            open.requests.shrink_to_fit();
            // Add two seconds of margin. This function runs once a second, so the last write may have been a second
            // before `idle_since`, and the next run may be too late.
            let idle = now.since(*open.idle_since.get_or_insert(now)) + Duration::from_secs(2);
            let is_due = idle >= self.target.state.keep_idle(max_idle, now) && open.multiplexer.outstanding() == 0;
            if is_due && !self.address.after_refusal.closes() {
                open.multiplexer.ping(&mut open.requests);
            }
            open.wake();
        });
    }

    /// Ends the sharing, and returns the connection if nothing is on its way on it.
    pub fn end(&self) -> Option<UpstreamConnection> {
        let is_clean = self.is_clean();
        self.role.set(Role::Ended);
        self.paging.replace(PagingPlace::Free);
        let mut open = self.open.take()?;
        open.wake();
        open.multiplexer.clients().chain(&open.waiting_sessions).for_each(|queue| queue.lose());
        open.connection.count_as(PoolState::Busy);
        open.connection.message_ids.note_own(open.multiplexer.last_id());
        if self.address.after_refusal.closes() {
            // Do not reuse the connection. This server may close it after rejecting a search, and the proxy does not
            // inspect the results on a shared connection.
            open.connection.server_state = ServerState::Lasting;
        }
        is_clean.then_some(open.connection)
    }

    /// Returns whether to read answers now. If not, the task is woken when a slow client has read.
    ///
    /// Call it before the read, so that it counts only answers that the sessions have had a chance to pass on.
    pub fn may_read(
        &self,
        cx: &Context<'_>,
        backlog: &Backlog,
        limit: usize,
        now: impl FnOnce() -> ProcessTick,
    ) -> bool {
        let mut open = self.open.borrow_mut();
        let Some(Open { multiplexer, waiting_sessions, pacer, .. }) = open.as_deref_mut() else { return true };
        let slow = || multiplexer.clients().filter(|queue| queue.is_slow());
        let Some(slowest) = backlog.may_have_slow().then(|| slow().max_by_key(|queue| queue.unread())).flatten() else {
            pacer.unblock();
            return true;
        };
        self.slow_reader.set(Some(slowest.login));
        let others_wait = multiplexer.clients().chain(&*waiting_sessions).any(|queue| !queue.is_slow());
        match pacer.decide(others_wait, backlog.is_full_for(slowest, limit), now()) {
            Pace::Read => true,
            Pace::Pause => {
                slow().for_each(|queue| queue.resume_later(cx));
                false
            }
            Pace::CutOff => {
                slowest.cut_off();
                true
            }
        }
    }

    /// Moves requests and answers until the connection ends. Without a `buffer`, nothing is read. `notify` gets
    /// unsolicited notifications.
    pub fn poll(
        &self,
        cx: &mut Context<'_>,
        mut buffer: Option<&mut [u8]>,
        notify: impl Fn(&Piece<'_>),
    ) -> Poll<io::Result<()>> {
        let mut open = self.open.borrow_mut();
        let Some(open) = open.as_deref_mut() else { return Poll::Ready(Ok(())) };
        let mut received = 0;
        while let Some(buffer) = &mut buffer
            && let Poll::Ready(more) = open.poll_read(cx, buffer, &notify)?
        {
            received += more;
            if received >= YIELD_AFTER_BYTES {
                let _ = pin!(tokio::task::yield_now()).poll(cx);
                break;
            }
        }
        if self.slow_reader.get().is_some_and(|slow| !open.multiplexer.clients().any(|queue| queue.login == slow)) {
            self.slow_reader.set(None);
        }
        if open.gathers_more() {
            // A task that yields is polled again after the sessions whose sockets have become readable.
            let _ = pin!(tokio::task::yield_now()).poll(cx);
            return Poll::Pending;
        }
        open.write(cx)?;
        self.load.set(open.load());
        open.task.get_or_insert_with(|| cx.waker().clone());
        Poll::Pending
    }
}

impl Open {
    fn has_room(&self) -> bool {
        self.multiplexer.outstanding() < self.max_in_flight
    }

    fn load(&self) -> usize {
        self.multiplexer.outstanding() + self.waiting_sessions.len()
    }

    /// Returns whether to put off the write for one round of the event loop, because the last round brought requests.
    /// Several requests in one write cost hardly more than one. The event loop does not sleep in such a round.
    fn gathers_more(&mut self) -> bool {
        let (rounds, bytes) = std::mem::take(&mut self.gathered);
        let gathers = rounds < MAX_GATHERING_ROUNDS && self.requests.len() > bytes && self.has_room();
        if gathers {
            self.gathered = (rounds + 1, self.requests.len());
        }
        gathers
    }

    fn wake(&mut self) {
        if let Some(task) = self.task.take() {
            task.wake();
        }
    }

    /// Takes up to `most` requests for the next write while the limit of requests in flight allows it, and returns the
    /// number of their bytes.
    fn take(&mut self, queue: &Rc<ChannelQueue>, bytes: &[u8], most: usize) -> usize {
        let mut at = 0;
        for _ in 0..most {
            // The session has checked that these are whole requests.
            let Ok(Some(peek)) = frame::peek_tolerant(&bytes[at..], usize::MAX) else { return bytes.len() };
            let request = &bytes[at..at + peek.total];
            if peek.op == op::ABANDON_REQUEST {
                let abandoned = self.multiplexer.abandon(queue, request, &peek);
                queue.in_flight.set(queue.in_flight.get() - u32::from(abandoned));
            } else if self.has_room() {
                self.multiplexer.request(queue.clone(), request, &peek, &mut self.requests);
                queue.in_flight.set(queue.in_flight.get() + 1);
                if request.len() > LARGE_REQUEST_BYTES {
                    self.large_senders.push(queue.clone());
                }
            } else {
                break;
            }
            at += peek.total;
        }
        at
    }

    fn write(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        // Round-robin, one request of each session at a time, so that a client with many does not delay the others.
        while self.has_room()
            && let Some(queue) = self.waiting_sessions.pop_front()
        {
            let mut waiting = queue.waiting.take();
            let taken = self.take(&queue, &waiting, 1);
            if taken == waiting.len() {
                queue.wake();
            } else {
                waiting.drain(..taken);
                queue.waiting.replace(waiting);
                self.waiting_sessions.push_back(queue);
            }
        }
        self.multiplexer.send_abandons(&mut self.requests);
        if self.outbox.poll_flush(cx, &mut self.connection.transport)?.is_ready() && !self.requests.is_empty() {
            self.outbox.send(cx, &mut self.connection.transport, &self.requests)?;
            self.idle_since = None;
            self.requests.clear();
        }
        if !self.large_senders.is_empty() && self.requests.is_empty() {
            self.requests = Vec::new();
            if self.outbox.is_empty() {
                self.large_senders.drain(..).for_each(|queue| queue.wake());
            }
        }
        Ok(())
    }

    fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
        notify: &impl Fn(&Piece<'_>),
    ) -> Poll<io::Result<usize>> {
        let held = self.connection.unread.len();
        let received = ready!(self.connection.poll_receive(cx, &mut buffer[held..]))?;
        if received == 0 {
            return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
        }
        buffer[..held].copy_from_slice(&self.connection.unread);
        let bytes = &buffer[..held + received];
        let taken = self.multiplexer.answers(bytes, |receiver, piece| match receiver {
            Receiver::One(queue) => {
                if !queue.is_slow() {
                    self.pacer.unblock();
                }
                queue.deliver(piece);
            }
            Receiver::All => notify(piece),
        });
        self.connection.unread = bytes[taken.map_err(io::Error::other)?..].to_vec();
        Poll::Ready(Ok(received))
    }
}
