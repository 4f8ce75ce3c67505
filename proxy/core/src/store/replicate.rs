//! Exchanges cache entries (*facts*) with peers: merges what they send, and exports what this node knows.
//!
//! Exports lock a shard only for a few slots at a time.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use super::cache::BindCache;
use super::effect::{PurgeCause, StoreEffect};
use super::entries::Entry;
use super::fact::{Fact, FailureFact, NameFacts};
use super::flight::{Conclusion, Lease};
use super::key::{Digest, NameKey};
use super::record::AccountFact;
use super::settle::Settled;
use super::shard::Merged;
use super::tree::{self, Selection, Tree};
use super::ttl::EventTime;
use crate::time::Tick;

/// Slots read while a shard is locked once; this takes about ten microseconds.
const SLOTS_PER_LOCK: u32 = 512;
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Export {
    /// Failures (including expired ones that are still kept), and the logins and flushes of names.
    pub facts: Vec<Fact>,
    /// The cursor for the next call; `None` at the end.
    pub next: Option<u64>,
}

/// A cache entry, borrowed while its shard is locked.
enum StoredFact<'a> {
    Failure(&'a Entry),
    Name(&'a NameFacts),
    Account(&'a AccountFact),
    FlushedAll(EventTime),
}

impl StoredFact<'_> {
    fn fact(&self) -> Fact {
        match *self {
            Self::Failure(entry) => Fact::Failure(entry.fact()),
            Self::Name(facts) => Fact::Name(*facts),
            Self::Account(fact) => Fact::Account(*fact),
            Self::FlushedAll(until) => Fact::FlushedAll(until),
        }
    }
}

impl<W> BindCache<W> {
    /// Merges a cache entry from a peer. Repeated entries change nothing, and their order does not matter. Binds that
    /// wait for an attempt of this node keep waiting.
    pub fn merge(&self, fact: &Fact, now: Tick) -> Merged {
        let ttls = self.policy.load().ttls();
        if self.suspects.is_active() {
            self.follow_suspects(fact, &ttls, now);
        }
        match fact {
            Fact::Failure(fact) => {
                // This node cannot store the directory's response. That is not the peer's fault, so ignore the entry.
                let Ok(verdict) = self.verdicts.lock().intern(&fact.verdict, None) else { return Merged::default() };
                let fact = FailureFact { verdict, ..*fact };
                self.shards.lock(&fact.name).merge_failure(&fact, &ttls, now)
            }
            Fact::Name(facts) => self.shards.lock(&facts.name).merge_name(facts, &ttls),
            Fact::Account(fact) => Merged { changed: self.records.write().add(fact, now), ..Merged::default() },
            Fact::FlushedAll(until) => {
                let known = self.shards.flushed_all();
                if known >= *until {
                    let newer = (known > *until).then_some(Fact::FlushedAll(known));
                    return Merged { newer, ..Merged::default() };
                }
                let removed = self.shards.purge_all(*until);
                let (cause, ttl) = (PurgeCause::Flush, ttls.max_ttl);
                let effects = vec![StoreEffect::Purged { name: None, except: None, cause, removed, ttl }];
                Merged { changed: true, is_refresh: false, effects, newer: None }
            }
        }
    }

    /// Returns the cache entry to send to peers because of this change to the cache.
    #[must_use]
    pub fn fact_of(&self, effect: &StoreEffect, now: Tick) -> Option<Fact> {
        match *effect {
            StoreEffect::Learned { name, digest, ref verdict, ttl, level, stamp, password_version } => {
                let (expires, verdict) = (now.after(ttl), Arc::clone(verdict));
                Some(Fact::Failure(FailureFact { name, digest, stamp, expires, level, password_version, verdict }))
            }
            StoreEffect::Recorded(fact) => Some(Fact::Account(fact)),
            StoreEffect::Derived(ref fact) => Some(Fact::clone(fact)),
            StoreEffect::Purged { name: None, .. } => Some(Fact::FlushedAll(self.shards.flushed_all())),
            ref other => other.name_to_replicate().and_then(|name| self.shards.name_facts(&name)).map(Fact::Name),
        }
    }

    /// Returns a failed bind for peers, or `None` if it is too old to count.
    pub fn failure(&self, name: &NameKey, digest: &Digest, now: Tick) -> Option<FailureFact> {
        let max_ttl = self.policy.load().max_ttl;
        self.shards.lock(name).entries.fact(name, digest, max_ttl, now)
    }

    /// Releases the binds that wait for an attempt made by a peer. The peer sends the cache entries that result from
    /// the attempt separately, to [`Self::merge`].
    pub fn conclude(&self, lease: Lease, conclusion: Conclusion, now: Tick) -> Settled<W> {
        let released = self.shards.release_waiters(&lease, &conclusion, now);
        Settled { class: None, conclusion, released, effects: Vec::new() }
    }

    /// Returns up to `limit` cache entries (at least one, if any are left), starting at `cursor`. The first cursor
    /// is 0.
    ///
    /// The export may miss entries that arrive while it runs. The caller must receive those in another way.
    pub fn export(&self, cursor: u64, limit: usize, now: Tick) -> Export {
        let mut export = self.export_with_blanks(cursor, limit, now);
        export.facts.retain(|fact| !matches!(fact, Fact::Account(fact) if fact.event.kind.is_blank()));
        export
    }

    /// Like [`Self::export`], but includes the failures that were restored from a state file without their password
    /// hashes, which are never sent to other members.
    pub(super) fn export_with_blanks(&self, cursor: u64, limit: usize, now: Tick) -> Export {
        let max_ttl = self.policy.load().max_ttl;
        let mut facts = Vec::with_capacity(limit.min(1 << 16));
        let flushed = self.shards.flushed_all();
        if cursor == 0 && flushed != EventTime::NEVER {
            facts.push(Fact::FlushedAll(flushed));
        }
        let mut place = ExportCursor::of_cursor(cursor);
        while place.shard < self.shards.count() {
            if facts.len() >= limit && place.cursor() > cursor {
                return Export { facts, next: Some(place.cursor()) };
            }
            let shard = self.shards.lock_at(place.shard);
            let room =
                u32::try_from(limit.saturating_sub(facts.len())).unwrap_or(SLOTS_PER_LOCK).clamp(1, SLOTS_PER_LOCK);
            let end = place.slot.saturating_add(room);
            let slots = if place.names { shard.names.slots() } else { shard.entries.slab.slots() };
            for slot in place.slot..end.min(slots) {
                if place.names {
                    facts.extend(shard.names.at(slot).map(|known| Fact::Name(known.facts)));
                } else {
                    let entry = shard.entries.slab.get(slot).filter(|entry| now < entry.expires.after(max_ttl));
                    facts.extend(entry.map(|entry| Fact::Failure(entry.fact())));
                }
            }
            place = if end < slots { ExportCursor { slot: end, ..place } } else { place.next_table() };
        }
        // The records of accounts follow the last shard.
        let records = self.records.read();
        for slot in place.slot..records.slots() {
            let next = ExportCursor { slot, ..place }.cursor();
            if facts.len() >= limit && next > cursor {
                return Export { facts, next: Some(next) };
            }
            facts.extend(records.at(slot).map(Fact::Account));
        }
        Export { facts, next: None }
    }

    /// Returns the Merkle tree of checksums over the cache entries up to `cut`, except those that expire soon. Later
    /// entries may still be on their way to the other member.
    pub fn tree(&self, cut: Tick, now: Tick) -> Tree {
        let mut tree = Tree::new();
        self.each_selected(cut, now, |leaf, fingerprint, _| tree.add(leaf, fingerprint));
        tree
    }

    /// Returns the cache entries that [`Self::tree`] covers with the checksums of `leaves`, each with its leaf and
    /// fingerprint.
    pub fn on_leaves(&self, leaves: &[u16], cut: Tick, now: Tick) -> Vec<(u16, u64, Fact)> {
        let mut found = Vec::new();
        self.each_on_leaves(leaves, cut, now, |leaf, fingerprint, held| {
            found.push((leaf, fingerprint, held.fact()));
        });
        found
    }

    /// Like [`Self::on_leaves`], with only the fingerprints of each leaf. Compared with an empty member, every leaf
    /// differs, and a copy of the entries would need as much memory as the store.
    pub fn fingerprints(&self, leaves: &[u16], cut: Tick, now: Tick) -> HashMap<u16, Vec<u64>> {
        let mut found: HashMap<u16, Vec<u64>> = HashMap::new();
        self.each_on_leaves(leaves, cut, now, |leaf, fingerprint, _| found.entry(leaf).or_default().push(fingerprint));
        found
    }

    fn each_on_leaves(&self, leaves: &[u16], cut: Tick, now: Tick, mut each: impl FnMut(u16, u64, StoredFact<'_>)) {
        let mut wanted = vec![false; 1 << 16];
        leaves.iter().for_each(|&leaf| wanted[usize::from(leaf)] = true);
        self.each_selected(cut, now, |leaf, fingerprint, held| {
            if wanted[usize::from(leaf)] {
                each(leaf, fingerprint, held);
            }
        });
    }

    /// Adapts the store to a `jump` of the cluster clock that has ended at `now`. Returns the number of unexpired
    /// failures that were dropped.
    ///
    /// A stored time may be correct, or too early by the jump. So failures are dropped, and each purge (a clearing of
    /// failures, as by a flush) takes the later of its two possible times. If a purge kept its stored time, a flush
    /// that was made here just after a pause of the machine would miss the failures of that pause. If a purge moved to
    /// the current time, last week's `flush --all` would empty the cache of every member.
    pub fn after_clock_jump(&self, jump: Duration, now: Tick) -> usize {
        self.records.write().after_clock_jump();
        self.shards.after_clock_jump(jump, now)
    }

    fn each_selected(&self, cut: Tick, now: Tick, mut each: impl FnMut(u16, u64, StoredFact<'_>)) {
        let selection = Selection { cut, now, max_ttl: self.policy.load().max_ttl };
        if let Some(flushed) = self.shards.flushed_until(cut) {
            each(tree::FLUSH_LEAF, tree::of_flush(flushed), StoredFact::FlushedAll(flushed));
        }
        let slots = self.records.read().slots();
        for first in (0..slots).step_by(SLOTS_PER_LOCK as usize) {
            let records = self.records.read();
            let facts = (first..first.saturating_add(SLOTS_PER_LOCK)).flat_map(|slot| records.at(slot));
            for fact in facts.filter(|fact| selection.has_event(&fact.event) && !fact.event.kind.is_blank()) {
                each(tree::leaf_of_record(fact.record_key), tree::of_event(&fact), StoredFact::Account(&fact));
            }
        }
        let mut place = ExportCursor::of_cursor(0);
        while place.shard < self.shards.count() {
            let shard = self.shards.lock_at(place.shard);
            let end = place.slot.saturating_add(SLOTS_PER_LOCK);
            let slots = if place.names { shard.names.slots() } else { shard.entries.slab.slots() };
            for slot in place.slot..end.min(slots) {
                if place.names {
                    if let Some(known) = shard.names.at(slot).filter(|known| selection.has_name(&known.facts)) {
                        let facts = &known.facts;
                        each(tree::leaf_of(&facts.name), tree::of_name(facts), StoredFact::Name(facts));
                    }
                } else if let Some(entry) = shard.entries.slab.get(slot)
                    && selection.has_failure(entry.stamp(), entry.expires)
                {
                    let fingerprint = tree::of_failure(entry.name(), entry.digest(), entry.stamp());
                    each(tree::leaf_of(entry.name()), fingerprint, StoredFact::Failure(entry));
                }
            }
            place = if end < slots { ExportCursor { slot: end, ..place } } else { place.next_table() };
        }
    }
}

/// A slot in one of a shard's two tables. The failures come first, then the names.
#[derive(Clone, Copy)]
struct ExportCursor {
    shard: usize,
    names: bool,
    slot: u32,
}

impl ExportCursor {
    fn of_cursor(cursor: u64) -> Self {
        Self { shard: (cursor >> 33) as usize, names: cursor >> 32 & 1 == 1, slot: cursor as u32 }
    }

    fn cursor(self) -> u64 {
        (self.shard as u64) << 33 | u64::from(self.names) << 32 | u64::from(self.slot)
    }

    fn next_table(self) -> Self {
        Self { shard: self.shard + usize::from(self.names), names: !self.names, slot: 0 }
    }
}
