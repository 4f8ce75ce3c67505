//! The health of the directory servers, as a pure state machine: it takes observations and the time, and returns a state with
//! its reason. It does no I/O and reads no clock. Checks, pools and sessions report to it through
//! [`super::server::Target`], and ask it where to send a client.
//!
//! It has two levels, because a host name may stand for several machines. Each [`address`] takes the observations, and is
//! in an [`outage`], has a [`sickness`], or is healthy. A sickness shows in the [`comparison`] with other servers, in
//! [`failed_logins`] or in [`unchecked_logins`]. A [`server`] is down when no address can be reached ([`availability`]), and
//! sick when none is healthy.

pub(crate) mod address;
pub(crate) mod advice;
pub(crate) mod availability;
pub(crate) mod comparison;
pub(crate) mod failed_logins;
pub(crate) mod outage;
mod proof;
pub(crate) mod retrial;
pub(crate) mod server;
pub(crate) mod sickness;
mod suffix_use;
pub(crate) mod unchecked_logins;
pub(crate) mod view;
mod withdrawal;
