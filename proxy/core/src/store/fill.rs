//! Reports the utilization of the two tables that hold known-good passwords: the name table and the table of account
//! records.

use super::cache::BindCache;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fill {
    pub used: usize,
    pub capacity: usize,
}

impl Fill {
    /// Returns the share that is used, from 0 to 1.
    pub fn ratio(self) -> f64 {
        if self.used >= self.capacity { 1.0 } else { self.used as f64 / self.capacity as f64 }
    }
}

impl<W> BindCache<W> {
    /// Returns the utilization of the shard with the most names.
    ///
    /// Each shard evicts by itself. With 64 shards of 64 names, the first known-good password is lost while about a
    /// quarter of the whole table is still free, so the sum would warn too late.
    pub fn name_fill(&self) -> Fill {
        let fills = (0..self.shards.count()).map(|index| {
            let shard = self.shards.lock_at(index);
            Fill { used: shard.names.len(), capacity: shard.entries.quota() }
        });
        fills.max_by_key(|fill| fill.used).unwrap_or_default()
    }

    /// Returns the utilization of the table of account records, measured in events.
    pub fn record_fill(&self) -> Fill {
        let (used, capacity) = self.records.read().account_events();
        Fill { used, capacity }
    }
}
