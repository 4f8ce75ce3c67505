//! A request that may change the directory, from the moment at which it is forwarded to its answer.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::search_cache::invalidations::UNANSWERED_WRITE_DURATION;
use bindproxy_core::search_cache::update::{ChangeScope, RuleSetId};

use super::cache::SearchCache;
use crate::codec::dn::Dn;
use crate::codec::frame::Peek;
use crate::codec::{code, element, extended, oid, op};

/// A write on its way. If it is dropped without an answer, the directory may still carry it out, so it counts as going on
/// for [`UNANSWERED_WRITE_DURATION`].
pub struct Write {
    cache: Arc<SearchCache>,
    rule_set: RuleSetId,
    scope: ChangeScope,
    outcome: Outcome,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Refused,
    /// The write has ended, and may have changed something.
    Ended,
    Unknown,
}

impl Write {
    /// Returns `None` for a request that only reads.
    pub fn of(cache: &Arc<SearchCache>, request: &[u8], peek: &Peek) -> Option<Self> {
        let entry = match peek.op {
            op::ADD_REQUEST | op::MODIFY_REQUEST => entry_of(request, peek),
            // A delete or rename may affect any cached answer, because directories also remove the old name from groups
            // anywhere in the tree.
            op::DELETE_REQUEST | op::MODIFY_DN_REQUEST => None,
            op::EXTENDED_REQUEST => match extended::parse_request(request, peek).map(|read| (read.oid, read.value)) {
                Ok((oid::WHO_AM_I | oid::CANCEL, _)) => return None,
                Ok((oid::PASSWORD_MODIFY, value)) => extended::password_modify_user(value),
                // Any other extended operation may change anything. An example is the end of a transaction (RFC 5805),
                // which carries out writes that were answered before.
                Ok(_) | Err(_) => None,
            },
            _ => return None,
        };
        let (rule_set, scope) = match (&*cache.active.load(), entry.and_then(Dn::parse)) {
            (Some(active), Some(entry)) => (active.rule_set.id, active.rule_set.reach_of(&entry)),
            (None, _) | (_, None) => (RuleSetId::default(), ChangeScope::WRITTEN_ANYWHERE),
        };
        Some(Self { cache: cache.clone(), rule_set, scope, outcome: Outcome::Unknown })
    }

    /// Removes the cached answers that the write may have changed. Returns true if the response to the client must wait
    /// until the other members have been told.
    pub fn finish(mut self, result: Option<u32>) -> bool {
        self.outcome = match result {
            // Problems with the protocol, attributes, names, rights and the update itself (RFC 4511 appendix A.2).
            Some(2 | 7 | 8 | 12 | 13 | 16..=21 | 32..=34 | 48..=50 | 53 | 64..=69) => Outcome::Refused,
            // Something between here and the directory may have stopped waiting. After a referral (10), the client
            // writes elsewhere.
            Some(3 | 10 | code::BUSY | code::UNAVAILABLE) | None => Outcome::Unknown,
            Some(_) => Outcome::Ended,
        };
        self.outcome != Outcome::Refused && self.cache.has_rules()
    }
}

impl Drop for Write {
    fn drop(&mut self) {
        match self.outcome {
            Outcome::Refused => {}
            Outcome::Ended => self.cache.change(self.rule_set, self.scope, Duration::ZERO),
            Outcome::Unknown => self.cache.change(self.rule_set, self.scope, UNANSWERED_WRITE_DURATION),
        }
    }
}

fn entry_of<'a>(request: &'a [u8], peek: &Peek) -> Option<&'a [u8]> {
    let mut body = element::take(&mut request.get(peek.op_offset..)?).ok()?.body;
    Some(element::expect(&mut body, element::OCTET_STRING).ok()?.body)
}
