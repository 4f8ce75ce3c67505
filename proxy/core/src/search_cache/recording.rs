//! Collects the messages of an answer as they are forwarded, and decides whether the answer may be cached.

use std::time::Duration;

use bindproxy_codec::attribute::may_be_secret;
use bindproxy_codec::frame::Peek;
use bindproxy_codec::search_request::entry_has;
use bindproxy_codec::{code, edit, op, paged, result};
use bindproxy_config::SearchRule;

use super::update::Answer;

/// Room for the usual last message, so that an answer of one entry needs one allocation.
const RESULT_BYTES: usize = 24;

/// The search result must not be cached, and the messages that were collected so far must be dropped.
pub struct NotCacheable;

#[derive(Default)]
pub struct Recording {
    bytes: Vec<u8>,
    /// The number of collected bytes that have been checked, and hold only entries without secret attributes.
    checked: usize,
    /// The header of the next entry, which has only partly arrived.
    unfinished: Option<Peek>,
}

impl Recording {
    /// Adds a message other than the last one, or the first part of such a message.
    pub fn add(&mut self, start: &[u8], peek: &Peek) -> Result<(), NotCacheable> {
        if self.unfinished.replace(*peek).is_some() {
            return Err(NotCacheable);
        }
        self.bytes.reserve(peek.total + RESULT_BYTES);
        self.add_rest(start)
    }

    pub fn is_mid_message(&self) -> bool {
        self.unfinished.is_some()
    }

    pub fn add_rest(&mut self, piece: &[u8]) -> Result<(), NotCacheable> {
        self.bytes.extend_from_slice(piece);
        let entry = &self.bytes[self.checked..];
        if let Some(peek) = self.unfinished.take_if(|peek| entry.len() >= peek.total) {
            if !is_harmless_entry(entry, &peek) {
                return Err(NotCacheable);
            }
            self.checked = self.bytes.len();
        }
        Ok(())
    }

    /// Adds the last message. Returns the answer and the time for which `rule` keeps it.
    pub fn finish(mut self, last: &[u8], peek: &Peek, rule: &SearchRule) -> Option<(Box<[u8]>, Duration)> {
        if self.is_mid_message() || !is_complete_result(last, peek) {
            return None;
        }
        let ttl = if self.bytes.is_empty() { rule.effective_negative_ttl() } else { rule.ttl_seconds };
        self.bytes.extend_from_slice(last);
        Some((self.bytes.into(), ttl.duration()))
    }
}

/// Returns true if this member's own `rule` would have cached the search result that another member sent, and for as
/// long.
pub fn would_keep(answer: &Answer, rule: &SearchRule) -> bool {
    let mut recording = Recording::default();
    for (message, peek) in answer.messages() {
        if !op::is_intermediate(peek.op) {
            let kept = recording.finish(message, &peek, rule);
            return kept
                .is_some_and(|(bytes, ttl)| bytes == answer.octets && answer.expires <= answer.began.after(ttl));
        }
        if recording.add(message, &peek).is_err() {
            break;
        }
    }
    false
}

/// Returns true for an entry without secret attributes and without controls. A control may hold the secrets of other
/// entries, as the dereference control does. A search reference is not an entry, so it is not cached either.
fn is_harmless_entry(message: &[u8], peek: &Peek) -> bool {
    entry_has(message, peek, may_be_secret) == Ok(false)
        && edit::split(message, peek).is_ok_and(|(_, controls)| controls.is_empty())
}

fn is_complete_result(message: &[u8], peek: &Peek) -> bool {
    peek.op == op::SEARCH_RESULT_DONE
        && matches!(result::code_of(message, peek), Some(code::SUCCESS | code::NO_SUCH_OBJECT))
        && paged::cookie(message, peek).is_ok_and(<[u8]>::is_empty)
}
