//! Replaces the hashing keys, and determines which known-good passwords were lost with an earlier key.

use std::time::Duration;

use bindproxy_core::store::{NameQuery, StorePolicy};

use super::Gate;

impl Gate {
    /// Gives the negative cache a new policy, which may have other hashing keys.
    pub fn set_policy(&self, policy: StorePolicy) {
        let (before, after) = (self.cache.hasher().key_ids(), policy.keys.ids());
        self.cache.set_policy(policy);
        let is_kept = |key: u64| key == after.0 || Some(key) == after.1;
        if !is_kept(before.0) || before.1.is_some_and(|previous| !is_kept(previous)) {
            *self.has_all_keys_since.lock() = self.clock.now();
        }
        if before.0 != after.0 {
            // Rewrite the state file even if the cache does not change during the key rotation, so that the file does
            // not need the old key afterwards.
            self.mark_dirty();
        }
    }

    /// Returns true if the password with which an account logged in `age` ago can no longer be recognized, because its
    /// hashing key is gone.
    ///
    /// Alice is on holiday while the key is rotated. The record of her account still leads to her last login, but that
    /// was hashed with a key which is gone. Hashes do not name their key, so a login from before the start of this process
    /// or the removal of a key counts only if it is found under one of her `names`, hashed with the present keys.
    pub fn has_lost_login(&self, names: &[String], age: Duration) -> bool {
        let has_login = |name: &String| {
            let known = self.cache.explain(NameQuery::Name(name.as_bytes()), self.time.now());
            known.is_some_and(|known| known.last_good.is_some())
        };
        let with_all_keys = self.clock.now().since(*self.has_all_keys_since.lock());
        age >= with_all_keys && !names.iter().any(has_login)
    }
}
