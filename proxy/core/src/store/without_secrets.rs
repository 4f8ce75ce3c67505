//! Reduces the cache's saved state to the records that may be written to a disk.
//!
//! A backup usually has the hashing key too, and the hashes are fast. So the disk gets no hash of a password that is
//! correct, or that is one typo away from it. The disk does get the failures of [old passwords](super::old_passwords),
//! as well as counts, blocks of sources, and flushes.

use super::cache::BindCache;
use super::fact::{Fact, FailureFact, NameFacts};
use super::key::{PasswordDigest, PasswordTag};
use super::merge::FailureStatus;
use super::record::{AccountEvent, AccountFact, EventKind, FailedAttempt, GuessCount, PresentedPassword, RecordKey};
use super::saved::Saved;
use super::ttl::EventTime;
use crate::account::{PasswordVersion, decide};

impl<W> BindCache<W> {
    /// Returns those records of `part` that `cache.stateFile` may contain.
    pub fn without_secrets(&self, part: Saved) -> Saved {
        let mut serial = 0_u16;
        let reduce = |fact| match fact {
            Fact::Failure(failure) => self.belongs_on_disk(&failure).then_some(Fact::Failure(failure)),
            Fact::Name(facts) => purges_of(&facts).map(Fact::Name),
            Fact::FlushedAll(_) => Some(fact),
            Fact::Account(AccountFact { record_key, event }) => {
                serial = serial.wrapping_add(1);
                let kind = self.event_without_secrets(record_key, event, PasswordTag::blank(serial))?;
                Some(Fact::Account(AccountFact { record_key, event: AccountEvent { kind, ..event } }))
            }
        };
        let facts: Vec<Fact> = part.facts.into_iter().filter_map(reduce).collect();
        Saved { old_passwords: self.old_passwords_among(&facts), facts, ..part }
    }

    fn belongs_on_disk(&self, failure: &FailureFact) -> bool {
        let FailureFact { name, digest, stamp, .. } = failure;
        let shard = self.shards.lock(name);
        // A failure that has been invalidated is not saved: its password may be a new one that the user tried too
        // early.
        let is_old = shard.entries.belongs_on_disk(name, digest)
            && shard.names.status_of(name, digest, stamp.at()) == FailureStatus::Valid;
        let is_last_login =
            shard.names.replicated_facts(name).is_some_and(|facts| facts.successes[0].digest == digest.password());
        drop(shard);
        is_old && (!is_last_login || self.follows_change(failure))
    }

    /// Returns true if the account's password has changed between its last login and this failure. Otherwise, the
    /// password of that login may have failed only because of a lockout, an outage, or a move of the entry.
    fn follows_change(&self, failure: &FailureFact) -> bool {
        let record = self.record_key_of(failure.name).map(|record_key| self.record(record_key));
        let versions = failure.password_version.zip(record.and_then(|record| record.version_of_last_success()));
        versions.is_some_and(|(version, then)| {
            !decide::is_same(version, then) && !decide::is_same(version, PasswordVersion::NO_ACCOUNT)
        })
    }

    fn event_without_secrets(
        &self,
        record_key: RecordKey,
        event: AccountEvent,
        blank: PasswordTag,
    ) -> Option<EventKind> {
        let record = self.record(record_key);
        let is_before_login = record.last_success() > Some(event.at);
        match event.kind {
            // A login resets the guess count. If the saved state omitted the login entirely, the earlier guesses would
            // count again.
            EventKind::Succeeded { .. } => record.guess_counts().next().map(|_| EventKind::CounterReset),
            EventKind::Throttled { .. } => None,
            EventKind::Failed(_) | EventKind::Changed(_) | EventKind::HoldBegan { .. } if is_before_login => None,
            EventKind::Failed(failed) => {
                let presented = PresentedPassword { password: blank, ..failed.presented };
                Some(EventKind::Failed(FailedAttempt { presented, ..failed }))
            }
            // This copy replaces the password's hash with zero. That is the lowest value, so the original event takes
            // precedence over the copy in a merge.
            EventKind::Guesses(count) => {
                Some(EventKind::Guesses(GuessCount { last_password: PasswordTag(0), ..count }))
            }
            EventKind::LoggedInAs(_)
            | EventKind::Named(_)
            | EventKind::HoldBegan { .. }
            | EventKind::ChangedUnseen(_)
            | EventKind::FailuresForgotten
            | EventKind::Changed(_)
            | EventKind::PreventedLock(_)
            | EventKind::GuessingSource(_)
            | EventKind::CounterReset
            | EventKind::RefusedAtLock => Some(event.kind),
        }
    }
}

/// Returns a name's purges: the records that invalidate its earlier failures. Those failures may still be in the state
/// file of a member that is down.
fn purges_of(facts: &NameFacts) -> Option<NameFacts> {
    // This record invalidates the failures of all passwords but one. That password is not saved, so the saved record
    // must cover only the time before its attempt.
    let others_purged = match facts.others_purged.tick() {
        Some(at) if facts.others_except != PasswordDigest::NONE => EventTime::before(at),
        Some(_) | None => facts.others_purged,
    };
    let nothing = NameFacts::nothing(facts.name);
    let purges = match facts.flushed_at() {
        Some(_) => NameFacts { purged: facts.purged, ..nothing },
        // The store also sets `purged` when it has no room for a name's records. Saved on its own, that field would be
        // mistaken for a flush.
        None => NameFacts { others_purged: others_purged.max(facts.purged), ..nothing },
    };
    (purges != nothing).then_some(purges)
}
