//! The *facts* that members gossip: failed binds, successful logins, and flushes. They merge in any order and any
//! number of times with the same result.
//!
//! Of two failures with the same digest, the later one wins. Facts about a name merge by keeping the latest time. Such
//! a fact invalidates the failures that it applies to, unless their attempts began after it. All times are cluster
//! time, so ticks of different nodes can be compared.

use std::sync::Arc;

use super::key::{Digest, NameKey, PasswordDigest};
use super::origin::Origin;
use super::record::AccountFact;
use super::ttl::EventTime;
use super::verdict::Verdict;
use crate::account::PasswordVersion;
use crate::time::Tick;

/// The start of an attempt and the node that made it. Stamps order the failures of one digest.
///
/// The upper 44 bits are milliseconds (enough for 557 years), the lower 20 are the [`Origin`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Stamp(u64);

impl Stamp {
    pub fn new(at: Tick, origin: Origin) -> Self {
        Self(at.0.min((1 << 44) - 1) << 20 | u64::from(origin.bits()))
    }

    pub fn from_bits(bits: u64) -> Self {
        Self(bits)
    }

    pub fn bits(self) -> u64 {
        self.0
    }

    /// Returns the time at which the attempt began.
    pub fn at(self) -> Tick {
        Tick(self.0 >> 20)
    }

    /// Returns the stamp of the same node at another time.
    pub(super) fn moved_to(self, at: Tick) -> Self {
        Self(Self::new(at, Origin::default()).0 | self.0 & ((1 << 20) - 1))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailureFact {
    pub name: NameKey,
    pub digest: Digest,
    /// Start of the attempt.
    pub stamp: Stamp,
    /// End of the TTL. If it has passed, the failure no longer rejects binds, and only its escalation level counts.
    pub expires: Tick,
    /// Escalation level: it grows by one with each failure in a row, and doubles the TTL. At level 0 the TTL is
    /// `firstTTLSeconds`, because the failure may soon be outdated.
    pub level: u8,
    /// The password version under which the password is incorrect, if it is known.
    pub password_version: Option<PasswordVersion>,
    /// The answer for further binds with this password.
    pub verdict: Arc<Verdict>,
}

/// A password that the directory accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Success {
    pub digest: PasswordDigest,
    /// Time of the latest success.
    pub at: EventTime,
}

/// Everything that members share about a name except its failures: its recent logins, and when its failures were
/// cleared. It is always sent in full, never as a delta.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NameFacts {
    pub name: NameKey,
    /// The last two passwords that succeeded, the latest first.
    pub successes: [Success; 2],
    /// The failures of attempts that began up to this time are invalid, because of a flush or a password change.
    pub purged: EventTime,
    /// Time at which the last known-good password stopped being valid.
    pub last_good_ended: EventTime,
    /// The failures of attempts that began up to this time are invalid unless they used `others_except`: the last
    /// known-good password failed, so the other passwords get a new chance.
    pub others_purged: EventTime,
    /// The last known-good password, whose failure cleared the cached failures of the name's other passwords.
    pub others_except: PasswordDigest,
}

/// One piece of knowledge that a node shares with its peers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    Failure(FailureFact),
    Name(NameFacts),
    /// Everything was flushed: the failures of attempts that began up to this time are invalid.
    FlushedAll(EventTime),
    Account(AccountFact),
}

impl Fact {
    /// Returns the hashes of the name and the password, if the fact is a failure.
    pub fn failed_login(&self) -> Option<(NameKey, Digest)> {
        match self {
            Self::Failure(failure) => Some((failure.name, failure.digest)),
            Self::Name(_) | Self::FlushedAll(_) | Self::Account(_) => None,
        }
    }
}
