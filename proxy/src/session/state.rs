//! The outstanding operations of a session (RFC 4511). Does no I/O.

use std::collections::VecDeque;

use bindproxy_core::time::ProcessTick;

use super::write_effects::OnSuccess;
use crate::access_log::Pending;
use crate::access_log::record::Ending;
use crate::codec::frame::Peek;
use crate::codec::op;
use crate::search_cache::{Fetch, Write};

/// An operation whose answer the search cache needs to see. The cache notices if this value is dropped before an answer
/// has arrived.
pub enum Watched {
    Search(Fetch),
    Write(Write),
}

/// The parts of the proxy that need to see an operation's answers. Most operations have none, and so need no memory for
/// them.
#[derive(Default)]
pub struct Observers {
    pub watched: Option<Watched>,
    pub record: Option<Pending>,
}

impl Observers {
    /// Shows the start of a non-final response, such as a search entry, to each observer of the operation.
    pub fn add(&mut self, message: &[u8], peek: &Peek) {
        if let Some(Watched::Search(fetch)) = &mut self.watched {
            fetch.add(message, peek);
        }
        if let Some(record) = &mut self.record {
            record.add_entries((peek.op == op::SEARCH_RESULT_ENTRY).into());
        }
    }
}

/// A forwarded request without a final answer.
pub struct Outstanding {
    pub message_id: u32,
    /// The tag of the request.
    pub request: u8,
    pub on_success: OnSuccess,
    pub since: ProcessTick,
    /// True for a search that asks for all future changes, such as a persistent search. It has no final answer.
    pub is_endless: bool,
    pub observers: Option<Box<Observers>>,
}

impl Outstanding {
    fn fetch(&mut self) -> Option<&mut Fetch> {
        match self.observers.as_mut()?.watched.as_mut()? {
            Watched::Search(fetch) => Some(fetch),
            Watched::Write(_) => None,
        }
    }

    pub fn record_ending(&mut self, ending: Ending) {
        if let Some(record) = self.observers.as_mut().and_then(|observers| observers.record.as_mut()) {
            record.set_ending(ending);
        }
    }
}

/// The outstanding operations of one session, in the order in which they were forwarded.
#[derive(Default)]
pub struct Operations {
    list: VecDeque<Outstanding>,
    /// The highest message ID so far. Clients count upwards, so a new ID is usually above it, and the list need not be
    /// searched for a duplicate.
    highest_started: u32,
    /// The highest message ID of an operation that was abandoned. Late answers may still arrive for IDs up
    /// to this one.
    highest_given_up: u32,
    last_is_ambiguous: bool,
}

impl Operations {
    /// Records a forwarded request.
    pub fn start(&mut self, operation: Outstanding) {
        self.last_is_ambiguous = self.is_ambiguous(operation.message_id);
        if self.last_is_ambiguous
            && let Some(earlier) = self.find_mut(operation.message_id)
            && let Some(observers) = &mut earlier.observers
        {
            observers.watched = None;
        }
        self.highest_started = self.highest_started.max(operation.message_id);
        self.list.push_back(operation);
    }

    /// Returns true if the answers to a new request with this message ID could be mixed up with those to another one.
    ///
    /// A client could send two different searches with the ID 5, and the search cache would store the entries of one as
    /// the answer to the other. Or it could give a write the ID of a request that fails, so that the cache treats the
    /// write as rejected and keeps the old data.
    pub fn is_ambiguous(&self, message_id: u32) -> bool {
        message_id <= self.highest_given_up
            || message_id <= self.highest_started && self.list.iter().any(|other| other.message_id == message_id)
    }

    /// Lets the search cache track the operation that was just started, if its answers can be recognized.
    pub fn watch_last(&mut self, watched: Watched) {
        if let Some(last) = self.list.back_mut().filter(|_| !self.last_is_ambiguous) {
            last.observers.get_or_insert_default().watched = Some(watched);
        }
    }

    /// Lets the access log track the operation that was just started.
    pub fn log_last(&mut self, record: Pending) {
        if let Some(last) = self.list.back_mut() {
            last.observers.get_or_insert_default().record = Some(record);
        }
    }

    pub fn fetches(&mut self) -> impl Iterator<Item = &mut Fetch> {
        self.list.iter_mut().filter_map(Outstanding::fetch)
    }

    pub fn has_write(&self) -> bool {
        let mut observers = self.list.iter().filter_map(|operation| operation.observers.as_ref());
        observers.any(|observers| matches!(observers.watched, Some(Watched::Write(_))))
    }

    /// Returns the oldest outstanding operation with this message ID.
    pub fn find_mut(&mut self, message_id: u32) -> Option<&mut Outstanding> {
        self.list.iter_mut().find(|operation| operation.message_id == message_id)
    }

    /// Removes the oldest outstanding operation with this message ID: it has its final answer.
    pub fn finish(&mut self, message_id: u32) -> Option<Outstanding> {
        match self.list.iter().position(|operation| operation.message_id == message_id)? {
            0 => self.list.pop_front(),
            index => self.list.remove(index),
        }
    }

    /// Gives up the oldest outstanding operation with this message ID. Returns whether there was one. `by` is the
    /// message ID of the abandon, which slapd sometimes answers.
    pub fn abandon(&mut self, message_id: u32, by: u32) -> bool {
        let Some(mut operation) = self.finish(message_id) else { return false };
        operation.record_ending(Ending::Abandoned);
        self.highest_given_up = self.highest_given_up.max(message_id).max(by);
        true
    }

    pub fn take_all(&mut self) -> Vec<Outstanding> {
        self.highest_given_up = self.list.iter().map(|other| other.message_id).fold(self.highest_given_up, u32::max);
        std::mem::take(&mut self.list).into()
    }

    /// Iterates over the tags of the requests.
    pub fn requests(&self) -> impl Iterator<Item = u8> {
        self.list.iter().map(|operation| operation.request)
    }

    /// Returns when the oldest operation that expects a final answer was forwarded.
    pub fn waiting_since(&self) -> Option<ProcessTick> {
        self.list.iter().find(|operation| !operation.is_endless).map(|operation| operation.since)
    }

    /// Returns whether operations are outstanding, and all of them are searches that never end.
    pub fn are_all_endless(&self) -> bool {
        !self.list.is_empty() && self.list.iter().all(|operation| operation.is_endless)
    }

    /// Returns the time at which the oldest extended operation was forwarded.
    pub fn oldest_extended(&self) -> Option<ProcessTick> {
        self.list.iter().find(|operation| operation.request == op::EXTENDED_REQUEST).map(|operation| operation.since)
    }

    pub fn len(&self) -> usize {
        self.list.len()
    }

    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn operation(message_id: u32, request: u8, since: u64) -> Outstanding {
        Outstanding {
            message_id,
            request,
            on_success: OnSuccess::Nothing,
            since: ProcessTick(since),
            is_endless: false,
            observers: None,
        }
    }

    #[test]
    fn a_reused_message_id_finishes_the_oldest_operation_first() {
        let mut operations = Operations::default();
        operations.start(operation(5, op::SEARCH_REQUEST, 1));
        operations.start(operation(5, op::COMPARE_REQUEST, 2));
        assert_eq!(operations.finish(5).unwrap().request, op::SEARCH_REQUEST);
        assert_eq!(operations.finish(5).unwrap().request, op::COMPARE_REQUEST);
        assert!(operations.finish(5).is_none());
    }

    #[test]
    fn only_extended_operations_time_out() {
        let mut operations = Operations::default();
        operations.start(operation(1, op::SEARCH_REQUEST, 1));
        operations.start(operation(2, op::EXTENDED_REQUEST, 2));
        operations.start(operation(3, op::EXTENDED_REQUEST, 50));
        assert_eq!(operations.oldest_extended(), Some(ProcessTick(2)));
    }
}
