//! Decides which failures are of *old passwords*, the only ones whose hashes may be written to a disk.
//!
//! That a password fails repeatedly does not make it old. An application that tries two DN patterns fails with the
//! current password at every login, and so does a phone at a locked account. A failure is therefore marked only if:
//!
//! - the name has logged in with another password since, and the failed one was then rejected again,
//! - the password is known to have been replaced, or
//! - the directory has counted it for an existing account, and it is still sent an hour later.

use super::cache::BindCache;
use super::entries::Entries;
use super::key::{Credential, Digest, NameKey};
use super::proof::Proof;
use super::rotation::Hashes;
use super::trust::ends_with_code;
use crate::time::Tick;

/// Why a bind was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejected {
    AsIncorrect,
    /// The password was correct until it was replaced.
    AsReplaced,
}

impl Entries {
    /// Notes that the name has logged in at `at`, with a password that has no failure. `may_have_code` is false if that
    /// password is known not to end in a one-time code.
    pub(super) fn note_login(&mut self, name: &NameKey, at: Tick, may_have_code: bool) {
        self.update_name(name, |entry| {
            if !matches!(entry.proof, Proof::Complete | Proof::AwaitsAnyRepeat) && entry.stamp().at() <= at {
                entry.proof = if may_have_code { Proof::AwaitsRepeat { minutes: 0 } } else { Proof::AwaitsAnyRepeat };
            }
        });
    }

    pub(super) fn is_old_password(&self, name: &NameKey, digest: &Digest) -> bool {
        self.get(name, digest).is_some_and(|entry| entry.proof == Proof::Complete)
    }

    pub(super) fn mark_old_password(&mut self, name: &NameKey, digest: &Digest) {
        let Some(entry) = self.get_mut(name, digest).filter(|entry| entry.proof != Proof::Complete) else { return };
        entry.proof = Proof::Complete;
        self.has_disk_changes = true;
    }

    pub(super) fn belongs_on_disk(&self, name: &NameKey, digest: &Digest) -> bool {
        self.get(name, digest).is_some_and(|entry| entry.proof == Proof::Complete || entry.is_from_disk)
    }
}

impl<W> BindCache<W> {
    /// Marks the password's failure if this rejection proves that the password is old. `secret` is what was hashed.
    ///
    /// A hash of more than the password is not marked. With a control or a one-time code, a bind fails although its
    /// password is the current one, and an attacker can guess the rest.
    pub fn note_rejection(
        &self,
        credential: &Credential,
        (password, secret): (&[u8], &[u8]),
        why: Rejected,
        now: Tick,
    ) {
        for (name, digest) in credential.hashes() {
            let entries = &mut self.shards.lock(&name).entries;
            let Some(entry) = entries.get_mut(&name, &digest) else { continue };
            let needs_no_code = matches!(entry.proof, Proof::Complete | Proof::AwaitsAnyRepeat);
            if secret != password || (ends_with_code(password) && !needs_no_code) {
                entry.proof = Proof::Missing;
            } else if why == Rejected::AsReplaced || entry.proof.is_due(entry.stamp().at(), now) {
                entries.mark_old_password(&name, &digest);
            }
        }
    }

    /// Gives the copy of a failure the mark of its original.
    pub(super) fn copy_mark(&self, from: Hashes, to: Hashes) {
        let is_old = self.shards.lock(&from.0).entries.is_old_password(&from.0, &from.1);
        if is_old {
            self.shards.lock(&to.0).entries.mark_old_password(&to.0, &to.1);
        }
    }

    /// Returns true if, since the last call, a failure has begun or ceased to belong in the state file although the
    /// cache has not changed otherwise.
    pub fn take_disk_changes(&self) -> bool {
        let take = |shard| std::mem::take(&mut self.shards.lock_at(shard).entries.has_disk_changes);
        (0..self.shards.count()).filter(|shard| take(*shard)).count() > 0
    }
}
