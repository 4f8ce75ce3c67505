//! The directory servers: choosing one, connecting, and lending connections to sessions.
//!
//! [`targets`] orders the upstreams. [`pool`] lends a connection or opens one ([`connect`]), within the limits of
//! [`permits`] and [`holds`]. [`checker`] watches their [`health`]. A [`connection`] belongs to one worker; the state
//! that workers share about an upstream is in [`target`]. A session uses a connection of its [`own`] or a [`shared`] one
//! as an [`attachment`]. [`reader`] reads the state of accounts. An upstream has one server, or the [`endpoints`] that
//! [`discover`] finds in DNS.

pub(crate) mod access;
pub mod affinity;
pub(crate) mod attachment;
pub(crate) mod bound_as;
pub(crate) mod check;
pub(crate) mod checker;
pub(crate) mod connect;
pub(crate) mod connection;
pub(crate) mod diagnosis;
pub(crate) mod discover;
pub(crate) mod endpoints;
pub(crate) mod fault;
pub(crate) mod first_login;
pub(crate) mod groups;
pub(crate) mod health;
pub(crate) mod holds;
pub(crate) mod idle_limit;
pub(crate) mod inquiry;
pub mod mark;
pub(crate) mod own;
pub(crate) mod own_identity;
pub(crate) mod permits;
pub(crate) mod pool;
pub(crate) mod questions;
pub(crate) mod reader;
pub(crate) mod refresh;
pub(crate) mod select;
pub(crate) mod shared;
pub(crate) mod target;
pub(crate) mod targets;
