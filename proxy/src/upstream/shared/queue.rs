//! The bytes that wait between a session and its shared connection, and the limit on them.

use std::cell::{Cell, RefCell};
use std::io;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use crate::codec::multiplex::{Piece, WHOLE_ANSWER_BYTES};
use crate::directory_server::endpoint::Target;

/// Room for an entry and its result.
const INITIAL_BUFFER_BYTES: usize = 1024;
const MAX_SPARE_BUFFERS: usize = 32;
/// Extra memory above the limit on the unread answers of all clients together. A connection may have read up to 128 KiB
/// for its slow client before it pauses.
const HEADROOM_BYTES: usize = 8 << 20;

/// Orders the logins of a worker. A connection has the number of the bind that was sent on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Serial(pub u64);

/// Why a session gets no more answers to its outstanding requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interruption {
    Lost,
    /// The client left too many answers unread.
    CutOff,
}

pub struct ChannelQueue {
    pub login: Serial,
    /// The server of the last request.
    pub server: RefCell<Arc<Target>>,
    /// The connection of the last request.
    pub connection: Cell<Serial>,
    /// Requests that wait until the directory has answered others.
    pub waiting: RefCell<Vec<u8>>,
    /// The number of requests on the connection whose answers have not arrived completely.
    pub in_flight: Cell<u32>,
    pub interruption: Cell<Option<Interruption>>,
    /// The requests that would end the session's unfinished paged searches.
    pub endings: Cell<Box<[Vec<u8>]>>,
    /// The waker of a shared connection that has paused reading until this session catches up.
    paused: Cell<Option<Waker>>,
    answers: RefCell<Vec<u8>>,
    /// The number of bytes in `answers` that the session has read.
    read: Cell<usize>,
    session: Cell<Option<Waker>>,
    backlog: Rc<Backlog>,
    is_listed: Cell<bool>,
}

/// The answers that the sessions of a worker have not read yet.
#[derive(Default)]
pub struct Backlog {
    bytes: Cell<usize>,
    /// The queues that may have more unread bytes than [`WHOLE_ANSWER_BYTES`].
    long: RefCell<Vec<Weak<ChannelQueue>>>,
    /// The number of clients that were disconnected for reading too slowly, and are not counted in the metrics yet.
    pub cut_off: Cell<u64>,
    /// Empty buffers for the next answers.
    spare: RefCell<Vec<Vec<u8>>>,
}

impl PartialEq for ChannelQueue {
    fn eq(&self, other: &Self) -> bool {
        self.login == other.login
    }
}

impl ChannelQueue {
    pub fn new(login: Serial, server: Arc<Target>, backlog: Rc<Backlog>) -> Rc<Self> {
        Rc::new(Self {
            login,
            server: RefCell::new(server),
            connection: Cell::new(login),
            waiting: RefCell::default(),
            in_flight: Cell::new(0),
            interruption: Cell::new(None),
            endings: Cell::default(),
            paused: Cell::new(None),
            answers: RefCell::default(),
            read: Cell::new(0),
            session: Cell::new(None),
            backlog,
            is_listed: Cell::new(false),
        })
    }

    /// Returns whether the session has requests on its connection, and so cannot change to another one.
    pub fn is_busy(&self) -> bool {
        self.in_flight.get() > 0 || !self.waiting.borrow().is_empty()
    }

    pub fn register(&self, cx: &Context<'_>) {
        let known = self.session.take().filter(|known| known.will_wake(cx.waker()));
        self.session.set(known.or_else(|| Some(cx.waker().clone())));
    }

    pub fn wake(&self) {
        self.session.set(self.session.take().inspect(Waker::wake_by_ref));
    }

    pub fn unread(&self) -> usize {
        self.answers.borrow().len() - self.read.get()
    }

    /// Returns whether the session has left more bytes unread than an answer of the usual size has.
    pub fn is_slow(&self) -> bool {
        self.unread() > WHOLE_ANSWER_BYTES
    }

    /// Wakes the task of `cx` when the session has read something.
    pub fn resume_later(&self, cx: &Context<'_>) {
        self.paused.set(Some(cx.waker().clone()));
    }

    fn resume(&self) {
        if let Some(connection) = self.paused.take() {
            connection.wake();
        }
    }

    /// Stops delivering answers to a client that reads too slowly.
    pub fn cut_off(&self) {
        // Keep enough bytes to complete a message of the usual size, so that the client can read the notice of
        // disconnection that follows it.
        self.keep_only(WHOLE_ANSWER_BYTES);
        self.interruption.set(Some(Interruption::CutOff));
        self.backlog.cut_off.set(self.backlog.cut_off.get() + 1);
        self.wake();
    }

    pub fn deliver(self: &Rc<Self>, piece: &Piece<'_>) {
        self.in_flight.set(self.in_flight.get() - u32::from(piece.is_last));
        if self.interruption.get().is_some() {
            return;
        }
        let mut answers = self.answers.borrow_mut();
        let before = answers.len();
        if before == 0 {
            *answers =
                self.backlog.spare.borrow_mut().pop().unwrap_or_else(|| Vec::with_capacity(INITIAL_BUFFER_BYTES));
            self.wake();
        }
        piece.append_to(&mut answers);
        self.backlog.bytes.set(self.backlog.bytes.get() + answers.len() - before);
        if answers.len() > WHOLE_ANSWER_BYTES && !self.is_listed.replace(true) {
            self.backlog.long.borrow_mut().push(Rc::downgrade(self));
        }
    }

    /// Reads answers. An interruption is reported after those that arrived before it.
    pub fn poll_receive(&self, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let taken = self.unread().min(buffer.len());
        if taken == 0 {
            return match self.interruption.get() {
                None => Poll::Pending,
                Some(Interruption::Lost) => Poll::Ready(Err(io::Error::other("the shared connection was lost"))),
                Some(Interruption::CutOff) => Poll::Ready(Err(io::Error::other("the client reads too slowly"))),
            };
        }
        let mut answers = self.answers.borrow_mut();
        let end = self.read.get() + taken;
        buffer[..taken].copy_from_slice(&answers[self.read.get()..end]);
        self.backlog.bytes.set(self.backlog.bytes.get() - taken);
        self.read.set(end);
        self.resume();
        if end * 2 >= answers.len() {
            // A new vector, so that an idle session owns no buffer.
            let rest = answers[self.read.take()..].to_vec();
            self.backlog.keep_spare(std::mem::replace(&mut answers, rest));
        }
        Poll::Ready(Ok(taken))
    }

    /// Drops the unread answers behind the first `most` bytes.
    pub fn keep_only(&self, most: usize) {
        let kept = self.unread().min(most);
        self.backlog.bytes.set(self.backlog.bytes.get() - (self.unread() - kept));
        let mut answers = self.answers.borrow_mut();
        *answers = answers[self.read.take()..][..kept].to_vec();
        self.resume();
    }

    /// Tells the session that its connection has ended.
    pub fn lose(&self) {
        self.in_flight.set(0);
        self.waiting.take();
        self.interruption.set(self.interruption.get().or(Some(Interruption::Lost)));
        self.wake();
    }
}

impl Drop for ChannelQueue {
    fn drop(&mut self) {
        self.keep_only(0);
    }
}

impl Backlog {
    fn keep_spare(&self, mut buffer: Vec<u8>) {
        let mut spare = self.spare.borrow_mut();
        if spare.len() < MAX_SPARE_BUFFERS && buffer.capacity() <= WHOLE_ANSWER_BYTES {
            buffer.clear();
            spare.push(buffer);
        }
    }

    pub fn free_spare_buffers(&self) {
        self.spare.take();
    }

    /// Returns false if no session is slow to read its answers.
    pub fn may_have_slow(&self) -> bool {
        !self.long.borrow().is_empty()
    }

    /// Returns whether `queue` must accept no more answers: it has `limit` unread bytes, or all queues together have
    /// twice as many.
    pub fn is_full_for(&self, queue: &ChannelQueue, limit: usize) -> bool {
        queue.unread() > limit || self.bytes.get() > 2 * limit
    }

    /// Cuts off the slowest clients while all together have far more unread bytes than they may.
    pub fn enforce(&self, limit: usize) {
        let mut long = self.long.borrow_mut();
        loop {
            long.retain(|queue| {
                let Some(queue) = queue.upgrade() else { return false };
                queue.is_listed.set(queue.is_slow());
                queue.is_listed.get()
            });
            if self.bytes.get() <= 2 * limit + HEADROOM_BYTES {
                return;
            }
            let Some(slowest) = long.iter().filter_map(Weak::upgrade).max_by_key(|queue| queue.unread()) else {
                return;
            };
            slowest.cut_off();
        }
    }
}
