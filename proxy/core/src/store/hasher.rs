//! Hashes names and passwords in a way that every cluster member can reproduce.

use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;
use zeroize::Zeroizing;

use super::flight::Lease;
use super::key::{Credential, LdapVersion, NameKey, NameKeys, PasswordTags};
use super::name_hash_cache::NameHashCache;
use super::policy::StorePolicy;
use super::record::RecordKey;

/// Hashes with the keys that a cache has at the time of each call.
///
/// The hasher borrows the keys from the cache's settings, because a reload replaces keys and TTLs in one swap.
#[derive(Clone, Copy)]
pub struct Hasher<'a> {
    policy: &'a ArcSwap<StorePolicy>,
    common: &'a CommonHashes,
}

/// Which hashes all members can compute. Only the [`Hasher`] reads and changes it.
#[derive(Default)]
pub(super) struct CommonHashes {
    with_previous_key: AtomicBool,
}

impl<'a> Hasher<'a> {
    #[inline]
    pub(super) fn new(policy: &'a ArcSwap<StorePolicy>, common: &'a CommonHashes) -> Self {
        Self { policy, common }
    }

    /// Hashes the credential of one attempt with the current keys.
    pub fn credential(self, version: LdapVersion, name: &[u8], password: &[u8]) -> Credential {
        self.with_common_hashes_first(self.policy.load().keys.credential(version, name, password))
    }

    /// Like [`Self::credential`], but reuses the hashes of recently seen names.
    #[inline]
    pub fn credential_with(
        self,
        name_hashes: &mut NameHashCache,
        version: LdapVersion,
        name: &[u8],
        password: &[u8],
    ) -> Credential {
        self.with_common_hashes_first(self.policy.load().keys.credential_with(name_hashes, version, name, password))
    }

    /// Returns the key that identifies a name in effects, logs and reports.
    pub fn name_key(self, name: &[u8]) -> NameKey {
        self.name_keys(name).current
    }

    /// Returns the keys of a name under the current and, during a rotation, the previous hashing key.
    pub fn name_keys(self, name: &[u8]) -> NameKeys {
        let NameKeys { current, previous, legacy } = self.policy.load().keys.name_keys(name);
        let (current, previous, legacy) = self.common_first(current, previous, legacy);
        NameKeys { current, previous, legacy }
    }

    /// Hashes a password for an account's record.
    #[inline]
    pub fn password_tags(self, record_key: RecordKey, password: &[u8]) -> PasswordTags {
        match self.policy.load().keys.password_tags(&record_key.octets(), password) {
            PasswordTags { current, previous: Some(previous) } if self.hashes_with_previous_key() => {
                PasswordTags { current: previous, previous: Some(current) }
            }
            tags => tags,
        }
    }

    /// Adds the hashes under the new key to an attempt that began before a rotation of the hashing key. Without them,
    /// it would not see the failures that were learned since, and its success would not clear them. `hash` must hash
    /// its name and password anew. Returns false if nothing was missing.
    pub fn rehash(self, lease: &mut Lease, hash: impl FnOnce() -> Option<Credential>) -> bool {
        let Some(Credential { name, digest, previous: Some(previous), legacy: [current_legacy, previous_legacy] }) =
            self.policy.load().keys.has_previous().then(hash).flatten()
        else {
            return false;
        };
        // The attempt's existing hashes stay first, because the binds that wait for it are indexed by them.
        let own = &mut lease.credential;
        let (other, legacy) = match (own.name, own.digest) {
            hashes if hashes == (name, digest) => (previous, [current_legacy, previous_legacy]),
            hashes if hashes == previous => ((name, digest), [previous_legacy, current_legacy]),
            _ => return false,
        };
        own.legacy = legacy;
        own.previous.replace(other) != Some(other)
    }

    /// Derives keys for another purpose, see [`super::Keys::derived`].
    pub fn derived_keys(self, context: &'static str) -> Vec<Zeroizing<[u8; 32]>> {
        self.policy.load().keys.derived(context)
    }

    /// Returns identifiers of the hashing keys in use, see [`super::Keys::ids`].
    pub fn key_ids(self) -> (u64, Option<u64>) {
        self.policy.load().keys.ids()
    }

    /// Sets whether new entries are hashed with the previous key. This is necessary while a peer does not have the
    /// current key, because flushes and password changes from that peer would not match the entries otherwise.
    pub fn set_hash_with_previous_key(self, with_previous_key: bool) {
        self.common.with_previous_key.store(with_previous_key, Ordering::Relaxed);
    }

    #[inline]
    fn hashes_with_previous_key(self) -> bool {
        self.common.with_previous_key.load(Ordering::Relaxed)
    }

    #[inline]
    fn with_common_hashes_first(self, credential: Credential) -> Credential {
        if credential.previous.is_none() {
            return credential;
        }
        let Credential { name, digest, previous, legacy } = credential;
        let ((name, digest), previous, legacy) = self.common_first((name, digest), previous, legacy);
        Credential { name, digest, previous, legacy }
    }

    /// Puts first the hashes that every member can compute, because those are the ones that are stored and sent to
    /// peers. During a key rotation, they are not this member's newest.
    fn common_first<H>(
        self,
        mut first: H,
        mut previous: Option<H>,
        mut legacy: [Option<H>; 2],
    ) -> (H, Option<H>, [Option<H>; 2]) {
        if let Some(previous) = &mut previous
            && self.hashes_with_previous_key()
        {
            std::mem::swap(&mut first, previous);
            legacy.swap(0, 1);
        }
        (first, previous, legacy)
    }
}

#[cfg(test)]
impl Clone for CommonHashes {
    fn clone(&self) -> Self {
        Self { with_previous_key: self.with_previous_key.load(Ordering::Relaxed).into() }
    }
}
