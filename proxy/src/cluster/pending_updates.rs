//! Updates of the search cache that wait for the cluster's thread.

use bindproxy_core::search_cache::update::{Change, SearchUpdate};

/// The maximum number of queued updates. Beyond this, search answers are dropped, and invalidations are merged into
/// one.
const MAX_UPDATES: usize = 256;

#[derive(Default)]
pub(super) struct PendingUpdates(Vec<SearchUpdate>);

impl PendingUpdates {
    /// Adds an update. Returns true for the first since [`Self::take`], for which the thread must be woken.
    pub(super) fn push(&mut self, update: SearchUpdate) -> bool {
        match (self.0.get_mut(MAX_UPDATES - 1), update) {
            (None, update) => self.0.push(update),
            (Some(_), SearchUpdate::Answered(_)) => {}
            (Some(SearchUpdate::Changed(last)), SearchUpdate::Changed(change)) => {
                *last = Change::of_everything(last.until.max(change.until));
            }
            (Some(last @ SearchUpdate::Answered(_)), change @ SearchUpdate::Changed(_)) => *last = change,
        }
        self.0.len() == 1
    }

    pub(super) fn take(&mut self) -> Vec<SearchUpdate> {
        std::mem::take(&mut self.0)
    }
}

#[cfg(test)]
mod tests {
    use bindproxy_core::search_cache::update::{ChangeScope, RuleSetId};
    use bindproxy_core::time::Tick;

    use super::*;

    #[test]
    fn a_search_cache_invalidation_is_not_lost_when_the_queue_is_full() {
        let mut pending = PendingUpdates::default();
        for until in (1..=1_000).chain([7]) {
            let change = Change { rule_set: RuleSetId(1), scope: ChangeScope::Written(1), until: Tick(until) };
            assert_eq!(pending.push(SearchUpdate::Changed(change)), until == 1);
        }
        assert_eq!(pending.take()[MAX_UPDATES - 1..], [SearchUpdate::Changed(Change::of_everything(Tick(1_000)))]);
    }
}
