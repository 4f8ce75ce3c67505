//! Tests of the operator that need no API server.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod conditions;
mod crd;
mod platforms;
mod probes;
mod readme;
mod rendering;
mod replacement;
mod saved_patches;
mod sidecars;
