//! bindproxy in front of a directory that imitates Active Directory behavior that Samba lacks.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod differential;
mod fast_bind;
