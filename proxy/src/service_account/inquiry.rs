//! The searches needed to read one account: a single search, unless something is hidden or its policy is new.

use std::sync::Arc;

use bindproxy_core::account::lookup::{self, Lookup};
use bindproxy_core::account::visible_entry::{self, VisibleEntry};
use bindproxy_core::account::{AccountState, Directory, DirectoryTime, Unreadable, read, suffixes};
use bindproxy_core::time::ProcessTick;

use super::{Answer, ReadError, ServiceAccount, access};
use crate::codec::code;
use crate::codec::search::{Entry, Search};
use crate::directory_server::connection::UpstreamConnection;

const REFERRAL: u32 = 10;
const INVALID_DN: u32 = 34;

/// Runs searches on one logged-in connection, under one deadline.
pub(super) struct Inquiry<'a> {
    pub(super) service_account: &'a ServiceAccount,
    pub(super) connection: &'a mut UpstreamConnection,
    pub(super) deadline: ProcessTick,
    /// What is known about the directory. It is copied on write when the searches reveal something new.
    pub(super) directory: Arc<Directory>,
}

/// The entry of an account, and which of its attributes are hidden from the service account.
pub(super) struct Account {
    pub(super) entry: Entry,
    pub(super) hidden: Vec<&'static str>,
    /// True if the search has shown that the entry stores no reference to a password policy.
    pub(super) stores_no_reference: bool,
}

impl Account {
    /// Returns an account without hidden attributes. `entry` must have matched the filter from [`read::fully_visible`]
    /// for this `directory`, unless there is no such filter.
    pub(super) fn fully_visible(entry: Entry, directory: &Directory) -> Self {
        let kind = directory.kind;
        let stores_no_reference =
            kind.may_hide_default_policy() && !read::may_be_present(read::reference(kind), directory);
        Self { entry, hidden: Vec::new(), stores_no_reference }
    }
}

impl Inquiry<'_> {
    /// Returns the account of a bind name.
    pub(super) async fn find(&mut self, name: &[u8]) -> Result<Account, ReadError> {
        match Lookup::of(name, &self.directory).ok_or(ReadError::NotFound)? {
            Lookup::Entry(search) => {
                let found = self.find_entry(search).await?;
                if !lookup::is_compat_entry(&found.entry, &self.directory) {
                    return Ok(found);
                }
                self.find_entry(lookup::entry_search(&found.entry.dn, &self.directory)).await
            }
            Lookup::Name { searches, name } => {
                let mut found = Vec::new();
                for search in searches {
                    let Answer { code, entries } = self.search(search).await?;
                    if entries.is_empty() && !matches!(code, code::SUCCESS | code::NO_SUCH_OBJECT | REFERRAL) {
                        return Err(ReadError::Failed(code));
                    }
                    found.extend(entries);
                }
                let entry = name.user_among_matches(&found).ok_or(ReadError::NotFound)?.clone();
                Ok(Account::fully_visible(entry, &self.directory))
            }
        }
    }

    async fn find_entry(&mut self, search: Search) -> Result<Account, ReadError> {
        let narrow = read::fully_visible(&search.filter, &self.directory);
        let mut may_hide_attributes = false;
        let mut answer = match narrow.clone() {
            Some(filter) => self.search(Search { filter, ..search.clone() }).await?,
            None => self.search(search.clone()).await?,
        };
        if narrow.is_some() && answer.entries.is_empty() && !matches!(answer.code, code::NO_SUCH_OBJECT | INVALID_DN) {
            (answer, may_hide_attributes) = (self.search(search).await?, true);
        }
        let is_closed = self.directory.readable.is_err();
        match (answer.code, answer.entries.pop()) {
            (_, Some(entry)) if read::is_policy(&entry) => Err(ReadError::NotFound),
            (_, Some(entry)) if may_hide_attributes => self.examine(entry).await,
            (_, Some(entry)) => Ok(Account::fully_visible(entry, &self.directory)),
            (code::INSUFFICIENT_ACCESS_RIGHTS, None) => Err(self.no_rights(Unreadable::NoEntry)),
            // A directory reports an entry as nonexistent if the service account may not read it.
            (code::SUCCESS | code::NO_SUCH_OBJECT | code::OPERATIONS_ERROR, None) if is_closed => {
                Err(self.no_rights(Unreadable::NoEntry))
            }
            (code::SUCCESS | code::NO_SUCH_OBJECT | INVALID_DN | REFERRAL, None) => Err(ReadError::NotFound),
            (code, None) => Err(ReadError::Failed(code)),
        }
    }

    /// Finds out which of the attributes that are missing in an account are hidden.
    pub(super) async fn examine(&mut self, entry: Entry) -> Result<Account, ReadError> {
        let missing = visible_entry::missing(&entry, &read::watched(&self.directory));
        let mut hidden = Vec::new();
        let is_readable = read::missing_essential(&entry, self.directory.kind).is_none();
        if is_readable && !self.lacks(&entry, &missing).await? {
            for attribute in missing {
                // Check again before calling the attribute hidden. Since the entry was read, the attribute may have
                // been set, or the entry may have been renamed or deleted.
                if !self.lacks(&entry, &[attribute]).await? && self.comes_without(&entry, attribute).await? {
                    hidden.push(attribute);
                }
            }
        }
        Ok(Account { entry, hidden, stores_no_reference: false })
    }

    /// Returns true if the entry really has none of `attributes`.
    async fn lacks(&mut self, entry: &Entry, attributes: &[&str]) -> Result<bool, ReadError> {
        Ok(attributes.is_empty() || !self.entries(visible_entry::proof_of_absence(entry, attributes)).await?.is_empty())
    }

    async fn comes_without(&mut self, entry: &Entry, attribute: &str) -> Result<bool, ReadError> {
        let found = self.entries(Search::of_entry(&entry.dn, &[attribute])).await?;
        Ok(found.iter().any(|entry| entry.values(attribute).is_empty()))
    }

    /// Returns the state of an account under its own policy. `now` is a time before its entry was read.
    pub(super) async fn reading(&mut self, account: &Account, now: DirectoryTime) -> Result<AccountState, ReadError> {
        let Account { entry, hidden, stores_no_reference } = account;
        self.note_shown(entry);
        if let Some(dn) = read::unread_policy_dn(entry, &self.directory) {
            self.fetch_policy(dn).await?;
        }
        let is_reference_generated = match entry.text(read::reference(self.directory.kind)) {
            Some(dn) if *stores_no_reference => self.note_generated(dn).await.map(|()| true)?,
            _ => read::depends_on_origin_of_reference(entry, &self.directory) && self.probe_reference(entry).await?,
        };
        let visible = VisibleEntry { entry, hidden, is_reference_generated };
        if let Some(search) = self.directory.grace_limits.search(visible, now) {
            self.fetch_grace_limits(search).await?;
        }
        read::reading(visible, &self.directory, now).map_err(|cause| {
            // An unreadable account outside the base DNs, such as one in the server's own configuration that has no ID,
            // counts as not found.
            if suffixes::is_in_bases(&entry.dn, &self.directory) { self.no_rights(cause) } else { ReadError::NotFound }
        })
    }

    pub(super) fn note_shown(&mut self, entry: &Entry) {
        let shown = read::newly_shown_attributes(entry, &self.directory);
        if !shown.is_empty() {
            Arc::make_mut(&mut self.directory).shown.extend(shown);
        }
    }

    pub(super) async fn fetch_policy(&mut self, dn: &str) -> Result<(), ReadError> {
        let found = self.entries(read::policy_search(dn, self.directory.kind)).await?;
        self.add_policy(dn, found.first()).await
    }

    pub(super) async fn fetch_grace_limits(&mut self, search: Search) -> Result<(), ReadError> {
        for policy in self.entries(search).await? {
            Arc::make_mut(&mut self.directory).grace_limits.add(&policy);
        }
        Ok(())
    }

    /// Adds a password policy. An attribute that a policy omits takes its default, but a hidden attribute may have any
    /// value, so it makes the whole policy unknown.
    pub(super) async fn add_policy(&mut self, dn: &str, entry: Option<&Entry>) -> Result<(), ReadError> {
        let (kind, mut readable) = (self.directory.kind, None);
        if let Some(entry) = entry {
            let missing = visible_entry::missing(entry, read::policy_attributes(kind));
            if !kind.can_prove_absence() || self.lacks(entry, &missing).await? {
                readable = Some(entry);
            }
        }
        read::add_policy(Arc::make_mut(&mut self.directory), dn, readable);
        Ok(())
    }

    /// Returns what a search finds. A failing server must not look like one that hides something.
    pub(super) async fn entries(&mut self, search: Search) -> Result<Vec<Entry>, ReadError> {
        Ok(self.answer(search).await?.entries)
    }

    /// Like [`Self::entries`], with the result code.
    pub(super) async fn answer(&mut self, search: Search) -> Result<Answer, ReadError> {
        let answer = self.search(search).await?;
        match answer.code {
            code::BUSY | code::UNAVAILABLE | code::OTHER if answer.entries.is_empty() => {
                Err(ReadError::Failed(answer.code))
            }
            _ => Ok(answer),
        }
    }

    async fn search(&mut self, search: Search) -> Result<Answer, ReadError> {
        self.service_account.search(self.connection, search, self.deadline).await
    }

    fn no_rights(&self, cause: Unreadable) -> ReadError {
        ReadError::NoRights {
            cause,
            advice: access::advice(
                cause,
                self.directory.kind,
                &self.service_account.grantee.named(self.service_account.name()),
            ),
        }
    }
}
