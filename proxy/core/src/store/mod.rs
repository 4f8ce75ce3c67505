//! The negative cache: it remembers failed binds, and decides whether to answer a bind from memory, to let it wait for
//! an identical attempt (single-flight), or to forward it.
//!
//! Start with [`BindCache`]: [`BindCache::decide`] runs before a bind is forwarded, [`BindCache::settle`] when its
//! outcome is known. [`rules`] says what a directory's answer means. The cache's [`Hasher`] turns names and passwords
//! into hashes, and its [`Shards`] answer plain lookups, such as whether a password is a name's last known-good
//! password.
//!
//! The cache is keyed by the bind name. What is known about an account under all of its names is in [`record`].

mod accepted;
mod accounts;
mod cache;
mod doubts;
mod effect;
mod entries;
mod eviction;
mod explain;
mod extra_tries;
pub(crate) mod fact;
mod fill;
#[cfg(test)]
pub(crate) mod fixture;
mod flight;
pub(crate) mod guess_queue;
mod hasher;
mod intern;
pub(crate) mod key;
mod legacy_hashes;
mod merge;
mod name_hash_cache;
mod name_table;
mod old_passwords;
mod origin;
mod policy;
mod possible_lockouts;
mod proof;
mod provisional_failures;
mod purge;
pub mod record;
mod rejections;
mod replicate;
mod rotation;
pub(crate) mod rules;
mod saved;
mod settle;
mod shard;
mod shards;
mod slab;
mod source;
mod spelling;
pub mod sprays;
mod suspicion;
mod tree;
mod trust;
mod ttl;
mod unknown_changes;
pub mod verdict;
mod without_secrets;

pub(crate) use accepted::USUAL_ANSWER_TIME;
pub use accepted::{AcceptedPassword, PasswordTrace};
pub use cache::{BindCache, CachedFailure, FLUSH_ATTEMPT_LIFETIME, SWEEP_SLOTS_PER_SHARD};
pub(crate) use doubts::Doubt;
pub use effect::{Delivery, NotRecorded, PurgeCause, StoreEffect};
pub use entries::StoredFailure;
pub use explain::{EntryExplanation, Explanation, NameQuery};
pub use extra_tries::Withdrawn;
pub use fact::{Fact, FailureFact, NameFacts, Stamp, Success};
pub use fill::Fill;
pub use flight::{Conclusion, Decision, Lease, Release};
pub use hasher::Hasher;
pub use key::{
    Credential, Digest, HashKey, Keys, LdapVersion, NameKey, NameKeys, NoShortHash, PasswordDigest, PasswordTag,
    PasswordTags, ShortHash,
};
pub use name_hash_cache::NameHashCache;
pub use old_passwords::Rejected;
pub use origin::Origin;
pub use policy::StorePolicy;
pub(crate) use possible_lockouts::PossibleLockout;
pub use provisional_failures::{ProvisionalFailure, ProvisionalFailures};
pub use purge::{FlushScope, Flushed};
pub use replicate::Export;
pub use rules::{VerdictClass, VerdictRules};
pub use saved::{Restorable, Role, Saved, SavedFile};
pub use settle::{Outcome, Settled};
pub use shards::{Shards, Stats};
pub use source::{ApplicationId, Source};
pub use tree::Tree;
pub use ttl::{EventTime, Servers};
pub use unknown_changes::{UnknownChange, UnknownChanges};
pub use verdict::{PolicyError, Verdict};
