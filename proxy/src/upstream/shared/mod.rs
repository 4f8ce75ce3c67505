//! Connections to a directory that several sessions of one worker use.
//!
//! Sessions that are anonymous, or that proved the same name and password, are [`member`]s of one [`group`], which they
//! find in [`groups`]. When a group has more members than it may have connections, each gives its connection to the
//! group and gets a [`port`] instead. The port sends requests on a [`line`] of the group, which puts the answers into
//! the session's [`seat`].

pub(crate) mod group;
pub(crate) mod groups;
pub(crate) mod line;
pub(crate) mod member;
pub(crate) mod port;
pub(crate) mod seat;
