//! Carries flushes, password changes, successes, and failures from one hashing key to the other while the key is
//! rotated.
//!
//! Alice changes her password through a member that does not have the new key yet, so it clears her name's failures
//! under the old one only. Another member has cached her new password as known-bad under the new key, because she tried
//! it too early. Only a bind shows that the two hashes belong to one name, and without this her correct password would
//! be rejected until its TTL ends.

use super::cache::BindCache;
use super::effect::StoreEffect;
use super::fact::{Fact, FailureFact, NameFacts, Success};
use super::key::{Credential, Digest, NameKey, PasswordDigest};
use super::merge::FailureStatus;
use super::ttl::EventTime;
use crate::time::Tick;

/// The hashes of a name and a password under one normalization of the name and one hashing key.
pub(super) type Hashes = (NameKey, Digest);

impl<W> BindCache<W> {
    /// Ensures that a login or a flush that invalidates this password's failure under one hashing key also invalidates
    /// it under the other key. Call it before a decision. Returns the updates to send to the other members.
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
        // Copy the failure to the current key. Otherwise, every device's old password would fail again when the
        // previous key is removed.
        effects.extend(self.copy_failure(previous, current, now));
        effects
    }

    /// Copies a flush or a password change to the other hashing key, even if this member has no failure that it
    /// invalidates. The name's coordinating member may have one, and receives the recent flushes and changes with each
    /// request.
    #[must_use = "effects must be published"]
    fn copy_purge(&self, (from, _): Hashes, (to, _): Hashes, now: Tick) -> Option<StoreEffect> {
        let flushed_at = self.shards.lock(&from).names.replicated_facts(&from)?.flushed_at()?;
        if Some(flushed_at) <= self.shards.purged_at(&to) {
            return None;
        }
        let purged = EventTime::at(flushed_at);
        self.merge_copy(Fact::Name(NameFacts { purged, ..NameFacts::nothing(to) }), now)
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

    /// Ends a failure that is invalidated by an event that concerns another password, which [`translated`] has to leave
    /// out.
    #[must_use = "effects must be published"]
    pub(super) fn end_voided_failure(&self, from: Hashes, to: Hashes, now: Tick) -> Option<StoreEffect> {
        self.failure_voided_only_by(from, to, now).map(|sent| self.end_failures(&to.0, sent))
    }

    /// Returns the start of the failed attempt that is still cached under the hashes `to`, although a login or a flush
    /// under the hashes `from` invalidates it.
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
        let effect = self.merge_copy(Fact::Failure(FailureFact { name, digest, ..failure }), now);
        self.copy_mark(from, (name, digest));
        effect
    }

    #[must_use = "effects must be published"]
    pub(super) fn merge_copy(&self, fact: Fact, now: Tick) -> Option<StoreEffect> {
        self.merge(&fact, now).changed.then(|| StoreEffect::Derived(Box::new(fact)))
    }
}

/// Returns a name's logins and flushes converted to other hashes. Events about passwords other than `password` are
/// omitted, because their converted hashes are unknown.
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
