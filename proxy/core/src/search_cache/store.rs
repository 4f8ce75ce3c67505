//! The cached answers that are still valid, and the searches that are in flight. All times are cluster times.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_config::SearchCache;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;

use super::invalidations::Invalidations;
use super::segmented_lru::SegmentedLru;
use super::update::{Answer, CacheQuery, Change, ChangeScope, Key, RuleSetId};
use crate::search_cache::invalidations::SearchRemoval;
use crate::time::Tick;

/// Time limit for waiting for an identical search. Its client may have stopped reading, and then its answer never
/// arrives.
pub const COALESCE_TIMEOUT: Duration = Duration::from_secs(1);

/// Numbers of removed answers, by rule and reason.
pub type Removed = [[u64; SearchRemoval::ALL.len()]; SearchCache::MAX_RULES];

pub struct Store<Waiter> {
    rule_set: RuleSetId,
    lru: SegmentedLru,
    invalidations: Invalidations,
    /// The searches that are in flight. There is at most one for each outstanding search of a session.
    flights: HashTable<SearchFlight<Waiter>>,
    last_flight: FlightId,
    removed: Removed,
}

struct SearchFlight<Waiter> {
    key: Key,
    id: FlightId,
    began: Tick,
    waiters: Vec<Waiter>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FlightId(u64);

pub enum SearchDecision<'a, Waiter> {
    Hit(Arc<Answer>),
    /// Ask the directory, then call [`Store::finish`].
    Lead(FlightId),
    /// An identical search is on its way. To wait for it, add a waiter to this list.
    Follow(&'a mut Vec<Waiter>),
    /// Ask the directory without caching: a write that covers the search is still going on, or the rules have changed.
    Bypass,
}

impl<Waiter> Default for Store<Waiter> {
    fn default() -> Self {
        Self {
            rule_set: RuleSetId::default(),
            lru: SegmentedLru::new(0),
            invalidations: Invalidations::new(Tick(0)),
            flights: HashTable::new(),
            last_flight: FlightId(0),
            removed: [[0; _]; _],
        }
    }
}

impl<Waiter> Store<Waiter> {
    /// Restarts the cache under another rule set. Returns the old answers, so that they can be freed outside a lock.
    pub fn reset(&mut self, rule_set: RuleSetId, max_bytes: usize) -> SegmentedLru {
        self.rule_set = rule_set;
        // The rules may have other positions now, and a write may still be going on. So let the latest write or flush
        // invalidate the results of all rules.
        self.invalidations = Invalidations::new(self.invalidations.latest());
        std::mem::replace(&mut self.lru, SegmentedLru::new(max_bytes))
    }

    pub fn decide(&mut self, question: &CacheQuery, now: Tick) -> SearchDecision<'_, Waiter> {
        if question.rule_set != self.rule_set || self.invalidations.covering(question, now).is_some() {
            return SearchDecision::Bypass;
        }
        if let Some(slot) = self.lru.find(question.key)
            && let Some(answer) = self.checked(slot, now).cloned()
        {
            self.lru.touch(slot);
            return SearchDecision::Hit(answer);
        }
        let may_join =
            |began| now.since(began) < COALESCE_TIMEOUT && self.invalidations.covering(question, began).is_none();
        let key = question.key;
        match self.flights.entry(key.0 as u64, |flight| flight.key == key, |flight| flight.key.0 as u64) {
            Entry::Occupied(flight) if may_join(flight.get().began) => {
                SearchDecision::Follow(&mut flight.into_mut().waiters)
            }
            entry => {
                self.last_flight.0 += 1;
                entry.insert(SearchFlight { key, id: self.last_flight, began: now, waiters: Vec::new() });
                SearchDecision::Lead(self.last_flight)
            }
        }
    }

    /// Ends a search that was in flight, and returns the identical searches that wait for it.
    pub fn finish(&mut self, key: Key, id: FlightId) -> Vec<Waiter> {
        let flight = self.flights.find_entry(key.0 as u64, |flight| flight.id == id);
        flight.map(|flight| flight.remove().0.waiters).unwrap_or_default()
    }

    /// Caches an answer, unless it is outdated or already cached. Returns whether it was added.
    pub fn insert(&mut self, answer: &Arc<Answer>, now: Tick) -> bool {
        // An answer that is dated in the future would survive all invalidations until then.
        let is_valid = answer.question.rule_set == self.rule_set
            && answer.began <= now
            && self.removal_reason(answer, now).is_none();
        if !is_valid || self.lru.find(answer.question.key).is_some_and(|slot| self.checked(slot, now).is_some()) {
            return false;
        }
        self.lru.insert(answer.clone(), |evicted| count(&mut self.removed, evicted, SearchRemoval::Evicted))
    }

    pub fn apply(&mut self, Change { rule_set, scope, until }: Change, now: Tick) {
        let scope = match scope {
            _ if rule_set == self.rule_set => scope,
            ChangeScope::Written(_) => ChangeScope::WRITTEN_ANYWHERE,
            ChangeScope::FlushedName(_) | ChangeScope::FlushedAll => ChangeScope::FlushedAll,
        };
        // The other member's clock may be behind. Its write or flush must still invalidate the result of every request
        // that this member has sent so far.
        self.invalidations.set(scope, until.max(now));
    }

    /// Frees the outdated answers in these slots.
    pub fn sweep(&mut self, slots: Range<u32>, now: Tick) {
        self.invalidations.limit(now);
        for slot in slots {
            self.checked(slot, now);
        }
    }

    pub fn lru(&self) -> &SegmentedLru {
        &self.lru
    }

    /// Returns how many cached answers were removed since the last call, by rule and reason.
    pub fn take_removed(&mut self) -> Removed {
        std::mem::replace(&mut self.removed, [[0; _]; _])
    }

    /// Returns the answer in a slot if it is still valid, and otherwise removes it.
    fn checked(&mut self, slot: u32, now: Tick) -> Option<&Arc<Answer>> {
        if let Some(reason) = self.removal_reason(self.lru.get(slot)?, now) {
            count(&mut self.removed, &*self.lru.remove(slot)?, reason);
        }
        self.lru.get(slot)
    }

    fn removal_reason(&self, answer: &Answer, now: Tick) -> Option<SearchRemoval> {
        self.invalidations
            .covering(&answer.question, answer.began)
            .or((now >= answer.expires).then_some(SearchRemoval::Expired))
    }
}

fn count(removed: &mut Removed, answer: &Answer, reason: SearchRemoval) {
    if let Some(of_rule) = removed.get_mut(usize::from(answer.question.rule)) {
        of_rule[reason as usize] += 1;
    }
}
