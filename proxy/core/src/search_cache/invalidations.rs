//! The times of the last *changes* (writes and flushes) that invalidate cached search results. A change only raises a
//! timestamp, so its cost does not depend on how many results it invalidates, and it also covers results that are still
//! in flight.

use std::collections::BTreeMap;
use std::time::Duration;

use bindproxy_config::SearchCache;

use super::update::{Bucket, CacheQuery, ChangeScope};
use crate::time::Tick;

/// The reason why the answer to a search was removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SearchRemoval {
    Expired,
    Evicted,
    Written,
    Flushed,
}

impl SearchRemoval {
    pub const ALL: [Self; 4] = [Self::Expired, Self::Evicted, Self::Written, Self::Flushed];
}

/// A write whose answer the proxy will not see is considered in progress for this long. The directory may carry it out
/// after the client has left, and an answer that was cached in between would show the old data.
pub const UNANSWERED_WRITE_DURATION: Duration = Duration::from_secs(10);

pub(super) struct Invalidations {
    rules: [Tick; SearchCache::MAX_RULES],
    any_write: Tick,
    names: BTreeMap<Bucket, Tick>,
    flushed: Tick,
    /// The time of the latest write or flush, whatever it invalidated.
    latest: Tick,
}

impl Invalidations {
    /// Returns a state in which the result of every search that began up to `until` is invalid.
    pub(super) fn new(until: Tick) -> Self {
        Self { rules: [until; _], any_write: until, names: BTreeMap::new(), flushed: Tick(0), latest: until }
    }

    pub(super) fn latest(&self) -> Tick {
        self.latest
    }

    pub(super) fn set(&mut self, scope: ChangeScope, until: Tick) {
        let raise = |mark: &mut Tick| *mark = until.max(*mark);
        raise(&mut self.latest);
        match scope {
            ChangeScope::Written(rules) => {
                raise(&mut self.any_write);
                let invalidations = self.rules.iter_mut().enumerate();
                invalidations.filter(|(position, _)| rules >> position & 1 == 1).for_each(|(_, mark)| raise(mark));
            }
            ChangeScope::FlushedName(name) => raise(self.names.entry(name).or_default()),
            ChangeScope::FlushedAll => raise(&mut self.flushed),
        }
    }

    /// Returns the kind of write or flush, if any, that invalidates the result of a search which began at `began`.
    pub(super) fn covering(&self, question: &CacheQuery, began: Tick) -> Option<SearchRemoval> {
        if began > self.latest {
            return None;
        }
        let CacheQuery { rule_set: _, key: _, rule, depends_on_everything, identity, base } = question;
        let of_rule = self.rules.get(usize::from(*rule)).filter(|_| !depends_on_everything);
        let mut flushes = [identity, base].into_iter().filter_map(|name| self.names.get(name)).chain([&self.flushed]);
        if flushes.any(|&flushed| began <= flushed) {
            Some(SearchRemoval::Flushed)
        } else {
            (began <= *of_rule.unwrap_or(&self.any_write)).then_some(SearchRemoval::Written)
        }
    }

    /// Lowers timestamps that an incorrect clock has set far ahead. They would disable the cache until that time.
    pub(super) fn limit(&mut self, now: Tick) {
        if now.until(self.latest) > 2 * UNANSWERED_WRITE_DURATION {
            *self = Self::new(now.after(UNANSWERED_WRITE_DURATION));
        }
    }
}
