//! This member's binds of one *round*, the interval at which members exchange binds to count prevented lockouts.
//! Workers write them here, on the path of every bind.

use hashbrown::HashTable;
use parking_lot::Mutex;

use super::{Account, FailedBind};
use crate::stats::failed::Failed;
use crate::store::NameKey;
use crate::time::Tick;

const SHARDS: usize = 16;
/// All shards together can hold about 16,000 failures and 500,000 logins a second.
const FAILURES_PER_SHARD: usize = 256;
/// The limit for names without a known account, so that a flood of invented names leaves room for real ones.
const FAILURES_OF_UNKNOWN_NAMES: usize = FAILURES_PER_SHARD / 4;
const LOGINS_PER_SHARD: usize = 8_192;

#[derive(Default)]
pub(super) struct Journal([Mutex<JournalShard>; SHARDS]);

#[derive(Default)]
struct JournalShard {
    logins: Vec<(Tick, NameKey)>,
    failures: Vec<(Tick, NameKey, FailedBind)>,
    /// How many more failures of each name may be recorded before the journal is next collected.
    wanted: HashTable<(NameKey, u32)>,
    has_dropped: bool,
}

impl Journal {
    /// `account` returns `None` if the name's failures do not count.
    #[inline]
    pub(super) fn failed(&self, name: &NameKey, failed: Failed, account: impl FnOnce() -> Option<Account>, now: Tick) {
        let shard = self.shard(name);
        let has_enough = shard.lock().wanted.find(name.table_hash(), |wanted| *wanted == (*name, 0)).is_some();
        if !has_enough {
            let failure = account().map(|account| FailedBind { failed, account });
            shard.lock().add(name, failure, now);
        }
    }

    #[inline]
    pub(super) fn logged_in(&self, name: &NameKey, now: Tick) {
        let mut shard = self.shard(name).lock();
        if shard.logins.len() < LOGINS_PER_SHARD && shard.logins.last() != Some(&(now, *name)) {
            shard.logins.push((now, *name));
        }
    }

    /// Empties the journal at the end of a collection interval. Returns its failures, and whether any were dropped for
    /// lack of room.
    pub(super) fn take(&self, logins: &mut Vec<(Tick, NameKey)>) -> (Vec<(Tick, NameKey, FailedBind)>, bool) {
        let mut failures = Vec::new();
        let mut has_dropped = false;
        for shard in &self.0 {
            let mut shard = shard.lock();
            logins.append(&mut shard.logins);
            failures.append(&mut shard.failures);
            shard.wanted.clear();
            has_dropped |= std::mem::take(&mut shard.has_dropped);
        }
        (failures, has_dropped)
    }

    #[inline]
    fn shard(&self, name: &NameKey) -> &Mutex<JournalShard> {
        &self.0[name.short() as usize % SHARDS]
    }
}

impl JournalShard {
    fn add(&mut self, name: &NameKey, failure: Option<FailedBind>, now: Tick) {
        if let Some((_, wanted)) = self.wanted.find_mut(name.table_hash(), |(known, _)| known == name) {
            *wanted = wanted.saturating_sub(1);
        } else if self.wanted.len() < FAILURES_PER_SHARD {
            // Twice the threshold is enough to prove a lockout. Without this cap, a rapidly retrying device would crowd
            // out all others.
            let wanted = failure.map_or(0, |failure| failure.account.max_failures.saturating_mul(2));
            self.wanted.insert_unique(name.table_hash(), (*name, wanted), |(name, _)| name.table_hash());
        }
        let Some(failure) = failure else { return };
        let room = if failure.account.is_known { FAILURES_PER_SHARD } else { FAILURES_OF_UNKNOWN_NAMES };
        if self.failures.len() < room {
            self.failures.push((now, *name, failure));
        } else {
            self.has_dropped = true;
        }
    }
}
