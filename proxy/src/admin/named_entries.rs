//! Looks for the entries that a configuration names: its bases, its people, and the groups that may use the status page.

use std::time::Duration;

use bindproxy_core::account::Directory;

use crate::codec::dn::Dn;
use crate::codec::search::{Filter, Scope, Search};
use crate::config::{Config, People};
use crate::directory_server::connection::UpstreamConnection;
use crate::service_account::{ReadError, ServiceAccount};

const NO_ATTRIBUTES: &[&str] = &["1.1"];
const REFERRAL: u32 = 10;
const INVALID_DN: u32 = 34;

/// The entries that a configuration expects in the directory.
#[derive(Clone)]
pub(super) struct NamedEntries {
    bases: Vec<String>,
    /// `directory.people.filter`, unless it is the default.
    people: Option<Filter>,
    /// The filters of the status page's login, each with the path of its field.
    filters: Vec<(&'static str, Filter)>,
}

impl NamedEntries {
    pub(super) fn of(config: &Config) -> Self {
        let login = config.status_page.as_ref().and_then(|page| page.login.as_ref());
        let filters = [
            ("statusPage.login.viewers", login.map(|login| &login.viewers)),
            ("statusPage.login.flushers", login.and_then(|login| login.flushers.as_ref())),
        ];
        let people = config.directory.as_ref().map(|directory| &directory.people.filter);
        Self {
            people: people.filter(|text| **text != People::default().filter).and_then(|text| Filter::parse(text).ok()),
            bases: config.directory.iter().flat_map(crate::config::Directory::bases).collect(),
            filters: filters
                .into_iter()
                .filter_map(|(field, text)| Some((field, Filter::parse(text?).ok()?)))
                .collect(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.bases.is_empty() && self.people.is_none() && self.filters.is_empty()
    }

    /// Returns the fields whose entries the directory does not show, each with the problem and its fix.
    pub(super) async fn missing(
        &self,
        service_account: &ServiceAccount,
        connection: &mut UpstreamConnection,
        limit: Duration,
    ) -> Result<Vec<(&'static str, String)>, ReadError> {
        const OR_HIDDEN: &str = "does not exist, or the service account cannot read it";
        let mut finder = EntryFinder { service_account, connection, limit };
        let mut missing = Vec::new();
        for base in &self.bases {
            if !finder.finds(|_| vec![Search::of_entry(base, NO_ATTRIBUTES)]).await? {
                missing.push(("directory.baseDNs", format!("{base} {OR_HIDDEN}; specify the full DN, in quotes")));
            }
        }
        if let Some(filter) = &self.people
            && !finder.finds(|directory| searches_for_any_match(directory, filter)).await?
        {
            let message = "no user matches this filter, so `explain` cannot find users by login or name; use a filter \
                that matches all users, such as `(objectClass=person)`";
            missing.push(("directory.people.filter", message.to_owned()));
        }
        for (field, filter) in &self.filters {
            let before = missing.len();
            for group in groups(filter) {
                if !finder.finds(|_| vec![Search::of_entry(&group, NO_ATTRIBUTES)]).await? {
                    missing.push((field, format!("the group {group} {OR_HIDDEN}; create it, or correct the DN")));
                }
            }
            if missing.len() == before && !finder.finds(|directory| searches_for_any_match(directory, filter)).await? {
                let message = "no user matches this filter; add users to the group, and allow the service account to \
                    read the attribute (memberOf needs an overlay in OpenLDAP, and a plugin in 389 Directory Server)";
                missing.push((field, message.to_owned()));
            }
        }
        Ok(missing)
    }
}

struct EntryFinder<'a> {
    service_account: &'a ServiceAccount,
    connection: &'a mut UpstreamConnection,
    limit: Duration,
}

impl EntryFinder<'_> {
    async fn finds(&mut self, searches: impl FnOnce(&Directory) -> Vec<Search>) -> Result<bool, ReadError> {
        match self.service_account.ask(self.connection, searches, self.limit).await {
            Ok(found) => Ok(found.truncated || !found.entries.is_empty()),
            Err(ReadError::Failed(REFERRAL | INVALID_DN)) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

/// Returns the DNs that `filter` compares an attribute with.
fn groups(filter: &Filter) -> Vec<String> {
    let dns = filter.values().into_iter().filter(|value| Dn::parse(value).is_some());
    dns.map(|dn| String::from_utf8_lossy(dn).into_owned()).collect()
}

fn searches_for_any_match(directory: &Directory, filter: &Filter) -> Vec<Search> {
    let below = |base| Search {
        scope: Scope::Subtree,
        filter: filter.clone(),
        size_limit: 1,
        ..Search::of_entry(base, NO_ATTRIBUTES)
    };
    directory.base_dns.iter().map(below).collect()
}
