//! The directory servers: load balancing, health checks, failover and the connection pools.
//!
//! [`targets`] has the servers of one configuration, in the order of [`select`]; [`discover`] finds those that DNS lists.
//! What all workers know about a server is in [`server`]. [`check`] watches it, and [`health`] judges what checks and clients
//! find there. A [`connection`] belongs to one worker, and is checked out from its [`pool`]. A session uses an
//! exclusive or a [`shared`] one as its [`attachment`]. [`routing`] tells it when to change servers, and reports how
//! its binds end. [`service_account`] reads the state of accounts. [`outage_watch`] decides when the listeners close their ports,
//! and publishes that as the [`reachability`].

pub(crate) mod attachment;
pub(crate) mod check;
pub(crate) mod concurrent_surveys;
pub(crate) mod connection;
pub(crate) mod discover;
pub(crate) mod groups;
pub(crate) mod health;
pub(crate) mod outage_watch;
pub(crate) mod pdc_emulator;
pub(crate) mod pool;
pub(crate) mod reachability;
pub(crate) mod removed_servers;
pub(crate) mod routing;
pub(crate) mod safety;
pub mod select;
pub mod server;
pub(crate) mod service_account;
pub(crate) mod shared;
pub(crate) mod silence;
pub(crate) mod succession;
pub(crate) mod survey_rounds;
pub(crate) mod targets;
pub(crate) mod unpooled_reads;
