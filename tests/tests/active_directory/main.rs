//! bindproxy in front of a directory that behaves like Active Directory where Samba does not.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod differential;
mod fast_bind;
