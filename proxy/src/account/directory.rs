//! The facts about a directory that are needed to read its accounts.

use std::time::Duration;

use super::expiry::ExpiryPolicy;
use super::kind::Kind;
use super::lockout::{Lockout, LockoutPolicy};
use super::state::Unreadable;
use super::time::DirectoryTime;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Directory {
    pub kind: Kind,
    /// The entries below which password policies and names that are no DN are searched.
    pub base_dns: Vec<String>,
    /// The domain of an Active Directory.
    pub domain: Domain,
    /// `None` if the policy is neither configured nor readable.
    pub lockout: Option<Lockout>,
    /// The password policies of OpenLDAP whose ages can be read. The other directories work out expiry themselves.
    pub expiry: Vec<ExpiryPolicy>,
    /// The reason if the reading account may not read the state of accounts. OpenLDAP shows no change both without the
    /// right to read it and for a password that was never changed, so another entry has to show one first.
    pub readable: Result<(), Unreadable>,
    /// True if the time of a password's change is known. 389 DS may tell only that of the entry.
    pub tracks_passwords: bool,
    /// The lead of the directory's clock over this host's, in microseconds.
    pub clock_ahead: i64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Domain {
    /// As in `corp.example`.
    pub dns: String,
    /// As in `CORP`; empty until it was read.
    pub netbios: String,
}

impl Domain {
    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        [&self.netbios, &self.dns].into_iter().filter(|name| !name.is_empty())
    }
}

impl Directory {
    /// Converts the time of this host to that of the directory.
    #[must_use]
    pub fn time(&self, since_1970: Duration) -> DirectoryTime {
        DirectoryTime(DirectoryTime::of_unix(since_1970).0.saturating_add(self.clock_ahead))
    }

    #[must_use]
    pub fn policy(&self) -> Option<LockoutPolicy> {
        self.lockout.and_then(Lockout::policy)
    }
}
