//! The guarantees about accounts, at every directory, tested in seeded and in hand-written stories.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod directory;
mod fixture;
mod free_ipa;
mod grace_logins;
mod help_desk;
mod named;
mod oracle;
mod play;
mod proxies;
mod scripted;
mod seeded;
mod setup;
mod story;
mod tap;
