//! Compares this build with each earlier release: what was written for a release keeps working.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod bind_proxies;
mod examples;
mod files;
mod fixtures;
mod hashes;
mod names;
mod narrowing;
mod pinned;
mod routes;
mod schema;
mod schemas;
mod slow;
mod state_file;
mod stateful_set;
