//! Finds the passwords that the directory has accepted, so that reports do not call them old ones.

use std::time::Duration;

use super::cache::BindCache;
use super::key::{Digest, NameKey, PasswordTags};
use super::record::{FailedAttempt, Record, SourceTag};
use crate::time::Tick;

/// A directory usually answers a bind within this time.
pub(crate) const USUAL_ANSWER_TIME: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcceptedPassword {
    pub known_by: PasswordTrace,
    /// The latest login with this password that this member knows of.
    pub at: Tick,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PasswordTrace {
    /// The password's digest under the name that was queried.
    Digest(Digest),
    /// The password's last failure in the account's record, which outlasts a flush and a password change.
    Failure { source: SourceTag, at: Tick },
}

impl<W> BindCache<W> {
    /// Returns the passwords with which this name, or another name of its account, has logged in.
    pub fn accepted_passwords(&self, name: NameKey, now: Tick) -> Vec<AcceptedPassword> {
        let record = self.record_key_of(name).map(|key| self.record(key)).unwrap_or_default();
        let mut accepted = Vec::new();
        for (failed_at, failed) in record.failures() {
            let known_by = PasswordTrace::Failure { source: failed.presented.source, at: failed_at };
            accepted.extend(accepted_at(&record, &failed).map(|at| AcceptedPassword { known_by, at }));
        }
        let mut digests = self.accepted_under_other_names(name, now);
        let shard = self.shards.lock(&name);
        if let Some([latest, earlier]) = shard.names.replicated_facts(&name).map(|facts| facts.successes) {
            for (success, at) in [(latest, shard.names.last_login(&name)), (earlier, earlier.at.tick())] {
                let [_, digest] = success.digest.in_each_version();
                digests.extend(at.map(|at| (digest, at)));
            }
        }
        accepted.extend(
            digests.into_iter().map(|(digest, at)| AcceptedPassword { known_by: PasswordTrace::Digest(digest), at }),
        );
        accepted
    }

    /// Returns the cached failures of this name whose password has since succeeded under another name, and when.
    ///
    /// The cache hashes a password with its name, whereas the account's record hashes it with the account, so only the
    /// time of the failure connects the two.
    pub fn accepted_under_other_names(&self, name: NameKey, now: Tick) -> Vec<(Digest, Tick)> {
        let Some(record) = self.record_key_of(name).map(|key| self.record(key)) else { return Vec::new() };
        let entries = self.shards.explain_key(name, now).into_iter().flat_map(|known| known.entries);
        let accepted = entries.filter(|entry| entry.remaining.is_zero()).filter_map(|entry| {
            let sent = entry.stamp.at();
            let (_, failed) = record.failures().find(|(at, _)| (sent..=sent.after(USUAL_ANSWER_TIME)).contains(at))?;
            Some((entry.digest, accepted_at(&record, &failed)?))
        });
        accepted.collect()
    }
}

fn accepted_at(record: &Record, failed: &FailedAttempt) -> Option<Tick> {
    record.good_password(PasswordTags { current: failed.presented.password, previous: None }).map(|good| good.at)
}
