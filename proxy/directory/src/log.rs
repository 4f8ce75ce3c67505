//! Records the binds and requests that the directory received, without passwords.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;

use crate::entry::fold_name;
use bindproxy_codec::code;

/// Identifies the password of a bind without revealing it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub enum PasswordKind {
    Empty,
    /// The current password of the account.
    Right,
    /// An earlier password of the account; 0 is the oldest.
    Former(usize),
    /// Another password, as a keyed hash. It only tells passwords apart within this process.
    Other(u64),
    /// The bind used SASL or could not be read.
    NotSimple,
}

impl fmt::Debug for PasswordKind {
    /// Never prints the hash.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Empty => f.write_str("Empty"),
            Self::Right => f.write_str("Right"),
            Self::Former(index) => write!(f, "Former({index})"),
            Self::Other(_) => f.write_str("Other"),
            Self::NotSimple => f.write_str("NotSimple"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BindRecord {
    pub at: Duration,
    /// Number of the connection, counted from 1 over all listeners.
    pub connection: u64,
    /// The name as sent.
    pub name: String,
    pub password: PasswordKind,
    /// The request had the password policy control.
    pub asked_password_policy: bool,
    /// The result code, or `None` if a scripted misbehavior did not let the directory process the bind.
    pub code: Option<u32>,
}

/// Number of binds kept. The counters include older ones.
const MAX_RECORDS: usize = 65_536;

#[derive(Debug, Default)]
pub struct Log {
    records: VecDeque<BindRecord>,
    names: BTreeMap<String, Counts>,
    total: u64,
    connections: u64,
    requests: BTreeMap<u8, u64>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    binds: u64,
    failures: u64,
}

impl Log {
    pub(crate) fn count_connection(&mut self) -> u64 {
        self.connections += 1;
        self.connections
    }

    pub(crate) fn count_request(&mut self, operation: u8) {
        *self.requests.entry(operation).or_default() += 1;
    }

    pub(crate) fn record_bind(&mut self, record: BindRecord) {
        self.total += 1;
        let counts = self.names.entry(fold_name(&record.name)).or_default();
        counts.binds += 1;
        counts.failures +=
            u64::from(record.code.is_some_and(|code| !matches!(code, code::SUCCESS | code::SASL_BIND_IN_PROGRESS)));
        if self.records.len() == MAX_RECORDS {
            self.records.pop_front();
        }
        self.records.push_back(record);
    }

    /// Returns the last 65,536 binds, oldest first.
    pub fn records(&self) -> Vec<BindRecord> {
        self.records.iter().cloned().collect()
    }

    /// Returns the number of binds with this name, in any spelling.
    pub fn binds(&self, name: &str) -> u64 {
        self.names.get(&fold_name(name)).map_or(0, |counts| counts.binds)
    }

    /// Returns the number of failed binds with this name, including those during a lock.
    pub fn failures(&self, name: &str) -> u64 {
        self.names.get(&fold_name(name)).map_or(0, |counts| counts.failures)
    }

    /// Returns the number of all binds, including anonymous ones.
    pub fn total_binds(&self) -> u64 {
        self.total
    }

    /// Returns the number of accepted connections.
    pub fn connections(&self) -> u64 {
        self.connections
    }

    /// Returns the number of requests with this operation tag ([`bindproxy_codec::op`]).
    pub fn requests(&self, operation: u8) -> u64 {
        self.requests.get(&operation).copied().unwrap_or_default()
    }
}
