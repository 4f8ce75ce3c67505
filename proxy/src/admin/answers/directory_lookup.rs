//! Searches the directories with the service account, on behalf of the admin API and the status page.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bindproxy_core::account::people::{People, Person, bind_names, is_computer};
use bindproxy_core::account::{AccountState, Directory, DirectoryTime};
use bindproxy_help_desk::words::NOT_RESPONDING;
use thiserror::Error;

use crate::codec::search::{Entry, Search};
use crate::directory_server::connection::connect::{ConnectError, Dialer};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::permits::{Permit, Permits};
use crate::log_throttle::LogThrottle;
use crate::service_account::search::Found;
use crate::service_account::{ReadError, SearchLimit, ServiceAccount};
use crate::upstream::silence::Probes;
use crate::upstream::targets::Targets;
use crate::upstream::unpooled_reads::{self, InquiryError};
use crate::worker::Shared;

const LOG_LIMIT_EVERY: Duration = Duration::from_secs(600);
/// Time limit for the connection to a server, and again for the login there.
const LIMIT: Duration = Duration::from_secs(3);

#[derive(Clone)]
pub(crate) struct DirectoryLookup {
    pub(crate) dialer: Arc<Dialer>,
    pub(crate) targets: Arc<Targets>,
    probes: Arc<Probes>,
}

#[derive(Debug, Error)]
pub(super) enum LookupError {
    #[error(transparent)]
    Connect(ConnectError),
    #[error(transparent)]
    Read(ReadError),
    /// The server does not respond, but the health checks have not noticed that yet.
    #[error("{NOT_RESPONDING}")]
    Silent,
    #[error("the server is down")]
    Down,
}

impl LookupError {
    /// Returns true if no bind can go to the server.
    pub(super) fn is_unreachable(&self) -> bool {
        match self {
            Self::Connect(_) | Self::Down => true,
            Self::Read(_) | Self::Silent => false,
        }
    }
}

impl From<InquiryError> for LookupError {
    fn from(error: InquiryError) -> Self {
        match error {
            InquiryError::Connect(error) => Self::Connect(error),
            InquiryError::Read(error) => Self::Read(error),
        }
    }
}

/// People whose names match, with the directory that knows them.
pub(crate) struct Matches {
    pub(crate) people: Vec<(Entry, Person)>,
    pub(crate) directory: Arc<Directory>,
    pub(crate) now: DirectoryTime,
    pub(crate) truncated: bool,
    pub(crate) cut_by: Option<SearchLimit>,
}

impl DirectoryLookup {
    pub(crate) fn new(shared: &Shared, targets: Arc<Targets>) -> Self {
        Self { dialer: shared.dialer.clone(), targets, probes: shared.probes.clone() }
    }

    /// Reads the state of an account at one server.
    pub(super) async fn account(
        &self,
        target: &Arc<Target>,
        permit: Permit,
        service_account: &ServiceAccount,
        name: &str,
    ) -> Result<AccountState, LookupError> {
        let reading = unpooled_reads::account(&self.dialer, target, permit, service_account, name.as_bytes(), LIMIT);
        self.unless_silent(target, reading, || false).await
    }

    /// Abandons `request` when a probe shows that the server does not respond. It keeps waiting if `may_block_probe`
    /// says that the request itself may be delaying the probe.
    async fn unless_silent<T>(
        &self,
        target: &Target,
        request: impl Future<Output = Result<T, InquiryError>>,
        may_block_probe: impl Fn() -> bool,
    ) -> Result<T, LookupError> {
        let silence = async {
            self.probes.until_silent(&target.name, &self.dialer, &self.targets).await;
            if may_block_probe() {
                std::future::pending::<()>().await;
            }
        };
        let answer = tokio::select! {
            biased;
            () = silence => return Err(if target.plan().is_up { LookupError::Silent } else { LookupError::Down }),
            answer = request => answer,
        };
        // A search that has timed out is no evidence that the server is back.
        if matches!(answer, Ok(_) | Err(InquiryError::Connect(_))) {
            self.probes.note_connection(&target.name, answer.is_err().then(|| self.dialer.clock.now()));
        }
        Ok(answer?)
    }

    /// Returns the first upstream that answers, and its answer. `searches` may be called for several directories.
    ///
    /// # Errors
    /// The error is a human-readable reason why no directory answered.
    pub(crate) async fn ask(
        &self,
        searches: impl Fn(&People, &Directory) -> Vec<Search>,
    ) -> Result<(Arc<str>, Found), String> {
        self.ask_in_turn(searches, |upstream, limit| self.log_limit(upstream, limit)).await
    }

    async fn ask_in_turn(
        &self,
        searches: impl Fn(&People, &Directory) -> Vec<Search>,
        on_limit: impl Fn(&str, SearchLimit),
    ) -> Result<(Arc<str>, Found), String> {
        let mut problem = "no directory is up".to_owned();
        let Some(service_account) = &self.targets.service_account else {
            return Err("add `directory` to the configuration so that bindproxy can read accounts".to_owned());
        };
        let permits = Permits::new(u32::MAX);
        let mut servers: Vec<_> = self.targets.iter().filter(|target| target.plan().is_up).collect();
        // Healthy servers first. A replica that has lost its data still answers, but would tell the help desk that
        // Alice has no account and that nobody is locked. Likewise, a lockout at a standby keeps no user out.
        servers.sort_by_cached_key(|target| (target.plan().rank(), !self.targets.takes_new_clients(target)));
        for target in servers {
            let Some(permit) = permits.try_take() else { continue };
            // A process of Samba answers one request at a time, so the probe that tests whether the server responds may
            // wait behind this very search.
            let is_searching_samba = AtomicBool::new(false);
            let searches = |directory: &Directory| {
                is_searching_samba.store(directory.domain.is_samba, Ordering::Relaxed);
                searches(&service_account.people, directory)
            };
            let asking = unpooled_reads::ask(&self.dialer, target, permit, service_account, searches, LIMIT);
            let answer = self.unless_silent(target, asking, || is_searching_samba.load(Ordering::Relaxed)).await;
            if let Ok(Found { cut_by: Some(limit), .. }) | Err(LookupError::Read(ReadError::Limit(limit))) = &answer {
                on_limit(&target.name, *limit);
            }
            match answer {
                Ok(found) => return Ok((target.name.clone(), found)),
                Err(error) => problem = error.to_string(),
            }
        }
        Err(problem)
    }

    /// Logs that a search hit a limit, because the task that writes audit events has no other way to report that it may
    /// miss lockouts.
    fn log_limit(&self, upstream: &str, limit: SearchLimit) {
        static LOG: LogThrottle = LogThrottle::every(LOG_LIMIT_EVERY);
        if LOG.is_due(self.dialer.clock.now()) {
            tracing::warn!(upstream, "a search for users or locked accounts is incomplete: {limit}");
        }
    }

    /// Finds the user that a bind name belongs to or, if there is none, the people with exactly this login, mail
    /// address or name. `spellings` are different ways to write one name.
    pub(crate) async fn exactly(&self, spellings: &[String]) -> Result<Matches, String> {
        let by_bind_name = |people: &People, directory: &Directory| {
            let users = spellings.iter().filter_map(|name| people.user_of(name, directory));
            users.flat_map(|user| user.searches).collect()
        };
        let (_, mut found) = self.ask(by_bind_name).await?;
        if let Some(service_account) = &self.targets.service_account {
            let mut users = spellings.iter().filter_map(|name| service_account.people.user_of(name, &found.directory));
            let user = users.find_map(|user| user.user(&found.entries).cloned());
            found.entries = user.into_iter().collect();
        }
        if found.entries.is_empty() {
            (_, found) = self.ask(|people, directory| people.called(spellings, directory)).await?;
        }
        Ok(self.matches(found))
    }

    /// Finds everybody whose bind name, login, mail address or name is one of `names`.
    pub(crate) async fn with_any_name(&self, names: &[String]) -> Result<Vec<Person>, String> {
        let (by_bind_name, by_attribute) =
            tokio::join!(self.users(names), self.ask(|people, directory| people.called(names, directory)));
        let users = by_bind_name?.into_iter().map(|(_, person)| person);
        Ok(users.chain(self.with_persons(by_attribute?.1.entries).into_iter().map(|(_, person)| person)).collect())
    }

    /// Finds people by the parts of their names.
    pub(crate) async fn with_parts(&self, words: &[Vec<String>]) -> Result<Matches, String> {
        let (_, found) = self.ask(|people, directory| people.with_parts(words, directory)).await?;
        let mut found = self.matches(found);
        found.people.retain(|(_, person)| !is_computer(&person.login));
        Ok(found)
    }

    /// Finds people whose names sound like these words. A limit is not logged, because the indexes that its message
    /// recommends do not cover this search.
    pub(super) async fn sounding_like(&self, words: &[&str]) -> Vec<Person> {
        let answer = self.ask_in_turn(|people, directory| people.sounding_like(words, directory), |_, _| {}).await;
        let people = answer.into_iter().flat_map(|(_, found)| self.with_persons(found.entries));
        people.map(|(_, person)| person).filter(|person| !is_computer(&person.login)).collect()
    }

    fn matches(&self, found: Found) -> Matches {
        let Found { directory, now, entries, counts: _, truncated, cut_by } = found;
        Matches { people: self.with_persons(entries), directory, now, truncated, cut_by }
    }

    /// Returns the user of each bind name that has one. With each user come the usual bind names of the account, such
    /// as its DN, and the name that was asked for.
    pub(crate) async fn users(&self, names: &[String]) -> Result<Vec<(Vec<String>, Person)>, String> {
        let searches = |people: &People, directory: &Directory| {
            let users = names.iter().filter_map(|name| people.user_of(name, directory));
            users.flat_map(|user| user.searches).collect()
        };
        let (_, Found { directory, entries, counts, .. }) = self.ask(searches).await?;
        let Some(service_account) = &self.targets.service_account else { return Ok(Vec::new()) };
        // The entries of all searches come in one list, and `counts` says how many of them each search has found.
        let (mut entries, mut counts) = (entries.into_iter(), counts.into_iter());
        let with_user = |name: &String| {
            let search = service_account.people.user_of(name, &directory)?;
            let found: Vec<Entry> = entries.by_ref().take(counts.by_ref().take(search.searches.len()).sum()).collect();
            let entry = search.user(&found)?;
            Some(([bind_names(entry, &directory), vec![name.clone()]].concat(), service_account.people.person(entry)))
        };
        Ok(names.iter().filter_map(with_user).collect())
    }

    pub(crate) fn with_persons(&self, entries: Vec<Entry>) -> Vec<(Entry, Person)> {
        let Some(service_account) = &self.targets.service_account else { return Vec::new() };
        let with_person = |entry| {
            let person = service_account.people.person(&entry);
            (entry, person)
        };
        entries.into_iter().map(with_person).collect()
    }
}
