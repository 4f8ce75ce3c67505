//! The searches of policy discovery (a survey), once the kind of directory is known.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::{
    AccountStatus, DirectoryTime, Kind, Unreadable, default_policy, local_policies, own_expiry, policy_discovery, read,
    suffixes,
};
use bindproxy_status::UnprotectedReason;

use super::inquiry::{Account, Inquiry};
use super::search::SIZE_LIMIT_EXCEEDED;
use super::to_recheck::Finding;
use super::{Answer, MIN_TIME_LIMIT_SECONDS, ReadError, SearchLimit};
use crate::codec::dn::Dn;
use crate::codec::name::FoldedName;
use crate::codec::search::{Entry, Search};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Depth {
    /// Discovers only enough to read accounts, because a client is waiting.
    Brief,
    /// Discovers enough to read accounts, and also looks for entries and attributes that are hidden from the service
    /// account.
    Full,
}

/// The maximum number of sampled accounts that are examined for hidden attributes.
const MAX_EXAMINED_ACCOUNTS: usize = 2;
/// A search that may scan every entry gets about a second, and is skipped if less than this time remains.
const TIME_FOR_A_SCAN: Duration = Duration::from_secs(2);

impl Inquiry<'_> {
    pub(super) async fn inspect(&mut self, root: &Entry, depth: Depth) -> Result<(), ReadError> {
        for (question, search) in policy_discovery::questions(&self.directory, root) {
            let entries = self.entries(search).await?;
            let answered_at = DirectoryTime::of_unix(self.service_account.clock.since_1970());
            policy_discovery::learn(Arc::make_mut(&mut self.directory), question, &entries, answered_at);
        }
        if self.service_account.shows_counter_elsewhere(&self.connection.target.name, &self.directory) {
            Arc::make_mut(&mut self.directory).domain.is_counter_shown_elsewhere = true;
        }
        self.read_policies(root).await?;
        let sample = if depth == Depth::Full { policy_discovery::SAMPLE } else { 3 };
        let mut without_accounts = Vec::new();
        for search in policy_discovery::samples(&self.directory, sample) {
            let base = search.base.clone();
            if !self.read_sample(search).await? {
                without_accounts.push(base);
            }
        }
        self.recheck_accounts().await?;
        if depth == Depth::Full {
            self.judge_bases(without_accounts).await?;
            self.read_own_expiry().await?;
            let named = self.follow_references().await?;
            default_policy::report_if_hidden(Arc::make_mut(&mut self.directory), &named);
            self.find_masked_policies().await?;
        }
        self.apply_early_lockouts().await?;
        if depth == Depth::Full {
            self.search_invisible_names().await;
        }
        policy_discovery::update_strictest_policy(Arc::make_mut(&mut self.directory));
        Ok(())
    }

    /// Returns true if an optional search cannot make policy discovery time out.
    pub(super) fn has_time_to_spare(&self) -> bool {
        self.service_account.left(self.deadline) >= TIME_FOR_A_SCAN
    }

    async fn judge_bases(&mut self, without_accounts: Vec<String>) -> Result<(), ReadError> {
        for base in without_accounts {
            if self.directory.readable.is_ok()
                && suffixes::should_have_accounts(&base, &self.directory, self.service_account.name())
                && !suffixes::is_empty(&self.optional_entries(suffixes::emptiness_search(&base)).await?)
            {
                Arc::make_mut(&mut self.directory).bases_without_accounts.push(base);
            }
        }
        Ok(())
    }

    async fn read_own_expiry(&mut self) -> Result<(), ReadError> {
        let name = self.service_account.name();
        let kind = self.directory.kind;
        let dn = match name {
            _ if name.is_empty() || !self.has_time_to_spare() => return Ok(()),
            _ if Dn::parse(name).is_some() => name.to_owned(),
            _ => match self.find(name.as_bytes()).await {
                Ok(account) => account.entry.dn,
                Err(error @ ReadError::Exchange(_)) => return Err(error),
                Err(_) => return Ok(()),
            },
        };
        let Some(entry) = self.optional_entries(own_expiry::search(&dn, kind)).await?.pop() else { return Ok(()) };
        let policy = match own_expiry::policy_search(&entry, &self.directory) {
            Some(search) => self.optional_entries(search).await?.pop(),
            None => None,
        };
        let now = self.service_account.time_of(&self.connection.target.name, &self.directory);
        let expiry = own_expiry::of(&entry, policy.as_ref(), &self.directory, now);
        Arc::make_mut(&mut self.directory).own_expiry = expiry;
        Ok(())
    }

    async fn find_masked_policies(&mut self) -> Result<(), ReadError> {
        for overlap in local_policies::overlaps(&self.directory) {
            if overlap.is_masked(&self.optional_entries(overlap.search()).await?) {
                let directory = Arc::make_mut(&mut self.directory);
                directory.gaps.insert(UnprotectedReason::MaskedPolicy);
                directory.masking_subtrees.push(overlap.subtree);
            }
        }
        Ok(())
    }

    /// Returns no entries if time is short or the server reports an error.
    async fn optional_entries(&mut self, search: Search) -> Result<Vec<Entry>, ReadError> {
        if !self.has_time_to_spare() {
            return Ok(Vec::new());
        }
        Ok(self.service_account.search(self.connection, search, self.deadline).await?.entries)
    }

    async fn read_policies(&mut self, root: &Entry) -> Result<(), ReadError> {
        for search in policy_discovery::policies(&self.directory, root) {
            let Answer { code, entries } = self.answer(search).await?;
            if code == SIZE_LIMIT_EXCEEDED || SearchLimit::of(code, self.directory.kind).is_some() {
                Arc::make_mut(&mut self.directory).policies.is_list_truncated = true;
            }
            for entry in entries {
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
        default_policy::resolve(Arc::make_mut(&mut self.directory), &told);
        Ok(())
    }

    pub(super) async fn fetch_policies(&mut self, dns: &[String]) -> Result<(), ReadError> {
        for dn in dns {
            if !self.directory.policies.has(dn) {
                self.fetch_policy(dn).await?;
            }
        }
        Ok(())
    }

    /// Reads the password policies that entries refer to, and returns their DNs.
    async fn follow_references(&mut self) -> Result<Vec<String>, ReadError> {
        let mut named = Vec::new();
        let seconds = match self.directory.kind {
            Kind::ActiveDirectory => MIN_TIME_LIMIT_SECONDS,
            Kind::OpenLdap | Kind::DirectoryServer389 | Kind::FreeIpa | Kind::OpenDj => 1,
        };
        for search in policy_discovery::references(&self.directory) {
            if !self.has_time_to_spare() {
                break;
            }
            let entries =
                self.service_account.search_for(self.connection, search, seconds, self.deadline).await?.entries;
            if entries.iter().any(|entry| read::missing_essential(entry, self.directory.kind).is_some()) {
                Arc::make_mut(&mut self.directory).gaps.insert(UnprotectedReason::Unreadable);
            }
            let mut dns = values(&entries);
            dns.retain(|dn| !read::is_default_policy(dn, self.directory.kind));
            self.fetch_policies(&dns).await?;
            if !dns.iter().all(|dn| self.directory.policies.covers(dn)) {
                Arc::make_mut(&mut self.directory).gaps.insert(UnprotectedReason::HiddenPolicy);
            }
            named.extend(dns);
        }
        Ok(named)
    }

    /// Reads a sample of accounts. Returns false if it suggests that the accounts below the search base are hidden.
    async fn read_sample(&mut self, search: Search) -> Result<bool, ReadError> {
        let now = self.service_account.time_of(&self.connection.target.name, &self.directory);
        let mut sample = self.entries(search.clone()).await?;
        // A sample that reaches the size limit may contain only disabled accounts, because the oldest accounts of a
        // large site may all be disabled.
        let is_full = sample.len() >= search.size_limit as usize;
        // Leave the service account's own entry out of the sample, because many directories let an account read all of
        // its own entry.
        let own = FoldedName::new(self.service_account.name().as_bytes());
        sample.retain(|it| !read::is_policy(it) && FoldedName::new(it.dn.as_bytes()).as_bytes() != own.as_bytes());
        sample.iter().for_each(|entry| self.note_shown(entry));
        self.probe_references(&search, &sample).await?;
        let is_disabled = |entry: &Entry| {
            read::state(entry, &self.directory, now).is_ok_and(|it| it.status == AccountStatus::Disabled)
        };
        if !is_full && !sample.is_empty() && sample.iter().all(is_disabled) {
            if self.directory.readable == Err(Unreadable::NoEntry) {
                Arc::make_mut(&mut self.directory).readable = Err(Unreadable::OnlyDisabled);
            }
            // Finding only disabled accounts is no sign of hidden ones below a container, which may be meant for
            // disabled accounts.
            return Ok(!self
                .directory
                .naming_contexts
                .iter()
                .any(|context| suffixes::is_within(context, &search.base)));
        }
        let has_accounts = !sample.is_empty();
        let in_sight = match read::fully_visible(&search.filter, &self.directory).filter(|_| !sample.is_empty()) {
            Some(filter) => self.entries(Search { filter, ..search }).await?,
            None => sample.clone(),
        };
        let (plain, doubtful): (Vec<_>, Vec<_>) =
            sample.into_iter().partition(|entry| in_sight.iter().any(|other| other.dn == entry.dn));
        let mut accounts: Vec<_> =
            plain.into_iter().map(|entry| Account::fully_visible(entry, &self.directory)).collect();
        for entry in doubtful.into_iter().take(MAX_EXAMINED_ACCOUNTS) {
            accounts.push(self.examine(entry).await?);
        }
        for account in accounts {
            self.judge(&account, now).await?;
        }
        Ok(has_accounts)
    }

    async fn recheck_accounts(&mut self) -> Result<(), ReadError> {
        let (server, to_recheck) = (self.connection.target.name.clone(), &self.service_account.to_recheck);
        for (finding, dn) in to_recheck.of(&server) {
            let now = self.service_account.time_of(&self.connection.target.name, &self.directory);
            let holds = match self.find(dn.as_bytes()).await {
                Ok(account) if !suffixes::is_in_bases(&account.entry.dn, &self.directory) => false,
                // Reading the account adds its policy to the known policies.
                Ok(account) if finding == Finding::StricterPolicy => match self.reading(&account, now).await {
                    Err(error) if error.is_temporary() => return Err(error),
                    read => read.is_ok(),
                },
                Ok(account) => self.judge(&account, now).await?.map(Finding::Gap) == Some(finding),
                Err(error) if error.is_temporary() => return Err(error),
                Err(_) => false,
            };
            if !holds {
                to_recheck.dismiss(&server, finding, &dn);
            }
        }
        Ok(())
    }

    /// Records whether this account's state can be read, and returns why the account is unprotected, if it is.
    async fn judge(&mut self, account: &Account, now: DirectoryTime) -> Result<Option<UnprotectedReason>, ReadError> {
        let (readable, gap) = match self.reading(account, now).await {
            Ok(state) => (Ok(()), state.gap),
            Err(ReadError::NoRights { cause, advice: _ }) => (Err(cause), Some(UnprotectedReason::Unreadable)),
            Err(ReadError::NotFound) => return Ok(None),
            Err(error) => return Err(error),
        };
        let directory = Arc::make_mut(&mut self.directory);
        directory.readable = directory.readable.or(readable);
        if let Some(gap) = gap {
            directory.note_gap(gap, &account.entry.dn);
        }
        directory.hides_policy_references |= account.hidden.contains(&read::reference(directory.kind));
        Ok(gap)
    }
}

/// Returns the values of all attributes.
fn values(entries: &[Entry]) -> Vec<String> {
    let values = entries.iter().flat_map(|entry| &entry.attributes).flat_map(|(_, values)| values);
    values.map(|value| String::from_utf8_lossy(value).into_owned()).collect()
}
