//! The cached answers by key, ordered by their last hit.
//!
//! Answers that had a hit are in a queue of their own, which may fill four fifths of the memory. So a scan of many
//! different searches pushes out only its own answers, and a new answer still has time to get its first hit.

use std::sync::Arc;

use hashbrown::HashTable;

use super::update::{Answer, Key};

/// What an answer costs besides its bytes: its record, two allocations, and its share of tables that grow by doubling.
const OVERHEAD_BYTES: usize = 256;

/// Each of the two LRU queues is a circular list. The slot whose index is the queue's number holds no answer, and links
/// the queue's newest answer to its oldest.
#[derive(Clone, Copy)]
enum Queue {
    New = 0,
    Used = 1,
}

struct Slot {
    answer: Option<Arc<Answer>>,
    /// A copy of the hash of the answer's key, so that the index can grow without touching the answers.
    hash: u64,
    queue: Queue,
    older: u32,
    newer: u32,
}

pub struct SegmentedLru {
    slots: Vec<Slot>,
    free: Vec<u32>,
    index: HashTable<u32>,
    /// The bytes used by each queue.
    bytes: [usize; 2],
    max_bytes: usize,
}

impl SegmentedLru {
    pub(super) fn new(max_bytes: usize) -> Self {
        let ring = |queue| Slot { answer: None, hash: 0, queue, older: queue as u32, newer: queue as u32 };
        let slots = vec![ring(Queue::New), ring(Queue::Used)];
        Self { slots, free: Vec::new(), index: HashTable::new(), bytes: [0; 2], max_bytes }
    }

    pub fn len(&self) -> usize {
        self.index.len()
    }

    pub fn bytes(&self) -> usize {
        self.bytes.iter().sum()
    }

    /// Returns the number of slots, used and free. The limit on `maxBytes` keeps it far below 2^32.
    pub fn slots(&self) -> u32 {
        self.slots.len() as u32
    }

    pub(super) fn get(&self, slot: u32) -> Option<&Arc<Answer>> {
        self.slots.get(slot as usize)?.answer.as_ref()
    }

    pub(super) fn find(&self, key: Key) -> Option<u32> {
        self.index.find(key.0 as u64, |&slot| self.get(slot).is_some_and(|answer| answer.question.key == key)).copied()
    }

    /// Notes a cache hit for the answer in this slot.
    pub(super) fn touch(&mut self, slot: u32) {
        self.unlink(slot);
        self.link(slot, Queue::Used);
        while self.bytes[Queue::Used as usize] > self.max_bytes / 5 * 4 {
            let oldest = self.oldest(Queue::Used);
            self.unlink(oldest);
            self.link(oldest, Queue::New);
        }
    }

    /// Adds an answer whose key is not present, and passes those that make room for it to `evicted`. Returns false if it
    /// is larger than the whole capacity.
    pub(super) fn insert(&mut self, answer: Arc<Answer>, mut evicted: impl FnMut(&Answer)) -> bool {
        let Some(room) = self.max_bytes.checked_sub(cost(&answer)) else { return false };
        while self.bytes() > room
            && let Some(oldest) = self.remove(self.oldest(Queue::New)).or_else(|| self.remove(self.oldest(Queue::Used)))
        {
            evicted(&oldest);
        }
        let hash = answer.question.key.0 as u64;
        let filled = Slot { answer: Some(answer), hash, queue: Queue::New, older: 0, newer: 0 };
        let slot = self.free.pop().unwrap_or(self.slots());
        match self.slots.get_mut(slot as usize) {
            Some(free) => *free = filled,
            None => self.slots.push(filled),
        }
        self.index.insert_unique(hash, slot, |&slot| self.slots[slot as usize].hash);
        self.link(slot, Queue::New);
        true
    }

    pub(super) fn remove(&mut self, slot: u32) -> Option<Arc<Answer>> {
        self.index.find_entry(self.slots.get(slot as usize)?.hash, |&other| other == slot).ok()?.remove();
        self.unlink(slot);
        self.free.push(slot);
        self.slots[slot as usize].answer.take()
    }

    fn oldest(&self, queue: Queue) -> u32 {
        self.slots[queue as usize].newer
    }

    fn link(&mut self, slot: u32, queue: Queue) {
        let newest = std::mem::replace(&mut self.slots[queue as usize].older, slot);
        self.slots[newest as usize].newer = slot;
        let linked = &mut self.slots[slot as usize];
        (linked.queue, linked.older, linked.newer) = (queue, newest, queue as u32);
        self.bytes[queue as usize] += linked.answer.as_deref().map_or(0, cost);
    }

    fn unlink(&mut self, slot: u32) {
        let Slot { ref answer, hash: _, queue, older, newer } = self.slots[slot as usize];
        self.bytes[queue as usize] -= answer.as_deref().map_or(0, cost);
        self.slots[older as usize].newer = newer;
        self.slots[newer as usize].older = older;
    }
}

fn cost(answer: &Answer) -> usize {
    answer.octets.len() + OVERHEAD_BYTES
}
