//! Tracks the members whose messages this member cannot decode. Does no I/O.
//!
//! Their handshake is refused for a while. A member may dial again at once after a connection that was closed, but it
//! waits after a refusal.

use std::collections::BTreeMap;
use std::time::Duration;

use bindproxy_core::cluster::message::NodeId;
use bindproxy_core::time::ProcessTick;

/// How long a member with an incompatible protocol is refused. It equals the shortest time for which
/// [`super::dial_plan`] does not redial such a member, so that the next attempt is not refused automatically.
const REFUSAL_DURATION: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(super) struct Incompatible {
    until: BTreeMap<NodeId, ProcessTick>,
}

impl Incompatible {
    /// Records that a member's messages cannot be decoded. Returns false if that was already known.
    pub(super) fn insert(&mut self, node: NodeId, now: ProcessTick) -> bool {
        self.until.retain(|_, until| now < *until);
        let is_new = !self.contains(node, now);
        self.until.entry(node).or_insert(now.after(REFUSAL_DURATION));
        is_new
    }

    pub(super) fn contains(&self, node: NodeId, now: ProcessTick) -> bool {
        self.until.get(&node).is_some_and(|until| now < *until)
    }

    pub(super) fn is_empty(&self, now: ProcessTick) -> bool {
        self.until.values().all(|until| *until <= now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incompatible_member_process_is_refused_for_30_seconds() {
        let mut incompatible = Incompatible::default();
        assert!(incompatible.insert(NodeId(1), ProcessTick(0)));
        assert!(!incompatible.insert(NodeId(1), ProcessTick(29_999)));
        assert!(incompatible.contains(NodeId(1), ProcessTick(29_999)) && !incompatible.is_empty(ProcessTick(29_999)));
        assert!(!incompatible.contains(NodeId(2), ProcessTick(1)));
        assert!(!incompatible.contains(NodeId(1), ProcessTick(30_000)) && incompatible.is_empty(ProcessTick(30_000)));
        assert!(incompatible.insert(NodeId(1), ProcessTick(30_000)));
    }
}
