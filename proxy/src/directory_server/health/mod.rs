//! The health of the directory servers, as a pure state machine: it takes observations and the time, and returns a
//! state with its reason. It does no I/O and reads no clock. Checks, pools and sessions report to it through
//! [`super::endpoint::Target`], and ask it where to send a client.
//!
//! A server is in one of three states:
//! - *healthy*: it gets clients.
//! - *down*: connections or health checks fail.
//! - *degraded*: it answers, but cannot log people in. A replica that was rebuilt and is still empty is the usual case.
//!   It rejects every correct password with 49, so it is tried last, even after the servers that are down.
//!
//! The rules give two guarantees that conflict. While one server is healthy, every client is served again within 30 s.
//! And failover must not make a request fail that would succeed without the proxy. Taking a working primary out of use
//! breaks the second one, because its standby is often read-only and refuses every write. That is why most rules here
//! ask for confirmation, or for a comparison with another server.
//!
//! There are two levels, because a host name may stand for several machines. Each [`address`] takes the observations,
//! and is in an [`outage`], is degraded ([`degradation`]), or is healthy. Degradation shows in the [`comparison`] with
//! other servers, or in [`failed_logins`]. A [`server`] is down when no address can be reached ([`availability`]), and
//! degraded when none is healthy.

pub(crate) mod address;
pub(crate) mod advice;
pub(crate) mod availability;
pub(crate) mod canary_login;
pub(crate) mod comparison;
pub(crate) mod degradation;
pub(crate) mod failed_logins;
pub(crate) mod last_checks;
pub(crate) mod outage;
mod proof;
pub(crate) mod server;
mod suffix_use;
pub(crate) mod view;
mod withdrawal;
