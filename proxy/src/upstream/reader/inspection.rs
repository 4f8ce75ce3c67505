//! The searches of a survey, after the directory was recognised.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::{DirectoryTime, Kind, policy_discovery, read};
use bindproxy_status::UnprotectedReason;

use super::inquiry::{Account, Inquiry};
use super::to_recheck::Finding;
use super::{MIN_TIME_LIMIT_SECONDS, ReadError};
use crate::codec::name::FoldedName;
use crate::codec::search::{Entry, Search};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Depth {
    /// Enough to read accounts, for a client that waits.
    Brief,
    /// Also looks for what is hidden.
    Full,
}

/// The most accounts of a sample for which it is worked out what is hidden.
const MAX_EXAMINED_ACCOUNTS: usize = 2;
/// A search that may look at every entry gets about a second, and is left out if less than this is left.
const TIME_FOR_A_SCAN: Duration = Duration::from_secs(2);

impl Inquiry<'_> {
    pub(super) async fn inspect(&mut self, root: &Entry, depth: Depth) -> Result<(), ReadError> {
        for (question, search) in policy_discovery::questions(&self.directory, root) {
            let entries = self.entries(search).await?;
            let answered_at = DirectoryTime::of_unix(self.reader.clock.since_1970());
            policy_discovery::learn(Arc::make_mut(&mut self.directory), question, &entries, answered_at);
        }
        self.read_policies(root).await?;
        let sample = if depth == Depth::Full { policy_discovery::SAMPLE } else { 3 };
        for search in policy_discovery::samples(&self.directory, sample) {
            self.read_sample(search).await?;
        }
        self.recheck_accounts().await?;
        if depth == Depth::Full {
            self.follow_references().await?;
        }
        policy_discovery::update_strictest_policy(Arc::make_mut(&mut self.directory));
        Ok(())
    }

    async fn read_policies(&mut self, root: &Entry) -> Result<(), ReadError> {
        for search in policy_discovery::policies(&self.directory, root) {
            for entry in self.entries(search).await? {
                if !self.directory.policies.has(&entry.dn) {
                    self.add_policy(&entry.dn, Some(&entry)).await?;
                }
            }
        }
        for search in policy_discovery::grace_limits(&self.directory, root) {
            self.fetch_grace_limits(search).await?;
        }
        let mut told = Vec::new();
        if let Some(search) = policy_discovery::default_policy_search(&self.directory) {
            told = values(&self.entries(search).await?);
            self.fetch_policies(&told).await?;
        }
        policy_discovery::resolve_default_policy(Arc::make_mut(&mut self.directory), &told);
        Ok(())
    }

    async fn fetch_policies(&mut self, dns: &[String]) -> Result<(), ReadError> {
        for dn in dns {
            if !self.directory.policies.has(dn) {
                self.fetch_policy(dn).await?;
            }
        }
        Ok(())
    }

    async fn follow_references(&mut self) -> Result<(), ReadError> {
        let seconds = match self.directory.kind {
            Kind::ActiveDirectory => MIN_TIME_LIMIT_SECONDS,
            Kind::OpenLdap | Kind::DirectoryServer389 | Kind::FreeIpa | Kind::OpenDj => 1,
        };
        for search in policy_discovery::references(&self.directory) {
            if self.reader.left(self.deadline) < TIME_FOR_A_SCAN {
                break;
            }
            let entries = self.reader.search_for(self.connection, search, seconds, self.deadline).await?.entries;
            if entries.iter().any(|entry| read::missing_essential(entry, self.directory.kind).is_some()) {
                Arc::make_mut(&mut self.directory).gaps.insert(UnprotectedReason::Unreadable);
            }
            let mut dns = values(&entries);
            dns.retain(|dn| !read::is_default_policy(dn, self.directory.kind));
            self.fetch_policies(&dns).await?;
            if !dns.iter().all(|dn| self.directory.policies.covers(dn)) {
                Arc::make_mut(&mut self.directory).gaps.insert(UnprotectedReason::HiddenPolicy);
            }
        }
        Ok(())
    }

    async fn read_sample(&mut self, search: Search) -> Result<(), ReadError> {
        let now = self.reader.time_of(&self.connection.target.name, &self.directory);
        let mut sample = self.entries(search.clone()).await?;
        // Many directories let an account read everything of its own entry.
        let own = FoldedName::new(self.reader.name().as_bytes());
        sample.retain(|it| !read::is_policy(it) && FoldedName::new(it.dn.as_bytes()).as_bytes() != own.as_bytes());
        sample.iter().for_each(|entry| self.note_shown(entry));
        let in_sight = match read::fully_visible(&search.filter, &self.directory).filter(|_| !sample.is_empty()) {
            Some(filter) => self.entries(Search { filter, ..search }).await?,
            None => sample.clone(),
        };
        let (plain, doubtful): (Vec<_>, Vec<_>) =
            sample.into_iter().partition(|entry| in_sight.iter().any(|other| other.dn == entry.dn));
        let mut accounts: Vec<_> = plain.into_iter().map(|entry| Account { entry, hidden: Vec::new() }).collect();
        for entry in doubtful.into_iter().take(MAX_EXAMINED_ACCOUNTS) {
            accounts.push(self.examine(entry).await?);
        }
        for account in accounts {
            self.judge(&account, now).await?;
        }
        Ok(())
    }

    async fn recheck_accounts(&mut self) -> Result<(), ReadError> {
        let (server, to_recheck) = (self.connection.target.name.clone(), &self.reader.to_recheck);
        for (finding, dn) in to_recheck.of(&server) {
            let now = self.reader.time_of(&self.connection.target.name, &self.directory);
            let holds = match self.find(dn.as_bytes()).await {
                Ok(account) => {
                    let gap = self.judge(&account, now).await?;
                    finding == Finding::StricterPolicy || gap.map(Finding::Gap) == Some(finding)
                }
                Err(error) if error.is_temporary() => return Err(error),
                Err(_) => false,
            };
            if !holds {
                to_recheck.dismiss(&server, finding, &dn);
            }
        }
        Ok(())
    }

    /// Notes what can be read of an account, and returns what cannot.
    async fn judge(&mut self, account: &Account, now: DirectoryTime) -> Result<Option<UnprotectedReason>, ReadError> {
        let (readable, gap) = match self.reading(account, now).await {
            Ok(reading) => (Ok(()), reading.gap),
            Err(ReadError::NoRights { cause, advice: _ }) => (Err(cause), Some(UnprotectedReason::Unreadable)),
            Err(ReadError::NotFound) => return Ok(None),
            Err(error) => return Err(error),
        };
        let directory = Arc::make_mut(&mut self.directory);
        directory.readable = directory.readable.or(readable);
        directory.gaps.extend(gap);
        directory.hides_policy_references |= account.hidden.contains(&read::reference(directory.kind));
        Ok(gap)
    }
}

/// Returns the values of all attributes.
fn values(entries: &[Entry]) -> Vec<String> {
    let values = entries.iter().flat_map(|entry| &entry.attributes).flat_map(|(_, values)| values);
    values.map(|value| String::from_utf8_lossy(value).into_owned()).collect()
}
