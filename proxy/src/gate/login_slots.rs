//! Counts the logins that this member has in flight for each account, and lets further ones wait.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::decision::step::{SlotResult, Slots};
use bindproxy_core::store::record::{RecordKey, SourceTag};
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// Enough that a shard holds a few accounts at a time.
const SHARDS: usize = 64;

/// The accounts that have a login in flight.
type Shard = Arc<Mutex<Vec<BusyAccount>>>;

/// An account for the slots of its logins, or with a source for that source's place in the queue for the account's lock.
type SlotKey = (RecordKey, Option<SourceTag>);

pub struct LoginSlots([Shard; SHARDS]);

struct BusyAccount {
    key: SlotKey,
    taken: u32,
    /// Each with its [`Slots::count`].
    waiting: VecDeque<(u32, oneshot::Sender<SlotGuard>)>,
}

/// Holds a slot until it is dropped.
pub struct SlotGuard {
    /// `None` once the slot is given back.
    shard: Option<Shard>,
    key: SlotKey,
}

pub enum SlotRequest {
    Granted(SlotGuard, SlotResult),
    Queued(oneshot::Receiver<SlotGuard>),
}

impl Default for LoginSlots {
    fn default() -> Self {
        Self(std::array::from_fn(|_| Shard::default()))
    }
}

impl LoginSlots {
    /// Begins [`super::Step::TakeSlot`].
    #[must_use]
    pub fn request(&self, Slots { account, count }: Slots) -> SlotRequest {
        self.request_by((account, None), count)
    }

    /// Lets one bind of each source queue for an account, so that its owner does not time out behind a flood of guesses.
    pub(super) async fn place_in_queue(
        &self,
        account: RecordKey,
        source: SourceTag,
        limit: Duration,
    ) -> Option<SlotGuard> {
        match self.request_by((account, Some(source)), 1) {
            SlotRequest::Granted(place, _) => Some(place),
            SlotRequest::Queued(queued) => await_slot(queued, limit).await,
        }
    }

    fn request_by(&self, key @ (account, source): SlotKey, count: u32) -> SlotRequest {
        let shard = &self.0[(usize::from(account.octets()[0]) ^ source.map_or(0, |tag| tag.0 as usize)) % SHARDS];
        let granted = |result| SlotRequest::Granted(SlotGuard { shard: Some(Arc::clone(shard)), key }, result);
        let mut accounts = shard.lock();
        let Some(busy) = accounts.iter_mut().find(|busy| busy.key == key) else {
            accounts.push(BusyAccount { key, taken: 1, waiting: VecDeque::new() });
            return granted(SlotResult::Alone);
        };
        if busy.first_waiting().is_none() && busy.taken < count {
            busy.taken += 1;
            return granted(SlotResult::AmongOthers);
        }
        let (sender, receiver) = oneshot::channel();
        busy.waiting.push_back((count, sender));
        SlotRequest::Queued(receiver)
    }
}

/// Waits for the slot of [`SlotRequest::Queued`].
pub async fn await_slot(queued: oneshot::Receiver<SlotGuard>, limit: Duration) -> Option<SlotGuard> {
    tokio::time::timeout(limit, queued).await.ok()?.ok()
}

impl BusyAccount {
    /// Returns the count of the bind that has waited longest and not given up.
    fn first_waiting(&mut self) -> Option<u32> {
        while self.waiting.front()?.1.is_closed() {
            self.waiting.pop_front();
        }
        self.waiting.front().map(|(count, _)| *count)
    }
}

impl Drop for SlotGuard {
    fn drop(&mut self) {
        let (Some(shard), key) = (self.shard.take(), self.key) else { return };
        let mut given_back = 1;
        while let Some(next) = give_back(&shard, key, given_back) {
            // The lock is not held here: a guard that nobody receives is dropped.
            let undelivered = next.send(Self { shard: Some(Arc::clone(&shard)), key }).err();
            given_back = u32::from(undelivered.and_then(|mut guard| guard.shard.take()).is_some());
        }
    }
}

/// Frees so many slots, and takes one for the bind that it returns.
fn give_back(shard: &Shard, key: SlotKey, slots: u32) -> Option<oneshot::Sender<SlotGuard>> {
    let mut accounts = shard.lock();
    let place = accounts.iter().position(|busy| busy.key == key)?;
    let busy = &mut accounts[place];
    busy.taken -= slots;
    if busy.first_waiting().is_some_and(|count| busy.taken < count) {
        busy.taken += 1;
        return busy.waiting.pop_front().map(|(_, sender)| sender);
    }
    if busy.taken == 0 {
        accounts.swap_remove(place);
    }
    None
}

#[cfg(test)]
mod tests {
    use bindproxy_core::account::AccountId;

    use super::*;

    fn request(slots: &LoginSlots, account: u8, count: u32) -> SlotRequest {
        let mut id = [0; 16];
        id[1] = account;
        slots.request(Slots { account: RecordKey::Account(AccountId(id)), count })
    }

    fn granted(request: SlotRequest) -> (SlotGuard, SlotResult) {
        let SlotRequest::Granted(guard, result) = request else { panic!("it waits") };
        (guard, result)
    }

    fn queued(request: SlotRequest) -> oneshot::Receiver<SlotGuard> {
        let SlotRequest::Queued(receiver) = request else { panic!("it does not wait") };
        receiver
    }

    #[test]
    fn binds_get_their_slots_in_order_and_each_by_its_own_count() {
        let slots = LoginSlots::default();
        let [(first, alone), (second, among)] = [(); 2].map(|()| granted(request(&slots, 1, 3)));
        assert_eq!((alone, among), (SlotResult::Alone, SlotResult::AmongOthers));
        assert_eq!(granted(request(&slots, 2, 1)).1, SlotResult::Alone, "another account");
        let [mut strict, mut third, mut fourth, mut fifth] =
            [1, 3, 3, 3].map(|count| queued(request(&slots, 1, count)));
        drop(first);
        assert!(strict.try_recv().is_err() && third.try_recv().is_err());
        drop(second);
        let held = [&mut strict, &mut third, &mut fourth].map(|receiver| receiver.try_recv().unwrap());
        assert!(fifth.try_recv().is_err());
        drop(held);
        drop(fifth.try_recv().unwrap());
        assert!(slots.0.iter().all(|shard| shard.lock().is_empty()));
    }

    #[test]
    fn binds_that_have_given_up_keep_no_slot_and_no_memory() {
        let slots = LoginSlots::default();
        let (holder, _) = granted(request(&slots, 1, 1));
        (0..100_000).for_each(|_| drop(queued(request(&slots, 1, 1))));
        assert_eq!(slots.0[0].lock()[0].waiting.len(), 1);
        let never_looks = queued(request(&slots, 1, 1));
        drop(holder);
        drop(never_looks);
        assert_eq!(granted(request(&slots, 1, 1)).1, SlotResult::Alone);
    }
}
