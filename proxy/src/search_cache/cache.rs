//! The search cache of the process, which all workers share.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use bindproxy_core::search_cache::invalidations::{SearchRemoval, UNANSWERED_WRITE_DURATION};
use bindproxy_core::search_cache::recording::would_keep;
use bindproxy_core::search_cache::rule_set::RuleSet;
use bindproxy_core::search_cache::store::{Removed, Store};
use bindproxy_core::search_cache::update::{Change, ChangeScope, RuleSetId, SearchUpdate};
use bindproxy_core::time::Tick;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;

use crate::codec::name::FoldedName;
use crate::config::SealedClients;
use crate::metrics::labels::Origin;
use crate::metrics::{SearchCacheMetrics, SearchRuleMetrics};

/// A sweep for outdated answers visits this many cache slots before it releases the cache's lock for the workers.
const SLOTS_PER_LOCK: u32 = 256;
/// The maximum number of cache slots that one sweep for outdated answers visits.
const MAX_SLOTS_PER_SWEEP: u32 = 128 * SLOTS_PER_LOCK;

/// What the cache needs of the cluster, which this module may not import.
pub trait Surroundings: Send + Sync {
    /// Returns the time of the cluster.
    fn now(&self) -> Tick;
    /// Returns by how much the clock of another member may be ahead.
    fn clocks_apart(&self) -> Duration;
    /// Gossips an update to the other members. Never waits.
    fn tell(&self, update: SearchUpdate);
}

pub struct SearchCache {
    pub(super) active: ArcSwapOption<Active>,
    pub(super) store: Mutex<Store<oneshot::Sender<()>>>,
    /// Bytes of the answers that are being recorded.
    pub(super) recorded_bytes: AtomicUsize,
    pub(super) surroundings: Box<dyn Surroundings>,
    metrics: SearchCacheMetrics,
}

pub(super) struct Active {
    pub(super) rule_set: RuleSet,
    /// The metrics of each search cache rule, in the order of the rules.
    pub(super) metrics: Vec<SearchRuleMetrics>,
}

impl Active {
    fn count(&self, removed: &Removed) {
        for (metrics, counts) in self.metrics.iter().zip(removed) {
            SearchRemoval::ALL.iter().zip(counts).for_each(|(&reason, &count)| metrics.removed(reason, count));
        }
    }
}

impl SearchCache {
    /// Returns a cache without rules.
    pub fn new(surroundings: Box<dyn Surroundings>, metrics: SearchCacheMetrics) -> Arc<Self> {
        let (active, store) = (ArcSwapOption::empty(), Mutex::new(Store::default()));
        Arc::new(Self { active, store, recorded_bytes: AtomicUsize::new(0), surroundings, metrics })
    }

    /// Uses this rule set from now on. If it differs from the present one, all answers are removed.
    pub fn configure(&self, rule_set: Option<RuleSet>) {
        let before = self.active.load_full();
        let old = before.as_ref().map(|active| &active.rule_set);
        if old.map(|old| (old.id, &old.config)) == rule_set.as_ref().map(|new| (new.id, &new.config)) {
            return;
        }
        let rules = rule_set.as_ref().map_or(&[][..], |rule_set| &rule_set.config.rules);
        let metrics = rules.iter().map(|rule| self.metrics.rule(&rule.name)).collect();
        for rule in old.iter().flat_map(|old| &old.config.rules) {
            if rules.iter().all(|kept| kept.name != rule.name) {
                self.metrics.rule_gone(&rule.name);
            }
        }
        let (id, max_bytes) =
            rule_set.as_ref().map(|rule_set| (rule_set.id, rule_set.config.max_bytes)).unwrap_or_default();
        let (_answers, removed) = {
            let mut store = self.store.lock();
            (store.reset(id, max_bytes as usize), store.take_removed())
        };
        self.active.store(rule_set.map(|rule_set| Arc::new(Active { rule_set, metrics })));
        if let Some(before) = before {
            before.count(&removed);
        }
    }

    pub fn has_rules(&self) -> bool {
        self.active.load().is_some()
    }

    /// Removes all answers, here and at the other members.
    pub fn flush_all(&self) {
        self.change(RuleSetId::default(), ChangeScope::FlushedAll, Duration::ZERO);
    }

    /// Removes the answers that have this name as their identity or base, here and at the other members.
    pub fn flush_name(&self, name: &[u8]) {
        let Some(active) = self.active.load_full() else { return self.flush_all() };
        let bucket = active.rule_set.bucket(FoldedName::new(name).as_bytes());
        self.change(active.rule_set.id, ChangeScope::FlushedName(bucket), Duration::ZERO);
    }

    /// Notes traffic under a SASL security layer, which the proxy cannot read. Returns true if the traffic counts as a
    /// write for the search cache.
    pub fn sealed_traffic(&self) -> bool {
        match self.active.load().as_ref().map(|active| active.rule_set.config.sealed_clients) {
            Some(SealedClients::MayWrite) => {
                self.change(RuleSetId::default(), ChangeScope::WRITTEN_ANYWHERE, UNANSWERED_WRITE_DURATION);
                true
            }
            Some(SealedClients::OnlyRead) | None => false,
        }
    }

    /// Removes the cached answers that a directory change affects, and tells the other members. The change may still be
    /// in progress for `lasting`. A member without search cache rules tells the others too, because they may have a
    /// newer configuration.
    pub(super) fn change(&self, rule_set: RuleSetId, scope: ChangeScope, lasting: Duration) {
        let now = self.surroundings.now();
        let change = Change { rule_set, scope, until: now.after(lasting + self.surroundings.clocks_apart()) };
        self.store.lock().apply(change, now);
        self.surroundings.tell(SearchUpdate::Changed(change));
    }

    /// Applies an update from another member.
    pub fn on_peer_update(&self, update: &SearchUpdate) {
        let now = self.surroundings.now();
        match (update, self.active.load().as_deref()) {
            (SearchUpdate::Changed(change), _) => self.store.lock().apply(*change, now),
            (SearchUpdate::Answered(answer), Some(Active { rule_set, metrics })) => {
                let rule = usize::from(answer.question.rule);
                if rule_set.config.share
                    && answer.octets.len() <= rule_set.config.max_answer_bytes as usize
                    && rule_set.rules.get(rule).is_some_and(|rule| would_keep(answer, &rule.config))
                    && self.store.lock().insert(answer, now)
                {
                    metrics[rule].inserted(Origin::Cluster);
                }
            }
            (SearchUpdate::Answered(_), None) => {}
        }
    }

    /// Frees outdated answers from slot `first` on, and updates the metrics. Returns `first` for the next call.
    pub fn sweep(&self, first: u32) -> u32 {
        let now = self.surroundings.now();
        let mut store = self.store.lock();
        let end = store.lru().slots().min(first + MAX_SLOTS_PER_SWEEP);
        for start in (first..end).step_by(SLOTS_PER_LOCK as usize) {
            store.sweep(start..start + SLOTS_PER_LOCK, now);
            MutexGuard::bump(&mut store);
        }
        self.metrics.bytes.set(i64::try_from(store.lru().bytes()).unwrap_or(i64::MAX));
        self.metrics.entries.set(i64::try_from(store.lru().len()).unwrap_or(i64::MAX));
        if let Some(active) = &*self.active.load() {
            active.count(&store.take_removed());
        }
        if end < store.lru().slots() { end } else { 0 }
    }
}
