//! Joining a cluster at startup: copies the other members' caches before this node serves clients.
//!
//! The node takes a snapshot from one member, and then compares with a second member to get any cache entries that the
//! first lacked. It waits at most [`JOIN_TIMEOUT_BEATS`]. Before it serves clients, it waits briefly for members that
//! are joining at the same time: until they know of each other, each would coordinate every name, and try the same
//! password at the directory.

use super::super::event::{LinkId, NodeEffect};
use super::super::members::{self, Beat, Member};
use super::super::message::{MemberPhase, Message};
use super::{Node, NodeStep};
use crate::store::Fact;

/// Timer beats after which a node stops joining and starts with the cache entries that it has: 10 s.
const JOIN_TIMEOUT_BEATS: u64 = 20;
/// Timer beats until a node stops waiting for the members that it dialled to dial it back: 2 s.
pub(super) const DIAL_BACK_TIMEOUT_BEATS: u64 = 4;
/// Timer beats that a node which has joined waits for others that are joining: 2 s.
const OTHER_JOINERS_TIMEOUT_BEATS: u64 = 4;
/// The maximum number of entries that are exported from the cache at once.
const FACTS_PER_EXPORT: usize = 512;
/// The size in bytes of one cache entry in a snapshot, estimated generously. For a failure, the size of the directory's
/// response is added.
const FACT_BYTES: usize = 128;
/// The maximum size in bytes of one part of a snapshot, by the same estimate. A frame holds 256 KiB.
const MAX_PART_BYTES: usize = 192 * 1024;

#[derive(Debug, Default)]
pub(super) struct Joining {
    /// The number of other members that discovery expects; `None` until its first result.
    others: Option<usize>,
    stage: JoinStage,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum JoinStage {
    #[default]
    Searching,
    Snapshot(LinkId),
    /// The first member has sent its whole snapshot of the cache.
    Complete {
        from: LinkId,
    },
    Comparing(LinkId),
    /// This node has joined, and others are still joining.
    AwaitingOtherJoiners {
        since: Beat,
        complete: bool,
    },
    Over,
}

impl Joining {
    pub(super) fn discovered(&mut self, others: usize) {
        self.others = Some(others);
    }

    /// Stops waiting for data from a lost connection, so that another member can provide it.
    pub(super) fn forget(&mut self, link: LinkId) {
        match self.stage {
            JoinStage::Snapshot(from) if from == link => self.stage = JoinStage::Searching,
            JoinStage::Comparing(with) if with == link => self.stage = JoinStage::Complete { from: link },
            JoinStage::Searching
            | JoinStage::Snapshot(_)
            | JoinStage::Complete { .. }
            | JoinStage::Comparing(_)
            | JoinStage::AwaitingOtherJoiners { .. }
            | JoinStage::Over => {}
        }
    }
}

impl Node {
    /// Takes the next step of joining, if one is due.
    pub(super) fn advance_join<S>(&mut self, step: &mut NodeStep<'_, S>) {
        if let JoinStage::AwaitingOtherJoiners { since, complete } = self.joining.stage {
            return self.await_other_joiners(step, since, complete);
        }
        if self.phase != MemberPhase::Joining {
            return;
        }
        let keys = self.settings.keys;
        let has_everything = match self.joining.stage {
            JoinStage::Searching => {
                let serving = self.members.iter().find_map(|member| member.coordinator_channel(&keys));
                if let Some(link) = serving {
                    return self.request_snapshot(step, link);
                }
                let met = self.members.dialled_links().len();
                let nobody = !self
                    .members
                    .iter()
                    .any(|member| member.phase == MemberPhase::Joined && members::share_a_key(&keys, &member.keys));
                let is_first_to_serve = nobody && self.joining.others.is_some_and(|others| met >= others);
                // Suppose one of two pods crashes, and the other is told to stop while the first restarts. The only
                // copy of the cluster's cache is then on a member that is leaving. If there is no such member, this is
                // the cluster's first start.
                let last_holder = self
                    .members
                    .iter()
                    .filter(|member| member.phase == MemberPhase::Leaving)
                    .find_map(|member| member.channel(&keys));
                if is_first_to_serve && let Some(link) = last_holder {
                    return self.request_snapshot(step, link);
                }
                is_first_to_serve
            }
            JoinStage::Complete { from } => {
                let second = self
                    .members
                    .iter()
                    .filter_map(|member| member.coordinator_channel(&keys))
                    .find(|&link| link != from);
                if let Some(link) = second {
                    self.joining.stage = JoinStage::Comparing(link);
                    self.syncs.want(link);
                }
                second.is_none()
            }
            JoinStage::Comparing(link) => self.syncs.is_over(link),
            JoinStage::Snapshot(_) | JoinStage::AwaitingOtherJoiners { .. } | JoinStage::Over => false,
        };
        // A member without a connection to this node cannot ask it for permission to forward a bind, so binds of its
        // clients and of this node's would reach the directory concurrently.
        let has_not_dialled_back = |member: &Member| member.dialled.is_some() && member.accepted.is_none();
        let is_dialled_back = self.beat.0 >= DIAL_BACK_TIMEOUT_BEATS || !self.members.iter().any(has_not_dialled_back);
        if has_everything && is_dialled_back {
            return self.join(step, true);
        }
        if self.beat.since(Beat::default()) >= JOIN_TIMEOUT_BEATS {
            self.join(step, false);
        }
    }

    fn request_snapshot<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId) {
        self.joining.stage = JoinStage::Snapshot(link);
        self.send(step, vec![link], Message::SnapshotRequest { cursor: 0 });
    }

    fn join<S>(&mut self, step: &mut NodeStep<'_, S>, complete: bool) {
        self.phase = MemberPhase::Joined;
        self.announce_phase(step);
        self.restore(step);
        step.cache.resume_suspicion(step.now);
        step.effects.push(NodeEffect::MembersChanged);
        // The snapshot may lack cache entries that a member learned while it had no connection to this node.
        self.sync_with_all_members();
        self.joining.stage = JoinStage::AwaitingOtherJoiners { since: self.beat, complete };
        self.await_other_joiners(step, self.beat, complete);
    }

    fn await_other_joiners<S>(&mut self, step: &mut NodeStep<'_, S>, since: Beat, complete: bool) {
        let keys = self.settings.keys;
        let joins = |member: &Member| member.phase == MemberPhase::Joining && member.channel(&keys).is_some();
        let may_wait = self.beat.since(since) < OTHER_JOINERS_TIMEOUT_BEATS && self.beat.0 < JOIN_TIMEOUT_BEATS;
        if !(may_wait && self.members.iter().any(joins)) {
            // The members that joined first have been serving clients during the wait. If the connection from one of
            // them has stalled, its failures can be fetched only from the others.
            self.sync_with_all_members();
            self.joining.stage = JoinStage::Over;
            step.effects.push(NodeEffect::Joined { complete });
        }
    }

    /// Merges a part of a member's snapshot, and requests the next one.
    pub(super) fn take_snapshot<S>(
        &mut self,
        step: &mut NodeStep<'_, S>,
        link: LinkId,
        facts: &[Fact],
        next: Option<u64>,
    ) {
        if self.joining.stage != JoinStage::Snapshot(link) {
            return;
        }
        match next {
            // The next part of the snapshot is requested before this one is merged, so that the other member works
            // meanwhile.
            Some(cursor) => self.send(step, vec![link], Message::SnapshotRequest { cursor }),
            None => self.joining.stage = JoinStage::Complete { from: link },
        }
        self.merge(step, link, facts);
    }

    /// Sends one part of a snapshot of this node's cache.
    pub(super) fn send_snapshot<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, cursor: u64) {
        let mut facts = Vec::new();
        let mut bytes = 0;
        let mut next = Some(cursor);
        while let Some(cursor) = next {
            let slice = step.cache.export(cursor, FACTS_PER_EXPORT, step.now);
            let more: usize = slice.facts.iter().map(estimated_bytes).sum();
            if !facts.is_empty() && bytes + more > MAX_PART_BYTES {
                break;
            }
            bytes += more;
            facts.extend(slice.facts);
            next = slice.next;
        }
        let sent = step.now;
        self.send(step, vec![link], Message::SnapshotPart { sent, facts, next });
    }
}

/// Estimates how many bytes a cache entry takes on the wire.
fn estimated_bytes(fact: &Fact) -> usize {
    match fact {
        Fact::Failure(failure) => FACT_BYTES + failure.verdict.len(),
        Fact::Name(_) | Fact::FlushedAll(_) | Fact::Account(_) => FACT_BYTES,
    }
}
