//! All shards of the store, and the lookups that need neither the policy nor the records of accounts.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use super::explain::Explanation;
use super::fact::{Fact, NameFacts};
use super::flight::{Conclusion, Lease, Release};
use super::key::{Credential, Digest, NameKey};
use super::shard::{PreviousKey, SWEEP_SLOTS_PER_LOCK, Shard};
use super::ttl::EventTime;
use super::verdict::Verdict;
use crate::time::Tick;

/// Number of shards in a large store. A small store has fewer, so that its names spread evenly.
const MAX_SHARDS: usize = 64;
/// Minimum number of entries per shard.
const MIN_ENTRIES_PER_SHARD: usize = 64;
/// Time for which a successful password counts as valid without asking the name's coordinating member.
const RECENT_SUCCESS: Duration = Duration::from_secs(1);

/// Fill level of the store, and counters since its creation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Entries that answer binds, as of the last cleanup of expired entries.
    pub live: usize,
    /// Expired entries, which only keep count of their failures.
    pub dormant: usize,
    /// Maximum of `live + dormant`.
    pub capacity: usize,
    /// Names for which a login or a flush is stored. Also limited by `capacity`.
    pub names: usize,
    /// Attempts that identical binds can wait for.
    pub in_flight: usize,
    /// Binds that wait for an attempt.
    pub waiting: usize,
    /// Different answers that the entries share.
    pub verdicts: usize,
    /// Entries removed to make room.
    pub evicted: u64,
    /// Entries that reached the end of their TTL.
    pub expired: u64,
    /// Attempts whose outcome was never reported to the cache. Each of them is a bug in the caller.
    pub leases_lost: u64,
}

/// What is known about each name: its failures, known-good passwords, flushes, and attempts in flight. The names are
/// spread over several locks, and no method holds two of them at once.
pub struct Shards<W>(Box<[Mutex<Shard<W>>]>);

impl<W> Shards<W> {
    pub(super) fn new(max_entries: u32) -> Self {
        let wanted = (max_entries as usize / MIN_ENTRIES_PER_SHARD).clamp(1, MAX_SHARDS);
        // A power of two, so that bits of the name's hash select the shard.
        let count = 1 << wanted.ilog2();
        let quota = max_entries as usize / count;
        Self((0..count).map(|_| Mutex::new(Shard::new(quota))).collect())
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    /// Changes the maximum number of entries. If it is lower, the periodic cleanup removes the excess. The number of
    /// shards does not change, so a tiny store that has to become huge should be created anew.
    pub fn set_max_entries(&self, max_entries: u32) {
        let quota = (max_entries as usize / self.0.len()).max(usize::from(max_entries > 0));
        for shard in &self.0 {
            shard.lock().set_quota(quota);
        }
    }

    /// Locks the shard of a name.
    pub(super) fn lock(&self, name: &NameKey) -> MutexGuard<'_, Shard<W>> {
        self.0[self.index_of(name.short())].lock()
    }

    /// Locks a shard by its index, which must be below [`Self::count`].
    pub(super) fn lock_at(&self, index: usize) -> MutexGuard<'_, Shard<W>> {
        self.0[index].lock()
    }

    fn index_of(&self, short: u32) -> usize {
        short as usize & (self.0.len() - 1)
    }

    /// Returns the first name with stored failures that has this short hash.
    pub(super) fn find_short(&self, short: u32) -> Option<NameKey> {
        self.0[self.index_of(short)].lock().entries.find_short(short)
    }

    /// Returns whether this is the password with which the name last logged in.
    pub fn is_last_good(&self, credential: &Credential) -> bool {
        let Credential { name, digest, previous, legacy: _ } = *credential;
        let is = |(name, digest)| self.lock(&name).names.is_last_good(&name, &digest);
        is((name, digest)) || previous.is_some_and(is)
    }

    /// Returns whether this is one of the last two passwords that were correct for the name, even if it no longer is.
    pub fn was_right(&self, credential: &Credential) -> bool {
        let Credential { name, digest, previous, legacy: _ } = *credential;
        let was = |(name, digest)| self.lock(&name).names.was_right(&name, &digest);
        was((name, digest)) || previous.is_some_and(was)
    }

    /// Returns true if this password was correct for the name, and another one has logged in since.
    pub(crate) fn is_superseded(&self, credential: &Credential) -> bool {
        credential.hashes().any(|(name, digest)| self.lock(&name).names.is_superseded(&name, &digest))
    }

    /// Returns true if the store knows of any password that has been correct for this name.
    pub fn has_logged_in(&self, name: &NameKey) -> bool {
        self.lock(name).names.had_good_password(name)
    }

    /// Returns whether the credential is the last known-good password of its name, and succeeded again at this node
    /// within the last second.
    ///
    /// Such a bind does not ask the name's coordinating member. Otherwise an account that logs in all the time would
    /// wait for itself. An older success, or one that all nodes were told of, is not enough: the password may have
    /// changed since, and every node would try it once.
    pub fn has_just_succeeded_again(&self, credential: &Credential, now: Tick) -> bool {
        let Credential { name, digest, previous, legacy: _ } = *credential;
        let was = |(name, digest)| self.lock(&name).names.was_right_again_within(&name, &digest, RECENT_SUCCESS, now);
        was((name, digest)) || previous.is_some_and(was)
    }

    /// Returns whether the credential is the last known-good password of its name and succeeded less than `time` ago.
    pub fn has_succeeded_within(&self, credential: &Credential, time: Duration, now: Tick) -> bool {
        let Credential { name, digest, previous, legacy: _ } = *credential;
        let was = |(name, digest)| self.lock(&name).names.was_right_within(&name, &digest, time, now);
        was((name, digest)) || previous.is_some_and(was)
    }

    pub(super) fn good_until(&self, name: &NameKey, digest: &Digest) -> Option<Tick> {
        self.lock(name).names.good_until(name, digest)
    }

    /// Returns true if the name's last login used this password, and it has failed since.
    pub(crate) fn was_last_good(&self, credential: &Credential) -> bool {
        credential.hashes().any(|(name, digest)| self.good_until(&name, &digest).is_some())
    }

    /// Returns the stored answer for an attempt that had to wait for a peer: its failure may have arrived meanwhile.
    pub fn stored_verdict(&self, credential: &Credential, now: Tick) -> Option<Arc<Verdict>> {
        let Credential { name, digest, previous, legacy: _ } = *credential;
        let stored_under = |(name, digest)| self.lock(&name).entries.peek(&name, &digest, now);
        stored_under((name, digest)).or_else(|| previous.and_then(stored_under))
    }

    /// Returns how often this member has rejected the password from the cache.
    pub(crate) fn hits(&self, credential: &Credential) -> u32 {
        credential.hashes().map(|(name, digest)| self.lock(&name).entries.hits(&name, &digest)).max().unwrap_or(0)
    }

    /// Returns how many passwords have failed for the name since its last login, including those whose TTL is over.
    pub(crate) fn failure_count(&self, credential: &Credential) -> usize {
        let since = credential.hashes().filter_map(|(name, _)| self.lock(&name).names.last_login(&name)).max();
        let stamps = |name| self.lock(&name).entries.stamps_since(&name, since);
        let current = stamps(credential.name);
        let mut previous = credential.previous.map(|(name, _)| stamps(name)).unwrap_or_default();
        // A failure that was copied to the new hashing key is there twice, with the same timestamp. Guesses that were
        // sent together have equal timestamps as well, so each copy cancels only one original.
        for stamp in &current {
            if let Some(original) = previous.iter().position(|it| it == stamp) {
                previous.swap_remove(original);
            }
        }
        current.len() + previous.len()
    }

    /// Returns a name's logins and flushes, in the form in which they are sent to peers.
    pub fn name_facts(&self, name: &NameKey) -> Option<NameFacts> {
        self.lock(name).names.facts_to_replicate(name)
    }

    /// Returns the time of the last flush of a name, or of a write to its entry through a member.
    pub(crate) fn flushed_at(&self, name: &NameKey) -> Option<Tick> {
        self.lock(name).names.replicated_facts(name)?.flushed_at()
    }

    /// Like [`Self::flushed_at`], but also counts a clearing of the name's failures that stands in for events which a
    /// merge had no room for.
    pub(crate) fn purged_at(&self, name: &NameKey) -> Option<Tick> {
        self.lock(name).names.purged_at(name)
    }

    /// Returns the events within the last `time`, such as flushes and password changes, that invalidate this name's
    /// failures.
    pub(crate) fn recent_purges(&self, name: &NameKey, time: Duration, now: Tick) -> Vec<Fact> {
        let shard = self.lock(name);
        let of_name =
            shard.names.replicated_facts(name).filter(|facts| facts.purged.max(facts.others_purged).within(time, now));
        let of_all = Some(shard.names.flushed_all()).filter(|flushed| flushed.within(time, now));
        of_name.map(Fact::Name).into_iter().chain(of_all.map(Fact::FlushedAll)).collect()
    }

    /// Returns the time up to which the failures of this name and password have been cleared.
    pub(crate) fn last_purge(&self, name: &NameKey, digest: &Digest) -> EventTime {
        let shard = self.lock(name);
        let of_name = shard.names.replicated_facts(name).map(|facts| facts.last_purge(digest));
        of_name.unwrap_or(EventTime::NEVER).max(shard.names.flushed_all())
    }

    /// Returns the time of the last flush of everything.
    pub fn flushed_all(&self) -> EventTime {
        self.0.first().map_or(EventTime::NEVER, |shard| shard.lock().names.flushed_all())
    }

    pub(super) fn flushed_until(&self, cut: Tick) -> Option<EventTime> {
        Some(self.flushed_all()).filter(|flushed| flushed.tick().is_some_and(|tick| tick <= cut))
    }

    pub(super) fn explain_key(&self, name: NameKey, now: Tick) -> Option<Explanation> {
        let shard = self.lock(&name);
        let explanation = Explanation {
            name,
            entries: shard.entries.explain(&name, now),
            last_good: shard.names.last_good_at(&name).map(|at| now.since(at)),
            in_flight: shard.flights.in_flight(&name),
        };
        (!explanation.is_empty()).then_some(explanation)
    }

    /// Releases the binds that wait for an attempt.
    #[must_use = "waiters stay parked until they are told"]
    pub(super) fn release_waiters(&self, lease: &Lease, conclusion: &Conclusion, now: Tick) -> Vec<(W, Release)> {
        match conclusion {
            Conclusion::Verdict(verdict) => self.lock(&lease.name()).release(lease, verdict),
            Conclusion::Success => {
                let is_purged = |(name, digest)| self.lock(&name).names.is_closed(&name, &digest, lease.sent_at);
                let previous = match lease.credential.previous {
                    Some(previous) if is_purged(previous) => PreviousKey::Purged,
                    Some(_) | None => PreviousKey::NotPurged,
                };
                self.lock(&lease.name()).release_to_bind(lease, previous, now)
            }
            Conclusion::Fault => self.fault(lease, now),
        }
    }

    /// Releases waiting binds after the attempt that they waited for got no usable answer. Their answer may have
    /// arrived meanwhile, under either hashing key.
    #[must_use = "waiters stay parked until they are told"]
    fn fault(&self, lease: &Lease, now: Tick) -> Vec<(W, Release)> {
        let previous = lease.credential.previous;
        let known = previous.and_then(|(name, digest)| self.lock(&name).entries.peek(&name, &digest, now));
        let mut shard = self.lock(&lease.credential.name);
        match known {
            Some(verdict) => shard.release(lease, &verdict),
            None => shard.fault(lease, now),
        }
    }

    /// Clears the failures of all names. Returns the number of unexpired failures that were removed.
    pub(super) fn purge_all(&self, until: EventTime) -> usize {
        self.0.iter().map(|shard| shard.lock().purge_all(until)).sum()
    }

    /// See [`super::BindCache::after_clock_jump`].
    pub(super) fn after_clock_jump(&self, jump: Duration, now: Tick) -> usize {
        self.0.iter().map(|shard| shard.lock().after_clock_jump(jump, now)).sum()
    }

    pub(super) fn sweep(&self, slots_per_shard: usize, max_ttl: Duration, now: Tick) {
        for shard in &self.0 {
            let mut left = slots_per_shard;
            while left > 0 {
                let batch = left.min(SWEEP_SLOTS_PER_LOCK);
                shard.lock().sweep(batch, max_ttl, now);
                left -= batch;
            }
        }
    }

    /// Returns all statistics except `verdicts`, the number of different directory responses, which the cache counts.
    pub(super) fn stats(&self) -> Stats {
        let mut stats = Stats::default();
        for shard in &self.0 {
            let shard = shard.lock();
            stats.live += shard.entries.live();
            stats.dormant += shard.entries.len() - shard.entries.live();
            stats.capacity += shard.entries.quota();
            stats.names += shard.names.len();
            stats.in_flight += shard.flights.len();
            stats.waiting += shard.flights.waiting();
            stats.evicted += shard.entries.evicted();
            stats.expired += shard.entries.expired();
            stats.leases_lost += shard.flights.lost();
        }
        stats
    }
}

#[cfg(test)]
impl<W: Clone> Clone for Shards<W> {
    fn clone(&self) -> Self {
        Self(self.0.iter().map(|shard| Mutex::new(shard.lock().clone())).collect())
    }
}
