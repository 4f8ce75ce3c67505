//! The rules of the negative cache, through its public API.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking, in its helpers too")]

mod bounds;
mod extra_tries;
mod leases;
mod legacy_hashes;
mod merging;
mod model;
mod names;
mod peers;
mod purges;
mod refreshes;
mod rotation;
mod suspicion;
mod threads;
mod ttls;
mod versions;
mod without_secrets;
mod world;
