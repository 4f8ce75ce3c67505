//! The cluster logic: members gossip what they learn, and forward the same incorrect password to the directory only
//! once.
//!
//! [`node`] makes all decisions: events in, effects out ([`event`]). [`message`] defines what members send and [`wire`]
//! encodes it, [`members`] tracks the other members, and [`coordinators`] assigns each name to one of them.

pub mod coordinators;
pub mod event;
pub mod members;
pub mod message;
pub mod node;
pub mod waiter;
pub mod wire;
