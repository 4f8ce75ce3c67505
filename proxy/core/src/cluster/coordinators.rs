//! Assigns each bind name to its coordinating member, which decides who may forward a bind for that name. The member is
//! chosen by rendezvous hashing (Thaler and Ravishankar, 1998) of the name's key over the members that serve. When a
//! member leaves, only its own names get another coordinator.

use std::sync::Arc;

use super::message::{KeyId, KeyIds, NodeId};
use crate::store::{Credential, Digest, NameKey};

/// The member that coordinates a bind name: it decides which member may forward a bind for that name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coordinator {
    Myself,
    Other(NodeId),
}

/// The members that can coordinate bind names, and so permit others to forward binds, as this node sees them. Cheap to
/// clone.
#[derive(Clone, Debug)]
pub struct Coordinators {
    myself: NodeId,
    others: Arc<[NodeId]>,
    keys: KeyIds,
    /// A member does not have the current hashing key yet, so names are hashed with the previous one.
    with_previous_key: bool,
}

/// The name and password of a bind, hashed with the key that all coordinating members have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shared {
    pub key: KeyId,
    pub name: NameKey,
    pub digest: Digest,
}

impl Coordinators {
    /// Returns the coordinating members as the node `myself` sees them. `with_previous_key` says that a member does not
    /// have the current one of `keys` yet.
    pub fn new(
        myself: NodeId,
        others: impl IntoIterator<Item = NodeId>,
        keys: KeyIds,
        with_previous_key: bool,
    ) -> Self {
        Self { myself, others: others.into_iter().collect(), keys, with_previous_key }
    }

    pub fn coordinator_of(&self, credential: &Credential) -> Coordinator {
        let name = self.shared(credential).name;
        let mut best = (score(self.myself, &name), self.myself);
        for &node in self.others.iter() {
            best = best.max((score(node, &name), node));
        }
        if best.1 == self.myself { Coordinator::Myself } else { Coordinator::Other(best.1) }
    }

    /// Returns the number of members that may coordinate names, including this one.
    pub fn count(&self) -> u32 {
        u32::try_from(self.others.len() + 1).unwrap_or(u32::MAX)
    }

    /// Returns whether another member may coordinate names.
    pub fn has(&self, node: NodeId) -> bool {
        self.others.contains(&node)
    }

    /// Returns the hashes of a bind as they are sent to other members.
    pub fn shared(&self, credential: &Credential) -> Shared {
        // The cache hashes with the key that all members have ([`crate::store::Hasher::set_hash_with_previous_key`]).
        let key = self.keys.previous.filter(|_| self.with_previous_key).unwrap_or(self.keys.current);
        Shared { key, name: credential.name, digest: credential.digest }
    }
}

/// Returns the weight of a node for a name. All members compute the same. The name's key is a keyed hash already, so a
/// multiply-mix (the finaliser of MurmurHash3) spreads it well enough.
fn score(node: NodeId, name: &NameKey) -> u64 {
    let [a, b, c, d, e, f, g, h, ..] = name.0;
    let mut x = u64::from_le_bytes([a, b, c, d, e, f, g, h]) ^ node.0.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    x = (x ^ (x >> 33)).wrapping_mul(0xFF51_AFD7_ED55_8CCD);
    x = (x ^ (x >> 33)).wrapping_mul(0xC4CE_B9FE_1A85_EC53);
    x ^ (x >> 33)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn credential(number: u32) -> Credential {
        let hash = blake3::hash(&number.to_le_bytes());
        let half = |at: usize| {
            let mut half = [0; 16];
            half.copy_from_slice(&hash.as_bytes()[at..at + 16]);
            half
        };
        Credential {
            name: NameKey(half(0)),
            digest: Digest(half(16)),
            previous: Some((NameKey(half(8)), Digest(half(4)))),
            legacy: [None; 2],
        }
    }

    fn view(myself: u64, others: &[u64], with_previous_key: bool) -> Coordinators {
        let keys = KeyIds { current: KeyId(2), previous: Some(KeyId(1)) };
        Coordinators::new(NodeId(myself), others.iter().map(|&node| NodeId(node)), keys, with_previous_key)
    }

    fn coordinator(view: &Coordinators, myself: u64, credential: &Credential) -> NodeId {
        match view.coordinator_of(credential) {
            Coordinator::Myself => NodeId(myself),
            Coordinator::Other(node) => node,
        }
    }

    #[test]
    fn all_members_agree_on_which_member_coordinates_a_bind_name_and_the_names_are_spread_evenly() {
        let nodes = [11, 22, 33, 44, 55];
        let mut counts = std::collections::BTreeMap::new();
        for number in 0..10_000 {
            let coordinators: Vec<NodeId> = nodes
                .iter()
                .map(|&myself| {
                    let others: Vec<u64> = nodes.iter().copied().filter(|&node| node != myself).collect();
                    coordinator(&view(myself, &others, false), myself, &credential(number))
                })
                .collect();
            assert!(coordinators.iter().all(|node| *node == coordinators[0]));
            *counts.entry(coordinators[0]).or_insert(0) += 1;
        }
        assert!(counts.len() == 5 && counts.values().all(|&count| (1_800..2_200).contains(&count)), "{counts:?}");
    }

    #[test]
    fn when_a_member_leaves_only_the_bind_names_that_it_coordinated_move_to_another_member() {
        let (before, after) = (view(1, &[2, 3, 4], false), view(1, &[2, 4], false));
        for number in 0..2_000 {
            let was = coordinator(&before, 1, &credential(number));
            if was != NodeId(3) {
                assert_eq!(coordinator(&after, 1, &credential(number)), was);
            }
        }
    }

    #[test]
    fn during_a_key_rotation_coordinators_are_chosen_by_the_key_that_all_members_have() {
        // `behind` has only the old key. The others hash with it as well, and keep the hash by the current key in
        // `previous`.
        let new = credential(7);
        let (name, digest) = new.previous.unwrap();
        let old = Credential::of(name, digest);
        let rolled = Credential { previous: Some((new.name, new.digest)), ..old };
        let keys = KeyIds { current: KeyId(1), previous: None };
        let behind = Coordinators::new(NodeId(9), [NodeId(1), NodeId(2)], keys, false);
        let ahead = view(1, &[2, 9], true);
        assert_eq!(coordinator(&behind, 9, &old), coordinator(&ahead, 1, &rolled));
        assert_eq!(behind.shared(&old), ahead.shared(&rolled));
        assert_eq!(view(1, &[2], false).shared(&new).key, KeyId(2));
    }
}
