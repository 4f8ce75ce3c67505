//! Reads the state of accounts, on connections that also carry their binds.

pub(crate) mod access;
pub(crate) mod first_login;
mod inquiry;
mod inspection;
mod refusal;
pub(crate) mod search;
mod witnesses;

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use thiserror::Error;
use tokio::sync::Semaphore;

use self::access::{Access, AccessReason, READER};
use self::first_login::{FirstLogin, Refused, Report};
use self::inquiry::Inquiry;
use self::inspection::Depth;
use self::refusal::Refusal;
use self::witnesses::{Finding, Witnesses};
use super::connection::bound_as::ReaderId;
use super::connection::{ExchangeError, UpstreamConnection};
use crate::account::people::People;
use crate::account::survey::{self, Configured};
use crate::account::{AccountState, Directory, DirectoryTime, Gap, Lockout, ROUNDING, Unreadable};
use crate::clock::{Clock, Tick};
use crate::codec::bind::Bind;
use crate::codec::search::{Entry, Search};
use crate::codec::{build, code};
use crate::config::{DirectoryLogin, Loaded, RequestPasswordPolicy, SoftLockout};
use crate::metrics::{AccountRead, AccountReads, Metrics};

/// The message ID of the searches. Late answers to a client's abandoned search may still arrive on the connection, and
/// clients count from 1.
const MESSAGE_ID: u32 = 0x7FFF_FFB5;
const LOGIN_MESSAGE_ID: u32 = MESSAGE_ID + 1;
/// The most entries of one answer that are kept.
const MOST_ENTRIES: usize = 200;
const OTHER: u32 = 80;
/// Samba counts a time limit from the last full second, so it would end a search with the limit 1 at the next one.
const LEAST_TIME_LIMIT_SECONDS: u32 = 2;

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
    #[error("only OpenLDAP, 389 Directory Server, FreeIPA and Active Directory tell the state of accounts")]
    UnknownDirectory,
    #[error("this is AD LDS, whose accounts cannot be read; remove directory and softLockout, and write lockoutPolicy")]
    Lightweight,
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
            | Self::Lightweight
            | Self::AnonymousRefused => false,
        }
    }

    /// Returns the reason for readers without a token. It contains no names, and is the same for every attempt.
    fn access(&self) -> Access {
        let (reason, message) = match self {
            Self::CredentialsRefused(_) | Self::MustChange => (AccessReason::CredentialsRefused, self.to_string()),
            Self::NoRights { cause, advice: _ } => (AccessReason::NoRights, cause.to_string()),
            Self::AnonymousRefused => (AccessReason::NoRights, self.to_string()),
            Self::NotFound | Self::UnknownDirectory | Self::Lightweight | Self::Failed(_) => {
                (AccessReason::Failed, self.to_string())
            }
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
    pub soft_lockout: Option<SoftLockout>,
    pub people: People,
    clock: Clock,
    reads: AccountReads,
    /// By name of the server.
    surveys: Mutex<HashMap<Arc<str>, Survey>>,
    /// A reload keeps them.
    witnesses: Arc<Witnesses>,
    /// One survey at a time.
    surveying: Semaphore,
}

/// The reading account with one password. A reload that changes neither keeps it.
struct Login {
    id: ReaderId,
    account: DirectoryLogin,
    refused: Mutex<Option<Barred>>,
    /// Its own, because it outlives a reader.
    clock: Clock,
    /// Set after the first login.
    is_proven: AtomicBool,
    /// One login at a time, so that a wrong password costs the account one failure.
    turn: Semaphore,
}

/// A refusal of the reading account that stands.
#[derive(Clone, Copy)]
struct Barred {
    refusal: Refusal,
    at: Tick,
    /// The time until the next attempt. `None`: there is none.
    pause: Option<Duration>,
}

/// The result of the last survey of an upstream.
#[derive(Clone)]
enum Survey {
    Known(Arc<Directory>),
    Failed { at: Tick, access: Access, is_unknown_kind: bool },
}

/// A failed survey is repeated after this time.
const SURVEY_RETRY: Duration = Duration::from_secs(10);

/// A directory counts no attempt while it says that the account is locked, and an administrator may end that any time.
const LOCK_RETRY: Duration = Duration::from_secs(5);

pub(super) struct Answer {
    pub(super) code: u32,
    pub(super) entries: Vec<Entry>,
}

impl Login {
    fn bar(&self, refusal: Refusal, pause: Option<Duration>) -> ReadError {
        *self.refused.lock() = Some(Barred { refusal, at: self.clock.now(), pause });
        ReadError::CredentialsRefused(refusal)
    }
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
                    refused: Mutex::new(None),
                    clock: Clock::start(),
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
            soft_lockout: loaded.config.soft_lockout.clone(),
            people: People::from(&directory.people),
            clock: Clock::start(),
            reads: metrics.account_reads(),
            surveys: Mutex::default(),
            witnesses: previous.map(|previous| previous.witnesses.clone()).unwrap_or_default(),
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
        // Taken before the answer, so that a change just now never looks old.
        let now = self.time_of(&directory);
        let server = connection.target.name.clone();
        let mut inquiry = Inquiry { reader: self, connection, deadline, directory: directory.clone() };
        let account = inquiry.find(name).await?;
        let reading = inquiry.reading(&account, now).await;
        // The attributes and policies that were learned serve until the next survey.
        if !Arc::ptr_eq(&directory, &inquiry.directory)
            && let Some(Survey::Known(known)) = self.surveys.lock().get_mut(&server)
            && Arc::ptr_eq(known, &directory)
        {
            *known = inquiry.directory;
        }
        let gap = match &reading {
            Ok(reading) => reading.gap,
            Err(error) => matches!(error, ReadError::NoRights { .. }).then_some(Gap::Unreadable),
        };
        if let Some(gap) = gap.filter(|gap| !directory.gaps.contains(gap)) {
            self.witnesses.note(&server, Finding::Gap(gap), &account.entry.dn);
        }
        let state = reading?.state;
        let surveyed = directory.lockout.unwrap_or(Lockout::Never);
        if state.policy.limits().is_some_and(|own| Lockout::After(own).locks_before(surveyed)) {
            self.witnesses.note(&server, Finding::StricterPolicy, &state.dn);
        }
        Ok(state)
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
        self.witnesses.retain_servers(is_kept);
    }

    /// Waits until a read has shown something that the next survey should look at.
    pub async fn news(&self) {
        self.witnesses.news.notified().await;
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
            Survey::Known(directory) => {
                Access::to(directory, self.login.as_ref().map_or("", |_| READER), self.soft_lockout.as_ref())
            }
            Survey::Failed { access, .. } => access.clone(),
        })
    }

    /// Returns the access to the accounts of `directory`, for its administrators.
    #[must_use]
    pub fn access_to(&self, directory: &Directory) -> Access {
        Access::to(directory, self.name(), self.soft_lockout.as_ref())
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
        self.survey_until(connection, Depth::Full, self.deadline(limit)).await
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
            Some(Survey::Failed { .. }) | None => self.survey_until(connection, Depth::Brief, deadline).await,
        }
    }

    async fn survey_until(
        &self,
        connection: &mut UpstreamConnection,
        depth: Depth,
        deadline: Tick,
    ) -> Result<Arc<Directory>, ReadError> {
        let asked = self.ask_about_itself(connection, depth, deadline).await.map(Arc::new);
        let survey = match &asked {
            Ok(directory) => Survey::Known(directory.clone()),
            Err(error) => Survey::Failed {
                at: self.clock.now(),
                access: error.access(),
                is_unknown_kind: matches!(error, ReadError::UnknownDirectory | ReadError::Lightweight),
            },
        };
        let mut surveys = self.surveys.lock();
        // A full survey may have ended meanwhile, and it knows more.
        if let (Depth::Brief, Some(Survey::Known(directory))) = (depth, surveys.get(&connection.target.name)) {
            return Ok(directory.clone());
        }
        surveys.insert(connection.target.name.clone(), survey);
        asked
    }

    async fn ask_about_itself(
        &self,
        connection: &mut UpstreamConnection,
        depth: Depth,
        deadline: Tick,
    ) -> Result<Directory, ReadError> {
        self.log_in(connection, deadline).await?;
        let asked_at = DirectoryTime::of_unix(self.clock.since_1970());
        let answer = self.search(connection, Search::of_entry("", survey::ROOT), deadline).await?;
        let root = answer.entries.first().ok_or(match answer.code {
            code @ (code::BUSY | code::UNAVAILABLE | OTHER) => ReadError::Failed(code),
            _ => ReadError::UnknownDirectory,
        })?;
        let unknown = if survey::is_lightweight(root) { ReadError::Lightweight } else { ReadError::UnknownDirectory };
        let directory = Arc::new(survey::begin(root, &self.configured, asked_at).ok_or(unknown)?);
        let mut inquiry = Inquiry { reader: self, connection, deadline, directory };
        inquiry.inspect(root, depth).await?;
        Ok(Arc::unwrap_or_clone(inquiry.directory))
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
        let barred = *login.refused.lock();
        if let Some(barred) =
            barred.filter(|barred| barred.pause.is_none_or(|pause| login.clock.now().since(barred.at) < pause))
        {
            return Err(ReadError::CredentialsRefused(barred.refusal));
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
                if login.refused.lock().take().is_some() {
                    self.surveys.lock().retain(|_, survey| matches!(survey, Survey::Known(_)));
                    self.witnesses.news.notify_one();
                }
                if refusal.is_until_changed() { Err(ReadError::MustChange) } else { Ok(()) }
            }
            // These say nothing about the password.
            code @ (code::OPERATIONS_ERROR | code::BUSY | code::UNAVAILABLE | OTHER) => Err(ReadError::Failed(code)),
            code => {
                if barred.is_none_or(|barred| barred.refusal != refusal) {
                    tracing::warn!(upstream = %connection.target.name, code, "the directory refuses the reading account");
                }
                let same = barred.filter(|barred| barred.refusal == refusal);
                let pause =
                    same.map_or_else(|| self.pause_after(refusal, login, &connection.target.name), |it| it.pause);
                Err(login.bar(refusal, pause))
            }
        }
    }

    /// Returns the time after which a refused password can be tried again without any risk for the account.
    fn pause_after(&self, refusal: Refusal, login: &Login, upstream: &str) -> Option<Duration> {
        if refusal.is_lock() {
            return Some(LOCK_RETRY);
        }
        // A password that was right may have been changed since. Then its failures must never add up.
        let may_be_lock = refusal.may_hide_lock() && login.is_proven.load(Ordering::Relaxed);
        let policy = self.directory(upstream).filter(|_| may_be_lock)?.policy()?;
        Some(policy.lockout?.max(policy.window?) + ROUNDING)
    }

    /// Waits until this member of the cluster may try the password, unless it was right before.
    async fn ask_for_first_login(&self, login: &Login, deadline: Tick) -> Result<Option<Report>, ReadError> {
        let Some(others) = self.first_login.get().filter(|_| !login.is_proven.load(Ordering::Relaxed)) else {
            return Ok(None);
        };
        let DirectoryLogin { name, password } = &login.account;
        match tokio::time::timeout(self.left(deadline), others.ask(name, password.expose())).await {
            Ok(Ok(report)) => Ok(Some(report)),
            Ok(Err(Refused::Before(code))) => Err(login.bar(Refusal::of(code, None), None)),
            Ok(Err(Refused::Busy)) | Err(_) => Err(ReadError::Busy),
        }
    }

    pub(super) async fn search(
        &self,
        connection: &mut UpstreamConnection,
        search: Search,
        deadline: Tick,
    ) -> Result<Answer, ReadError> {
        self.search_for(connection, search, time_limit_seconds(self.left(deadline)), deadline).await
    }

    /// `seconds` is the time limit that the directory gets.
    async fn search_for(
        &self,
        connection: &mut UpstreamConnection,
        search: Search,
        seconds: u32,
        deadline: Tick,
    ) -> Result<Answer, ReadError> {
        let request = build::search(MESSAGE_ID, search, seconds);
        let mut entries = Vec::new();
        let keep = |entry: &[u8]| {
            if entries.len() < MOST_ENTRIES {
                entries.extend(Entry::parse(entry));
            }
        };
        let code = connection.search(&request, MESSAGE_ID, self.left(deadline), keep).await?;
        Ok(Answer { code: code.unwrap_or(code::PROTOCOL_ERROR), entries })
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

/// Returns the time limit for the directory. It should give up first, so that the connection stays usable.
fn time_limit_seconds(left: Duration) -> u32 {
    u32::try_from(left.as_secs() / 2).unwrap_or(u32::MAX).max(LEAST_TIME_LIMIT_SECONDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_gets_half_of_the_time_but_never_one_second() {
        let limits = [0, 500, 3_000, 10_000].map(|millis| time_limit_seconds(Duration::from_millis(millis)));
        assert_eq!(limits, [2, 2, 2, 5]);
    }
}
