//! Reports what is known about one name. The report never contains anything from which a password can be tested.

use std::time::Duration;

use super::fact::Stamp;
use super::key::{Digest, NameKey};
use crate::account::PasswordVersion;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameQuery<'a> {
    /// The name as a client sends it.
    Name(&'a [u8]),
    /// The hashed keys of a name. A peer sends these instead of the name itself.
    Keys(&'a [NameKey]),
    /// The short hash that logs show instead of the name.
    Short(u32),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    pub name: NameKey,
    /// Failed binds, including expired ones that are still kept.
    pub entries: Vec<EntryExplanation>,
    /// Time since the last known-good password succeeded. `None` if none is known, or if it has failed since.
    pub last_good: Option<Duration>,
    /// Attempts that a directory has not answered yet.
    pub in_flight: usize,
}

impl Explanation {
    pub(super) fn is_empty(&self) -> bool {
        let Self { name: _, entries, last_good, in_flight } = self;
        entries.is_empty() && last_good.is_none() && *in_flight == 0
    }

    /// Adds the entries that are stored under another key of the same name. A failure that is stored under both keys
    /// counts once.
    pub(super) fn merged(mut self, older: Self) -> Self {
        let Self { name: _, entries, last_good, in_flight } = older;
        let known = self.entries.len();
        for entry in entries {
            match self.entries[..known].iter_mut().find(|original| original.stamp == entry.stamp) {
                Some(original) => original.add_hits_of(&entry),
                None => self.entries.push(entry),
            }
        }
        self.last_good = self.last_good.into_iter().chain(last_good).min();
        self.in_flight += in_flight;
        self
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryExplanation {
    pub name: NameKey,
    /// Identifies the password, so that reports of several peers about one failure can be merged. Never shown to users.
    pub digest: Digest,
    /// Identifies the attempt that failed.
    pub stamp: Stamp,
    /// Time since the failure was recorded, to within 256 ms.
    pub age: Duration,
    /// Remaining TTL; zero if the entry has expired.
    pub remaining: Duration,
    /// The state of the account under which the password failed, if that was read.
    pub password_version: Option<PasswordVersion>,
    /// The TTL escalation level, which counts this password's failures in a row. See [`super::FailureFact::level`].
    pub level: u8,
    /// Binds answered from this entry.
    pub hits: u32,
    /// Time since the last hit, to within 256 ms.
    pub last_hit: Option<Duration>,
    /// LDAP result code of the stored answer.
    pub code: u32,
    /// Diagnostic message of the stored answer, with invalid UTF-8 replaced.
    pub diagnostic: String,
}

impl EntryExplanation {
    fn add_hits_of(&mut self, copy: &Self) {
        self.hits = self.hits.saturating_add(copy.hits);
        self.last_hit = self.last_hit.into_iter().chain(copy.last_hit).min();
    }
}
