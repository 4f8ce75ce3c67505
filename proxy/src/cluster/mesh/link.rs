//! The state of one connection with another member, and the messages in the bytes that it receives.

use std::cell::Cell;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bindproxy_core::cluster::event::{Direction, LinkId};
use bindproxy_core::cluster::message::{Hello, MemberPhase, Message, NodeId};
use bindproxy_core::cluster::wire::{self, DecodeError};
use bindproxy_core::time::ProcessTick;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite};
use tokio::sync::Notify;

use super::outbox::{Frame, Outbox, Pushed};
use crate::metrics::cluster::MessageKind;

/// A pinged member that sends nothing for this long is gone. With a ping every two seconds, three are unanswered.
pub(super) const PING_TIMEOUT: Duration = Duration::from_secs(6);
/// The time that a closing connection has to write what is queued.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Statistics and answers to searches are dropped while this many bytes wait, so that they never delay a permission to
/// forward a bind or the notice of a directory write.
const BUSY_QUEUE_BYTES: usize = 256 * 1024;
/// The maximum size of a TLS record.
const READ_BYTES: usize = 16 * 1024;
/// A buffer that grew beyond this is shrunk when it is empty.
pub(super) const MAX_IDLE_BUFFER_BYTES: usize = 64 * 1024;

/// An authenticated stream.
pub(super) trait Stream: AsyncRead + AsyncWrite + Unpin + 'static {}

impl<S: AsyncRead + AsyncWrite + Unpin + 'static> Stream for S {}

/// The reason why a connection ended.
#[derive(Debug, Error)]
pub(super) enum LinkEnd {
    #[error("the other side closed it")]
    Closed,
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("invalid message: {0}")]
    Malformed(#[from] DecodeError),
    #[error("{0}")]
    Ended(&'static str),
}

/// One connection, as the rest of the cluster's thread sees it.
pub(super) struct Link {
    pub(super) id: LinkId,
    pub(super) direction: Direction,
    /// The ID of the member process at the other end. It changes with each restart.
    pub(super) node: NodeId,
    /// The member's name, for the log.
    pub(super) name: String,
    /// The address on which the member presumably listens: the address of the other end, with the port from its `Hello`
    /// message.
    pub(super) listens: SocketAddr,
    pub(super) has_said_goodbye: Cell<bool>,
    pub(super) outbox: Outbox,
    /// The time of the first ping since the other side last sent something.
    pub(super) unanswered: Cell<Option<ProcessTick>>,
    /// The time at which data last came. The side that opened the connection pings on it, so silence means that it is
    /// gone.
    pub(super) last_received: Cell<ProcessTick>,
    pub(super) why: Cell<Option<&'static str>>,
    /// The deadline of a closing connection.
    close_by: Cell<Option<ProcessTick>>,
    pub(super) ended: Notify,
}

impl Link {
    pub(super) fn new(
        id: LinkId,
        direction: Direction,
        hello: &Hello,
        other_end: SocketAddr,
        now: ProcessTick,
    ) -> Rc<Self> {
        Rc::new(Self {
            id,
            direction,
            node: hello.node,
            name: hello.name.clone(),
            listens: SocketAddr::new(other_end.ip().to_canonical(), hello.port),
            has_said_goodbye: Cell::new(hello.phase == MemberPhase::Leaving),
            outbox: Outbox::default(),
            unanswered: Cell::new(None),
            last_received: Cell::new(now),
            why: Cell::new(None),
            close_by: Cell::new(None),
            ended: Notify::new(),
        })
    }

    pub(super) fn is_busy(&self) -> bool {
        self.outbox.bytes() > BUSY_QUEUE_BYTES
    }

    /// Queues a message.
    pub(super) fn send(&self, message: &Message, frame: &Frame, repairable: bool, now: ProcessTick) -> Pushed {
        if matches!(message, Message::Ping { .. }) && self.unanswered.get().is_none() {
            self.unanswered.set(Some(now));
        }
        if repairable && matches!(message, Message::Searches { .. }) && self.is_busy() {
            return Pushed::Dropped;
        }
        self.outbox.push(frame, repairable)
    }

    /// Closes the connection once its queue is written, or after [`CLOSE_TIMEOUT`].
    pub(super) fn close(&self, why: &'static str, now: ProcessTick) {
        if self.close_by.get().is_none() {
            self.why.set(Some(why));
            self.close_by.set(Some(now.after(CLOSE_TIMEOUT)));
            self.outbox.close();
        }
    }

    /// Closes the connection at once.
    pub(super) fn abort(&self, why: &'static str) {
        self.why.set(Some(why));
        self.ended.notify_one();
    }

    /// Closes the connection if one of its deadlines has passed.
    pub(super) fn check_deadlines(&self, now: ProcessTick) {
        if self.unanswered.get().is_some_and(|since| now.since(since) > PING_TIMEOUT) {
            self.abort("the member did not answer pings");
        }
        if self.direction == Direction::Accepted && now.since(self.last_received.get()) > PING_TIMEOUT {
            self.abort("the member that opened the connection no longer pings");
        }
        if self.close_by.get().is_some_and(|by| now > by) {
            self.abort(self.why.get().unwrap_or("closed"));
        }
    }
}

/// Received bytes, and the messages in them.
#[derive(Default)]
pub(super) struct Frames {
    bytes: Vec<u8>,
    /// Bytes at the start that are decoded already.
    taken: usize,
}

impl Frames {
    /// Continues with bytes that were received before.
    pub(super) fn resume(bytes: Vec<u8>) -> Self {
        Self { bytes, taken: 0 }
    }

    /// Returns the next complete message, and its length in bytes.
    pub(super) fn next(&mut self) -> Result<Option<(Message, usize)>, DecodeError> {
        let rest = self.bytes.get(self.taken..).unwrap_or_default();
        let Some(length) = wire::frame_length(rest)? else { return Ok(None) };
        let Some(frame) = rest.get(wire::LENGTH_FIELD_BYTES..length) else { return Ok(None) };
        let message = wire::decode(frame)?;
        self.taken += length;
        Ok(Some((message, length)))
    }

    /// Reads more bytes. 0 is the end of the stream.
    pub(super) async fn fill(&mut self, stream: &mut (impl AsyncRead + Unpin)) -> io::Result<usize> {
        self.bytes.drain(..self.taken);
        self.taken = 0;
        if self.bytes.is_empty() {
            self.bytes.shrink_to(MAX_IDLE_BUFFER_BYTES);
        }
        self.bytes.reserve(READ_BYTES);
        stream.read_buf(&mut self.bytes).await
    }

    /// Returns the bytes that are not decoded yet.
    pub(super) fn into_rest(mut self) -> Vec<u8> {
        self.bytes.split_off(self.taken)
    }
}

/// Returns the kind under which the metrics count a message.
pub(super) fn kind(message: &Message) -> MessageKind {
    match message {
        Message::Hello(_) | Message::Refused(_) => MessageKind::Hello,
        Message::Facts { .. } => MessageKind::Facts,
        Message::SnapshotRequest { .. } | Message::SnapshotPart { .. } => MessageKind::Snapshot,
        Message::Compare { .. }
        | Message::Same { .. }
        | Message::Branches { .. }
        | Message::Descend { .. }
        | Message::LeafSums { .. }
        | Message::Leaves { .. }
        | Message::Want { .. } => MessageKind::Sync,
        Message::Ask { .. } | Message::Answer { .. } | Message::Concluded { .. } | Message::Withdraw { .. } => {
            MessageKind::Lease
        }
        Message::Barrier { .. } | Message::Passed { .. } => MessageKind::Barrier,
        Message::Query { .. } | Message::Reply { .. } => MessageKind::Query,
        Message::Ping { .. } | Message::Pong { .. } => MessageKind::Ping,
        Message::Update { .. } => MessageKind::Update,
        Message::Searches { .. } => MessageKind::Searches,
        Message::Introductions(_) => MessageKind::Introductions,
        Message::Unknown(_) => MessageKind::Unknown,
    }
}
