//! What the directories say about an account.

use std::collections::HashSet;
use std::sync::Arc;

use bindproxy_core::account::people::{Person, bind_names};
use bindproxy_core::account::{AccountId, AccountState, DirectoryTime, read};
use bindproxy_help_desk::api::{AccountReport, DirectoryReport};
use bindproxy_help_desk::finding::Account;

use super::directory_lookup::{DirectoryLookup, LookupError};
use super::name_search::NameSearch;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::permits::Permits;
use crate::service_account::search::Found;
use crate::service_account::{ReadError, SearchLimit};

/// The answer of one upstream about an account.
pub(super) struct Asked {
    pub(super) upstream: String,
    pub(super) state: Result<AccountState, LookupError>,
    /// True if the next password may go to this server. False for a spare server, whose failure count therefore does
    /// not apply.
    pub(super) is_next: bool,
    /// True if the server gets no logins at all now. A spare server may still get those with a known-good password.
    pub(super) is_standby: bool,
}

impl Asked {
    fn is_reachable(&self) -> bool {
        !self.state.as_ref().is_err_and(LookupError::is_unreachable)
    }
}

/// Returns true if no server has responded, although the health checks have not marked all of them as down.
pub(super) fn are_silent(asked: &[Asked]) -> bool {
    let mut reachable = asked.iter().filter(|asked| asked.is_reachable()).peekable();
    reachable.peek().is_some() && reachable.all(|asked| matches!(asked.state, Err(LookupError::Silent)))
}

/// Asks every upstream, because each server may count failures by itself. Returns nothing if `directory` is not
/// configured.
pub(super) async fn ask(lookup: &DirectoryLookup, name: &str) -> Vec<Asked> {
    let Some(service_account) = &lookup.targets.service_account else { return Vec::new() };
    let permits = Permits::new(u32::MAX);
    let mut asked = Vec::new();
    for target in lookup.targets.iter() {
        let Some(permit) = permits.try_take() else { continue };
        let (lookup, target, service_account, name) =
            (lookup.clone(), target.clone(), service_account.clone(), name.to_owned());
        let upstream = target.name.to_string();
        let asking = async move { lookup.account(&target, permit, &service_account, &name).await };
        asked.push((upstream, tokio::spawn(asking)));
    }
    let mut answers = Vec::with_capacity(asked.len());
    for (upstream, asking) in asked {
        // A task that panicked has no answer.
        let Ok(state) = asking.await else { continue };
        answers.push(Asked { upstream, state, is_next: false, is_standby: false });
    }
    let is_reachable =
        |target: &Target| answers.iter().any(|asked| *asked.upstream == *target.name && asked.is_reachable());
    let next = lookup.targets.next_for_password(id(&answers), is_reachable);
    for asked in &mut answers {
        asked.is_next = next.iter().any(|target| *target.name == *asked.upstream);
        let is_chosen = |target| lookup.targets.takes_new_clients(target) && *target.name == *asked.upstream;
        asked.is_standby = !asked.is_next && !lookup.targets.iter().any(is_chosen);
    }
    answers
}

pub(super) fn id(asked: &[Asked]) -> Option<AccountId> {
    asked.iter().find_map(|asked| Some(asked.state.as_ref().ok()?.account))
}

/// Returns the account's combined state, and each server's report. "Not found" means that there is no such account only
/// if the `search` for the name was complete, because a login or a mail address is found in no other way.
pub(super) fn evidence(
    lookup: &DirectoryLookup,
    asked: &[Asked],
    report_of: impl Fn(&AccountState, &str) -> AccountReport,
    search: &NameSearch,
) -> (Account, Vec<DirectoryReport>) {
    let in_words = |error: &LookupError| match (error, search) {
        (LookupError::Read(ReadError::NotFound), NameSearch::Failed(_)) => {
            "the search for this name has failed".to_owned()
        }
        _ => error.to_string(),
    };
    let report = |Asked { upstream, state, is_next, is_standby }: &Asked| {
        let account = state.as_ref().ok().map(|state| report_of(state, upstream));
        DirectoryReport {
            upstream: upstream.clone(),
            standby: *is_standby,
            account: if *is_next { account } else { account.map(AccountReport::of_spare) },
            error: state.as_ref().err().map(in_words),
        }
    };
    let directories: Vec<DirectoryReport> = asked.iter().map(report).collect();
    let unread: Vec<&Asked> = asked.iter().filter(|asked| asked.state.is_err() && asked.is_reachable()).collect();
    let is_missing = |asked: &&Asked| matches!(asked.state, Err(LookupError::Read(ReadError::NotFound)));
    let account = if directories.iter().any(|directory| directory.account.is_some()) {
        let reachable = directories.iter().zip(asked).filter(|(_, asked)| asked.is_reachable());
        combined(reachable.map(|(directory, _)| directory.clone()).collect())
    } else if !asked.is_empty() && unread.is_empty() {
        Account::Down
    } else if *search == NameSearch::Complete && !unread.is_empty() && unread.iter().all(is_missing) {
        Account::Missing
    } else {
        without_state(lookup, Account::Hidden { block: None })
    };
    (account, directories)
}

/// Combines the reports of the reachable servers. A standby's report decides only if no server in use has one.
fn combined(mut directories: Vec<DirectoryReport>) -> Account {
    let is_read_in_use = directories.iter().any(|directory| !directory.standby && directory.account.is_some());
    let standbys = directories.extract_if(.., |directory| directory.standby && is_read_in_use).collect();
    let (mut reports, mut unread) = (Vec::new(), Vec::new());
    for DirectoryReport { upstream, account, .. } in directories {
        match account {
            Some(report) => reports.push(report),
            None => unread.push(upstream),
        }
    }
    Account::Read { reports, unread, standbys }
}

/// Returns why no server has returned the account's state: none is up, `directory` is not set, or `otherwise`.
pub(super) fn without_state(lookup: &DirectoryLookup, otherwise: Account) -> Account {
    // A proxy that only relays has no directory that could be down.
    if !lookup.targets.upstreams().is_empty() && lookup.targets.are_all_down() {
        Account::Down
    } else if lookup.targets.service_account.is_none() {
        Account::NotConfigured
    } else {
        otherwise
    }
}

/// The locked accounts of a directory.
pub(super) struct Locked {
    pub(super) accounts: Vec<LockedEntry>,
    pub(super) upstream: Arc<str>,
    pub(super) truncated: bool,
    pub(super) cut_by: Option<SearchLimit>,
}

pub(super) struct LockedEntry {
    pub(super) person: Person,
    pub(super) names: Vec<String>,
    pub(super) state: AccountState,
}

/// Returns the accounts that the first directory that answers has locked.
pub(super) async fn locked(lookup: &DirectoryLookup) -> Result<Locked, String> {
    let own_time = DirectoryTime::of_unix(lookup.dialer.clock.since_1970());
    let asked = lookup.ask(|people, directory| people.locked(directory, own_time)).await?;
    let (upstream, Found { directory, now, mut entries, counts: _, truncated, cut_by }) = asked;
    let mut seen = HashSet::new();
    entries.retain(|entry| seen.insert(entry.dn.clone()));
    if let Err(cause) = directory.readable
        && entries.is_empty()
    {
        return Err(format!("{cause}; `bindproxy check --connect` shows which permission is missing"));
    }
    let accounts = lookup.with_persons(entries).into_iter().filter_map(|(entry, person)| {
        let state = read::state(&entry, &directory, now).ok().filter(|state| state.lock.is_in_force())?;
        Some(LockedEntry { person, names: bind_names(&entry, &directory), state })
    });
    Ok(Locked { accounts: accounts.collect(), upstream, truncated, cut_by })
}
