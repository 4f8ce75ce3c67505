//! The bounded send queue of one connection. A member that reads slowly costs a limited amount of memory, and never
//! keeps others waiting.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

use tokio::sync::Notify;

/// The maximum size of the queued gossip. Further gossip is dropped, and anti-entropy repairs the loss.
pub(super) const MAX_QUEUED_BYTES: usize = 4 * 1024 * 1024;
/// Additional room for messages that must not be lost, for when gossip fills the rest of the queue.
const RESERVE_BYTES: usize = 1024 * 1024;
/// A write takes whole frames until it has this many bytes.
const WRITE_BATCH_BYTES: usize = 64 * 1024;

/// An encoded message; connections share it.
pub(super) type Frame = Rc<[u8]>;

/// The result of queueing a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pushed {
    Queued,
    /// There was no room, and anti-entropy can repair the loss.
    Dropped,
    /// There was no room, and nothing can repair the loss.
    Overflowed,
}

/// The frames that wait for the writer of one connection.
#[derive(Default)]
pub(super) struct Outbox {
    frames: RefCell<VecDeque<Frame>>,
    bytes: Cell<usize>,
    dropped: Cell<bool>,
    closing: Cell<bool>,
    changed: Notify,
}

impl Outbox {
    /// Appends a frame. `repairable` means that anti-entropy can make up for its loss.
    pub(super) fn push(&self, frame: &Frame, repairable: bool) -> Pushed {
        let bound = if repairable { MAX_QUEUED_BYTES } else { MAX_QUEUED_BYTES + RESERVE_BYTES };
        let bytes = self.bytes.get() + frame.len();
        if bytes > bound {
            self.dropped.set(true);
            return if repairable { Pushed::Dropped } else { Pushed::Overflowed };
        }
        self.bytes.set(bytes);
        self.frames.borrow_mut().push_back(frame.clone());
        self.changed.notify_one();
        Pushed::Queued
    }

    /// Returns the number of bytes that wait.
    pub(super) fn bytes(&self) -> usize {
        self.bytes.get()
    }

    /// Announces that no more frames will come. Those that wait are still written.
    pub(super) fn close(&self) {
        self.closing.set(true);
        self.changed.notify_one();
    }

    /// Moves the next frames to `bytes`, as soon as there are any. Returns `false` when no more will come. The bytes
    /// count as waiting until [`Self::written`].
    pub(super) async fn take(&self, bytes: &mut Vec<u8>) -> bool {
        loop {
            while bytes.len() < WRITE_BATCH_BYTES {
                let Some(frame) = self.frames.borrow_mut().pop_front() else { break };
                bytes.extend_from_slice(&frame);
            }
            if !bytes.is_empty() {
                return true;
            }
            if self.closing.get() {
                return false;
            }
            self.changed.notified().await;
        }
    }

    /// Notes that the kernel has taken this many bytes. Returns `true` if the queue is empty and a frame was dropped
    /// since it was last empty.
    pub(super) fn written(&self, bytes: usize) -> bool {
        self.bytes.set(self.bytes.get().saturating_sub(bytes));
        self.bytes.get() == 0 && self.dropped.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(bytes: usize) -> Frame {
        vec![7_u8; bytes].into()
    }

    #[tokio::test]
    async fn gossip_beyond_the_queue_limit_is_dropped_but_other_messages_are_still_queued() {
        let outbox = Outbox::default();
        let quarter = frame(MAX_QUEUED_BYTES / 4);
        for _ in 0..4 {
            assert_eq!(outbox.push(&quarter, true), Pushed::Queued);
        }
        assert_eq!(outbox.push(&frame(1), true), Pushed::Dropped);
        assert_eq!(outbox.push(&frame(1), false), Pushed::Queued);
        assert_eq!(outbox.push(&frame(RESERVE_BYTES), false), Pushed::Overflowed);
        let (mut taken, mut bytes, mut drained) = (0, Vec::new(), Vec::new());
        while taken < MAX_QUEUED_BYTES + 1 {
            bytes.clear();
            assert!(outbox.take(&mut bytes).await);
            taken += bytes.len();
            drained.push(outbox.written(bytes.len()));
        }
        assert_eq!(taken, MAX_QUEUED_BYTES + 1);
        assert!(drained.pop().unwrap_or_default(), "the last write empties a queue that has dropped");
        assert!(!drained.contains(&true));
        assert_eq!(outbox.push(&frame(1), true), Pushed::Queued);
        bytes.clear();
        assert!(outbox.take(&mut bytes).await && !outbox.written(1), "nothing was dropped since");
    }

    #[tokio::test]
    async fn small_frames_share_a_write_and_queued_frames_are_still_written_after_close() {
        let outbox = Outbox::default();
        for _ in 0..10 {
            outbox.push(&frame(100), true);
        }
        outbox.close();
        let mut bytes = Vec::new();
        assert!(outbox.take(&mut bytes).await);
        assert_eq!(bytes.len(), 1_000);
        outbox.written(1_000);
        bytes.clear();
        assert!(!outbox.take(&mut bytes).await);
    }
}
