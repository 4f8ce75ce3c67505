//! Relays with servers of other protocols behind them: small ones that can be switched off, postfix and sshd.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod balancer;
mod drain;
mod failover;
mod fixture;
mod mail;
mod reload;
mod ssh;
mod status;
mod stream;
