//! All directory servers together: load balancing, health checks, failover, and the connection pools.
//!
//! [`targets`] has the servers of one configuration, in the order of [`select`]; [`discover`] finds those that DNS lists,
//! and [`check`] watches them. A session takes an exclusive connection from its worker's [`pool`], or uses a [`shared`]
//! one, as its [`attachment`]. [`routing`] tells the session when to change servers, and reports how its binds end.

pub(crate) mod attachment;
pub(crate) mod check;
pub(crate) mod concurrent_surveys;
pub(crate) mod discover;
pub(crate) mod groups;
pub(crate) mod pdc_emulator;
pub(crate) mod pool;
pub(crate) mod removed_servers;
pub(crate) mod routing;
pub(crate) mod safety;
pub mod select;
pub(crate) mod shared;
pub(crate) mod silence;
pub(crate) mod succession;
pub(crate) mod survey_rounds;
pub(crate) mod targets;
pub(crate) mod unpooled_reads;
