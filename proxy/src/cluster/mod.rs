//! Runs this member's [`Node`](bindproxy_core::cluster::node::Node), which gossips failed binds, repairs losses by
//! anti-entropy, and grants leases (permissions to forward a bind).
//!
//! A dedicated thread ([`start`]) has the event loop and the sockets around the node (`mesh`). The rest of the process
//! uses [`handle`] and shares the cluster's time ([`clock`]).

pub mod clock;
pub mod handle;
pub(crate) mod mesh;
pub mod overview;
pub mod peers;
mod pending_updates;
mod report;
pub mod roster;
#[cfg(test)]
pub(crate) mod simulated;
pub mod start;
pub mod waiter;
