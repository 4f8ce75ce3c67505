//! Keeps what is known about a name under both its present hash and its legacy hash, that of an earlier release.
//!
//! The release a7f345f folds only the case of ASCII. Later ones also fold other capitals and surplus spaces, so
//! `CN=Özlem Kaya` has two hashes, and members and state files may know it under either. Only a bind shows that two hashes
//! belong together, so each bind copies what concerns its password from one to the other. All rules then look at one hash.

use super::cache::BindCache;
use super::effect::StoreEffect;
use super::fact::{Fact, FailureFact, NameFacts, Success};
use super::key::{Credential, Digest, NameKey, PasswordDigest};
use super::merge::FailureStatus;
use crate::time::Tick;

/// A name and a password under one folding and one key.
pub(super) type Hashes = (NameKey, Digest);

impl<W> BindCache<W> {
    /// Makes both foldings of the name say the same about this password. Call it before a decision; settling calls it
    /// again. Returns what the other members must know.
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

    fn align(&self, one: Hashes, other: Hashes, now: Tick, effects: &mut Vec<StoreEffect>) {
        // The facts about the name come first, so that no failure that they void is copied.
        for (from, to) in [(one, other), (other, one)] {
            effects.extend(self.copy_name_facts(from, to, now));
            effects.extend(self.end_voided_failure(from, to, now));
        }
        for (from, to) in [(one, other), (other, one)] {
            effects.extend(self.copy_failure(from, to, now));
        }
    }

    #[must_use = "effects must be published"]
    pub(super) fn copy_name_facts(&self, from: Hashes, to: Hashes, now: Tick) -> Option<StoreEffect> {
        let facts = self.shards.lock(&from.0).names.replicated_facts(&from.0)?;
        let copy = translated(&facts, from.1.password(), to);
        if copy == NameFacts::nothing(to.0) {
            return None;
        }
        self.merge_copy(Fact::Name(copy), now)
    }

    /// Ends a failure that is voided by a fact about another password, which [`translated`] has to leave out.
    #[must_use = "effects must be published"]
    pub(super) fn end_voided_failure(&self, from: Hashes, to: Hashes, now: Tick) -> Option<StoreEffect> {
        self.failure_voided_only_by(from, to, now).map(|sent| self.end_failures(&to.0, sent))
    }

    /// Returns when the attempt began whose failure counts under `to`, although the facts under `from` void it.
    pub(super) fn failure_voided_only_by(&self, from: Hashes, to: Hashes, now: Tick) -> Option<Tick> {
        let sent = self.failure(&to.0, &to.1, now)?.stamp.at();
        let counts = |(name, digest): Hashes| {
            self.shards.lock(&name).names.status_of(&name, &digest, sent) == FailureStatus::Valid
        };
        (!counts(from) && counts(to)).then_some(sent)
    }

    #[must_use = "effects must be published"]
    pub(super) fn copy_failure(&self, from: Hashes, (name, digest): Hashes, now: Tick) -> Option<StoreEffect> {
        let failure = self.failure(&from.0, &from.1, now)?;
        if self.failure(&name, &digest, now).is_some_and(|known| known.stamp >= failure.stamp) {
            return None;
        }
        self.merge_copy(Fact::Failure(FailureFact { name, digest, ..failure }), now)
    }

    #[must_use = "effects must be published"]
    pub(super) fn merge_copy(&self, fact: Fact, now: Tick) -> Option<StoreEffect> {
        self.merge(&fact, now).changed.then(|| StoreEffect::Derived(Box::new(fact)))
    }
}

/// Returns the facts under other hashes, without those about other passwords than `password`, whose digests are unknown there.
fn translated(facts: &NameFacts, password: PasswordDigest, (name, digest): Hashes) -> NameFacts {
    let NameFacts { name: _, successes: [latest, _], purged, last_good_ended, others_purged, others_except } = *facts;
    let mut copy = NameFacts { purged, last_good_ended, ..NameFacts::nothing(name) };
    if latest.digest == password {
        copy.join_success(Success { digest: digest.password(), at: latest.at });
    }
    if others_except == password {
        copy.join_others(others_purged, digest.password());
    } else if others_except == PasswordDigest::NONE {
        copy.join_others(others_purged, PasswordDigest::NONE);
    }
    copy
}
