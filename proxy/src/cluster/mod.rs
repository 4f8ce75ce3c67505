//! The cluster: members share what they learn, and ask the directory only once about the same wrong password.
//!
//! [`node`] makes all decisions and is pure: events in, effects out ([`event`]). [`message`] defines what members send
//! and [`wire`] encodes it, [`members`] tracks the other members, and [`owners`] assigns each name to one of them.
//!
//! A thread of its own ([`start`]) runs the event loop and the sockets around the node (`mesh`). The rest of the process
//! uses [`handle`] and shares the cluster's time ([`clock`]).

pub mod clock;
pub mod event;
pub mod handle;
pub mod members;
pub(crate) mod mesh;
pub mod message;
pub mod node;
pub mod owners;
pub mod peers;
mod pending_updates;
mod report;
pub mod start;
pub mod waiter;
pub mod wire;
