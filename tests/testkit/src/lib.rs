//! Helpers for the tests of every crate.
//!
//! The LDAP codec is the only crate of this project that this crate depends on, so the proxy's own tests can use these
//! helpers too.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::missing_panics_doc,
    reason = "a helper fails the test by panicking with a message"
)]

pub mod ber;
pub mod certificates;
pub mod cluster;
pub mod environment;
pub mod forwarder;
pub mod ldap;
pub mod open_files;
pub mod ports;
pub mod probes;
pub mod reaper;
pub mod request;
pub mod saved;
pub mod scrape;
pub mod scratch;
pub mod socket;
pub mod wait;
