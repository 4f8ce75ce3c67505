//! The changes to the cache, as values for metrics, logs, and peers.

use std::sync::Arc;
use std::time::Duration;

use super::fact::{Fact, Stamp};
use super::key::{Digest, NameKey, PasswordDigest};
use super::record::{AccountFact, EventKind};
use super::verdict::Verdict;
use crate::account::PasswordVersion;

/// A change to what [`super::BindCache`] knows.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "the other members learn of a change only if its effect is published"]
pub enum StoreEffect {
    Learned {
        name: NameKey,
        digest: Digest,
        /// Start of the attempt.
        stamp: Stamp,
        /// The answer for further binds with this password.
        verdict: Arc<Verdict>,
        /// TTL, starting now.
        ttl: Duration,
        /// The TTL escalation level, which counts this password's failures in a row. See [`super::FailureFact::level`].
        level: u8,
        /// See [`super::FailureFact::password_version`].
        password_version: Option<PasswordVersion>,
    },
    /// The directory reported an incorrect password, but the failure was not recorded.
    NotRecorded { name: NameKey, reason: NotRecorded },
    /// A bind succeeded. Its password becomes the last known-good one, and all nodes clear its failure.
    Succeeded {
        name: NameKey,
        digest: Digest,
        /// Whether an unexpired cached failure was removed.
        removed: bool,
        /// Whether to tell peers. False if they already know that this is the last known-good password.
        replicate: bool,
        /// True if nothing has changed except the time of the name's last login.
        is_refresh: bool,
        /// Time for which the members must remember that these failures were cleared.
        ttl: Duration,
    },
    /// The bind failed although the password was correct (the account is not usable now). All nodes clear its failure.
    PasswordWasRight {
        name: NameKey,
        digest: Digest,
        /// Whether an unexpired cached failure was removed.
        removed: bool,
        /// Whether to tell peers. False if they already know that this is the last known-good password.
        replicate: bool,
        /// Time for which the members must remember that these failures were cleared.
        ttl: Duration,
    },
    /// The record of an account has a new event.
    Recorded(AccountFact),
    /// A cache entry that does not come from a directory's answer: a copy stored under the name's other hash, or the
    /// early expiration of a failure.
    Derived(Box<Fact>),
    /// The last known-good password failed, so the name has none now.
    LastGoodEnded { name: NameKey },
    /// An upstream rejected the known-good passwords of several names at once. From now on, it is suspect.
    UpstreamSuspect {
        /// The configured name.
        upstream: Arc<str>,
    },
    /// A suspect upstream accepts passwords again.
    UpstreamTrusted {
        /// The configured name.
        upstream: Arc<str>,
    },
    Purged {
        /// The name whose failures were cleared. `None` means all names.
        name: Option<NameKey>,
        /// A password whose failure was kept while the name's other failures were cleared.
        except: Option<PasswordDigest>,
        cause: PurgeCause,
        /// Number of unexpired failures removed on this node.
        removed: usize,
        /// Time for which the members must remember that these failures were cleared.
        ttl: Duration,
    },
}

/// How a change to the cache is sent to the other members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Delivery {
    LocalOnly,
    /// The update may be dropped from a full queue, because any client can cause it at any rate. Anti-entropy repairs
    /// the loss.
    BestEffort,
    /// The update is never dropped, because it clears cached failures: a member that missed it would keep rejecting a
    /// correct password.
    Reliable,
}

impl StoreEffect {
    pub fn delivery(&self) -> Delivery {
        match self {
            Self::Purged { .. } | Self::LastGoodEnded { .. } => Delivery::Reliable,
            Self::Succeeded { replicate, .. } | Self::PasswordWasRight { replicate, .. } => {
                if *replicate {
                    Delivery::Reliable
                } else {
                    Delivery::LocalOnly
                }
            }
            Self::Recorded(fact) if fact.event.kind == EventKind::FailuresForgotten => Delivery::Reliable,
            Self::Derived(fact) if matches!(**fact, Fact::Name(_)) => Delivery::Reliable,
            Self::Learned { .. } | Self::Recorded(_) | Self::Derived(_) => Delivery::BestEffort,
            Self::NotRecorded { .. } | Self::UpstreamSuspect { .. } | Self::UpstreamTrusted { .. } => {
                Delivery::LocalOnly
            }
        }
    }

    /// Returns true if this is a login with a password that was already known-good.
    #[inline]
    pub fn is_refresh(&self) -> bool {
        matches!(self, Self::Succeeded { is_refresh: true, .. })
    }

    /// Returns the name whose [`super::Shards::name_facts`] must be sent to peers because of this effect.
    pub fn name_to_replicate(&self) -> Option<NameKey> {
        match self {
            Self::Succeeded { name, replicate: true, .. }
            | Self::PasswordWasRight { name, replicate: true, .. }
            | Self::LastGoodEnded { name } => Some(*name),
            Self::Purged { name, .. } => *name,
            Self::Learned { .. }
            | Self::NotRecorded { .. }
            | Self::Recorded(_)
            | Self::Derived(_)
            | Self::UpstreamSuspect { .. }
            | Self::UpstreamTrusted { .. }
            | Self::Succeeded { replicate: false, .. }
            | Self::PasswordWasRight { replicate: false, .. } => None,
        }
    }
}

/// The reason why an incorrect password was not recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotRecorded {
    /// The attempt began before the name's failures were cleared, or before a newer attempt with the same password, so
    /// its answer may be outdated.
    Late,
    /// The answer is longer than the store accepts.
    TooLarge,
    /// The store already holds the maximum number of different answers.
    TooManyVerdicts,
    /// The store has no capacity (`maxEntries` is 0).
    NoCapacity,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PurgeCause {
    /// The directory accepted a password change or an unlock.
    PasswordChanged,
    /// The directory shows another state of the account than at the time of the failures.
    AccountChanged,
    /// The last known-good password failed, so the correct one may be among those cached as known-bad.
    LastGoodFailed,
    /// An administrator requested a flush.
    Flush,
}
