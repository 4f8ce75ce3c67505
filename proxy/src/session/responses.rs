//! Processes the directory's answers: passes them on, and reacts to those that concern the proxy.

use std::ops::Range;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::requests::Handled;
use super::write_effects::OnSuccess;
use super::{Session, SessionStep};
use crate::access_log::record::Ending;
use crate::codec::frame::{self, Peek};
use crate::codec::{extended, oid, op, result};
use crate::metrics::{Operation, RequestResult, UpstreamResult};
use crate::refusal::{Refusable, Refusal};

/// Size limit of an answer that is buffered until it is complete because its result code matters, as for a password
/// change. If a longer answer arrives in parts, its code may be unreadable, and it then counts as a success. If it was
/// really a failure, the directory sees one more failed bind. The opposite mistake would leave the user's new password
/// cached as known-bad.
const MAX_HELD_ANSWER_BYTES: usize = 16 * 1024;

impl Session {
    /// Processes the answers in `bytes`, the last of which may be incomplete. Bytes for the client are appended to
    /// `to_client`, or stay in `bytes` and are returned as a range, which saves copying them. The start of an answer
    /// that needs more bytes for a decision is buffered.
    pub(super) fn take_answers(&mut self, bytes: &[u8], to_client: &mut Vec<u8>) -> PassedOn {
        let now = self.worker.now();
        let mut tally = Tally::default();
        let mut at = 0;
        let mut pass_from = 0;
        let mut lost = None;
        while at < bytes.len() && lost.is_none() {
            self.insert_own_answers(&bytes[..at], &mut pass_from, to_client);
            let Some(mut attached) = self.link.traffic() else { break };
            if attached.is_mid_message() {
                let piece = &bytes[at..at + attached.take_streamed(bytes.len() - at)];
                self.operations.fetches().for_each(|fetch| fetch.add_rest(piece));
                at += piece.len();
                continue;
            }
            let rest = &bytes[at..];
            let peek = match frame::peek_tolerant(rest, usize::MAX) {
                Ok(Some(peek)) => peek,
                Ok(None) => {
                    attached.hold_back(rest);
                    break;
                }
                Err(error) => {
                    lost = Some(format!("not an LDAP answer: {error}"));
                    break;
                }
            };
            let whole = rest.len() >= peek.total;
            let message = &rest[..peek.total.min(rest.len())];
            match self.take_answer(message, &peek, now, &mut tally) {
                Passing::Pass => {
                    at += message.len();
                    if !whole && let Some(mut attached) = self.link.traffic() {
                        attached.stream(peek.total - message.len());
                    }
                }
                Passing::Hold => {
                    if let Some(mut attached) = self.link.traffic() {
                        attached.hold_back(rest);
                    }
                    break;
                }
                Passing::Drop => {
                    to_client.extend_from_slice(&bytes[pass_from..at]);
                    pass_from = at;
                    if whole {
                        at += message.len();
                        pass_from = at;
                    } else {
                        lost = Some("the directory sent an answer with an unknown message ID".to_owned());
                    }
                }
                Passing::Disconnected => lost = Some("the directory sent a notice of disconnection".to_owned()),
            }
        }
        self.insert_own_answers(&bytes[..at], &mut pass_from, to_client);
        self.count_tally(tally);
        PassedOn { unchanged: pass_from..at, lost }
    }

    /// Inserts the waiting answers that the proxy itself has generated into the stream to the client, if that stream is
    /// between two messages of the directory.
    fn insert_own_answers(&mut self, passed: &[u8], pass_from: &mut usize, to_client: &mut Vec<u8>) {
        if !self.client.between_messages.is_empty() && !self.link.is_mid_message() {
            to_client.extend_from_slice(&passed[*pass_from..]);
            to_client.extend(std::mem::take(&mut self.client.between_messages));
            *pass_from = passed.len();
        }
    }

    /// Returns whether the directory still owes the client an answer, or the rest of one.
    pub(super) fn is_answering(&self) -> bool {
        !self.operations.is_empty() || self.link.is_mid_message()
    }

    /// Sends an answer of the proxy's own, but never inside a message of the directory.
    pub(super) fn answer_between_messages(&mut self, answer: &[u8]) {
        let queue = if self.link.is_mid_message() { &mut self.client.between_messages } else { self.client.queue() };
        queue.extend_from_slice(answer);
    }

    /// Answers the current request with an error of the proxy's own, or ends the session if it must get no result.
    pub(super) fn refuse_request(&mut self, request: &[u8], peek: &Peek, refusal: Refusal) -> Handled {
        match Refusable::of(request, peek, refusal) {
            Ok(refusable) => {
                let answer = self.error_for(refusable, refusal);
                self.answer_between_messages(&answer);
                Handled::Done
            }
            Err(end) => Handled::Ends(SessionStep::Refused(end)),
        }
    }

    /// Adds a final answer to `tally`, which counts consecutive answers of the same kind. If this answer is of another
    /// kind, the tally is first added to the metrics and reset.
    fn tally(&mut self, tally: &mut Tally, answered: AnswerKey) {
        if tally.key != Some(answered) {
            self.count_tally(std::mem::take(tally));
            tally.key = Some(answered);
        }
        tally.count += 1;
    }

    fn count_tally(&mut self, Tally { key, count }: Tally) {
        let Some(AnswerKey { request, code, taken }) = key else { return };
        let kind = Operation::from_tag(request);
        if let Some(mut attached) = self.link.traffic() {
            let result = code.map_or(UpstreamResult::Other, UpstreamResult::from_code);
            attached.target().metrics.answered(kind, result, taken, count);
            if let Some(code @ 1..) = code {
                attached.target().request_answered(attached.address(), code);
                // GLAuth closes the connection after it has refused a search. A bind that is sent on it next would be
                // lost.
                if request == op::SEARCH_REQUEST && attached.address().after_refusal.closes() {
                    attached.taint();
                }
                self.note_failed_request(request, code);
            }
        }
        let result = code.map_or(RequestResult::Other, RequestResult::from_code);
        self.worker.shared.metrics.forwarded(kind, result, taken, count);
    }

    fn take_answer(&mut self, message: &[u8], peek: &Peek, now: ProcessTick, tally: &mut Tally) -> Passing {
        if peek.message_id == 0 {
            let notice = peek.op == op::EXTENDED_RESPONSE
                && extended::response_name(message, peek) == Some(oid::NOTICE_OF_DISCONNECTION);
            if notice {
                return Passing::Disconnected;
            }
            if self.operations.find_mut(0).is_none() {
                return Passing::Pass;
            }
        }
        let Some(operation) = self.operations.find_mut(peek.message_id) else {
            let Some(mut attached) = self.link.traffic() else { return Passing::Drop };
            if attached.expects_strays() {
                // This may be a late answer to an abandoned operation, which the client must expect.
                return Passing::Pass;
            }
            attached.target().metrics.unexpected.inc();
            attached.taint();
            return Passing::Drop;
        };
        if op::is_intermediate(peek.op) {
            if let Some(observers) = &mut operation.observers {
                observers.add(message, peek);
            }
            return Passing::Pass;
        }
        let is_page = self.link.awaits_page(peek.message_id);
        let matters = is_page || !matches!(operation.on_success, OnSuccess::Nothing) || operation.observers.is_some();
        if matters && message.len() < peek.total && peek.total <= MAX_HELD_ANSWER_BYTES {
            return Passing::Hold;
        }
        let Some(operation) = self.operations.finish(peek.message_id) else { return Passing::Pass };
        if is_page {
            self.link.note_page(message, peek, now);
        }
        let code = result::code_of(message, peek);
        self.tally(tally, AnswerKey { request: operation.request, code, taken: now.since(operation.since) });
        if let Some(mut observers) = operation.observers {
            if let Some(record) = &mut observers.record {
                record.set_ending(Ending::Directory(code));
            }
            if let Some(watched) = observers.watched.take() {
                self.finish_watched(watched, operation.request, message, peek, now);
            }
        }
        if matters && operation.on_success.answered(code, &mut self.transactions, &self.worker.shared.gate, now) {
            self.hold_answers_after_purge();
        }
        Passing::Pass
    }
}

/// The result of processing the bytes of one read.
pub(super) struct PassedOn {
    /// The range of bytes that goes to the client unchanged, after the contents of `to_client`.
    pub(super) unchanged: Range<usize>,
    /// Set if the upstream connection cannot be used any more. Earlier answers are passed on all the same.
    pub(super) lost: Option<String>,
}

/// A group of identical final answers from one read. Counting each answer separately costs more than passing it on, and
/// with sixteen requests in flight one read returns many answers.
#[derive(Default)]
struct Tally {
    key: Option<AnswerKey>,
    count: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct AnswerKey {
    request: u8,
    code: Option<u32>,
    taken: Duration,
}

enum Passing {
    Pass,
    /// Keep the answer until it is complete.
    Hold,
    Drop,
    /// The answer is a notice of disconnection.
    Disconnected,
}
