//! Everything that bindproxy decides. Time, randomness and bytes come in as arguments, so the simulations run this very
//! code.
//!
//! Start with [`store`], which remembers failed binds, and [`decision`], which judges a bind by its [`account`].

pub mod account;
pub mod cluster;
pub mod decision;
pub mod search_cache;
pub mod stats;
pub mod store;
pub mod time;
