//! A real slapd with 100,000 accounts behind three members: what the help desk is told there, and what resources the
//! members use.
//!
//! The tests take minutes and measure an optimised proxy, so they are ignored. `make large-site` runs them.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod audit;
mod clients;
mod costs;
mod directory;
mod flood;
mod help_desk;
mod options;
mod phones;
mod pods;
mod sidecars;
mod site;
mod story;
