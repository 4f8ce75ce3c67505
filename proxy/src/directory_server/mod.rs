//! One directory server: what all workers know about it, and the connections to it.
//!
//! An [`endpoint`] has the server's address and state, and the [`planner`] publishes what follows from it. A
//! [`connection`] belongs to one worker. [`affinity`] assigns bind names to servers, and [`reachability`] says whether
//! any server can be reached.

pub mod affinity;
pub(crate) mod connection;
pub mod endpoint;
pub(crate) mod planner;
pub(crate) mod reachability;
