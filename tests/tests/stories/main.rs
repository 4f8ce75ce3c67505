//! The guarantees about accounts, tested with every directory in random (seeded) and hand-written scenarios.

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
