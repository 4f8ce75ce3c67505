//! One directory server: what all workers know about it, and the connections to it.
//!
//! An [`endpoint`] has the server's address and state, and [`health`] judges what checks and clients find there. A
//! [`connection`] belongs to one worker. [`affinity`] assigns bind names to servers, and [`reachability`] says whether
//! any server can be reached.

pub mod affinity;
pub(crate) mod connection;
pub mod endpoint;
pub(crate) mod health;
pub(crate) mod reachability;
