//! Several proxies as one cluster, in network namespaces of their own, in front of one real OpenLDAP. Tests check the
//! failed binds that slapd has counted.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking, in its helpers too")]

mod affinity;
mod autoscaling;
mod bad_input;
mod faults;
mod fixture;
mod forged;
mod introductions;
mod ipv6;
mod killed_holder;
mod laboratory;
mod loops;
mod lossy;
mod mesh_sidecar;
mod one_sided;
mod partition;
mod password_change;
mod rolling;
mod rolling_accounts;
mod rotation;
mod search_cache;
mod secrecy;
mod service_account;
mod sharing;
mod silent_non_members;
mod spraying;
mod state_file;
mod statistics;
mod storm;
mod unreadable;
mod versions;
