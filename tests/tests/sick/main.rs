//! While one server is well, every client is served again within 30 s, however the others fail. And failover makes no
//! request fail that succeeds directly.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod addresses;
mod binds;
mod certificate;
mod clients;
mod context_csn;
mod empty;
mod fail_back;
mod failed_logins;
mod haproxy;
mod harmless;
mod interrupted_checks;
mod leaving;
mod old_passwords;
mod ordinary;
mod outage;
mod password_change;
mod pauses;
mod programs;
mod promotion;
mod reopening;
mod reports;
mod restarts;
mod seeded;
mod server;
mod site;
mod suffixes;
mod table;
mod when_down;
