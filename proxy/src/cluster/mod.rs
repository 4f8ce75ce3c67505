//! The cluster: members share what they learn, and ask the directory only once about the same wrong password.
//!
//! [`node`] makes all decisions and is pure: events in, effects out ([`event`]). [`message`] defines what members send
//! and [`wire`] encodes it, [`members`] tracks the other members, and [`owners`] assigns each name to one of them.
//!
//! A thread of its own ([`start`], [`mesh`]) runs the event loop around the node and performs its effects (`perform`).
//! It finds members ([`discovery`], [`dial_plan`]), accepts them (`accept`, [`admission`]), greets them (`greeting`,
//! [`hello`]) and serves their connections (`serve`, `link`, `outbox`). The rest of the process uses [`handle`] and
//! shares the cluster's time ([`clock`]).

mod accept;
pub(crate) mod admission;
pub mod clock;
pub(crate) mod dial_plan;
pub(crate) mod discovery;
pub mod event;
mod greeting;
pub mod handle;
pub(crate) mod hello;
mod incompatible;
mod link;
pub mod members;
pub(crate) mod mesh;
pub mod message;
pub mod node;
mod outbox;
pub mod owners;
pub mod peers;
mod perform;
mod report;
mod serve;
pub mod start;
mod untold_searches;
pub mod waiter;
pub mod wire;
