//! Tests that take away something that all other tests need: the operator, the API server, or a node. Tests run in the
//! order of their paths, so these come last, and no other test waits for them.

mod alerts_node;
mod alerts_operator;
mod api_server_down;
mod cached_dns;
mod chart_kinds;
mod deletion;
pub(crate) mod going_live;
mod helm_release;
mod interrupted_certificates;
mod old_manifests;
mod operator_away;
mod operator_footprint;
mod published;
mod readme;
mod released_values;
pub(crate) mod sidecars;
mod spread;
mod undecodable;
mod watch_namespaces;
mod withheld_rights;
