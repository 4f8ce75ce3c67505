//! Coordinates attempts with the service account's password, which all members of a cluster share.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// Receives the upstream that refused the password, and its result.
pub type Report = Box<dyn FnOnce(Arc<str>, u32) + Send>;
pub type Asked<'a> = Pin<Box<dyn Future<Output = Result<Report, Refused>> + Send + 'a>>;

pub trait Coordinator: Send + Sync {
    /// Waits up to `limit` until no other member is trying the same service account password. `attempt` is the
    /// password, or is derived from it.
    fn ask<'a>(&'a self, name: &'a str, attempt: &'a [u8], limit: Duration) -> Asked<'a>;

    /// Returns how long ago an administrator has last flushed this name, at any member.
    fn time_since_flush(&self, name: &str) -> Option<Duration>;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// A directory refused this attempt before, with this result.
    Before(u32),
    /// Other members took too long to finish their attempts.
    Busy,
}
