//! Finds the servers of an upstream in DNS.
//!
//! [`source`] says what to ask for and which records may be used, [`lookup`] asks, [`listing`] keeps the servers from
//! one answer to the next, and [`rank`] orders them. [`super::check::refresh`] turns them into the servers that the
//! proxy connects to.

pub(crate) mod endpoints;
pub(crate) mod listing;
pub(crate) mod lookup;
pub(crate) mod rank;
pub(crate) mod source;
