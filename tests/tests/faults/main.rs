//! What happens when the directory, the network or a client misbehaves. The directory is a scripted one, and the tests
//! check its log of received binds.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod abandoned;
mod admin_port;
mod affinity;
mod clients_that_stay;
mod closed_port;
mod descriptors;
mod drain;
mod fixture;
mod hostile_clients;
mod idle_connections;
mod kubeconfig;
mod limits;
mod locked_accounts;
mod malformed_answers;
mod message_ids;
mod modes;
mod orphans;
mod other_directories;
mod outage;
mod own_identity;
mod proxy_protocol;
mod queue;
mod refusals;
mod refused_probes;
mod reload;
mod require_tls;
mod resumption;
mod search_cache;
mod security_layer;
mod silent_binds;
mod single_flight;
mod slow;
mod slow_accounts;
mod slow_answers;
mod start_tls;
mod time_to_live;
mod unauthenticated;
mod unusable_answers;
mod verdicts;
mod written_binds;
