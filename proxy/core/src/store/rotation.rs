//! Carries purges, successes, and failures from one hashing key to the other while the key is rotated.
//!
//! Alice changes her password through a member that does not have the new key yet, so it purges her name under the old one
//! only. Another member has remembered her new password as wrong under the new key, because she tried it too early. Only a
//! bind shows that the two hashes belong to one name, and without this her right password would be refused until its TTL ends.

use super::cache::BindCache;
use super::effect::StoreEffect;
use super::fact::{Fact, NameFacts};
use super::key::Credential;
use super::legacy_hashes::Hashes;
use super::ttl::EventTime;
use crate::time::Tick;

impl<W> BindCache<W> {
    /// Makes what voids this password's failure under one key void it under the other. Call it before a decision. Returns
    /// what the other members must know.
    #[inline]
    #[must_use = "effects must be published"]
    pub fn align_keys(&self, credential: &Credential, now: Tick) -> Vec<StoreEffect> {
        let Some(previous) = credential.previous else { return Vec::new() };
        let current = (credential.name, credential.digest);
        let mut effects = Vec::new();
        for (from, to) in [(previous, current), (current, previous)] {
            effects.extend(self.copy_purge(from, to, now));
            if self.failure_voided_only_by(from, to, now).is_some() {
                effects.extend(self.copy_name_facts(from, to, now));
                effects.extend(self.end_voided_failure(from, to, now));
            }
        }
        // Otherwise, every device's old password would fail again when the previous key is removed.
        effects.extend(self.copy_failure(previous, current, now));
        effects
    }

    /// Copies a flush or a password change even if this member has no failure that it voids. The owner of the name may have
    /// one, and is sent the recent purges with each question.
    #[must_use = "effects must be published"]
    fn copy_purge(&self, (from, _): Hashes, (to, _): Hashes, now: Tick) -> Option<StoreEffect> {
        let flushed_at = self.shards.lock(&from).names.replicated_facts(&from)?.flushed_at()?;
        if Some(flushed_at) <= self.shards.purged_at(&to) {
            return None;
        }
        let purged = EventTime::at(flushed_at);
        self.merge_copy(Fact::Name(NameFacts { purged, ..NameFacts::nothing(to) }), now)
    }
}
