//! Connections to a directory that several sessions of one worker use.
//!
//! Sessions that are anonymous, or that proved the same name and password, have a [`membership`] of one [`group`],
//! which they find in [`crate::upstream::groups`]. A member that shares gives its connection to the group and gets a
//! [`channel`] instead. The channel sends requests on a [`connection`] of the group, which puts the answers into the
//! channel's [`queue`]. [`pool_pressure`] asks members to share when connections are scarce.

pub(super) mod channel;
mod connection;
pub(super) mod group;
pub(crate) mod membership;
mod pace;
pub(super) mod pool_pressure;
pub(crate) mod queue;
