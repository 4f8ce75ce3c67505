//! The metrics of the search cache. The series of a rule exist while it is configured.

use bindproxy_core::search_cache::invalidations::SearchRemoval;
use prometheus::{IntCounter, IntCounterVec, IntGauge};

use super::labels::{CoreLabel as _, Origin, SearchLookup};
use super::register::Registrar;
use super::table;

/// The metrics of the search cache. Cheap to clone.
#[derive(Clone, Debug)]
pub struct SearchCacheMetrics {
    pub bytes: IntGauge,
    pub entries: IntGauge,
    /// Lookups, insertions and removals, each with the values of its second label.
    families: [(IntCounterVec, &'static [&'static str]); 3],
}

/// Handles to the series of one rule.
#[derive(Debug)]
pub struct SearchRuleMetrics {
    lookups: Vec<IntCounter>,
    insertions: Vec<IntCounter>,
    removals: Vec<IntCounter>,
}

impl SearchCacheMetrics {
    pub(super) fn new(registrar: &Registrar<'_>) -> Self {
        let gauge = |family| registrar.gauges(family).with_label_values::<&str>(&[]);
        Self {
            bytes: gauge(&table::SEARCH_BYTES),
            entries: gauge(&table::SEARCH_ENTRIES),
            families: [
                (registrar.counters(&table::SEARCH_LOOKUPS), SearchLookup::LABELS),
                (registrar.counters(&table::SEARCH_INSERTIONS), Origin::LABELS),
                (registrar.counters(&table::SEARCH_REMOVALS), SearchRemoval::LABELS),
            ],
        }
    }

    /// Returns the handles of a rule, and creates the series of a new one.
    pub fn rule(&self, name: &str) -> SearchRuleMetrics {
        let [lookups, insertions, removals] = self
            .families
            .each_ref()
            .map(|(family, labels)| labels.iter().map(|label| family.with_label_values(&[name, label])).collect());
        SearchRuleMetrics { lookups, insertions, removals }
    }

    /// Removes the series of a rule that is no longer configured.
    pub fn rule_gone(&self, name: &str) {
        for (family, labels) in &self.families {
            for label in *labels {
                // A series that does not exist is not an error here.
                let _ = family.remove_label_values(&[name, label]);
            }
        }
    }
}

impl SearchRuleMetrics {
    pub fn looked_up(&self, result: SearchLookup) {
        self.lookups[result as usize].inc();
    }

    pub fn inserted(&self, origin: Origin) {
        self.insertions[origin as usize].inc();
    }

    pub fn removed(&self, reason: SearchRemoval, count: u64) {
        self.removals[reason as usize].inc_by(count);
    }
}
