//! Runs searches as the service account when a person, such as help desk staff, looks up users. Logins do not wait for
//! these searches.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::{Directory, DirectoryTime};

use super::{ReadError, SearchLimit, ServiceAccount};
use crate::codec::code;
use crate::codec::search::{Entry, Search};
use crate::directory_server::connection::UpstreamConnection;

pub(super) const SIZE_LIMIT_EXCEEDED: u32 = 4;
const INVALID_DN: u32 = 34;
/// A server that has answered the login is alive, and may take longer for the searches: parts of names are rarely indexed.
const SEARCH_TIME_FACTOR: u32 = 3;

/// The answers of a directory to several searches.
pub struct Found {
    pub directory: Arc<Directory>,
    /// The time of the searches, by the directory's clock.
    pub now: DirectoryTime,
    pub entries: Vec<Entry>,
    /// The number of entries that each search has returned.
    pub counts: Vec<usize>,
    /// True if the directory may have more entries than it returned.
    pub truncated: bool,
    /// Set if the result is truncated because the directory has not examined all entries, and not because too many
    /// match.
    pub cut_by: Option<SearchLimit>,
}

impl ServiceAccount {
    /// Runs the searches that `searches` returns for the directory. `limit` is the time for the login.
    ///
    /// # Errors
    /// Errors are the same as for [`ServiceAccount::read`]. Searches that were cut short are an error only if they have
    /// found nothing, which would look as if no user had the name.
    pub async fn ask(
        &self,
        connection: &mut UpstreamConnection,
        searches: impl FnOnce(&Directory) -> Vec<Search>,
        limit: Duration,
    ) -> Result<Found, ReadError> {
        let directory = self.begin(connection, self.budget(limit)).await?;
        let deadline = self.deadline(limit * SEARCH_TIME_FACTOR);
        let now = self.time_of(&connection.target.name, &directory);
        let mut found =
            Found { now, entries: Vec::new(), counts: Vec::new(), truncated: false, cut_by: None, directory };
        for search in searches(&found.directory) {
            let answer = self.search(connection, search, deadline).await?;
            let cut_by = SearchLimit::of(answer.code, found.directory.kind);
            match answer.code {
                code::SUCCESS | code::NO_SUCH_OBJECT | INVALID_DN => {}
                SIZE_LIMIT_EXCEEDED => found.truncated = true,
                _ if cut_by.is_some() => {
                    found.truncated = true;
                    found.cut_by = cut_by;
                }
                // Any other result, such as a referral to another part of the directory, is not an error if entries
                // were found.
                _ if !answer.entries.is_empty() => {}
                code => return Err(ReadError::Failed(code)),
            }
            found.counts.push(answer.entries.len());
            found.entries.extend(answer.entries);
        }
        if found.truncated && found.entries.is_empty() {
            return Err(found.cut_by.map_or(ReadError::Failed(SIZE_LIMIT_EXCEEDED), ReadError::Limit));
        }
        Ok(found)
    }

    /// Waits for any answer to a search for the base entry. A server still returns its rootDSE while its database hangs.
    ///
    /// The search is anonymous, or a server with a slow password hash would look silent.
    ///
    /// # Errors
    /// Fails if no answer arrives within `limit`.
    pub async fn probe(&self, connection: &mut UpstreamConnection, limit: Duration) -> Result<(), ReadError> {
        let directory = self.directory(&connection.target.name);
        let base = directory.as_ref().and_then(|directory| directory.base_dns.first()).map_or("", String::as_str);
        self.search(connection, Search::of_entry(base, &["1.1"]), self.deadline(limit)).await.map(drop)
    }
}
