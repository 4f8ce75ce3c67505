//! The negative cache of failed binds. Callers ask it before they forward a bind, and report the outcome afterwards.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::{Mutex, RwLock};

use super::effect::StoreEffect;
use super::entries::StoredFailure;
use super::explain::{Explanation, NameQuery};
use super::flight::{Decision, Lease};
use super::guess_queue::GuessQueues;
use super::hasher::{CommonHashes, Hasher};
use super::intern::Interner;
use super::key::{Credential, NameKey};
use super::origin::Origin;
use super::policy::StorePolicy;
use super::record::Records;
use super::shards::{Shards, Stats};
use super::source::Source;
use super::suspicion::Suspects;
use super::trust::TrustByServer;
use super::verdict::Verdict;
use crate::account::decide;
use crate::time::Tick;

/// For how long after a flush the extra attempt that it grants can be used.
pub const FLUSH_ATTEMPT_LIFETIME: Duration = Duration::from_secs(600);
/// The table slots per shard that are checked for expired entries in each call of [`BindCache::sweep`], once a second.
/// One call covers a store of 30,000 entries, and a million take half a minute. No answer depends on sweeps, and an
/// idle store should cost next to nothing.
pub const SWEEP_SLOTS_PER_SHARD: usize = 512;

/// A failure that is valid until the account changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CachedFailure {
    pub verdict: Arc<Verdict>,
    pub failure: decide::RememberedFailure,
    /// True if the failure's initial TTL has passed.
    pub has_expired: bool,
}

/// The failed-bind cache. `W` is the caller's handle for a waiting client.
pub struct BindCache<W> {
    pub(super) shards: Shards<W>,
    pub(super) policy: ArcSwap<StorePolicy>,
    pub(super) verdicts: Mutex<Interner>,
    pub(super) records: RwLock<Records>,
    pub(crate) guess_queues: GuessQueues<W>,
    pub(super) upstreams: TrustByServer,
    pub(super) suspects: Suspects,
    /// This node's [`Origin`], which is added to the timestamps of its bind attempts.
    origin: AtomicU32,
    common_hashes: CommonHashes,
}

impl<W> BindCache<W> {
    /// Creates an empty store for at most `max_entries` failed binds. With 0 it stores nothing, but identical attempts
    /// still wait for each other.
    pub fn new(max_entries: u32, policy: StorePolicy) -> Self {
        let shards = Shards::new(max_entries);
        let guess_queues = GuessQueues::new(shards.count());
        Self {
            shards,
            policy: ArcSwap::from_pointee(policy),
            verdicts: Mutex::new(Interner::default()),
            records: RwLock::default(),
            guess_queues,
            upstreams: TrustByServer::default(),
            suspects: Suspects::default(),
            origin: AtomicU32::new(0),
            common_hashes: CommonHashes::default(),
        }
    }

    #[inline]
    pub fn hasher(&self) -> Hasher<'_> {
        Hasher::new(&self.policy, &self.common_hashes)
    }

    #[inline]
    pub fn shards(&self) -> &Shards<W> {
        &self.shards
    }

    /// Sets the tag that distinguishes this node's timestamps from those of its peers.
    pub fn set_origin(&self, origin: Origin) {
        self.origin.store(origin.bits(), Ordering::Relaxed);
    }

    pub(crate) fn origin(&self) -> Origin {
        Origin::new(u64::from(self.origin.load(Ordering::Relaxed)))
    }

    /// Returns `cache.ttlSeconds`.
    pub fn ttl(&self) -> Duration {
        self.policy.load().ttl
    }

    /// Replaces the policy. Existing entries keep their TTL.
    pub fn set_policy(&self, policy: StorePolicy) {
        self.policy.store(Arc::new(policy));
    }

    /// Lets the bind of `lease` wait for an identical attempt under the other hashing key. Returns true if there is
    /// one; the caller must then give up the lease, its right to ask the directory.
    pub fn join_under_other_key(&self, lease: &Lease, waiter: impl FnOnce() -> W) -> bool {
        let Some((name, digest)) = lease.credential.previous.filter(|_| lease.is_shared()) else { return false };
        let mut shard = self.shards.lock(&name);
        let Some(flight) = shard.flights.open(&digest) else { return false };
        flight.waiters.push_back((waiter(), lease.source));
        true
    }

    /// Decides about one attempt. Calls `waiter` only for [`Decision::Wait`], and while a shard is locked.
    pub fn decide(&self, credential: &Credential, source: Source, now: Tick, waiter: impl FnOnce() -> W) -> Decision {
        self.decide_by_state(credential, source, |_| None, now, waiter)
    }

    /// Like [`Self::decide`], for callers that can read the state of the account.
    ///
    /// `holds` gets a stored failure. It returns whether the failure may be answered from the cache, or `None` to let
    /// the TTL decide. If it may not, the bind gets the lease (the right to ask the directory), and the caller can read
    /// the account and compare it with [`Self::remembered`].
    pub fn decide_by_state(
        &self,
        credential: &Credential,
        source: Source,
        mut holds: impl FnMut(StoredFailure) -> Option<bool>,
        now: Tick,
        waiter: impl FnOnce() -> W,
    ) -> Decision {
        // `join` calls `waiter` at most once, and then returns a decision.
        let mut waiter = Some(waiter);
        if let Some((name, digest)) = &credential.previous {
            // The two shards are locked one after the other. If an attempt under the previous key ends at the very
            // moment of a rotation, an identical one may therefore be sent once more.
            if let Some(decision) = self.shards.lock(name).join(name, digest, &mut holds, source, now, &mut waiter) {
                return decision;
            }
        }
        let mut shard = self.shards.lock(&credential.name);
        let decision = shard.join(&credential.name, &credential.digest, holds, source, now, &mut waiter);
        decision.unwrap_or_else(|| Decision::Lead(shard.flights.lead(*credential, source, now)))
    }

    /// Decides about a bind in shadow mode, which is forwarded in any case. It waits for no other bind, and none waits
    /// for it. Returns true if [`Self::decide_by_state`] would answer it from the cache.
    pub fn decide_in_shadow(
        &self,
        credential: &Credential,
        source: Source,
        mut holds: impl FnMut(StoredFailure) -> Option<bool>,
        now: Tick,
    ) -> (bool, Lease) {
        let Credential { name, digest, previous, legacy: _ } = *credential;
        let with_previous_key =
            |(name, digest)| self.shards.lock(&name).entries.answer(&name, &digest, &mut holds, now);
        let answer = previous.and_then(with_previous_key);
        let answer = answer.or_else(|| self.shards.lock(&name).entries.answer(&name, &digest, holds, now));
        (answer.is_some(), Lease { credential: *credential, source, sent_at: now, flight: None, is_one_time: false })
    }

    /// Returns the cached failure of this password if it is tied to a password version, and so lasts until the account
    /// changes.
    pub fn remembered(&self, credential: &Credential, now: Tick) -> Option<CachedFailure> {
        let ttls = self.policy.load().ttls();
        let fact = credential
            .hashes()
            .find_map(|(name, digest)| self.shards.lock(&name).entries.fact(&name, &digest, ttls.max_ttl, now))?;
        let sent = fact.stamp.at();
        Some(CachedFailure {
            verdict: fact.verdict,
            has_expired: now >= sent.after(ttls.of_level(fact.level)),
            failure: decide::RememberedFailure {
                password_version: fact.password_version?,
                is_live: now < fact.expires,
                age: now.since(sent),
            },
        })
    }

    /// Returns the response and the time of this password's failure, if only its TTL ends it.
    pub(crate) fn unversioned(&self, credential: &Credential, now: Tick) -> Option<(Arc<Verdict>, Tick)> {
        let max_ttl = self.policy.load().max_ttl;
        let mut facts = credential
            .hashes()
            .filter_map(|(name, digest)| self.shards.lock(&name).entries.fact(&name, &digest, max_ttl, now));
        let fact = facts.find(|fact| fact.password_version.is_none() && now < fact.expires)?;
        Some((fact.verdict, fact.stamp.at()))
    }

    /// Records another rejection of this password. With `renew_ttl`, its TTL restarts.
    pub(crate) fn confirm(&self, credential: &Credential, renew_ttl: bool, now: Tick) {
        let ttl = if renew_ttl { self.policy.load().ttl } else { Duration::ZERO };
        for (name, digest) in credential.hashes() {
            self.shards.lock(&name).entries.confirm(&name, &digest, now.after(ttl), now);
        }
    }

    /// Allows this password, and those that failed before it, to be retried, because the account has changed since.
    #[must_use = "effects must be published"]
    pub fn account_changed(&self, credential: &Credential, now: Tick) -> Vec<StoreEffect> {
        let ttls = self.policy.load().ttls();
        credential
            .hashes()
            .filter_map(|(name, digest)| self.shards.lock(&name).account_changed(&name, &digest, &ttls, now))
            .collect()
    }

    /// Returns true if this password was correct before, has failed once, and may now be tried again.
    pub(crate) fn is_second_try(&self, credential: &Credential, now: Tick) -> bool {
        let max_ttl = self.policy.load().max_ttl;
        let stored = credential
            .hashes()
            .find_map(|(name, digest)| self.shards.lock(&name).entries.stored(&name, &digest, max_ttl, now));
        stored.is_some_and(|stored| stored.level == 0 && !stored.live) && self.shards.was_right(credential)
    }

    /// Returns true if the name was flushed lately, and no password has failed since. The next password is then
    /// forwarded even if it is sprayed.
    pub fn has_unused_flush(&self, name: &NameKey, now: Tick) -> bool {
        let since = self.shards.flushed_at(name).map(|flushed| now.since(flushed));
        since.is_some_and(|since| since < FLUSH_ATTEMPT_LIFETIME && self.attempts_within(name, Some(since), now) == 0)
    }

    /// Returns how many failures of this name the members sent to a directory within `window`, as far as they are
    /// remembered. Repetitions in shadow mode do not count.
    pub fn attempts_within(&self, name: &NameKey, window: Option<Duration>, now: Tick) -> u32 {
        let ttls = self.policy.load().ttls();
        self.shards.lock(name).entries.attempts_within(name, window, &ttls, now)
    }

    /// Frees expired entries. Visits `slots_per_shard` slots of every shard, and locks the shard only for a few at a
    /// time. Call it every second with [`SWEEP_SLOTS_PER_SHARD`].
    pub fn sweep(&self, now: Tick, slots_per_shard: usize) {
        let max_ttl = self.policy.load().max_ttl;
        self.records.write().sweep(slots_per_shard, now);
        self.shards.sweep(slots_per_shard, max_ttl, now);
    }

    /// Returns how many entries were evicted to make room, from the cache and from the records of accounts.
    pub fn evictions(&self) -> u64 {
        self.stats().evicted + self.records.read().evicted()
    }

    pub fn stats(&self) -> Stats {
        let verdicts = self.verdicts.lock().len();
        Stats { verdicts, ..self.shards.stats() }
    }

    /// Returns what is known about a name, or `None` if there is nothing.
    pub fn explain(&self, query: NameQuery<'_>, now: Tick) -> Option<Explanation> {
        match query {
            NameQuery::Name(name) => {
                let keys: Vec<NameKey> = self.hasher().name_keys(name).all().collect();
                self.explain(NameQuery::Keys(&keys), now)
            }
            NameQuery::Keys(keys) => {
                keys.iter().filter_map(|key| self.shards.explain_key(*key, now)).reduce(Explanation::merged)
            }
            NameQuery::Short(short) => {
                let name = self.shards.find_short(short)?;
                self.shards.explain_key(name, now)
            }
        }
    }
}

impl<W> std::fmt::Debug for BindCache<W> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BindCache").field("stats", &self.stats()).finish_non_exhaustive()
    }
}

#[cfg(test)]
impl<W: Clone> Clone for BindCache<W> {
    fn clone(&self) -> Self {
        let Self { shards, policy, verdicts, records, guess_queues, upstreams, suspects, origin, common_hashes } = self;
        Self {
            shards: shards.clone(),
            policy: ArcSwap::new(policy.load_full()),
            verdicts: Mutex::new(verdicts.lock().clone()),
            records: RwLock::new(records.read().clone()),
            guess_queues: guess_queues.clone(),
            upstreams: upstreams.clone(),
            suspects: suspects.clone(),
            origin: origin.load(Ordering::Relaxed).into(),
            common_hashes: common_hashes.clone(),
        }
    }
}
