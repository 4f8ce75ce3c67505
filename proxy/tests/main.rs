//! The library and the command line, from the user's point of view.
//!
//! All tests share one process. A test that needs its own resource limit, signal, environment variable or log starts
//! the program as a separate process.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking, in its helpers too")]

mod admin;
mod cluster;
mod cluster_wire;
mod codec_against_rasn;
mod configuration;
mod corpus;
mod demo;
mod documentation;
mod handshake_turns;
mod peer_tls;
mod pod;
mod release;
mod structure;
