//! Gives the store of [`bindproxy_core::search_cache`] a lock, a clock and metrics ([`cache`]).
//!
//! A session holds a [`Fetch`] for each search and a [`Write`] for each write that the directory has not answered;
//! dropping either is always safe.

mod cache;
mod fetch;
mod write;

pub use cache::{SearchCache, Surroundings};
pub use fetch::{Coalescing, Fetch, Lookup, Wanted};
pub use write::Write;

#[cfg(test)]
mod tests;
