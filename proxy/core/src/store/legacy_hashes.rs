//! Finds what is stored about a name under its legacy hash, which folds only the case of ASCII.
//!
//! The current hash also folds other capitals and surplus spaces, so `CN=Özlem Kaya` has two. The state files of the build
//! a7f345f hold only the legacy one, and a hash cannot be converted. Only a bind shows that two hashes belong together, so
//! each bind copies what concerns its password to the current hash. All rules then look at that one.

use super::cache::BindCache;
use super::effect::StoreEffect;
use super::key::Credential;
use super::rotation::Hashes;
use crate::time::Tick;

impl<W> BindCache<W> {
    /// Copies what is known about this password from the legacy hash to the current one, and ends the failures under
    /// the legacy hash that no longer count. Call it before a decision; recording the bind's outcome calls it again.
    /// Returns what the other members must know.
    #[inline]
    #[must_use = "effects must be published"]
    pub fn sync_legacy_hashes(&self, credential: &Credential, now: Tick) -> Vec<StoreEffect> {
        let mut effects = Vec::new();
        let Credential { name, digest, previous, legacy: [legacy, previous_legacy] } = *credential;
        if let Some(legacy) = legacy {
            self.align((name, digest), legacy, now, &mut effects);
        }
        if let Some((previous, legacy)) = previous.zip(previous_legacy) {
            self.align(previous, legacy, now, &mut effects);
        }
        effects
    }

    fn align(&self, current: Hashes, legacy: Hashes, now: Tick, effects: &mut Vec<StoreEffect>) {
        // The name's logins and flushes are copied first, so that no failure that they invalidate is copied.
        effects.extend(self.copy_name_facts(legacy, current, now));
        effects.extend(self.end_voided_failure(legacy, current, now));
        // An outdated failure under the legacy hash would still appear in `explain` and in the state file.
        let has_live_failures = !self.shards.lock(&legacy.0).entries.live_facts(&legacy.0, now).is_empty();
        if has_live_failures || self.failure_voided_only_by(current, legacy, now).is_some() {
            effects.extend(self.copy_name_facts(current, legacy, now));
            effects.extend(self.end_voided_failure(current, legacy, now));
        }
        effects.extend(self.copy_failure(legacy, current, now));
    }
}
