//! Finds the devices that keep sending incorrect passwords, with a bounded table of the most frequent ones.

mod inherit;

use std::sync::Arc;
use std::time::Duration;

use hashbrown::HashTable;

pub use self::inherit::{KEPT_FOR, Losses};
use super::failed::{Failed, Tally};
use super::ranking::{ACTIVE_FOR, Offender, Ranking};
use crate::store::{NameKey, Source};
use crate::time::Tick;

/// Maximum number of bytes of a name in the report. A name of exactly this length may have been cut.
pub const MAX_NAME: usize = 512;

/// The name, source and listener of a failed bind.
#[derive(Clone, Copy, Debug)]
pub struct Device<'a> {
    pub key: NameKey,
    pub name: &'a [u8],
    pub source: Source,
    pub listener: &'a Arc<str>,
}

/// Failed binds of one name from one source, for an audit event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempted {
    pub name: Arc<[u8]>,
    pub source: Source,
    pub listener: Arc<str>,
    pub first: Tick,
    pub last: Tick,
    /// The total number of binds. Of these, `forwarded` reached the directory, and `throttled` were throttled, although
    /// their passwords may be correct.
    pub count: u64,
    pub forwarded: u64,
    pub throttled: u64,
    /// The approximate number of different passwords so far.
    pub passwords: u32,
}

/// The most frequent pairs of name and source, counted with the space-saving algorithm (Metwally, Agrawal, El Abbadi 2005).
///
/// In a full table, a new pair replaces one that is no longer [active](ACTIVE_FOR). If all are active, it replaces one
/// with the lowest count, and continues from that count. For as long as a pair stays active, this guarantees
/// `failures - overcount <= actual count <= failures`. After N binds, the `overcount` of a listed pair is at most N / capacity,
/// and every pair with more binds than that is listed.
#[derive(Debug)]
pub struct Offenders {
    pairs: Vec<Pair>,
    /// A copy of the `failures` of each pair of name and source, so that the search for the lowest reads few cache
    /// lines.
    counts: Vec<u64>,
    index: HashTable<u32>,
    capacity: usize,
    /// Index at which the search for a pair of name and source with the count `lowest` continues.
    hand: usize,
    /// No pair of name and source has a lower failure count than this.
    lowest: u64,
    /// No pair of name and source had its last bind earlier than this.
    oldest: Tick,
    /// The highest failure count among the pairs of name and source that were evicted from the full table while still
    /// active.
    displaced_count: u64,
    /// The time of the latest bind of any pair of name and source that has expired or was evicted. The table has every
    /// bind after that time.
    forgotten_until: Option<Tick>,
    /// Index at which the search for unreported binds continues.
    next_to_report: usize,
}

#[derive(Debug)]
struct Pair {
    offender: Offender,
    reported: Option<Reported>,
}

/// The binds of one name and source that have been reported in audit events.
#[derive(Clone, Copy, Debug, Default)]
struct Reported {
    at: Tick,
    last_bind: Tick,
    count: u64,
    forwarded: u64,
    throttled: u64,
}

impl Offenders {
    /// Creates a table that grows to `capacity` pairs of name and source (at least one). Each takes about 270 bytes and
    /// its name.
    pub fn new(capacity: usize) -> Self {
        Self {
            pairs: Vec::new(),
            counts: Vec::new(),
            index: HashTable::new(),
            capacity: capacity.max(1),
            hand: 0,
            lowest: 0,
            oldest: Tick(0),
            displaced_count: 0,
            forgotten_until: None,
            next_to_report: 0,
        }
    }

    /// Counts a failed bind. Allocates only for a new pair of name and source, and calls `is_real_name` only then.
    pub fn record(&mut self, device: &Device<'_>, failed: Failed, is_real_name: impl FnOnce() -> bool, now: Tick) {
        let at = self.count(device, failed, now);
        let pair = &mut self.pairs[at].offender;
        if pair.failures - pair.overcount == 1 || pair.name.is_empty() {
            pair.is_real_name = is_real_name();
            if pair.name.is_empty() {
                pair.name = cut(device.name);
            }
        }
    }

    /// Counts a failed bind, and returns the table position of its pair of name and source.
    #[inline]
    fn count(&mut self, device: &Device<'_>, failed: Failed, now: Tick) -> usize {
        let &Device { key, name: _, source, listener } = device;
        let tally = Tally::of(failed);
        let Some(at) = self.position(&key, source) else {
            return self.add(first_bind(device, tally, now), now);
        };
        let pair = &mut self.pairs[at].offender;
        // Restart the counts for a different password after a long silence. If a phone was fixed last month, and today
        // its user mistypes at the same mail server, the sum would look like the phone again. A weekly job keeps its
        // counts, because its password stays the same.
        if now > pair.last_seen.after(ACTIVE_FOR) && !pair.tally.passwords.includes(tally.passwords) {
            let forgotten_until = Some(pair.last_seen);
            self.put(at, Offender { forgotten_until, ..first_bind(device, tally, now) });
            return at;
        }
        pair.failures += 1;
        self.counts[at] = pair.failures;
        pair.tally.add(tally);
        pair.last_seen = now;
        if !Arc::ptr_eq(&pair.listener, listener) {
            pair.listener = Arc::clone(listener);
        }
        at
    }

    /// Copies the pairs of name and source that `is_wanted` selects, in no order.
    pub fn list(&self, is_wanted: impl Fn(&Offender) -> bool, now: Tick) -> Ranking {
        let pairs = self.pairs.iter().map(|pair| &pair.offender).filter(|pair| is_wanted(pair)).cloned().collect();
        Ranking { pairs, unlisted: self.unlisted(now), forgotten_until: self.forgotten_until, ..Ranking::default() }
    }

    /// Returns the binds that are due for an audit event: the first binds of a pair of name and source immediately, and
    /// later ones once per `interval`. Pairs beyond `limit` are returned by the next call.
    pub fn take_unreported(&mut self, interval: Duration, limit: usize, now: Tick) -> Vec<Attempted> {
        let mut due = Vec::new();
        for at in (self.next_to_report..self.pairs.len()).chain(0..self.next_to_report) {
            if due.len() == limit {
                self.next_to_report = at;
                break;
            }
            due.extend(self.pairs[at].take_unreported(interval, now));
        }
        due
    }

    /// Returns the highest possible failure count of an active pair of name and source that is not in the table.
    fn unlisted(&self, now: Tick) -> u64 {
        let has_lost_active = self.forgotten_until.is_some_and(|until| now <= until.after(ACTIVE_FOR));
        if has_lost_active { self.displaced_count } else { 0 }
    }

    #[inline]
    fn position(&self, key: &NameKey, source: Source) -> Option<usize> {
        let known = self.index.find(hash(key, source), |&at| {
            let pair = &self.pairs[at as usize].offender;
            pair.key == *key && pair.source == source
        });
        known.map(|&at| at as usize)
    }

    /// Adds a new pair of name and source, and returns its position in the table.
    #[cold]
    fn add(&mut self, mut offender: Offender, now: Tick) -> usize {
        let at = if self.pairs.len() < self.capacity { self.pairs.len() } else { self.make_room(now) };
        let overcount = self.unlisted(now);
        offender.failures += overcount;
        offender.overcount += overcount;
        self.put(at, offender);
        self.add_to_index(at);
        at
    }

    fn add_to_index(&mut self, at: usize) {
        let hash_at = |&at: &u32| {
            let pair = &self.pairs[at as usize].offender;
            hash(&pair.key, pair.source)
        };
        self.index.insert_unique(hash_at(&(at as u32)), at as u32, hash_at);
    }

    #[cold]
    fn put(&mut self, at: usize, offender: Offender) {
        let (count, pair) = (offender.failures, Pair { offender, reported: None });
        self.lowest = self.lowest.min(count);
        if at < self.pairs.len() {
            (self.pairs[at], self.counts[at]) = (pair, count);
        } else {
            self.pairs.push(pair);
            self.counts.push(count);
        }
    }

    /// Removes a pair of name and source from the index of a full table, and returns its position.
    fn make_room(&mut self, now: Tick) -> usize {
        let at = self.longest_silent(now).unwrap_or_else(|| {
            let at = self.least_frequent();
            self.displaced_count = self.unlisted(now).max(self.lowest);
            at
        });
        let Offender { key, source, last_seen, .. } = &self.pairs[at].offender;
        self.forgotten_until = self.forgotten_until.max(Some(*last_seen));
        if let Ok(entry) = self.index.find_entry(hash(key, *source), |&known| known as usize == at) {
            entry.remove();
        }
        at
    }

    /// Returns the pair of name and source that has been inactive for the longest time, or `None` if all pairs are
    /// active.
    fn longest_silent(&mut self, now: Tick) -> Option<usize> {
        if now <= self.oldest.after(ACTIVE_FOR) {
            return None;
        }
        let (oldest, at) = self.pairs.iter().map(|pair| pair.offender.last_seen).zip(0..).min()?;
        self.oldest = oldest;
        (now > oldest.after(ACTIVE_FOR)).then_some(at)
    }

    /// Returns a pair of name and source with the lowest failure count. One pass finds all pairs with that count before
    /// a new lowest count has to be determined.
    fn least_frequent(&mut self) -> usize {
        loop {
            if let Some(ahead) = self.counts[self.hand..].iter().position(|&count| count == self.lowest) {
                self.hand += ahead + 1;
                return self.hand - 1;
            }
            self.lowest = self.counts.iter().copied().min().unwrap_or_default();
            self.hand = 0;
        }
    }
}

impl Pair {
    fn take_unreported(&mut self, interval: Duration, now: Tick) -> Option<Attempted> {
        let Offender { name, source, listener, failures, overcount, tally, first_seen, last_seen, .. } = &self.offender;
        let (count, &Tally { forwarded, throttled, passwords, .. }) = (failures - overcount, tally);
        if self.reported.is_some_and(|earlier| earlier.count == count || now.since(earlier.at) < interval) {
            return None;
        }
        let earlier = self.reported.replace(Reported { at: now, last_bind: *last_seen, count, forwarded, throttled });
        let earlier = earlier.unwrap_or(Reported { last_bind: *first_seen, ..Reported::default() });
        Some(Attempted {
            name: Arc::clone(name),
            source: *source,
            listener: Arc::clone(listener),
            first: earlier.last_bind,
            last: *last_seen,
            count: count - earlier.count,
            forwarded: forwarded - earlier.forwarded,
            throttled: throttled - earlier.throttled,
            passwords: passwords.number(count),
        })
    }
}

fn first_bind(&Device { key, name, source, listener }: &Device<'_>, tally: Tally, now: Tick) -> Offender {
    Offender {
        key,
        name: cut(name),
        source,
        listener: Arc::clone(listener),
        failures: 1,
        overcount: 0,
        tally,
        first_seen: now,
        last_seen: now,
        forgotten_until: None,
        is_real_name: false,
    }
}

fn cut(name: &[u8]) -> Arc<[u8]> {
    name[..name.len().min(MAX_NAME)].into()
}

/// Clients cannot cause collisions, because the name's key is a keyed hash.
fn hash(key: &NameKey, source: Source) -> u64 {
    key.table_hash() ^ (source.bucket(1 << 20) as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15)
}

#[cfg(test)]
mod tests;
