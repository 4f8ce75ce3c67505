//! Assigns each bind name to one directory server, by weighted rendezvous hashing. Does no I/O.
//!
//! Most directories count failed binds on each server separately, so all binds of a name should go to the same one.
//! When a server is removed, added, or reweighted, as few names as possible move. All members of a cluster compute the
//! same assignment without asking each other, so a release that changes these hashes makes them disagree during its
//! rollout.

use bindproxy_core::account::AccountId;

use crate::codec::name::FoldedName;

/// The hash of a bind name, the same for all spellings of one DN.
///
/// Unlike [`bindproxy_core::store::NameKey`], it does not depend on the hashing key: names stay where they are when the key is
/// rotated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NameHash(u64);

/// The hash of an upstream's configured name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UpstreamHash(u64);

impl NameHash {
    pub fn of(name: &[u8]) -> Self {
        Self(hash(FoldedName::new(name).as_bytes()))
    }

    pub fn of_account(AccountId(bytes): AccountId) -> Self {
        Self(hash(&bytes))
    }

    /// Returns a number between 0 and 1, which is always the same for one name and one upstream.
    pub fn number_for(self, upstream: UpstreamHash) -> f64 {
        // The name and the upstream are hashes already, so a multiply-mix (the finaliser of MurmurHash3) spreads them
        // well enough.
        let mut x = self.0 ^ upstream.0;
        x = (x ^ (x >> 33)).wrapping_mul(0xFF51_AFD7_ED55_8CCD);
        x = (x ^ (x >> 33)).wrapping_mul(0xC4CE_B9FE_1A85_EC53);
        x ^= x >> 33;
        // A 52-bit integer plus 0.5 is exact in an f64, and the result is never 0 or 1.
        ((x >> 12) as f64 + 0.5) / (1_u64 << 52) as f64
    }
}

impl UpstreamHash {
    pub fn of(upstream: &str) -> Self {
        Self(hash(upstream.as_bytes()))
    }
}

fn hash(bytes: &[u8]) -> u64 {
    let [a, b, c, d, e, f, g, h, ..] = *blake3::hash(bytes).as_bytes();
    u64::from_le_bytes([a, b, c, d, e, f, g, h])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings_of_a_dn_have_one_hash() {
        let hash = NameHash::of(b"uid=alice,ou=people,dc=example");
        assert_eq!(NameHash::of(b"UID=Alice, OU=people , DC=example"), hash);
        assert_ne!(NameHash::of(b"uid=alicf,ou=people,dc=example"), hash);
    }

    /// These numbers must never change, because members of two releases work side by side during a rollout.
    #[test]
    fn every_release_computes_the_same_affinity_hashes() {
        let numbers = [("uid=alice,dc=example", "dc1"), ("uid=alice,dc=example", "dc2"), ("CORP\\bob", "dc1")]
            .map(|(name, upstream)| NameHash::of(name.as_bytes()).number_for(UpstreamHash::of(upstream)));
        assert_eq!(numbers, [0.188_782_761_494_993_18, 0.985_451_954_060_06, 0.936_864_009_959_206_8]);
    }
}
