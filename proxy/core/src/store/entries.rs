//! Stores the failed binds of one shard: which password of which name was rejected, with which answer and TTL.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use hashbrown::HashTable;
use hashbrown::hash_table::Entry as IndexEntry;

use super::explain::EntryExplanation;
use super::fact::{FailureFact, Stamp};
use super::key::{Digest, NameKey};
use super::merge::FailureStatus;
use super::proof::{MAX_AGE_WITHOUT_MARK, Proof};
use super::rejections::Rejections;
use super::slab::{ClockHand, Slab};
use super::ttl::{EventTime, Ttls};
use super::verdict::Verdict;
use crate::account::PasswordVersion;
use crate::time::Tick;

/// Number of hash buckets in which entries are counted by client address, to enforce a quota for each source. The
/// counters take 4 KB per shard.
pub(super) const SOURCE_BUCKETS: usize = 1024;
/// The counter for entries from peers, which follows the counters for client addresses. It has no quota: they come from
/// many sources, and the node that recorded them applied the quota of each.
pub(super) const PEER_BUCKET: usize = SOURCE_BUCKETS;

/// A failure that is valid until the account changes is kept for at least this time after its last use.
const MIN_RETENTION_WITH_VERSION: Duration = Duration::from_secs(2 * 86_400);

/// Marks the end of the linked list of a name's entries.
const END: u32 = u32::MAX;

#[derive(Clone, Debug)]
pub(super) struct Entry {
    name: NameKey,
    digest: Digest,
    verdict: Arc<Verdict>,
    stamp: Stamp,
    pub(super) expires: Tick,
    password_version: Option<PasswordVersion>,
    recorded: CoarseTick,
    /// Time of the latest hit, or of the recording if there was none.
    pub(super) used: CoarseTick,
    pub(super) hits: u32,
    /// The next entry of the same name.
    next: u32,
    /// The index of the quota counter (a hash of the client address) of the source that first sent the password.
    pub(super) source: u16,
    level: u8,
    /// Whether the entry is counted in [`Entries::live`]. Only the periodic cleanup and the clearing of failures reset
    /// this flag, so it can outlast the TTL a little.
    live: bool,
    pub(super) proof: Proof,
    /// True if this very failure was restored from the disk, where it may stay for [`MAX_AGE_WITHOUT_MARK`].
    pub(super) is_from_disk: bool,
    /// See [`StoredFailure::may_be_locked`].
    pub(super) may_be_locked: bool,
}

/// The data that decides whether a stored failure may be answered from the cache.
#[derive(Clone, Copy, Debug)]
pub struct StoredFailure {
    pub password_version: Option<PasswordVersion>,
    pub hits: u32,
    /// When the failed bind was sent. `None` if the failure has ended, or lasts only for `firstTTLSeconds`.
    pub long_lived_since: Option<Tick>,
    /// True if a rejection must be reported with [`super::BindCache::note_rejection`].
    pub proves_old_password: bool,
    /// False if the name is known to show no sign of a lockout. This spares an ordinary cache hit the search for one.
    pub may_be_locked: bool,
}

const _: () = assert!(size_of::<Option<Entry>>() == 88);

impl Entry {
    pub(super) fn fact(&self) -> FailureFact {
        FailureFact {
            name: self.name,
            digest: self.digest,
            stamp: self.stamp,
            expires: self.expires,
            level: self.level,
            password_version: self.password_version,
            verdict: Arc::clone(&self.verdict),
        }
    }

    fn hit(&mut self, now: Tick) {
        self.hits = self.hits.saturating_add(1);
        self.used = CoarseTick::of(now);
    }

    /// Returns the end of the time for which an expired entry is kept.
    fn kept_until(&self, max_ttl: Duration) -> Tick {
        self.expires.after(if self.password_version.is_some() {
            max_ttl.max(MIN_RETENTION_WITH_VERSION)
        } else {
            max_ttl
        })
    }

    pub(super) fn name(&self) -> &NameKey {
        &self.name
    }

    pub(super) fn digest(&self) -> &Digest {
        &self.digest
    }

    pub(super) fn stamp(&self) -> Stamp {
        self.stamp
    }
}

/// A tick in units of 256 ms. This is precise enough to order hits and to print ages, and it lasts for 34 years of
/// cluster time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CoarseTick(u32);

impl CoarseTick {
    pub(super) fn of(tick: Tick) -> Self {
        Self(u32::try_from(tick.0 >> 8).unwrap_or(u32::MAX))
    }

    fn since(self, now: Tick) -> Duration {
        Duration::from_millis(now.0.saturating_sub(u64::from(self.0) << 8))
    }
}

pub(super) struct Failure<'a> {
    pub(super) name: NameKey,
    pub(super) digest: Digest,
    pub(super) verdict: &'a Arc<Verdict>,
    pub(super) stamp: Stamp,
    /// Time at which the failure was learned. For a failure from a peer, the start of its attempt.
    pub(super) since: Tick,
    pub(super) expires: Tick,
    pub(super) level: u8,
    pub(super) password_version: Option<PasswordVersion>,
    /// The index of the quota counter (a hash of the client address) of the source that sent the password.
    pub(super) source: usize,
}

/// The state of the entry for one name and password, whether it is still valid or has expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stored {
    pub(super) level: u8,
    pub(super) live: bool,
    pub(super) stamp: Stamp,
}

/// Unexpired failures that were invalidated by an event for their name, such as a login or a flush.
#[derive(Debug, Default)]
pub(super) struct VoidedFailures {
    pub(super) purged: usize,
    pub(super) ended: usize,
    pub(super) succeeded: Vec<Digest>,
}

/// The failures of one shard.
///
/// The entries of a name form a chain in a slab, and an index leads from the name to its chain. An entry takes 88
/// bytes and its share of the index, and a lookup touches two places in memory.
///
/// An expired entry is kept (*dormant*) for `maxTTLSeconds`, because the next failure of the same name and password
/// continues from its TTL escalation level.
#[derive(Clone, Debug)]
pub(super) struct Entries {
    pub(super) slab: Slab<Entry>,
    by_name: HashTable<u32>,
    /// Only for names that have an entry.
    pub(super) rejections: HashMap<NameKey, Rejections>,
    pub(super) quota: usize,
    /// The slot at which the search for an entry to evict continues.
    pub(super) eviction_hand: ClockHand,
    /// The slot at which the periodic cleanup of expired entries continues.
    sweep_hand: ClockHand,
    live: usize,
    pub(super) per_source: Vec<u32>,
    pub(super) evicted: u64,
    expired: u64,
    /// See [`super::BindCache::take_disk_changes`].
    pub(super) has_disk_changes: bool,
}

impl Entries {
    pub(super) fn new(quota: usize) -> Self {
        Self {
            slab: Slab::new(),
            by_name: HashTable::new(),
            rejections: HashMap::new(),
            quota,
            eviction_hand: ClockHand::default(),
            sweep_hand: ClockHand::default(),
            live: 0,
            per_source: Vec::new(),
            evicted: 0,
            expired: 0,
            has_disk_changes: false,
        }
    }

    /// Sets the maximum number of entries. If it is lower than before, the periodic cleanup removes the excess.
    pub(super) fn set_quota(&mut self, quota: usize) {
        self.quota = quota;
    }

    pub(super) fn quota(&self) -> usize {
        self.quota
    }

    /// Returns the number of entries that answer binds, as of the last cleanup of expired entries.
    pub(super) fn live(&self) -> usize {
        self.live
    }

    /// Returns the number of entries, including expired ones that are still kept.
    pub(super) fn len(&self) -> usize {
        self.slab.len()
    }

    pub(super) fn expired(&self) -> u64 {
        self.expired
    }

    pub(super) fn evicted(&self) -> u64 {
        self.evicted
    }

    /// Returns the stored answer to an attempt, and counts a hit. `holds` gets the password version of the failure and its
    /// hits so far, and returns `None` if only the TTL can decide.
    #[inline]
    pub(super) fn answer(
        &mut self,
        name: &NameKey,
        digest: &Digest,
        holds: impl FnOnce(StoredFailure) -> Option<bool>,
        now: Tick,
    ) -> Option<Arc<Verdict>> {
        let slot = self.find(name, digest)?;
        let entry = self.slab.get_mut(slot)?;
        let is_live = entry.expires > now;
        let long_lived_since = (is_live && entry.level > 0).then(|| entry.stamp.at());
        let failure = StoredFailure {
            password_version: entry.password_version,
            hits: entry.hits,
            long_lived_since,
            proves_old_password: entry.proof.is_due(entry.stamp.at(), now),
            may_be_locked: entry.may_be_locked,
        };
        if !holds(failure).unwrap_or(is_live) {
            return None;
        }
        entry.hit(now);
        Some(Arc::clone(&entry.verdict))
    }

    /// Returns the stored answer to an attempt without counting a hit.
    pub(super) fn peek(&self, name: &NameKey, digest: &Digest, now: Tick) -> Option<Arc<Verdict>> {
        let entry = self.slab.get(self.find(name, digest)?)?;
        (entry.expires > now).then(|| Arc::clone(&entry.verdict))
    }

    /// Returns how often an entry has answered a bind.
    pub(super) fn hits(&self, name: &NameKey, digest: &Digest) -> u32 {
        self.find(name, digest).and_then(|slot| self.slab.get(slot)).map_or(0, |entry| entry.hits)
    }

    pub(super) fn stamps_since(&self, name: &NameKey, since: Option<Tick>) -> Vec<Stamp> {
        let entries = self.chain(name).filter_map(|slot| self.slab.get(slot));
        entries.map(|entry| entry.stamp).filter(|stamp| Some(stamp.at()) >= since).collect()
    }

    pub(super) fn get(&self, name: &NameKey, digest: &Digest) -> Option<&Entry> {
        self.slab.get(self.find(name, digest)?)
    }

    pub(super) fn get_mut(&mut self, name: &NameKey, digest: &Digest) -> Option<&mut Entry> {
        let slot = self.find(name, digest)?;
        self.slab.get_mut(slot)
    }

    pub(super) fn has_name(&self, name: &NameKey) -> bool {
        self.head(name) != END
    }

    /// Calls `update` with each entry of the name.
    pub(super) fn update_name(&mut self, name: &NameKey, mut update: impl FnMut(&mut Entry)) {
        let mut at = self.head(name);
        while let Some(entry) = self.slab.get_mut(at) {
            at = entry.next;
            update(entry);
        }
    }

    /// Returns the state of the entry for this name and password, unless it is too old to count.
    pub(super) fn stored(&self, name: &NameKey, digest: &Digest, max_ttl: Duration, now: Tick) -> Option<Stored> {
        let entry = self.slab.get(self.find(name, digest)?)?;
        (now < entry.kept_until(max_ttl)).then_some(Stored {
            level: entry.level,
            live: entry.expires > now,
            stamp: entry.stamp,
        })
    }

    /// Returns a cached failure in the form in which it is sent to peers, unless it is too old to count.
    pub(super) fn fact(&self, name: &NameKey, digest: &Digest, max_ttl: Duration, now: Tick) -> Option<FailureFact> {
        let entry = self.slab.get(self.find(name, digest)?)?;
        (now < entry.kept_until(max_ttl)).then(|| entry.fact())
    }

    /// Returns the name's unexpired failures, which are used to reject binds.
    pub(super) fn live_facts(&self, name: &NameKey, now: Tick) -> Vec<FailureFact> {
        let entries = self.chain(name).filter_map(|slot| self.slab.get(slot));
        entries.filter(|entry| entry.expires > now).map(Entry::fact).collect()
    }

    /// Returns how many attempts of the name failed within `window`.
    pub(super) fn attempts_within(&self, name: &NameKey, window: Option<Duration>, ttls: &Ttls, now: Tick) -> u32 {
        let entries = self.chain(name).filter_map(|slot| self.slab.get(slot));
        entries.map(|entry| ttls.attempts_within(entry.level, entry.stamp.at(), window, now)).sum()
    }

    /// Returns the answer to the name's latest failure.
    pub(super) fn latest_answer(&self, name: &NameKey) -> Option<Arc<Verdict>> {
        let latest = self.chain(name).filter_map(|slot| self.slab.get(slot)).max_by_key(|entry| entry.stamp)?;
        Some(Arc::clone(&latest.verdict))
    }

    /// Extends the life of a failure after the directory has shown that it is still valid, and counts a hit.
    pub(super) fn confirm(&mut self, name: &NameKey, digest: &Digest, expires: Tick, now: Tick) {
        let Some(entry) = self.find(name, digest).and_then(|slot| self.slab.get_mut(slot)) else { return };
        entry.hit(now);
        entry.expires = entry.expires.max(expires);
        let revives = !entry.live && entry.expires > now;
        self.live += usize::from(revives);
        entry.live |= revives;
    }

    /// Records a failure, and replaces an earlier one of the same name and password. Returns false if there is no room.
    pub(super) fn record(&mut self, failure: &Failure<'_>, now: Tick) -> bool {
        if self.quota == 0 {
            return false;
        }
        let &Failure { name, digest, verdict, stamp, since, expires, level, password_version, source } = failure;
        let live = expires > now;
        if let Some(entry) = self.find(&name, &digest).and_then(|slot| self.slab.get_mut(slot)) {
            entry.proof = entry.proof.after(password_version, verdict, stamp.at().since(entry.stamp.at()));
            entry.is_from_disk = false;
            entry.verdict = Arc::clone(verdict);
            entry.stamp = stamp;
            entry.expires = expires;
            entry.recorded = CoarseTick::of(since);
            entry.used = entry.used.max(entry.recorded);
            entry.level = level;
            entry.password_version = password_version;
            self.live -= usize::from(entry.live);
            self.live += usize::from(live);
            entry.live = live;
            self.flag_if_many(&name);
            return true;
        }
        if !self.make_room(failure, now) {
            return false;
        }
        if self.per_source.is_empty() {
            self.per_source = vec![0; SOURCE_BUCKETS + 1];
        }
        self.per_source[source] += 1;
        self.live += usize::from(live);
        let slot = self.slab.insert(Entry {
            name,
            digest,
            verdict: Arc::clone(verdict),
            stamp,
            expires,
            password_version,
            recorded: CoarseTick::of(since),
            used: CoarseTick::of(since),
            hits: 0,
            next: END,
            source: source as u16,
            level,
            live,
            proof: Proof::Missing.after(password_version, verdict, Duration::ZERO),
            is_from_disk: false,
            may_be_locked: false,
        });
        self.link(slot, &failure.name);
        self.flag_if_many(&name);
        true
    }

    /// Removes the entry for this name and password, including its TTL escalation level.
    pub(super) fn remove(&mut self, name: &NameKey, digest: &Digest) {
        if let Some(slot) = self.find(name, digest) {
            self.free(slot);
        }
    }

    /// Removes or expires each entry of the name, as `status_of` says. An entry that has merely expired is kept with
    /// its TTL escalation level, because its password may still be incorrect.
    pub(super) fn void_failures(
        &mut self,
        name: &NameKey,
        status_of: impl Fn(&Digest, Tick) -> FailureStatus,
    ) -> VoidedFailures {
        let mut voided = VoidedFailures::default();
        let mut at = self.head(name);
        while let Some(entry) = self.slab.get_mut(at) {
            let slot = std::mem::replace(&mut at, entry.next);
            let (digest, lived) = (entry.digest, entry.live);
            match status_of(&digest, entry.stamp.at()) {
                FailureStatus::Valid => {}
                FailureStatus::Ended(tick) => {
                    entry.expires = entry.expires.min(tick);
                    entry.live = false;
                    self.live -= usize::from(lived);
                    voided.ended += usize::from(lived);
                }
                FailureStatus::Purged => {
                    self.free(slot);
                    voided.purged += usize::from(lived);
                }
                FailureStatus::Succeeded => {
                    self.free(slot);
                    voided.succeeded.extend(lived.then_some(digest));
                }
            }
        }
        voided
    }

    /// Removes all entries of a name. Returns the number of unexpired ones, and the timestamp of the latest failure.
    pub(super) fn remove_name(&mut self, name: &NameKey) -> (usize, Stamp) {
        let before = self.live;
        let mut latest = Stamp::default();
        loop {
            let head = self.head(name);
            let Some(entry) = self.free(head) else { return (before - self.live, latest) };
            latest = latest.max(entry.stamp);
        }
    }

    /// Removes all entries whose attempts began up to `until`. Returns the number of unexpired ones.
    pub(super) fn remove_until(&mut self, until: EventTime) -> usize {
        let before = self.live;
        let later = |slot| self.slab.get(slot).is_some_and(|entry: &Entry| !until.covers(entry.stamp.at()));
        if !(0..self.slab.slots()).any(later) {
            return self.clear();
        }
        for slot in 0..self.slab.slots() {
            if self.slab.get(slot).is_some_and(|entry| until.covers(entry.stamp.at())) {
                self.free(slot);
            }
        }
        before - self.live
    }

    /// Removes all entries. Returns the number of unexpired ones.
    pub(super) fn clear(&mut self) -> usize {
        let removed = self.live;
        *self = Self { evicted: self.evicted, expired: self.expired, ..Self::new(self.quota) };
        removed
    }

    /// Visits the next `slots` slots. Expired entries become dormant (kept only for their TTL escalation level), old
    /// dormant entries are freed, and entries that exceed a lowered quota are evicted.
    pub(super) fn sweep(&mut self, slots: usize, max_ttl: Duration, now: Tick) {
        for _ in 0..slots.min(self.slab.slots() as usize) {
            let slot = self.sweep_hand.advance(&self.slab);
            let Some(entry) = self.slab.get_mut(slot) else { continue };
            if entry.live && entry.expires <= now {
                entry.live = false;
                self.live -= 1;
                self.expired += 1;
            }
            let is_over = entry.kept_until(max_ttl) <= now;
            if entry.is_from_disk && (is_over || now.since(entry.stamp.at()) >= MAX_AGE_WITHOUT_MARK) {
                entry.is_from_disk = false;
                self.has_disk_changes = true;
            }
            if is_over {
                self.free(slot);
            } else if self.slab.len() > self.quota {
                self.evict_worst(now);
            }
        }
        if self.slab.len() == 0 {
            self.by_name = HashTable::new();
        }
    }

    /// Describes the name's entries for a report.
    pub(super) fn explain(&self, name: &NameKey, now: Tick) -> Vec<EntryExplanation> {
        self.chain(name)
            .filter_map(|slot| self.slab.get(slot))
            .map(|entry| EntryExplanation {
                name: *name,
                digest: entry.digest,
                stamp: entry.stamp,
                age: entry.recorded.since(now),
                remaining: now.until(entry.expires),
                password_version: entry.password_version,
                level: entry.level,
                hits: entry.hits,
                last_hit: (entry.hits > 0).then(|| entry.used.since(now)),
                code: entry.verdict.code(),
                diagnostic: String::from_utf8_lossy(entry.verdict.diagnostic()).into_owned(),
            })
            .collect()
    }

    /// Returns the first name with this short hash, which logs show. Searches the whole shard.
    pub(super) fn find_short(&self, short: u32) -> Option<NameKey> {
        (0..self.slab.slots())
            .filter_map(|slot| self.slab.get(slot))
            .map(|entry| entry.name)
            .find(|n| n.short() == short)
    }

    fn head(&self, name: &NameKey) -> u32 {
        let head = self.by_name.find(name.table_hash(), |&slot| self.is_of(slot, name));
        head.copied().unwrap_or(END)
    }

    fn is_of(&self, slot: u32, name: &NameKey) -> bool {
        self.slab.get(slot).is_some_and(|entry| entry.name == *name)
    }

    pub(super) fn chain(&self, name: &NameKey) -> impl Iterator<Item = u32> + '_ {
        let mut at = self.head(name);
        std::iter::from_fn(move || {
            let slot = at;
            at = self.slab.get(slot)?.next;
            Some(slot)
        })
    }

    fn find(&self, name: &NameKey, digest: &Digest) -> Option<u32> {
        self.chain(name).find(|&slot| self.slab.get(slot).is_some_and(|entry| entry.digest == *digest))
    }

    /// Inserts an entry at the head of its name's linked list.
    fn link(&mut self, slot: u32, name: &NameKey) {
        let Self { slab, by_name, .. } = self;
        let hash_of = |&slot: &u32| slab.get(slot).map_or(0, |entry| entry.name.table_hash());
        let is_of = |&head: &u32| slab.get(head).is_some_and(|entry| entry.name == *name);
        let old = match by_name.entry(name.table_hash(), is_of, hash_of) {
            IndexEntry::Occupied(mut head) => std::mem::replace(head.get_mut(), slot),
            IndexEntry::Vacant(place) => {
                place.insert(slot);
                END
            }
        };
        if let Some(entry) = slab.get_mut(slot) {
            entry.next = old;
        }
    }

    /// Removes an entry from its name's linked list and from the slab.
    pub(super) fn free(&mut self, slot: u32) -> Option<Entry> {
        let (name, next) = self.slab.get(slot).map(|entry| (entry.name, entry.next))?;
        let before = self.chain(&name).find(|&at| self.slab.get(at).is_some_and(|entry| entry.next == slot));
        if let Some(entry) = before.and_then(|before| self.slab.get_mut(before)) {
            entry.next = next;
        } else if let Ok(mut head) = self.by_name.find_entry(name.table_hash(), |&head| head == slot) {
            if next == END {
                head.remove();
                self.rejections.remove(&name);
            } else {
                *head.get_mut() = next;
            }
        }
        let entry = self.slab.remove(slot)?;
        self.live -= usize::from(entry.live);
        self.per_source[usize::from(entry.source)] -= 1;
        Some(entry)
    }
}
