//! Real OpenDJ, ApacheDS and GLAuth behind a proxy, each compared with a direct connection.
//!
//! The servers are not Debian packages, so the tests are ignored. `make directories` installs them and runs the tests.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod apacheds;
mod directory;
mod glauth;
mod logins;
mod opendj;
mod stories;
