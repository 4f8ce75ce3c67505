//! A table with stable slot numbers. It needs half the memory of boxed nodes, and eviction can scan it in a circle (the
//! clock algorithm).

/// Slots per page. Pages never move, so the table grows without copying while a lock is held.
const SLOTS_PER_PAGE: usize = 256;
/// The number of values that are compared to find the one to evict.
const EVICTION_SAMPLE_SLOTS: u32 = 16;

/// Values in numbered slots. Free slots are reused first.
#[derive(Clone, Debug)]
pub(super) struct Slab<T> {
    pages: Vec<Vec<Option<T>>>,
    free: Vec<u32>,
    slots: usize,
}

impl<T> Slab<T> {
    pub(super) fn new() -> Self {
        Self { pages: Vec::new(), free: Vec::new(), slots: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.slots - self.free.len()
    }

    /// Returns the number of slots, used and free. Slot numbers are below it.
    pub(super) fn slots(&self) -> u32 {
        // The cast is lossless: `insert` numbers slots with 32 bits.
        self.slots as u32
    }

    pub(super) fn get(&self, slot: u32) -> Option<&T> {
        let slot = slot as usize;
        self.pages.get(slot / SLOTS_PER_PAGE)?.get(slot % SLOTS_PER_PAGE)?.as_ref()
    }

    pub(super) fn get_mut(&mut self, slot: u32) -> Option<&mut T> {
        let slot = slot as usize;
        self.pages.get_mut(slot / SLOTS_PER_PAGE)?.get_mut(slot % SLOTS_PER_PAGE)?.as_mut()
    }

    pub(super) fn insert(&mut self, value: T) -> u32 {
        if let Some(slot) = self.free.pop() {
            let at = slot as usize;
            self.pages[at / SLOTS_PER_PAGE][at % SLOTS_PER_PAGE] = Some(value);
            return slot;
        }
        if self.slots.is_multiple_of(SLOTS_PER_PAGE) {
            self.pages.push(Vec::with_capacity(SLOTS_PER_PAGE));
        }
        let slot = self.slots as u32;
        self.pages[self.slots / SLOTS_PER_PAGE].push(Some(value));
        self.slots += 1;
        slot
    }

    /// Empties a slot. Memory is released only when the last value is removed.
    pub(super) fn remove(&mut self, slot: u32) -> Option<T> {
        let at = slot as usize;
        let value = self.pages.get_mut(at / SLOTS_PER_PAGE)?.get_mut(at % SLOTS_PER_PAGE)?.take()?;
        self.free.push(slot);
        if self.free.len() == self.slots {
            *self = Self::new();
        }
        Some(value)
    }
}

/// A clock hand: a position that goes round and round over the slots of a slab.
#[derive(Clone, Debug, Default)]
pub(super) struct ClockHand(u32);

impl ClockHand {
    /// Returns the next slot, used or free.
    pub(super) fn advance<T>(&mut self, slab: &Slab<T>) -> u32 {
        if self.0 >= slab.slots() {
            self.0 = 0;
        }
        let slot = self.0;
        self.0 += 1;
        slot
    }

    /// Returns the value with the highest rank among the next [`EVICTION_SAMPLE_SLOTS`] values. The first one wins a tie.
    pub(super) fn find_highest<T, R: Ord>(&mut self, slab: &Slab<T>, rank: impl Fn(&T) -> R) -> Option<(R, u32)> {
        let mut highest: Option<(R, u32)> = None;
        let mut probes = 0;
        // Free slots are not counted as probes, so the search ends after one round.
        for _ in 0..slab.slots() {
            let slot = self.advance(slab);
            let Some(value) = slab.get(slot) else { continue };
            let rank = rank(value);
            if highest.as_ref().is_none_or(|(other, _)| rank > *other) {
                highest = Some((rank, slot));
            }
            probes += 1;
            if probes == EVICTION_SAMPLE_SLOTS {
                break;
            }
        }
        highest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slot_numbers_are_stable_and_free_slots_are_reused() {
        let mut slab = Slab::new();
        let slots: Vec<u32> = (0..1000).map(|value| slab.insert(value)).collect();
        assert_eq!(slab.len(), 1000);
        assert_eq!(slab.remove(slots[300]), Some(300));
        assert_eq!(slab.remove(slots[300]), None);
        assert_eq!(slab.get(slots[300]), None);
        assert_eq!(slab.get(slots[999]), Some(&999));
        assert_eq!(slab.insert(7), slots[300]);
        assert_eq!((slab.len(), slab.slots()), (1000, 1000));
        for slot in slots {
            slab.remove(slot);
        }
        assert_eq!((slab.len(), slab.slots(), slab.pages.len()), (0, 0, 0));
        assert_eq!(slab.get(5), None);
    }
}
