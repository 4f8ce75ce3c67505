//! Event loops, sockets, byte streams and name resolution.

pub mod descriptors;
pub mod event_loop;
pub(crate) mod linux_options;
pub mod outbox;
pub mod proxy_protocol;
pub(crate) mod records;
pub mod resolve;
#[cfg(test)]
pub(crate) mod simulated;
pub mod stream;
pub mod tunnel;
