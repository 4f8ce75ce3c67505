//! The records that wait for the writer: one queue for each worker, within one budget of memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::record::{AccessRecord, Request};
use crate::metrics::{AuditResult, Metrics};

/// The memory limit for all records that are not yet written. It holds about three seconds of records at 10,000
/// searches a second.
const MAX_BYTES: usize = 20 * 1024 * 1024;
/// A lower limit for searches, so that a flood of them cannot keep a login or a write out of the log.
const MAX_BYTES_FOR_SEARCHES: usize = 16 * 1024 * 1024;

pub struct Queues {
    of_workers: Box<[Mutex<Vec<AccessRecord>>]>,
    bytes: AtomicUsize,
    has_overflowed: AtomicBool,
    filled: Notify,
    metrics: Arc<Metrics>,
}

/// Records that were taken out of the queues. They count against the budget until the batch is dropped.
#[must_use]
pub struct Batch<'a> {
    queues: &'a Queues,
    of_workers: Vec<Vec<AccessRecord>>,
}

impl Queues {
    pub fn new(workers: usize, metrics: Arc<Metrics>) -> Arc<Self> {
        Arc::new(Self {
            of_workers: (0..workers).map(|_| Mutex::default()).collect(),
            bytes: AtomicUsize::new(0),
            has_overflowed: AtomicBool::new(false),
            filled: Notify::new(),
            metrics,
        })
    }

    /// Adds a record, or drops and counts it. Never waits for the writer.
    pub(super) fn push(&self, worker: usize, record: AccessRecord) {
        let limit = match record.request {
            Request::Search { .. } | Request::Compare { .. } => MAX_BYTES_FOR_SEARCHES,
            Request::Bind { .. } | Request::Write { .. } | Request::Rename { .. } => MAX_BYTES,
        };
        let bytes = record.queued_bytes();
        if self.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes > limit {
            self.bytes.fetch_sub(bytes, Ordering::Relaxed);
            return self.count_overflow(1);
        }
        let mut queue = self.of_workers[worker].lock();
        queue.push(record);
        let is_first = queue.len() == 1;
        drop(queue);
        if is_first {
            self.filled.notify_one();
        }
    }

    /// Counts events for which a queue had no room.
    pub fn count_overflow(&self, events: u64) {
        self.has_overflowed.store(true, Ordering::Relaxed);
        self.metrics.audited(AuditResult::Dropped, events);
    }

    /// Returns whether events had no room since the last call.
    pub fn take_overflow(&self) -> bool {
        self.has_overflowed.swap(false, Ordering::Relaxed)
    }

    /// Waits until there may be something to take.
    pub async fn filled(&self) {
        self.filled.notified().await;
    }

    pub fn take(&self) -> Batch<'_> {
        let of_workers = self.of_workers.iter().map(|queue| std::mem::take(&mut *queue.lock())).collect();
        Batch { queues: self, of_workers }
    }
}

impl Batch<'_> {
    /// Returns the records. Those of one connection are in the order in which its operations ended.
    pub fn records(&self) -> impl Iterator<Item = &AccessRecord> {
        self.of_workers.iter().flatten()
    }
}

impl Drop for Batch<'_> {
    fn drop(&mut self) {
        self.queues.bytes.fetch_sub(self.records().map(AccessRecord::queued_bytes).sum(), Ordering::Relaxed);
    }
}
