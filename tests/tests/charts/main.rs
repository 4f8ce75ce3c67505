//! The Helm charts: what they render with either Helm version, which values they reject, and which permissions they
//! grant.
//!
//! Only `api_server`, `definition_owner` and `openshift` need a cluster; the others need both Helm versions, which
//! `make test-charts` builds. Generated files (snapshots, tables of values) are compared; [`helm::REFRESH`] writes them
//! anew.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod api_server;
mod definition_owner;
mod dependency;
mod empty_keys;
mod generated;
mod helm;
mod monitoring;
mod openshift;
mod readme;
mod refusals;
mod rights;
mod sidecar;
mod snapshots;
mod workload;
