//! Permission to try a password of the reading account for the first time.

use std::pin::Pin;
use std::sync::Arc;

/// Receives the upstream that answered and its result.
pub type Report = Box<dyn FnOnce(Arc<str>, u32) + Send>;
pub type Asked<'a> = Pin<Box<dyn Future<Output = Result<Report, Refused>> + Send + 'a>>;

pub trait FirstLogin: Send + Sync {
    /// Waits until this process may try the password.
    fn ask<'a>(&'a self, name: &'a str, password: &'a [u8]) -> Asked<'a>;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// A directory refused this password before, with this result.
    Before(u32),
    /// Others took too long.
    Busy,
}
