//! Decides about each bind: answer it from the cache, let it wait for an identical attempt, or forward it.
//!
//! Pure: no tasks, no clock, no randomness. Start with [`Guard`]: [`Guard::decide`] runs before a bind is forwarded,
//! [`Guard::settle`] when its outcome is known. [`rules`] says what a directory's answer means.

pub mod days;
mod effect;
mod entries;
mod eviction;
mod exchange;
mod explain;
pub(crate) mod fact;
mod flight;
mod guard;
mod intern;
mod join;
pub(crate) mod key;
mod life;
pub mod lockouts;
mod memo;
mod memory;
pub(crate) mod offenders;
mod passwords;
pub(crate) mod rules;
mod shard;
mod slab;
mod source;
mod spelling;
mod tree;
mod trust;
pub mod verdict;

pub use effect::{Effect, NotRecorded, PurgeCause};
pub use exchange::Export;
pub use explain::{EntryExplanation, Explanation, NameQuery};
pub use fact::{Fact, FailureFact, NameFacts, Origin, Stamp, Success};
pub use flight::{Conclusion, Decision, Lease, Release};
pub use guard::{FlushScope, Flushed, Guard, Outcome, Policy, Remembered, SWEEP_SLOTS, Settled, Stats};
pub use key::{
    Credential, Digest, HashKey, Keys, LdapVersion, NameKey, NameKeys, NoShortHash, PasswordDigest, ShortHash,
};
pub use life::{Past, Servers};
pub use memo::NameMemo;
pub use offenders::{Device, Failed, Offender, Offenders};
pub use passwords::Passwords;
pub use rules::{Class, VerdictRules};
pub use source::Source;
pub use tree::Tree;
pub use verdict::{PolicyError, Verdict};
