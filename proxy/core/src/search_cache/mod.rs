//! Caches the answers to searches, separately for each client identity.
//!
//! One rule keeps the cache correct: **an answer is valid only if its request began after every change (a write or a
//! flush) that affects it.** So a write between request and answer, a late answer and a late copy from another member
//! are all harmless.
//!
//! [`rule`] and [`rule_set`] turn a search into a cache query and a write into a change ([`update`]), [`recording`]
//! decides whether an answer may be kept, and [`store`] holds answers ([`segmented_lru`]) while no change covers them
//! ([`invalidations`]).

pub mod invalidations;
pub mod recording;
pub mod rule;
pub mod rule_set;
mod segmented_lru;
pub mod store;
pub mod update;
