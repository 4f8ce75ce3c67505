//! The queues in which the guess limit makes an account's binds wait before their passwords are evaluated.

use std::collections::{HashMap, VecDeque};

use parking_lot::{Mutex, MutexGuard};

use super::record::{RecordKey, SourceTag};

/// What the binds in a queue wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Awaited {
    /// Guesses that have not been counted yet. A guess has to wait for the cluster-wide mutex on its account, but the
    /// known-good password does not. If an attacker sent 600 binds at once, the one with the correct password would
    /// otherwise log in before the others are counted.
    Guesses,
    /// The account read that shows whether the source is still blocked. If Alice's mail client opens three connections
    /// with her new password, one of them causes that read, and the other two must not be rejected meanwhile.
    BlockCheck,
    /// The read that finds the account of a name with a known-good password.
    FirstRead,
    /// The cluster-wide mutex on an account for which no source is blocked, for example without soft lockout. This
    /// queue only counts the account's guesses, and never makes one wait.
    Lock,
}

impl Awaited {
    fn max_under_way(self) -> usize {
        match self {
            // Two guesses may be in progress at once. With a limit of one, every typo would delay the next login to the
            // account.
            Self::Guesses => 2,
            Self::BlockCheck | Self::FirstRead => 1,
            // Binds beyond this limit go to the directory. With a low limit, six devices that wake up together would
            // lock the account.
            Self::Lock => 32,
        }
    }
}

type QueueKey = (RecordKey, Awaited);

/// The queues that have a bind in progress. `W` is the caller's handle for a waiting bind.
pub(crate) struct GuessQueues<W>(Box<[Mutex<QueueShard<W>>]>);

type QueueShard<W> = HashMap<QueueKey, GuessQueue<W>>;

#[derive(Clone)]
struct GuessQueue<W> {
    under_way: Vec<u64>,
    waiting: HashMap<SourceTag, VecDeque<(u64, W)>>,
    /// The sources take turns, so that the user waits behind one of an attacker's binds, and not behind all of them.
    next_sources: VecDeque<SourceTag>,
    last_number: u64,
}

/// The place of a bind in a queue, whether it is waiting or under way. It must be given to [`GuessQueues::leave`].
#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
#[must_use = "the binds behind it wait until it is left"]
pub(crate) struct Place {
    key: QueueKey,
    source: SourceTag,
    number: u64,
}

/// One queue. No other bind can enter it until this is dropped.
#[must_use = "dropping it unlocks the queue"]
pub(crate) struct LockedQueue<'a, W> {
    shard: MutexGuard<'a, QueueShard<W>>,
    key: QueueKey,
}

impl<W> GuessQueues<W> {
    /// `shards` must be a power of two.
    pub(super) fn new(shards: usize) -> Self {
        Self((0..shards).map(|_| Mutex::default()).collect())
    }

    #[inline]
    pub(crate) fn lock(&self, account: RecordKey, awaited: Awaited) -> LockedQueue<'_, W> {
        LockedQueue {
            shard: self.0[usize::from(account.octets()[0]) & (self.0.len() - 1)].lock(),
            key: (account, awaited),
        }
    }

    /// Releases a place in the queue. Returns the waiting bind that may proceed next.
    #[must_use = "waiters stay parked until they are told"]
    pub(crate) fn leave(&self, place: Place) -> Option<W> {
        let (account, awaited) = place.key;
        let mut shard = self.lock(account, awaited).shard;
        let queue = shard.get_mut(&place.key)?;
        if !queue.under_way.contains(&place.number) {
            queue.stop_waiting(&place);
            return None;
        }
        queue.under_way.retain(|number| *number != place.number);
        let next = queue.admit_next();
        if queue.under_way.is_empty() {
            shard.remove(&place.key);
        }
        next
    }
}

impl<W> LockedQueue<'_, W> {
    #[inline]
    pub(crate) fn is_full(&self) -> bool {
        let (_, awaited) = self.key;
        self.shard.get(&self.key).is_some_and(|queue| queue.under_way.len() >= awaited.max_under_way())
    }

    /// Takes a place. Calls `waiter` if the queue is full, and the bind must wait until [`GuessQueues::leave`] returns it.
    pub(crate) fn enter(mut self, source: SourceTag, waiter: impl FnOnce() -> W) -> Place {
        let is_full = self.is_full();
        let queue = self.shard.entry(self.key).or_insert_with(GuessQueue::new);
        queue.last_number += 1;
        let number = queue.last_number;
        if is_full {
            let of_source = queue.waiting.entry(source).or_default();
            if of_source.is_empty() {
                queue.next_sources.push_back(source);
            }
            of_source.push_back((number, waiter()));
        } else {
            queue.under_way.push(number);
        }
        Place { key: self.key, source, number }
    }
}

impl Place {
    pub(crate) fn is_in(&self, account: RecordKey, awaited: Awaited) -> bool {
        self.key == (account, awaited)
    }
}

impl<W> GuessQueue<W> {
    fn new() -> Self {
        Self { under_way: Vec::new(), waiting: HashMap::new(), next_sources: VecDeque::new(), last_number: 0 }
    }

    fn admit_next(&mut self) -> Option<W> {
        let source = self.next_sources.pop_front()?;
        let of_source = self.waiting.get_mut(&source)?;
        let (number, waiter) = of_source.pop_front()?;
        if of_source.is_empty() {
            self.waiting.remove(&source);
        } else {
            self.next_sources.push_back(source);
        }
        self.under_way.push(number);
        Some(waiter)
    }

    fn stop_waiting(&mut self, place: &Place) {
        let Some(of_source) = self.waiting.get_mut(&place.source) else { return };
        if let Some(position) = of_source.iter().position(|(number, _)| *number == place.number) {
            of_source.remove(position);
        }
        if of_source.is_empty() {
            self.waiting.remove(&place.source);
            self.next_sources.retain(|source| *source != place.source);
        }
    }
}

#[cfg(test)]
impl<W: Clone> Clone for GuessQueues<W> {
    fn clone(&self) -> Self {
        Self(self.0.iter().map(|shard| Mutex::new(shard.lock().clone())).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::AccountId;

    const ALICE: RecordKey = RecordKey::Account(AccountId([1; 16]));

    /// Enqueues one bind from each of these sources. A waiting bind is identified by its index.
    fn enter(queues: &GuessQueues<usize>, sources: &[u32]) -> Vec<Option<Place>> {
        let place = |(position, source): (usize, &u32)| {
            Some(queues.lock(ALICE, Awaited::Guesses).enter(SourceTag(*source), || position))
        };
        sources.iter().enumerate().map(place).collect()
    }

    #[test]
    fn two_binds_proceed_at_once_and_waiting_sources_are_served_round_robin() {
        let queues = GuessQueues::new(1);
        let mut places = enter(&queues, &[7, 7, 7, 7, 7, 8, 9, 8]);
        assert!(
            queues.lock(ALICE, Awaited::Guesses).is_full()
                && !queues.lock(RecordKey::Account(AccountId([2; 16])), Awaited::Guesses).is_full()
        );
        let mut order = vec![0];
        while let Some(next) = queues.leave(places[order[order.len() - 1]].take().unwrap()) {
            order.push(next);
        }
        assert_eq!(order, [0, 2, 5, 6, 3, 7, 4]);
        assert_eq!(queues.leave(places[1].take().unwrap()), None);
        assert!(queues.0[0].lock().is_empty());
    }

    #[test]
    fn a_bind_that_stops_waiting_is_skipped_and_releases_no_other_bind() {
        let queues = GuessQueues::new(1);
        let mut places = enter(&queues, &[7, 7, 8, 9, 9]);
        let next = [2, 3, 0, 1].map(|position| queues.leave(places[position].take().unwrap()));
        assert_eq!(next, [None, None, Some(4), None]);
    }
}
