//! DNS answers as plain values.

use std::time::Duration;

/// The answer to one question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Records<T> {
    Found {
        records: Vec<T>,
        ttl: Duration,
    },
    /// The name server says that there is no such name, or no such record.
    Empty,
    /// No name server answered, or it reported a failure. Holds a sentence for the administrator.
    Failed(String),
}

impl<T> Records<T> {
    /// Returns `Found`, or `Empty` if there is no record.
    pub fn of(records: Vec<T>, ttl: Duration) -> Self {
        if records.is_empty() { Self::Empty } else { Self::Found { records, ttl } }
    }
}

/// An SRV record (RFC 2782).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    /// In lower case, without the final dot.
    pub host: String,
    pub port: u16,
    pub priority: u16,
    pub weight: u16,
}
