//! Keeps a [`LoginQueue`] for each account that is logging in at this member, and wakes the binds that wait in it.
//!
//! A *slot* is the right to have one login of an account in flight. If a busy service's password is changed at the
//! directory, every login that is in flight fails, and without a limit they would lock the account at once.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::decision::login_queue::{AcceptedLogin, LoginQueue, LoginRate, SlotWaiter};
use bindproxy_core::decision::step::{SlotResult, Slots};
use bindproxy_core::store::record::{RecordKey, SourceTag};
use bindproxy_core::time::ProcessTick;
use hashbrown::HashTable;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;

const SHARDS: usize = 64;
/// A shard with fewer queues is not searched for idle ones.
const MIN_QUEUES_TO_SWEEP: usize = 8;

/// Identifies a queue. Without a source, it is the queue for an account's concurrent logins. With a source, it is the
/// queue that lets only one bind of that source wait for the account's lock.
type QueueKey = (RecordKey, Option<SourceTag>);
type Queue = LoginQueue<Waiter>;
type SharedShard = Arc<Mutex<Shard>>;

pub struct LoginSlots([SharedShard; SHARDS]);

#[derive(Default)]
struct Shard {
    queues: HashTable<(QueueKey, Queue)>,
    /// The number of queues at which the idle ones are removed.
    sweep_at: usize,
}

struct Waiter(oneshot::Sender<SlotGuard>);

/// Holds a slot, the right to have one login of an account in flight, until it is dropped.
#[must_use = "dropping it gives the slot back"]
pub struct SlotGuard {
    /// `None` once the slot is given back.
    shard: Option<SharedShard>,
    key: QueueKey,
    result: SlotResult,
}

#[must_use = "dropping it gives up the slot or the place in the queue"]
pub enum SlotRequest {
    Granted(SlotGuard),
    Queued(oneshot::Receiver<SlotGuard>),
}

impl SlotWaiter for Waiter {
    fn has_given_up(&self) -> bool {
        self.0.is_closed()
    }
}

impl Default for LoginSlots {
    fn default() -> Self {
        Self(std::array::from_fn(|_| SharedShard::default()))
    }
}

impl LoginSlots {
    pub fn request(&self, slots: Slots, now: ProcessTick) -> (SlotRequest, LoginRate) {
        self.request_by((slots.account, None), slots, now)
    }

    /// Notes the success of a login that did not go through the account's login queue, such as the account's first
    /// login. Identical binds have waited for it.
    pub fn note_success(&self, account: RecordKey, success: AcceptedLogin) {
        let key = (account, None);
        let shard = self.shard_of(key);
        let mut locked = shard.lock();
        locked.queue_or_new(key, success.answered_at).note_success(success);
        wake(shard, locked, key, Some(success.answered_at));
    }

    /// Lets one bind of each source queue for an account's lock. An attacker's further guesses wait here, so the
    /// account's user waits behind only one of them, and does not time out behind the whole flood.
    pub(super) async fn place_in_queue(
        &self,
        account: RecordKey,
        source: SourceTag,
        now: ProcessTick,
    ) -> Option<SlotGuard> {
        let alone = Slots { account, count: 1, is_for_good_password: false };
        match self.request_by((account, Some(source)), alone, now).0 {
            SlotRequest::Granted(place) => Some(place),
            SlotRequest::Queued(queued) => queued.await.ok(),
        }
    }

    fn request_by(&self, key: QueueKey, slots: Slots, now: ProcessTick) -> (SlotRequest, LoginRate) {
        let shard = self.shard_of(key);
        let mut locked = shard.lock();
        let queue = locked.queue_or_new(key, now);
        let rate = queue.rate(now);
        if let Some(result) = queue.try_take(slots) {
            return (SlotRequest::Granted(SlotGuard { shard: Some(Arc::clone(shard)), key, result }), rate);
        }
        let (sender, receiver) = oneshot::channel();
        queue.push(Waiter(sender), slots);
        wake(shard, locked, key, Some(now));
        (SlotRequest::Queued(receiver), rate)
    }

    fn shard_of(&self, key: QueueKey) -> &SharedShard {
        // Select the shard with the middle bits, because a hash table uses the lowest and the highest bits.
        &self.0[(hash_of(key) >> 32) as usize % SHARDS]
    }
}

/// Waits for the slot of [`SlotRequest::Queued`].
pub async fn await_slot(queued: oneshot::Receiver<SlotGuard>, limit: Duration) -> Option<SlotGuard> {
    tokio::time::timeout(limit, queued).await.ok()?.ok()
}

impl Shard {
    fn queue(&mut self, key: QueueKey) -> Option<&mut Queue> {
        self.queues.find_mut(hash_of(key), |(other, _)| *other == key).map(|(_, queue)| queue)
    }

    fn queue_or_new(&mut self, key: QueueKey, now: ProcessTick) -> &mut Queue {
        let rehash = |(key, _): &(QueueKey, Queue)| hash_of(*key);
        if self.queues.len() >= self.sweep_at {
            self.queues.retain(|(_, queue)| !queue.is_idle(now));
            self.sweep_at = MIN_QUEUES_TO_SWEEP.max(2 * self.queues.len());
            self.queues.shrink_to(self.sweep_at, rehash);
        }
        let entry = self.queues.entry(hash_of(key), |(other, _)| *other == key, rehash);
        &mut entry.or_insert_with(|| (key, Queue::default())).into_mut().1
    }
}

impl SlotGuard {
    pub fn result(&self) -> SlotResult {
        self.result
    }

    /// Gives the slot back after the directory has accepted the login.
    pub fn succeeded(mut self, sent_at: ProcessTick, answered_at: ProcessTick) {
        self.give_back(Some(AcceptedLogin { sent_at, answered_at, was_in_burst: self.result == SlotResult::Together }));
    }

    /// Records that the directory has rejected the login. The slot is held until other binds can see the rejection.
    /// Otherwise, the next bind would take the slot and send the same password.
    pub fn refused(&self, now: ProcessTick) {
        if let Some(shard) = &self.shard
            && let Some(queue) = shard.lock().queue(self.key)
        {
            queue.note_refusal(now);
        }
    }

    fn give_back(&mut self, success: Option<AcceptedLogin>) {
        let Some(shard) = self.shard.take() else { return };
        let mut locked = shard.lock();
        let Some(queue) = locked.queue(self.key) else { return };
        queue.give_back();
        if let Some(success) = success {
            queue.note_success(success);
        }
        if queue.has_waiting() {
            wake(&shard, locked, self.key, success.map(|success| success.answered_at));
        }
    }
}

impl Drop for SlotGuard {
    fn drop(&mut self) {
        self.give_back(None);
    }
}

/// Hands out the account's free login slots. If `now` is given and the queue allows a burst, it also releases the
/// waiting logins together.
fn wake<'s>(shard: &'s SharedShard, mut locked: MutexGuard<'s, Shard>, key: QueueKey, now: Option<ProcessTick>) {
    loop {
        let Some(queue) = locked.queue(key) else { return };
        let (waiters, result) = match queue.next_in_order() {
            Some(next) => (vec![next], SlotResult::AmongOthers),
            None => match now.and_then(|now| queue.take_burst(now)) {
                Some(burst) => (burst, SlotResult::Together),
                None => return,
            },
        };
        // Unlock the shard first: a bind that gives up at this moment drops its slot guard, which locks the shard.
        drop(locked);
        let send = |Waiter(sender)| sender.send(SlotGuard { shard: Some(Arc::clone(shard)), key, result }).err();
        // The slots of binds that have given up are returned here and not by dropping their guards, so that thousands
        // of them cause no recursion.
        let undelivered = waiters.into_iter().filter_map(send).filter_map(|mut guard| guard.shard.take()).count();
        locked = shard.lock();
        if let Some(queue) = locked.queue(key) {
            (0..undelivered).for_each(|_| queue.give_back());
        }
    }
}

/// A fast hash is enough. The key of a name is already a keyed hash, and the directory chooses the ID of an account, so
/// no client can target one shard.
fn hash_of((account, source): QueueKey) -> u64 {
    let bits = u128::from_le_bytes(account.octets());
    let folded = (bits >> 64) as u64 ^ bits as u64 ^ source.map_or(0, |tag| u64::from(tag.0));
    let mixed = u128::from(folded) * 0x9E37_79B9_7F4A_7C15;
    (mixed >> 64) as u64 ^ mixed as u64
}

#[cfg(test)]
mod tests {
    use bindproxy_core::account::AccountId;

    use super::*;

    const NOW: ProcessTick = ProcessTick(1_000_000);

    fn account(number: u32) -> RecordKey {
        RecordKey::Account(AccountId(u128::from(number).to_be_bytes()))
    }

    fn request_at(slots: &LoginSlots, number: u32, count: u32, now: ProcessTick) -> SlotRequest {
        slots.request(Slots { account: account(number), count, is_for_good_password: true }, now).0
    }

    fn granted(slots: &LoginSlots, account: u32, count: u32) -> SlotGuard {
        let SlotRequest::Granted(guard) = request_at(slots, account, count, NOW) else { panic!("it waits") };
        guard
    }

    fn queued(slots: &LoginSlots, account: u32, count: u32) -> oneshot::Receiver<SlotGuard> {
        let SlotRequest::Queued(receiver) = request_at(slots, account, count, NOW) else { panic!("it does not wait") };
        receiver
    }

    #[test]
    fn a_released_login_slot_passes_to_the_next_waiting_bind_of_the_same_account() {
        let slots = LoginSlots::default();
        let first = granted(&slots, 1, 1);
        assert_eq!(granted(&slots, 2, 1).result(), SlotResult::Alone, "another account");
        let [mut second, mut third] = [(); 2].map(|()| queued(&slots, 1, 1));
        drop(first);
        assert!(third.try_recv().is_err());
        assert_eq!(second.try_recv().unwrap().result(), SlotResult::AmongOthers);
        assert_eq!(third.try_recv().unwrap().result(), SlotResult::AmongOthers);
    }

    #[test]
    fn a_slow_successful_login_releases_all_waiting_binds_of_the_account_unless_one_was_rejected_first() {
        for (is_refused, woken) in [(false, 10), (true, 1)] {
            let slots = LoginSlots::default();
            let [first, second] = [(); 2].map(|()| granted(&slots, 1, 2));
            let mut waiting = [(); 10].map(|()| queued(&slots, 1, 2));
            if is_refused {
                second.refused(NOW);
            }
            first.succeeded(ProcessTick(NOW.0 - 100), NOW);
            let guards: Vec<_> = waiting.iter_mut().filter_map(|it| it.try_recv().ok()).collect();
            assert_eq!(guards.len(), woken);
            assert!(guards[1..].iter().all(|guard| guard.result() == SlotResult::Together));
        }
    }

    #[test]
    fn binds_do_not_wait_just_after_the_slow_first_login_of_their_account_has_succeeded() {
        let slots = LoginSlots::default();
        slots.note_success(
            account(1),
            AcceptedLogin { sent_at: ProcessTick(NOW.0 - 400), answered_at: NOW, was_in_burst: false },
        );
        let _first = granted(&slots, 1, 1);
        assert_eq!(queued(&slots, 1, 1).try_recv().unwrap().result(), SlotResult::Together);
    }

    #[test]
    fn an_abandoned_bind_does_not_occupy_one_of_the_accounts_slots_for_concurrent_logins() {
        let slots = LoginSlots::default();
        let holder = granted(&slots, 1, 1);
        (0..100_000).for_each(|_| drop(queued(&slots, 1, 1)));
        let never_looks = queued(&slots, 1, 1);
        drop(holder);
        drop(never_looks);
        assert_eq!(granted(&slots, 1, 1).result(), SlotResult::Alone);
    }

    #[test]
    fn only_accounts_with_logins_in_the_last_seconds_use_memory() {
        let slots = LoginSlots::default();
        for number in 0..100_000 {
            let now = ProcessTick(NOW.0 + u64::from(number));
            let SlotRequest::Granted(guard) = request_at(&slots, number, 1, now) else { panic!("it waits") };
            guard.succeeded(now, now);
        }
        let queues: usize = slots.0.iter().map(|shard| shard.lock().queues.len()).sum();
        assert!((1_000..5_000).contains(&queues), "{queues}");
    }
}
