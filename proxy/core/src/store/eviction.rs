//! Chooses the entry that makes room for a new one, so that random names or passwords cannot displace entries that
//! answer binds.

use std::cmp::Reverse;

use super::entries::{CoarseTick, Entries, Entry, Failure, PEER_BUCKET};
use crate::time::Tick;

/// Maximum number of entries per name. This is more than one person's devices and applications need.
pub(super) const MAX_ENTRIES_PER_NAME: usize = 16;
/// Slots searched for an entry of a source that exceeds its quota. Such a source holds at least an eighth of the slots,
/// so the search misses all of its entries only once in 5,000 times.
const SOURCE_PROBES: u32 = 64;
/// In a full shard, a source that holds more than one in this many entries has its own entries evicted. An attacker who
/// floods the cache from one address then displaces only the attacker's own entries, and not the one for a user's
/// phone.
const SOURCE_QUOTA_DIVISOR: usize = 8;
/// How dispensable an entry is: one point if it is dormant (expired) and one if it has no hits. Among equals the least
/// recently used entry goes first.
///
/// A dormant entry with a recent hit still records how often its password failed, so it is worth as much as a live
/// entry without hits.
type Rank = (u8, Reverse<CoarseTick>);

/// A failure from a peer that needs room in the store.
#[derive(Clone, Copy)]
struct PeerFailure {
    live: bool,
    used: CoarseTick,
}

impl PeerFailure {
    fn of(failure: &Failure<'_>, now: Tick) -> Self {
        Self { live: failure.expires > now, used: CoarseTick::of(failure.since) }
    }

    /// Returns whether the failure may replace an entry of this rank.
    ///
    /// The peer's failure has no hits on this node, but may have some on other nodes. An unexpired failure may replace
    /// an expired entry without hits, and any entry that was used less recently. An expired failure may only replace an
    /// expired entry without hits that was used less recently.
    fn may_replace(self, (points, Reverse(used)): Rank) -> bool {
        let own = if self.live { 1 } else { 2 };
        points > own || (used < self.used && (points == own || self.live))
    }
}

impl Entries {
    /// Makes room for one more entry of this name, source and shard. Returns false if the failure came from a peer and
    /// is worth less than the entry that it would replace. Otherwise nodes with full stores would fill each other for
    /// ever.
    pub(super) fn make_room(&mut self, failure: &Failure<'_>, now: Tick) -> bool {
        let newcomer = (failure.source == PEER_BUCKET).then(|| PeerFailure::of(failure, now));
        if self.chain(&failure.name).count() >= MAX_ENTRIES_PER_NAME {
            // Evict the name's least useful entry. Entries with cache hits stay, however many passwords are tried for
            // the name.
            let worst = self
                .chain(&failure.name)
                .filter_map(|slot| self.rank_in_name(slot).map(|rank| (rank, slot)))
                .max_by_key(|&(rank, _)| rank);
            if let Some((rank, slot)) = worst {
                if newcomer.is_some_and(|newcomer| !newcomer.may_replace(rank)) {
                    return false;
                }
                self.free(slot);
                self.evicted += 1;
            }
        }
        if self.slab.len() < self.quota {
            return true;
        }
        let held = self.per_source.get(failure.source).copied().unwrap_or(0) as usize;
        let over = newcomer.is_none() && held > self.quota / SOURCE_QUOTA_DIVISOR;
        if over && self.evict_own(failure.source) {
            return true;
        }
        let Some((rank, slot)) = self.find_worst(now) else { return true };
        if newcomer.is_some_and(|newcomer| !newcomer.may_replace(rank)) {
            return false;
        }
        self.free(slot);
        self.evicted += 1;
        true
    }

    /// Ranks an entry for eviction among those of its name. Only cache hits count here, and not whether the entry has
    /// expired.
    fn rank_in_name(&self, slot: u32) -> Option<Rank> {
        self.slab.get(slot).map(|entry| (u8::from(entry.hits == 0), Reverse(entry.used)))
    }

    /// Evicts an entry of `source` without hits, if the CLOCK eviction scan finds one.
    fn evict_own(&mut self, source: usize) -> bool {
        for _ in 0..SOURCE_PROBES.min(self.slab.slots()) {
            let slot = self.eviction_hand.advance(&self.slab);
            let own = |entry: &Entry| entry.hits == 0 && usize::from(entry.source) == source;
            if self.slab.get(slot).is_some_and(own) {
                self.free(slot);
                self.evicted += 1;
                return true;
            }
        }
        false
    }

    /// Evicts the most dispensable of the next few entries in the CLOCK eviction scan.
    pub(super) fn evict_worst(&mut self, now: Tick) {
        if let Some((_, slot)) = self.find_worst(now) {
            self.free(slot);
            self.evicted += 1;
        }
    }

    /// Returns the most dispensable of the next few entries in the CLOCK eviction scan.
    fn find_worst(&mut self, now: Tick) -> Option<(Rank, u32)> {
        self.eviction_hand.find_highest(&self.slab, |entry| {
            let points = u8::from(entry.expires <= now) + u8::from(entry.hits == 0);
            (points, Reverse(entry.used))
        })
    }
}
