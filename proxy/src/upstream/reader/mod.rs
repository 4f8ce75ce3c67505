//! Reads the state of accounts, on connections that also carry their binds.

pub(crate) mod access;
pub(crate) mod first_login;
mod refusal;
pub(crate) mod search;

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use thiserror::Error;
use tokio::sync::Semaphore;

use self::access::{Access, AccessReason, READER};
use self::first_login::{FirstLogin, Refused, Report};
use self::refusal::Refusal;
use super::connection::bound_as::ReaderId;
use super::connection::{ExchangeError, UpstreamConnection};
use crate::account::lookup::Lookup;
use crate::account::people::People;
use crate::account::survey::{self, Configured};
use crate::account::{AccountState, Directory, DirectoryTime, Lockout, Unreadable, grant, read};
use crate::clock::{Clock, Tick};
use crate::codec::bind::Bind;
use crate::codec::search::{Entry, Search};
use crate::codec::{build, code, op, result};
use crate::config::{DirectoryLogin, Loaded, RequestPasswordPolicy};
use crate::metrics::{AccountRead, AccountReads, Metrics};

/// The message ID of the searches. Late answers to a client's abandoned search may still arrive on the connection, and
/// clients count from 1.
const MESSAGE_ID: u32 = 0x7FFF_FFB5;
const LOGIN_MESSAGE_ID: u32 = MESSAGE_ID + 1;
/// The most entries of one answer that are kept.
const MOST_ENTRIES: usize = 200;
const INVALID_DN: u32 = 34;
const REFERRAL: u32 = 10;
const OTHER: u32 = 80;

/// Why the state of an account is not known. Binds go on without it.
#[derive(Debug, Error)]
pub enum ReadError {
    #[error("the directory has no account of this name")]
    NotFound,
    /// The password is not sent again, because that could lock the reading account.
    #[error("{0}")]
    CredentialsRefused(Refusal),
    /// The directory lets it in, but answers none of its searches.
    #[error(
        "the password of directory.bindDN must be changed; change it as that account, and write the new one into \
         directory.passwordFile"
    )]
    MustChange,
    #[error("{cause}; {advice}")]
    NoRights { cause: Unreadable, advice: String },
    #[error("only OpenLDAP, 389 Directory Server and Active Directory tell the state of accounts")]
    UnknownDirectory,
    #[error("the directory refuses anonymous clients; write directory.bindDN and directory.passwordFile")]
    AnonymousRefused,
    #[error("the directory answered with result {0}")]
    Failed(u32),
    #[error("a moment ago, the directory could not be asked about itself")]
    NotSurveyed,
    #[error("other reads took all of the time")]
    Busy,
    #[error(transparent)]
    Exchange(#[from] ExchangeError),
}

impl ReadError {
    /// Returns true if the same read may succeed in a moment.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Failed(_) | Self::NotSurveyed | Self::Busy | Self::Exchange(_) => true,
            Self::NotFound
            | Self::CredentialsRefused(_)
            | Self::MustChange
            | Self::NoRights { .. }
            | Self::UnknownDirectory
            | Self::AnonymousRefused => false,
        }
    }

    /// Returns the reason for readers without a token. It contains no names, and is the same for every attempt.
    fn access(&self) -> Access {
        let (reason, message) = match self {
            Self::CredentialsRefused(_) | Self::MustChange => (AccessReason::CredentialsRefused, self.to_string()),
            Self::NoRights { cause, advice: _ } => (AccessReason::NoRights, cause.to_string()),
            Self::AnonymousRefused => (AccessReason::NoRights, self.to_string()),
            Self::NotFound | Self::UnknownDirectory | Self::Failed(_) => (AccessReason::Failed, self.to_string()),
            Self::NotSurveyed | Self::Busy | Self::Exchange(_) => {
                (AccessReason::Failed, "the directory did not answer a search for accounts".to_owned())
            }
        };
        Access { reason, message: Some(message) }
    }
}

/// Reads accounts as `directory` of the configuration says. All workers share it.
pub struct Reader {
    /// `None`: anonymous.
    login: Option<Arc<Login>>,
    /// Asked before a password is tried for the first time. `None`: nobody else has it.
    first_login: OnceLock<Arc<dyn FirstLogin>>,
    asks_for_policy: bool,
    configured: Configured,
    pub people: People,
    clock: Clock,
    reads: AccountReads,
    /// By name of the server.
    surveys: Mutex<HashMap<Arc<str>, Survey>>,
    /// One survey at a time.
    surveying: Semaphore,
}

/// The reading account with one password. A reload that changes neither keeps it.
struct Login {
    id: ReaderId,
    account: DirectoryLogin,
    refused: OnceLock<Refusal>,
    /// Set after the first login.
    is_proven: AtomicBool,
    /// One login at a time, so that a wrong password costs the account one failure.
    turn: Semaphore,
}

/// The result of the last survey of an upstream.
#[derive(Clone)]
enum Survey {
    Known(Arc<Directory>),
    Failed { at: Tick, access: Access, is_unknown_kind: bool },
}

/// A failed survey is repeated after this time.
const SURVEY_RETRY: Duration = Duration::from_secs(10);

pub(super) struct Answer {
    pub(super) code: u32,
    pub(super) entries: Vec<Entry>,
}

impl Reader {
    /// Creates the reader of a configuration, if it has one.
    #[must_use]
    pub fn build(loaded: &Loaded, metrics: &Metrics, previous: Option<&Self>) -> Option<Arc<Self>> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let directory = loaded.config.directory.as_ref()?;
        let login = loaded.material.directory_login.as_ref().map(|account| {
            let old = previous.and_then(|previous| previous.login.as_ref());
            let same = old.filter(|old| old.account == *account);
            same.cloned().unwrap_or_else(|| {
                Arc::new(Login {
                    id: ReaderId(NEXT.fetch_add(1, Ordering::Relaxed)),
                    account: account.clone(),
                    refused: OnceLock::new(),
                    is_proven: AtomicBool::new(false),
                    turn: Semaphore::new(1),
                })
            })
        });
        Some(Arc::new(Self {
            login,
            first_login: OnceLock::new(),
            asks_for_policy: loaded.config.cache.request_password_policy != RequestPasswordPolicy::Never,
            configured: Configured {
                base_dns: directory.base_dns.clone(),
                lockout: loaded.config.lockout_policy.as_ref().map(Lockout::from),
            },
            people: People::from(&directory.people),
            clock: Clock::start(),
            reads: metrics.account_reads(),
            surveys: Mutex::default(),
            surveying: Semaphore::new(1),
        }))
    }

    /// Sets who is asked before a password of the reading account is tried for the first time.
    pub fn coordinate(&self, first_login: Arc<dyn FirstLogin>) {
        let _ = self.first_login.set(first_login);
    }

    /// Reads the state of the account with this bind name, within `limit`.
    ///
    /// `connection` must have no outstanding operation. It belongs to the reading account afterwards, so only a bind may
    /// follow, or an anonymous one before anything else.
    ///
    /// # Errors
    /// After [`ReadError::Exchange`] the connection cannot be used any more.
    pub async fn read(
        &self,
        connection: &mut UpstreamConnection,
        name: &[u8],
        limit: Duration,
    ) -> Result<AccountState, ReadError> {
        let read = self.read_until(connection, name, self.deadline(limit)).await;
        self.reads.count(match &read {
            Ok(_) => AccountRead::Ok,
            Err(ReadError::NotFound) => AccountRead::NotFound,
            Err(ReadError::NoRights { .. }) => AccountRead::Hidden,
            Err(_) => AccountRead::Failed,
        });
        read
    }

    async fn read_until(
        &self,
        connection: &mut UpstreamConnection,
        name: &[u8],
        deadline: Tick,
    ) -> Result<AccountState, ReadError> {
        let directory = self.begin(connection, deadline).await?;
        let lookup = Lookup::of(name, &directory).ok_or(ReadError::NotFound)?;
        // Taken before the answer, so that a change just now never looks old.
        let now = self.time_of(&directory);
        let no_rights = |cause| ReadError::NoRights { cause, advice: grant::advice(directory.kind, self.name()) };
        let entry = match lookup {
            Lookup::Entry(search) => {
                let Answer { code, mut entries } = self.search(connection, search, deadline).await?;
                match (code, entries.pop()) {
                    (_, Some(entry)) => entry,
                    (code::INSUFFICIENT_ACCESS_RIGHTS, None) => return Err(no_rights(Unreadable::NoEntry)),
                    // Directories deny that an entry exists if it may not be read.
                    (code::SUCCESS | code::NO_SUCH_OBJECT | code::OPERATIONS_ERROR, None)
                        if directory.readable.is_err() =>
                    {
                        return Err(no_rights(Unreadable::NoEntry));
                    }
                    (code::SUCCESS | code::NO_SUCH_OBJECT | INVALID_DN | REFERRAL, None) => {
                        return Err(ReadError::NotFound);
                    }
                    (code, None) => return Err(ReadError::Failed(code)),
                }
            }
            Lookup::Name { searches, name } => {
                let mut found = Vec::new();
                for search in searches {
                    let Answer { code, entries } = self.search(connection, search, deadline).await?;
                    if entries.is_empty() && !matches!(code, code::SUCCESS | code::NO_SUCH_OBJECT | REFERRAL) {
                        return Err(ReadError::Failed(code));
                    }
                    found.extend(entries);
                }
                name.owner(&found, &directory).ok_or(ReadError::NotFound)?.clone()
            }
        };
        read::state(&entry, &directory, now).map_err(no_rights)
    }

    /// Logs in and returns what is known about the directory.
    pub(super) async fn begin(
        &self,
        connection: &mut UpstreamConnection,
        deadline: Tick,
    ) -> Result<Arc<Directory>, ReadError> {
        // First, so that a refused reading account is reported as such.
        self.log_in(connection, deadline).await?;
        match self.directory(&connection.target.name) {
            Some(directory) => Ok(directory),
            None => self.survey_once(connection, deadline).await,
        }
    }

    pub(super) fn time_of(&self, directory: &Directory) -> DirectoryTime {
        directory.time(self.clock.since_1970())
    }

    pub(super) fn deadline(&self, limit: Duration) -> Tick {
        self.clock.now().after(limit)
    }

    /// Forgets the surveys of servers that are gone.
    pub fn retain_servers(&self, is_kept: impl Fn(&str) -> bool) {
        self.surveys.lock().retain(|server, _| is_kept(server));
    }

    /// Returns what the last survey found out about an upstream.
    #[must_use]
    pub fn directory(&self, upstream: &str) -> Option<Arc<Directory>> {
        match self.surveys.lock().get(upstream)? {
            Survey::Known(directory) => Some(directory.clone()),
            Survey::Failed { .. } => None,
        }
    }

    /// Returns what the last survey found out about the access to accounts, with [`READER`] in place of the reading
    /// account's name, or `None` if there was none yet.
    #[must_use]
    pub fn open_access(&self, upstream: &str) -> Option<Access> {
        Some(match self.surveys.lock().get(upstream)? {
            Survey::Known(directory) => Access::to(directory, self.login.as_ref().map_or("", |_| READER)),
            Survey::Failed { access, .. } => access.clone(),
        })
    }

    /// Returns the access to the accounts of `directory`, for its administrators.
    #[must_use]
    pub fn access_to(&self, directory: &Directory) -> Access {
        Access::to(directory, self.name())
    }

    /// Finds out what kind of directory `connection` leads to, how it locks accounts, and whether they can be read.
    ///
    /// # Errors
    /// As for [`Self::read`].
    pub async fn survey(
        &self,
        connection: &mut UpstreamConnection,
        limit: Duration,
    ) -> Result<Arc<Directory>, ReadError> {
        self.survey_until(connection, self.deadline(limit)).await
    }

    /// Lets one session ask while the others wait for its answer.
    async fn survey_once(
        &self,
        connection: &mut UpstreamConnection,
        deadline: Tick,
    ) -> Result<Arc<Directory>, ReadError> {
        let _turn = self.take(&self.surveying, deadline).await?;
        let last = self.surveys.lock().get(&connection.target.name).cloned();
        match last {
            Some(Survey::Known(directory)) => Ok(directory),
            Some(Survey::Failed { at, access: _, is_unknown_kind }) if self.clock.now().since(at) < SURVEY_RETRY => {
                Err(if is_unknown_kind { ReadError::UnknownDirectory } else { ReadError::NotSurveyed })
            }
            Some(Survey::Failed { .. }) | None => self.survey_until(connection, deadline).await,
        }
    }

    async fn survey_until(
        &self,
        connection: &mut UpstreamConnection,
        deadline: Tick,
    ) -> Result<Arc<Directory>, ReadError> {
        let asked = self.ask_about_itself(connection, deadline).await.map(Arc::new);
        let survey = match &asked {
            Ok(directory) => Survey::Known(directory.clone()),
            Err(error) => Survey::Failed {
                at: self.clock.now(),
                access: error.access(),
                is_unknown_kind: matches!(error, ReadError::UnknownDirectory),
            },
        };
        self.surveys.lock().insert(connection.target.name.clone(), survey);
        asked
    }

    async fn ask_about_itself(
        &self,
        connection: &mut UpstreamConnection,
        deadline: Tick,
    ) -> Result<Directory, ReadError> {
        self.log_in(connection, deadline).await?;
        let asked_at = DirectoryTime::of_unix(self.clock.since_1970());
        let answer = self.search(connection, Search::of_entry("", survey::ROOT), deadline).await?;
        let root = answer.entries.first().ok_or(match answer.code {
            code @ (code::BUSY | code::UNAVAILABLE | OTHER) => ReadError::Failed(code),
            _ => ReadError::UnknownDirectory,
        })?;
        let mut directory = survey::begin(root, &self.configured, asked_at).ok_or(ReadError::UnknownDirectory)?;
        for (question, search) in survey::questions(&directory, root) {
            let asked_at = DirectoryTime::of_unix(self.clock.since_1970());
            let answer = self.search(connection, search, deadline).await?;
            survey::learn(&mut directory, question, &answer.entries, asked_at);
        }
        Ok(directory)
    }

    /// Returns the name of the reading account, or an empty one if it is anonymous.
    fn name(&self) -> &str {
        self.login.as_ref().map_or("", |login| &login.account.name)
    }

    async fn log_in(&self, connection: &mut UpstreamConnection, deadline: Tick) -> Result<(), ReadError> {
        let Some(login) = &self.login else {
            let anonymous = connection.is_anonymous() || connection.become_anonymous(self.left(deadline)).await?;
            return if anonymous { Ok(()) } else { Err(ReadError::AnonymousRefused) };
        };
        if connection.is_reader(login.id) {
            return Ok(());
        }
        let _turn = self.take(&login.turn, deadline).await?;
        if let Some(refusal) = login.refused.get() {
            return Err(ReadError::CredentialsRefused(*refusal));
        }
        let report = self.ask_for_first_login(login, deadline).await?;
        let DirectoryLogin { name, password } = &login.account;
        let bind = Bind::simple(LOGIN_MESSAGE_ID, name, password.expose());
        // OpenLDAP tells a lock or an expiry only in this control.
        let bind = bind.with_password_policy().filter(|_| self.asks_for_policy).unwrap_or(bind);
        let (result, verdict) = connection.log_in(&bind, login.id, self.left(deadline)).await?;
        let refusal = Refusal::of(result, verdict.as_ref());
        // The right password of a locked account must not be remembered as wrong.
        if let Some(report) = report.filter(|_| refusal.may_be_wrong_password()) {
            report(connection.target.name.clone(), result);
        }
        match result {
            code::SUCCESS => {
                login.is_proven.store(true, Ordering::Relaxed);
                if refusal.is_until_changed() { Err(ReadError::MustChange) } else { Ok(()) }
            }
            // These say nothing about the password.
            code @ (code::OPERATIONS_ERROR | code::BUSY | code::UNAVAILABLE | OTHER) => Err(ReadError::Failed(code)),
            code => {
                tracing::warn!(upstream = %connection.target.name, code, "the directory refuses the reading account");
                Err(ReadError::CredentialsRefused(*login.refused.get_or_init(|| refusal)))
            }
        }
    }

    /// Waits until this member of the cluster may try the password, unless it was right before.
    async fn ask_for_first_login(&self, login: &Login, deadline: Tick) -> Result<Option<Report>, ReadError> {
        let Some(others) = self.first_login.get().filter(|_| !login.is_proven.load(Ordering::Relaxed)) else {
            return Ok(None);
        };
        let DirectoryLogin { name, password } = &login.account;
        match tokio::time::timeout(self.left(deadline), others.ask(name, password.expose())).await {
            Ok(Ok(report)) => Ok(Some(report)),
            Ok(Err(Refused::Before(code))) => {
                Err(ReadError::CredentialsRefused(*login.refused.get_or_init(|| Refusal::of(code, None))))
            }
            Ok(Err(Refused::NoTurn)) | Err(_) => Err(ReadError::Busy),
        }
    }

    pub(super) async fn search(
        &self,
        connection: &mut UpstreamConnection,
        search: Search,
        deadline: Tick,
    ) -> Result<Answer, ReadError> {
        let limit = self.left(deadline);
        // The directory gives up first, so that the connection stays usable.
        let seconds = u32::try_from(limit.as_secs() / 2).unwrap_or(u32::MAX).max(1);
        let answering = async {
            let request = build::search(MESSAGE_ID, search, seconds);
            let (mut message, mut peek) = connection.exchange(&request, MESSAGE_ID, limit).await?;
            let mut entries = Vec::new();
            while peek.op != op::SEARCH_RESULT_DONE {
                if entries.len() < MOST_ENTRIES {
                    entries.extend(Entry::parse(&message));
                }
                (message, peek) = connection.next_message().await?;
            }
            let code = result::code_of(&message, &peek).unwrap_or(code::PROTOCOL_ERROR);
            Ok::<_, ExchangeError>(Answer { code, entries })
        };
        let answer = tokio::time::timeout(limit, answering).await.unwrap_or(Err(ExchangeError::Timeout(limit)));
        if answer.is_err() {
            // The rest of the answer may still arrive.
            connection.taint();
        }
        Ok(answer?)
    }

    async fn take<'s>(
        &self,
        turn: &'s Semaphore,
        deadline: Tick,
    ) -> Result<tokio::sync::SemaphorePermit<'s>, ReadError> {
        let taken = tokio::time::timeout(self.left(deadline), turn.acquire()).await;
        taken.ok().and_then(Result::ok).ok_or(ReadError::Busy)
    }

    fn left(&self, deadline: Tick) -> Duration {
        self.clock.now().until(deadline)
    }
}
