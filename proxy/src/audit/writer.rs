//! The thread that writes all events to the output.
//!
//! No other thread waits for the writer. While the output is slow, events stay in their queues, and those that find no
//! room are dropped. The events about failed binds, locks and flushes have a queue of their own and are written first,
//! so the access log never displaces them.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::{Notify, oneshot};

use super::event::Reporter;
use super::lines::Lines;
use super::operation::Formatter;
use super::output::{Destination, Output, Unwritten};
use crate::metrics::AuditResult;
use crate::net::event_loop;
use crate::worker::Shared;
use crate::worker::settings::Settings;

/// After the first record, the writer lets others arrive for this long, so that one write covers many records.
const GATHER: Duration = Duration::from_millis(25);
/// The pause after a failed write, so that a syslog server which is down is not dialled for every event.
const PAUSE_AFTER_ERROR: Duration = Duration::from_secs(1);
/// The access log is written in pieces of about this size.
const PIECE_BYTES: usize = 256 * 1024;
/// The size limit for queued events other than the access log. One reading of 5,000 devices takes about half of it.
const MAX_URGENT_BYTES: usize = 8 * 1024 * 1024;

/// A handle to the writer thread. The thread is never joined, because it may hang on a pipe that is not read.
pub(super) struct WriterHandle {
    shared: Arc<Shared>,
    urgent: Arc<Urgent>,
    stop: oneshot::Sender<()>,
    finished: oneshot::Receiver<()>,
}

/// The queued events that do not belong to the access log.
#[derive(Default)]
struct Urgent {
    lines: Mutex<Lines>,
    filled: Notify,
}

struct Writer {
    shared: Arc<Shared>,
    settings: Arc<ArcSwap<Settings>>,
    node: String,
    urgent: Arc<Urgent>,
    output: Output,
    /// Where events are written. Kept when a reload removes `audit`, for the operations that began before the reload.
    destination: Option<Destination>,
}

impl WriterHandle {
    pub(super) fn start(shared: Arc<Shared>, settings: Arc<ArcSwap<Settings>>, node: String) -> io::Result<Self> {
        let ((stop, stopped), (finish, finished)) = (oneshot::channel(), oneshot::channel());
        let handle = Self { shared: shared.clone(), urgent: Arc::default(), stop, finished };
        let urgent = handle.urgent.clone();
        event_loop::spawn("audit", move || async move {
            let output = Output::new(shared.dialer.clone(), settings.clone(), &node);
            let destination = Destination::of(&settings.load());
            Writer { shared, settings, node, urgent, output, destination }.run(stopped).await;
            drop(finish);
        })?;
        Ok(handle)
    }

    /// Queues events ahead of the access log.
    pub(super) fn write(&self, events: impl Iterator<Item = Value>) {
        for event in events {
            let mut lines = self.urgent.lines.lock();
            if lines.text().len() < MAX_URGENT_BYTES {
                lines.push(&event);
                self.urgent.filled.notify_one();
            } else {
                self.shared.access_log.count_overflow(1);
            }
        }
    }

    /// Waits until everything that is queued has been written.
    pub(super) async fn finish(self) {
        drop(self.stop);
        // Ends with an error, when the thread drops the sender.
        let _ = self.finished.await;
    }
}

impl Writer {
    async fn run(mut self, mut stopped: oneshot::Receiver<()>) {
        let (mut piece, mut pause) = (Lines::default(), Duration::ZERO);
        loop {
            let due = async {
                tokio::select! {
                    () = self.shared.access_log.filled() => {}
                    () = self.urgent.filled.notified() => {}
                }
                tokio::time::sleep(pause.max(GATHER)).await;
            };
            let is_last = tokio::select! {
                _ = &mut stopped => true,
                () = due => false,
            };
            pause = if self.write_queued(&mut piece).await { Duration::ZERO } else { PAUSE_AFTER_ERROR };
            if is_last {
                return;
            }
        }
    }

    /// Empties the queues. Returns false if the output has failed; the records that were left are dropped then.
    async fn write_queued(&mut self, piece: &mut Lines) -> bool {
        let Self { shared, settings, node, urgent, output, destination } = self;
        let batch = shared.access_log.take();
        let mut records = batch.records().peekable();
        let is_working = loop {
            let settings = settings.load_full();
            *destination = Destination::of(&settings).or(destination.take());
            let mut lines = std::mem::take(&mut *urgent.lines.lock());
            let Some(destination) = destination else {
                shared.metrics.audited(AuditResult::Dropped, lines.count());
                break true;
            };
            let lines = if lines.count() > 0 {
                &mut lines
            } else if records.peek().is_some() {
                let mut formatter = Formatter::new(destination.format, Reporter::new(node, &settings.config));
                piece.clear();
                while let Some(record) = records.next_if(|_| piece.text().len() < PIECE_BYTES) {
                    formatter.write(record, piece);
                }
                &mut *piece
            } else {
                break true;
            };
            // A stalled write must not keep the connections of an old configuration alive.
            drop(settings);
            let count = lines.count();
            match output.write(destination, lines).await {
                Ok(()) => {
                    shared.status.note_audit_written();
                    shared.metrics.audited(AuditResult::Written, count);
                }
                Err(Unwritten { written, error }) => {
                    shared.status.note_audit_loss(&destination.output, error.to_string());
                    output.complain(&error, shared.clock.now());
                    shared.metrics.audited(AuditResult::Written, written);
                    shared.metrics.audited(AuditResult::Dropped, count - written);
                    break false;
                }
            }
        };
        shared.metrics.audited(AuditResult::Dropped, records.count() as u64);
        is_working
    }
}
