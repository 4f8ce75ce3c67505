//! Caches the hashes of recently seen names, because a device that retries sends the same bytes each time.
//!
//! Folding and hashing the name is two thirds of the cost of recognising a cached bind. Each core has its own cache, so
//! no lock is needed. It holds names and their keyed hashes, never anything derived from a password.

/// Number of slots; each holds the latest name that maps to it. A full cache takes about 150 KB per core.
const SLOTS: usize = 1_024;
/// Longest name in bytes that is cached.
const MAX_NAME_BYTES: usize = 128;

/// The hashes of a name under the current and the legacy normalization. The first half of each is a key of the name,
/// and all of it goes into the digests of the name's passwords.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct NameHashes {
    pub(super) folded: [u8; 32],
    pub(super) ascii_folded: Option<[u8; 32]>,
}

#[derive(Debug, Default)]
pub struct NameHashCache {
    /// Identifies the hashing keys in use. The cache is emptied when they change.
    generation: u64,
    slots: Vec<Option<CachedHashes>>,
}

#[derive(Clone, Debug)]
struct CachedHashes {
    name: Box<[u8]>,
    hashes: NameHashes,
}

impl NameHashCache {
    /// Returns the cached hashes of `name`, or calls `compute` and caches the result.
    pub(super) fn hashes_of(
        &mut self,
        name: &[u8],
        generation: u64,
        compute: impl FnOnce() -> NameHashes,
    ) -> NameHashes {
        if name.len() > MAX_NAME_BYTES {
            return compute();
        }
        if self.generation != generation || self.slots.is_empty() {
            self.generation = generation;
            self.slots.clear();
            self.slots.resize(SLOTS, None);
        }
        let slot = &mut self.slots[slot_of(name)];
        match slot {
            Some(remembered) if *remembered.name == *name => remembered.hashes,
            Some(_) | None => {
                let hashes = compute();
                *slot = Some(CachedHashes { name: name.into(), hashes });
                hashes
            }
        }
    }
}

/// Returns the slot of a name. A client that forces collisions only makes its own binds slower.
fn slot_of(name: &[u8]) -> usize {
    let (words, rest) = name.as_chunks::<8>();
    let mixed = words.iter().fold(name.len() as u64, |mixed, word| mix(mixed, u64::from_le_bytes(*word)));
    let mixed = rest.iter().fold(mixed, |mixed, &byte| mix(mixed, u64::from(byte)));
    (mixed >> 40) as usize % SLOTS
}

fn mix(state: u64, word: u64) -> u64 {
    (state.rotate_left(23) ^ word).wrapping_mul(0x9E37_79B9_7F4A_7C15)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cached_hash_is_reused_only_for_the_same_name_bytes_and_keys() {
        let mut name_hashes = NameHashCache::default();
        let computed = std::cell::Cell::new(0_u8);
        let mut ask = |name: &[u8], generation| {
            let compute = || {
                computed.set(computed.get() + 1);
                NameHashes { folded: [computed.get(); 32], ascii_folded: None }
            };
            name_hashes.hashes_of(name, generation, compute).folded
        };
        assert_eq!(ask(b"uid=alice", 1), [1; 32]);
        assert_eq!(ask(b"uid=alice", 1), [1; 32]);
        assert_eq!(ask(b"uid=Alice", 1), [2; 32]);
        assert_eq!(ask(b"uid=alice", 2), [3; 32]);
        assert_eq!(ask(&[b'x'; MAX_NAME_BYTES + 1], 2), [4; 32]);
        assert_eq!(ask(&[b'x'; MAX_NAME_BYTES + 1], 2), [5; 32]);
    }

    #[test]
    fn similar_names_are_spread_over_the_slots() {
        let slots: std::collections::HashSet<usize> =
            (0..SLOTS).map(|number| slot_of(format!("uid=user{number:05},ou=people").as_bytes())).collect();
        assert!(slots.len() > SLOTS / 2, "{} slots", slots.len());
    }
}
