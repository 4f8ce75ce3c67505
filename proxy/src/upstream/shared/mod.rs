//! Connections to a directory that several sessions of one worker use.
//!
//! Sessions that are anonymous, or that proved the same name and password, are [`member`]s of one [`group`], which they
//! find in [`crate::upstream::groups`]. When a group has more members than it may have connections, each gives its connection to the
//! group and gets a [`port`] instead. The port sends requests on a [`mod@line`] of the group, which puts the answers into
//! the session's [`seat`].

pub(super) mod group;
mod line;
pub(crate) mod member;
pub(super) mod port;
pub(super) mod seat;
