//! Remembers the answers to searches, for the identity that asked.
//!
//! One rule keeps it right: **an answer counts only if its request began after every change that covers it.** So a write
//! between question and answer, a late answer and a late copy from another member are all harmless.
//!
//! The pure part: [`rule`] and [`rule_set`] turn a search into a question and a write into a change ([`update`]),
//! [`recording`] decides whether an answer may be kept, and [`store`] holds answers ([`segmented_lru`]) while no
//! change covers them ([`invalidations`]). [`cache`] adds the lock, the clock and the metrics. A session holds a
//! [`Fetch`] for each search and a [`Write`] for each write that the directory has not answered; dropping either is
//! always safe.

mod cache;
mod fetch;
mod invalidations;
mod recording;
mod rule;
mod rule_set;
mod segmented_lru;
mod store;
pub mod update;
mod write;

pub use cache::{SearchCache, Surroundings};
pub use fetch::{Fetch, Lookup, Patience, Wanted};
pub use invalidations::DOUBT;
pub use rule::{Identity, Mismatch, Rule};
pub use rule_set::{MAX_REQUEST_BYTES, RuleSet, depends_on_everything, may_be_kept};
pub use store::LONGEST_WAIT;
pub use write::Write;

#[cfg(test)]
mod tests;
