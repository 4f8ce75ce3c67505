//! Finds the accounts of visitors in the directory, and their rights on the page.

use std::sync::Arc;

use arc_swap::ArcSwap;
use bindproxy_core::account::people::{People as Names, Person};
use bindproxy_core::account::{Directory, lookup, read};
use thiserror::Error;

use super::authorization::Authorization;
use super::cookie::Role;
use crate::admin::answers::directory_lookup::DirectoryLookup;
use crate::codec::search::{Filter, FilterError, Search};
use crate::config::StatusPageLogin;
use crate::worker::Shared;
use crate::worker::settings::Settings;

#[derive(Debug, Error)]
pub(super) enum PeopleError {
    #[error("{0}")]
    Directory(String),
    #[error("statusPage.login: {0}")]
    Filter(#[from] FilterError),
}

pub(super) struct People {
    pub settings: Arc<ArcSwap<Settings>>,
    pub shared: Arc<Shared>,
}

impl People {
    /// Returns the person with this login, mail address, name or bind name, or `None` if there is none or more than one.
    pub(super) async fn named(&self, name: &str) -> Result<Option<Person>, PeopleError> {
        let found = self.directory_lookup().exactly(&[name.to_owned()]).await.map_err(PeopleError::Directory)?;
        let mut people: Vec<Person> = found.people.into_iter().map(|(_, person)| person).collect();
        // A login name takes precedence over a full name. People may be able to edit their own full name, and an
        // attacker who sets it to `alice` would otherwise make that name ambiguous and keep Alice from signing in.
        if people.len() > 1 {
            people.retain(|person| person.login.eq_ignore_ascii_case(name));
        }
        Ok(people.pop().filter(|_| people.is_empty()))
    }

    /// Reads the rights and the state of an account, both at the same server.
    pub(super) async fn authorization(&self, dn: &str, login: &StatusPageLogin) -> Result<Authorization, PeopleError> {
        let StatusPageLogin { viewers, flushers } = login;
        let mut roles = Vec::new();
        for (filter, role) in [(flushers.as_ref(), Role::Flusher), (Some(viewers), Role::Viewer)] {
            let Some(filter) = filter else { continue };
            roles.push((role, Search { filter: Filter::parse(filter)?, ..Search::of_entry(dn, &["1.1"]) }));
        }
        let searches = |_: &Names, directory: &Directory| {
            let of_roles = roles.iter().map(|(_, search)| search.clone());
            of_roles.chain([lookup::entry_search(dn, directory)]).collect()
        };
        let (_, found) = self.directory_lookup().ask(searches).await.map_err(PeopleError::Directory)?;
        let role = roles.iter().zip(&found.counts).find(|(_, count)| **count > 0).map(|((role, _), _)| *role);
        let entry = if found.counts.last() == Some(&1) { found.entries.last() } else { None };
        let state = entry.and_then(|entry| read::state(entry, &found.directory, found.now).ok());
        Ok(Authorization::of(role, state.as_ref()))
    }

    fn directory_lookup(&self) -> DirectoryLookup {
        DirectoryLookup::new(&self.shared, self.settings.load().targets.clone())
    }
}
