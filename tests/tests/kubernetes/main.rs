//! Tests that need an API server or a whole cluster, taken from `KUBECONFIG`. README.md says how to write one.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod account_state;
mod alerts;
mod all_upstreams_down;
mod bad_change;
mod bad_configuration;
mod bad_image;
mod bad_rollout;
mod clear_text;
mod crd_rules;
mod deletion;
mod discovery;
mod drained_node;
mod dying_pods;
mod examples;
mod first_contact;
mod foreign_owner;
mod from_outside;
mod graceful_delete;
mod hot_reload;
mod isolated_pods;
mod killed_mid_bind;
mod local_images;
mod manual_changes;
mod namespace;
mod no_churn;
mod one_upstream_down;
mod others_kinds;
mod partition;
mod pinned_release;
mod plugin;
mod pod_commands;
mod promise;
mod proxy_protocol;
mod quick_start;
mod relay;
mod rolling_update;
mod rotation;
mod scale;
mod scale_to_zero;
mod secrecy;
mod server_certificate;
mod sidecar;
mod without_others;
