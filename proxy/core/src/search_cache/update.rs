//! Search results (*answers*) and the writes and flushes that invalidate them (*changes*), as the store holds them and
//! as members send them to each other.

use std::fmt;
use std::sync::Arc;

use bindproxy_codec::frame::{self, Peek};
use bindproxy_codec::{edit, op, result};

use crate::time::Tick;

/// The longest answer that is sent to other members.
pub const MAX_SHARED_BYTES: usize = 16 * 1024;

/// Identifies the rules together with the hashing key. Cache keys, rule numbers, and short hashes of names have a
/// meaning only under the same rule set. The default stands for a process without rules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RuleSetId(pub u64);

/// The keyed hash of an identity and a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Key(pub u128);

/// A short hash of a name. Flushing a name also removes the answers of the few other names with the same short hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Bucket(pub u16);

/// What the store knows about a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CacheQuery {
    pub rule_set: RuleSetId,
    pub key: Key,
    /// The position of the search's rule in the configuration.
    pub rule: u8,
    /// True if every write removes the answer, whatever the rule says.
    pub depends_on_everything: bool,
    pub identity: Bucket,
    pub base: Bucket,
}

/// The complete answer to a search. Times are those of the cluster.
#[derive(Clone, PartialEq, Eq)]
pub struct Answer {
    pub question: CacheQuery,
    /// The time at which the request began; never later than when it was sent.
    pub began: Tick,
    pub expires: Tick,
    /// The directory's messages, as they came.
    pub octets: Box<[u8]>,
}

impl Answer {
    /// Appends the messages with another message ID, and returns the result code.
    pub fn replay(&self, message_id: u32, out: &mut Vec<u8>) -> Option<u32> {
        for (message, peek) in self.messages() {
            let rest = &message[peek.op_offset..];
            edit::put_message_header(out, message_id, rest.len());
            out.extend_from_slice(rest);
            if peek.op == op::SEARCH_RESULT_DONE {
                return result::code_of(message, &peek);
            }
        }
        None
    }

    pub fn messages(&self) -> impl Iterator<Item = (&[u8], Peek)> {
        let mut rest = &*self.octets;
        std::iter::from_fn(move || {
            let peek = frame::peek_tolerant(rest, rest.len()).ok()??;
            Some((rest.split_off(..peek.total)?, peek))
        })
    }
}

impl fmt::Debug for Answer {
    /// Omits the entries, because they are personal data.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Answer({} octets, {:?} to {:?})", self.octets.len(), self.began, self.expires)
    }
}

/// A write or a flush. It removes the answers within `scope` whose requests began up to `until`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// The cache rules and hashing key under which the change was made. At a member with a different rule set, the
    /// change invalidates every answer.
    pub rule_set: RuleSetId,
    pub scope: ChangeScope,
    pub until: Tick,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeScope {
    /// A write, with one bit for each rule that depends on the entry.
    Written(u64),
    FlushedName(Bucket),
    FlushedAll,
}

impl ChangeScope {
    pub const WRITTEN_ANYWHERE: Self = Self::Written(u64::MAX);
}

impl Change {
    /// Returns a change that invalidates all search results up to `until`, and so can replace any other changes up to
    /// then.
    pub fn of_everything(until: Tick) -> Self {
        Self { rule_set: RuleSetId::default(), scope: ChangeScope::WRITTEN_ANYWHERE, until }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SearchUpdate {
    /// A cached answer, which may be lost in transit.
    Answered(Arc<Answer>),
    /// A write or a flush that invalidates cached results. It must not be lost in transit.
    Changed(Change),
}
