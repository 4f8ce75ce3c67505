//! While one server is healthy, every client is served again within 30 s, however the others fail. Failover never fails
//! a request that would succeed without the proxy.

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
mod rebuilding;
mod reopening;
mod reports;
mod restarts;
mod seeded;
mod server;
mod site;
mod suffixes;
mod table;
mod when_down;
