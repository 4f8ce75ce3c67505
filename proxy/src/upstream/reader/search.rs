//! Searches with the reader account, for people who ask about others. Logins do not wait for them.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::{Directory, DirectoryTime};

use super::{ReadError, Reader};
use crate::codec::code;
use crate::codec::search::{Entry, Search};
use crate::upstream::connection::UpstreamConnection;

const TIME_LIMIT_EXCEEDED: u32 = 3;
const SIZE_LIMIT_EXCEEDED: u32 = 4;
const ADMIN_LIMIT_EXCEEDED: u32 = 11;
const INVALID_DN: u32 = 34;
/// A server that has answered the login is alive, and may take longer for the searches: parts of names are rarely indexed.
const SEARCH_TIME_FACTOR: u32 = 3;

/// The answers of a directory to several searches.
pub struct Found {
    pub directory: Arc<Directory>,
    /// The time of the searches, by the directory's clock.
    pub now: DirectoryTime,
    pub entries: Vec<Entry>,
    /// How many of them each search has returned.
    pub counts: Vec<usize>,
    /// True if the directory has more entries than it returned.
    pub truncated: bool,
}

impl Reader {
    /// Runs the searches that `searches` returns for the directory. `limit` is the time for the login.
    ///
    /// # Errors
    /// As for [`Reader::read`]. Searches that were cut short are an error only if they have found nothing, which would
    /// look as if nobody had the name.
    pub async fn ask(
        &self,
        connection: &mut UpstreamConnection,
        searches: impl FnOnce(&Directory) -> Vec<Search>,
        limit: Duration,
    ) -> Result<Found, ReadError> {
        let directory = self.begin(connection, self.budget(limit)).await?;
        let (deadline, mut cut_by) = (self.deadline(limit * SEARCH_TIME_FACTOR), None);
        let now = self.time_of(&connection.target.name, &directory);
        let mut found = Found { now, entries: Vec::new(), counts: Vec::new(), truncated: false, directory };
        for search in searches(&found.directory) {
            let answer = self.search(connection, search, deadline).await?;
            match answer.code {
                code::SUCCESS | code::NO_SUCH_OBJECT | INVALID_DN => {}
                SIZE_LIMIT_EXCEEDED | TIME_LIMIT_EXCEEDED | ADMIN_LIMIT_EXCEEDED => cut_by = Some(answer.code),
                // A referral to another part of the directory.
                _ if !answer.entries.is_empty() => {}
                code => return Err(ReadError::Failed(code)),
            }
            found.counts.push(answer.entries.len());
            found.entries.extend(answer.entries);
        }
        match cut_by {
            Some(code) if found.entries.is_empty() => Err(ReadError::Failed(code)),
            _ => Ok(Found { truncated: cut_by.is_some(), ..found }),
        }
    }
}
