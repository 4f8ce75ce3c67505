//! Keeps the bind names that can log in although the service account cannot see their entry. Each run of policy
//! discovery searches for them again.

use std::sync::Arc;

use bindproxy_core::account::invisible::{InvisibleLogins, Login};

use super::inquiry::Inquiry;
use super::{ReadError, ServiceAccount};
use crate::codec::dn::Dn;
use crate::codec::search::Search;

impl ServiceAccount {
    pub fn note_invisible_login(&self, server: &Arc<str>, login: Login<'_>) {
        // If no account can be read, policy discovery reports that already.
        let Some(directory) = self.directory(server).filter(|it| it.readable.is_ok()) else { return };
        let now = self.clock.now();
        if self.invisible.lock().entry(server.clone()).or_default().note_login(login, &directory, now) {
            self.to_recheck.survey_request.notify_one();
        }
    }

    /// Returns true if policy discovery for this server should be repeated early, to check a name that logged in
    /// without a visible entry.
    pub fn awaits_confirmation(&self, server: &str) -> bool {
        self.invisible_logins(server, |it| it.is_pending(self.clock.now()))
            || self.early_lockouts.lock().is_pending(server)
    }

    /// Applies a query to one server's list of names that log in without a visible entry. The list is meaningless while
    /// no account can be read there.
    pub fn invisible_logins<T: Default>(&self, server: &str, ask: impl FnOnce(&InvisibleLogins) -> T) -> T {
        let is_readable = self.directory(server).is_some_and(|it| it.readable.is_ok());
        self.invisible.lock().get(server).filter(|_| is_readable).map(ask).unwrap_or_default()
    }
}

impl Inquiry<'_> {
    /// Searches again for the names that logged in without a visible entry. Clients have chosen those names, so an
    /// error does not fail policy discovery. The connection may be unusable afterward.
    pub(super) async fn search_invisible_names(&mut self) {
        let service_account = self.service_account;
        let server = self.connection.target.name.clone();
        let names = service_account
            .invisible
            .lock()
            .get_mut(&server)
            .map(|it| it.begin_survey(&self.directory, service_account.clock.now()));
        for name in names.unwrap_or_default() {
            let is_found = match self.is_visible(&name).await {
                Ok(is_found) => is_found,
                Err(ReadError::Exchange(_)) => break,
                Err(_) => continue,
            };
            if let Some(logins) = service_account.invisible.lock().get_mut(&server) {
                logins.note_search(&name, is_found, service_account.clock.now());
            }
        }
    }

    async fn is_visible(&mut self, name: &[u8]) -> Result<bool, ReadError> {
        let now = self.service_account.time_of(&self.connection.target.name, &self.directory);
        let read = match self.find(name).await {
            Ok(account) => self.reading(&account, now).await.map(drop),
            // An entry of an unusual class counts as an account only after its first failure, but it is not hidden.
            Err(ReadError::NotFound) if Dn::parse(name).is_some() => {
                let found = self.entries(Search::of_entry(String::from_utf8_lossy(name), &["objectClass"])).await?;
                return Ok(found.iter().any(|entry| !entry.values("objectClass").is_empty()));
            }
            Err(error) => Err(error),
        };
        match read {
            Ok(()) => Ok(true),
            Err(ReadError::NotFound | ReadError::NoRights { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }
}
