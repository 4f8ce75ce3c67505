//! Tells the other members that a failure may not apply to their local clients.
//!
//! Such a failure gets a copy under a name hash that no name has. The copy is gossiped and expires like any failure,
//! but answers no bind.

use super::cache::BindCache;
use super::effect::StoreEffect;
use super::key::{Credential, NameKey};
use super::rotation::Hashes;
use crate::time::Tick;

fn of_copy((name, digest): Hashes) -> Hashes {
    (NameKey(name.0.map(|byte| !byte)), digest)
}

impl<W> BindCache<W> {
    #[must_use = "effects must be published"]
    pub(crate) fn put_in_doubt(&self, credential: &Credential, now: Tick) -> Vec<StoreEffect> {
        credential.hashes().filter_map(|hashes| self.copy_failure(hashes, of_copy(hashes), now)).collect()
    }

    pub(crate) fn is_in_doubt(&self, credential: &Credential, now: Tick) -> bool {
        let has_failure = |(name, digest): Hashes| self.failure(&name, &digest, now).is_some();
        credential.hashes().any(|hashes| has_failure(hashes) && has_failure(of_copy(hashes)))
    }
}
