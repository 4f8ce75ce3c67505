//! Tracks the passwords whose failures are *in doubt*, because they may apply only to clients on other hosts.
//!
//! The mark is an expired failure under a name hash that no name has. It is therefore gossiped, kept through a restart,
//! and dropped like any failure, but answers no bind.

use std::sync::Arc;

use super::cache::BindCache;
use super::effect::StoreEffect;
use super::fact::{Fact, FailureFact, Stamp};
use super::flight::Lease;
use super::key::{Credential, NameKey};
use super::verdict::Verdict;
use crate::time::Tick;

/// The state of a mark, which is stored as its escalation level.
#[derive(Clone, Copy)]
pub(crate) enum Doubt {
    Open = 0,
    Resolved = 1,
}

fn name_of_mark(name: NameKey) -> NameKey {
    NameKey(name.0.map(|byte| !byte))
}

impl<W> BindCache<W> {
    #[must_use = "effects must be published"]
    pub(crate) fn set_doubt(&self, lease: &Lease, doubt: Doubt, now: Tick) -> Vec<StoreEffect> {
        let mark = |(name, digest)| {
            let name = name_of_mark(name);
            let earlier = self.failure(&name, &digest, now).map_or(0, |it| it.stamp.bits().saturating_add(1));
            let stamp = Stamp::new(lease.sent_at, self.origin()).max(Stamp::from_bits(earlier));
            let (level, verdict) = (doubt as u8, Arc::new(Verdict::invalid_credentials()));
            let fact = FailureFact { name, digest, stamp, expires: now, level, password_version: None, verdict };
            self.merge_copy(Fact::Failure(fact), now)
        };
        lease.credential().hashes().filter_map(mark).collect()
    }

    /// A login does not end the doubt, because a remote client's failure may be in flight, here or at another member.
    pub(crate) fn is_in_doubt(&self, credential: &Credential, now: Tick) -> bool {
        let mut marks =
            credential.hashes().filter_map(|(name, digest)| self.failure(&name_of_mark(name), &digest, now));
        marks.any(|mark| mark.level == Doubt::Open as u8)
    }
}
