//! Anti-entropy: finds the cache entries that gossip has missed. Two members compare the checksums in their Merkle
//! trees, descend where they differ, and exchange the missing entries. The traffic is proportional to the difference.
//!
//! The side that begins a comparison tracks its progress; the other side only keeps its checksums until they are
//! requested.

use std::collections::{BTreeMap, HashMap, HashSet};

use rand::RngExt;

use super::super::event::{LinkId, MetricEvent};
use super::super::members::Beat;
use super::super::message::{Leaf, MemberPhase, Message, Sums, SyncId};
use super::push::send_facts;
use super::{Node, NodeStep};
use crate::store::{Fact, Tree};
use crate::time::{MAX_CLOCK_JUMP, Tick};

/// Timer beats between two comparisons of the cache with that of a member chosen at random: 10 s.
const SYNC_INTERVAL_BEATS: u64 = 20;
/// Timer beats after which a cache comparison without progress is abandoned: 10 s.
const SYNC_TIMEOUT_BEATS: u64 = 20;
/// Cache entries of the last 3 s may still be on their way by gossip, so routine comparisons leave them out.
const PUSH_GRACE: std::time::Duration = std::time::Duration::from_secs(3);
/// The number of cache entries that one exchange of Merkle tree leaves should transfer.
const FACTS_PER_EXCHANGE: usize = 4096;
/// The maximum size in bytes of fingerprints in one message, estimated generously.
const MAX_LEAVES_BYTES: usize = 160 * 1024;
const LEAVES: usize = 65_536;

#[derive(Debug, Default)]
pub(super) struct Syncs {
    /// Connections on which a comparison of the two members' caches is due.
    wanted: BTreeMap<LinkId, Extent>,
    active: Option<ActiveSync>,
    /// This node's checksums for the cache comparisons that other members began.
    served: HashMap<LinkId, ServedTree>,
    last_id: u32,
    /// The cache's count of evicted entries at the last check.
    evicted: u64,
}

/// The cache entries that a comparison between two members includes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Extent {
    /// Only the cache entries that are old enough for gossip to have delivered them.
    Settled,
    /// All cache entries, because recent ones could not be pushed or were dropped from a full queue.
    All,
}

#[derive(Debug)]
struct ActiveSync {
    link: LinkId,
    sync: SyncId,
    cut: Tick,
    tree: Tree,
    since: Beat,
    /// The Merkle tree leaves whose checksums differ between the two members.
    differing: Vec<u16>,
    /// The Merkle tree leaves that have yet to be sent.
    unsent_leaves: Vec<Leaf>,
}

#[derive(Debug)]
struct ServedTree {
    sync: SyncId,
    tree: Tree,
    since: Beat,
}

impl Syncs {
    /// Requests a comparison of all cache entries, including recent ones, with the member on this connection.
    pub(super) fn want(&mut self, link: LinkId) {
        self.wanted.insert(link, Extent::All);
    }

    pub(super) fn forget(&mut self, link: LinkId) {
        self.wanted.remove(&link);
        self.served.remove(&link);
        self.active.take_if(|active| active.link == link);
    }

    /// Returns whether no comparison on this connection is due or running.
    pub(super) fn is_over(&self, link: LinkId) -> bool {
        !self.wanted.contains_key(&link) && self.active.as_ref().is_none_or(|active| active.link != link)
    }

    fn active(&mut self, link: LinkId, sync: SyncId) -> Option<&mut ActiveSync> {
        self.active.as_mut().filter(|active| active.link == link && active.sync == sync)
    }
}

impl Node {
    pub(super) fn sync_with_all_members(&mut self) {
        for link in self.members.dialled_links() {
            self.syncs.want(link);
        }
    }

    /// Schedules a cache comparison to make up for a message that a full send queue has dropped. The dropped message
    /// may be the answer to a comparison, on the connection that the member has dialed. This node begins its own
    /// comparisons only on the connection that it has dialed itself.
    pub(super) fn sync_after_overflow(&mut self, link: LinkId) {
        if let Some(dialled) = self.members.at(link).and_then(|member| member.dialled) {
            self.syncs.want(dialled);
        }
    }

    /// Now and then compares the cache with that of a random member, even if nothing seems to be missing.
    pub(super) fn schedule_sync<S>(&mut self, step: &mut NodeStep<'_, S>, random: &mut impl rand::Rng) {
        let beat = self.beat;
        self.syncs.active.take_if(|active| beat.since(active.since) > SYNC_TIMEOUT_BEATS);
        self.syncs.served.retain(|_, served| beat.since(served.since) <= SYNC_TIMEOUT_BEATS);
        if !beat.0.is_multiple_of(SYNC_INTERVAL_BEATS) || self.phase != MemberPhase::Joined {
            return;
        }
        let evicted = step.cache.evictions();
        if std::mem::replace(&mut self.syncs.evicted, evicted) != evicted {
            // A full store evicts entries that other members keep. Fetching them back would evict other entries.
            return;
        }
        let keys = self.settings.keys;
        let links: Vec<LinkId> = self.members.iter().filter_map(|member| member.coordinator_channel(&keys)).collect();
        if !links.is_empty() {
            let link = links[random.random_range(0..links.len())];
            self.syncs.wanted.entry(link).or_insert(Extent::Settled);
        }
    }

    /// Begins the next comparison if none is running.
    pub(super) fn advance_sync<S>(&mut self, step: &mut NodeStep<'_, S>) {
        if self.syncs.active.is_some() {
            return;
        }
        let keys = self.settings.keys;
        while let Some((link, extent)) = self.take_due_comparison(step) {
            let is_reachable = self.members.at(link).is_some_and(|member| member.channel(&keys) == Some(link));
            if !is_reachable {
                continue;
            }
            self.syncs.last_id = self.syncs.last_id.wrapping_add(1);
            let sync = SyncId(self.syncs.last_id);
            let cut = match extent {
                // Entries that clear cached failures are dated slightly into the future, and the comparison must
                // include them.
                Extent::All => step.now.after(MAX_CLOCK_JUMP),
                Extent::Settled => Tick(step.now.0.saturating_sub(u64::try_from(PUSH_GRACE.as_millis()).unwrap_or(0))),
            };
            let tree = step.cache.tree(cut, step.now);
            let root = tree.root();
            let since = self.beat;
            self.syncs.active =
                Some(ActiveSync { link, sync, cut, tree, since, differing: Vec::new(), unsent_leaves: Vec::new() });
            return self.send(step, vec![link], Message::Compare { sync, cut, root });
        }
    }

    /// A joining member takes a snapshot. A concurrent comparison would send a large store a second time, with one pass
    /// over the store for each batch, so the comparison waits until the member has joined.
    fn take_due_comparison<S>(&mut self, step: &NodeStep<'_, S>) -> Option<(LinkId, Extent)> {
        let is_large = || {
            let stats = step.cache.stats();
            stats.live + stats.names > FACTS_PER_EXCHANGE
        };
        let is_joining = |link| self.members.at(link).is_some_and(|member| member.phase == MemberPhase::Joining);
        let link = self.syncs.wanted.keys().copied().find(|&link| !(is_joining(link) && is_large()))?;
        self.syncs.wanted.remove_entry(&link)
    }

    /// Answers a cache comparison that another member begins.
    pub(super) fn on_compare<S>(
        &mut self,
        step: &mut NodeStep<'_, S>,
        link: LinkId,
        sync: SyncId,
        cut: Tick,
        root: u64,
    ) {
        let tree = step.cache.tree(cut, step.now);
        if tree.root() == root {
            return self.send(step, vec![link], Message::Same { sync });
        }
        let sums = sums((0..=u8::MAX).map(|branch| (branch, tree.branch(branch))));
        let since = self.beat;
        self.syncs.served.insert(link, ServedTree { sync, tree, since });
        self.send(step, vec![link], Message::Branches { sync, sums });
    }

    pub(super) fn on_same<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, sync: SyncId) {
        if self.syncs.active(link, sync).is_some() {
            self.syncs.active = None;
            step.count(MetricEvent::SyncSame);
        }
    }

    pub(super) fn on_branches<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, sync: SyncId, theirs: &Sums) {
        let Some(active) = self.syncs.active(link, sync) else { return };
        let branches = differing(theirs, |branch| active.tree.branch(branch));
        let cut = active.cut;
        step.count(MetricEvent::SyncDiffered);
        if branches.is_empty() {
            self.syncs.active = None;
            return;
        }
        self.send(step, vec![link], Message::Descend { sync, cut, branches });
    }

    pub(super) fn on_descend<S>(
        &mut self,
        step: &mut NodeStep<'_, S>,
        link: LinkId,
        sync: SyncId,
        cut: Tick,
        branches: &[u8],
    ) {
        let tree = match self.syncs.served.remove(&link) {
            Some(ServedTree { sync: served, tree, since: _ }) if served == sync => tree,
            _ => step.cache.tree(cut, step.now),
        };
        for (place, &branch) in branches.iter().enumerate() {
            let leaf = |low: u8| u16::from(branch) << 8 | u16::from(low);
            let sums = sums((0..=u8::MAX).map(|low| (low, tree.leaf(leaf(low)))));
            let last = place + 1 == branches.len();
            self.send(step, vec![link], Message::LeafSums { sync, branch, sums, last });
        }
    }

    pub(super) fn on_leaf_sums<S>(
        &mut self,
        step: &mut NodeStep<'_, S>,
        link: LinkId,
        sync: SyncId,
        branch: u8,
        theirs: &Sums,
        last: bool,
    ) {
        let beat = self.beat;
        let Some(active) = self.syncs.active(link, sync) else { return };
        active.since = beat;
        let leaf = |low: u8| u16::from(branch) << 8 | u16::from(low);
        let low = differing(theirs, |low| active.tree.leaf(leaf(low)));
        active.differing.extend(low.into_iter().map(leaf));
        if !last {
            return;
        }
        let mut leaves = step.cache.fingerprints(&active.differing, active.cut, step.now);
        active.unsent_leaves = active
            .differing
            .drain(..)
            .map(|index| {
                let mut fingerprints = leaves.remove(&index).unwrap_or_default();
                fingerprints.sort_unstable();
                Leaf { index, fingerprints }
            })
            .collect();
        self.send_leaves(step, link);
    }

    /// Sends the next Merkle tree leaves that differ, or ends the comparison.
    fn send_leaves<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId) {
        let Some(active) = &mut self.syncs.active else { return };
        if active.unsent_leaves.is_empty() {
            self.syncs.active = None;
            return;
        }
        // Send as many leaves as should yield one batch of cache entries, assuming that the other member's cache is as
        // large as this one's.
        let stats = step.cache.stats();
        let on_each = (stats.live + stats.names) / LEAVES + 1;
        let most = (FACTS_PER_EXCHANGE / on_each).max(1);
        let mut bytes = 0;
        let fits = |leaf: &&Leaf| {
            bytes += 8 + 8 * leaf.fingerprints.len();
            bytes <= MAX_LEAVES_BYTES
        };
        let count = active.unsent_leaves.iter().take(most).take_while(fits).count().max(1);
        let rest = active.unsent_leaves.split_off(count);
        let leaves = std::mem::replace(&mut active.unsent_leaves, rest);
        let (sync, cut) = (active.sync, active.cut);
        self.send(step, vec![link], Message::Leaves { sync, cut, leaves });
    }

    /// Sends the cache entries that the other side lacks, and asks for those that this side lacks.
    pub(super) fn on_leaves_message<S>(
        &mut self,
        step: &mut NodeStep<'_, S>,
        link: LinkId,
        sync: SyncId,
        cut: Tick,
        leaves: &[Leaf],
    ) {
        let indexes: Vec<u16> = leaves.iter().map(|leaf| leaf.index).collect();
        let mut mine: HashMap<u16, Vec<(u64, Fact)>> = HashMap::new();
        for (leaf, fingerprint, fact) in step.cache.on_leaves(&indexes, cut, step.now) {
            mine.entry(leaf).or_default().push((fingerprint, fact));
        }
        let mut lacking = Vec::new();
        let mut wanted = Vec::new();
        for Leaf { index, fingerprints } in leaves {
            let theirs: HashSet<u64> = fingerprints.iter().copied().collect();
            let held = mine.remove(index).unwrap_or_default();
            let held_prints: HashSet<u64> = held.iter().map(|(fingerprint, _)| *fingerprint).collect();
            lacking.extend(held.into_iter().filter(|(print, _)| !theirs.contains(print)).map(|(_, fact)| fact));
            let fingerprints: Vec<u64> =
                fingerprints.iter().copied().filter(|print| !held_prints.contains(print)).collect();
            if !fingerprints.is_empty() {
                wanted.push(Leaf { index: *index, fingerprints });
            }
        }
        send_facts(step, &[link], lacking);
        self.send(step, vec![link], Message::Want { sync, leaves: wanted });
    }

    pub(super) fn on_want<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, sync: SyncId, leaves: &[Leaf]) {
        let beat = self.beat;
        let Some(active) = self.syncs.active(link, sync) else { return };
        active.since = beat;
        if !leaves.is_empty() {
            let wanted: HashSet<u64> = leaves.iter().flat_map(|leaf| &leaf.fingerprints).copied().collect();
            let indexes: Vec<u16> = leaves.iter().map(|leaf| leaf.index).collect();
            let held = step.cache.on_leaves(&indexes, active.cut, step.now).into_iter();
            let facts = held.filter(|(_, print, _)| wanted.contains(print)).map(|(_, _, fact)| fact).collect();
            send_facts(step, &[link], facts);
        }
        self.send_leaves(step, link);
    }
}

/// Returns the checksums that are not zero.
fn sums(all: impl Iterator<Item = (u8, u64)>) -> Sums {
    Sums(all.filter(|&(_, sum)| sum != 0).collect())
}

/// Returns the positions at which the other member's checksums differ from this member's.
fn differing(theirs: &Sums, mine: impl Fn(u8) -> u64) -> Vec<u8> {
    let mut sums = [0_u64; 256];
    for &(index, sum) in &theirs.0 {
        sums[usize::from(index)] = sum;
    }
    (0..=u8::MAX).filter(|&index| sums[usize::from(index)] != mine(index)).collect()
}
