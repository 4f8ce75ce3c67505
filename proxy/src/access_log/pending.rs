//! The record of an operation that has not ended yet.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use super::queue::Queues;
use super::record::{AccessRecord, Connection, Ending, Identity, Request};
use crate::clock::{Clock, Precise};

/// The handle through which one worker thread adds records to the access log's queues.
pub struct Recorder {
    queues: Arc<Queues>,
    worker: usize,
    clock: Clock,
}

/// An operation that is logged when this value is dropped. It is logged as cut off unless another ending was set. So no
/// code path in a session can omit an operation, or log it twice.
#[must_use]
pub struct Pending {
    recorder: Rc<Recorder>,
    began: Precise,
    /// `None` once the record is queued or discarded.
    record: Option<AccessRecord>,
}

impl Recorder {
    pub fn new(queues: Arc<Queues>, worker: usize, clock: Clock) -> Rc<Self> {
        Rc::new(Self { queues, worker, clock })
    }

    pub fn begin(
        self: &Rc<Self>,
        connection: Arc<Connection>,
        message_id: u32,
        identity: Identity,
        request: Request,
        began: Precise,
    ) -> Pending {
        let record = AccessRecord {
            connection,
            message_id,
            identity,
            request,
            upstream: None,
            ending: Ending::CutOff,
            entries: 0,
            ended: Duration::ZERO,
            duration: Duration::ZERO,
        };
        Pending { recorder: self.clone(), began, record: Some(record) }
    }
}

impl Pending {
    pub fn is_for(&self, message_id: u32) -> bool {
        self.record.as_ref().is_some_and(|record| record.message_id == message_id)
    }

    pub fn set_upstream(&mut self, upstream: Arc<str>) {
        if let Some(record) = &mut self.record {
            record.upstream = Some(upstream);
        }
    }

    pub fn add_entries(&mut self, entries: u64) {
        if let Some(record) = &mut self.record {
            record.entries += entries;
        }
    }

    pub fn set_ending(&mut self, ending: Ending) {
        if let Some(record) = &mut self.record {
            record.ending = ending;
        }
    }

    pub fn discard(mut self) {
        self.record = None;
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        let Some(mut record) = self.record.take().filter(|record| !record.is_failed_simple_bind()) else { return };
        let Recorder { queues, worker, clock } = &*self.recorder;
        (record.ended, record.duration) = (clock.since_1970(), self.began.elapsed());
        queues.push(*worker, record);
    }
}
