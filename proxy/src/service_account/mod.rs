//! Reads the state of accounts (`badPwdCount`, `pwdFailureTime`, `passwordRetryCount`, lockouts and password changes)
//! as the service account, on connections that also carry the clients' binds.
//!
//! Before it can read an account at a server, it needs a *survey* of that server. This is the policy discovery: what
//! kind of directory it is, which lockout policies it has, and which attributes it hides.

pub(crate) mod access;
mod attempts;
mod clocks;
mod controllers;
pub(crate) mod coordinator;
mod early_lockouts;
mod error;
mod generated_references;
mod inquiry;
mod inspection;
mod invisible_logins;
mod lease_pacing;
mod local_lease;
mod login;
mod login_state;
pub(crate) mod own_expiry;
mod refusal;
pub(crate) mod search;
mod search_limit;
mod sent_login;
mod server_change;
mod server_key;
mod server_set;
pub(crate) mod surveys;
mod to_recheck;

use std::collections::HashMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bindproxy_core::account::grant::Grantee;
use bindproxy_core::account::invisible::InvisibleLogins;
use bindproxy_core::account::lockout_witnesses::EarlyLockouts;
use bindproxy_core::account::people::People;
use bindproxy_core::account::policy_discovery::Configured;
use bindproxy_core::account::{AccountState, ClockLead, Directory, Lockout, lookup};
use bindproxy_core::time::ProcessTick;
use bindproxy_process::environment;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use self::controllers::Roles;
use self::coordinator::Coordinator;
pub use self::error::ReadError;
use self::inquiry::Inquiry;
pub use self::login::CheckLogin;
use self::login_state::ServiceAccountLogin;
pub use self::refusal::{is_about_account, obstacle_in};
pub use self::search_limit::SearchLimit;
pub use self::server_change::{ServerChange, Trial};
use self::server_set::ServerSet;
use self::surveys::Survey;
use self::to_recheck::{AccountsToRecheck, Finding};
use crate::clock::Clock;
use crate::codec::search::{Entry, Search};
use crate::codec::{build, code, result};
use crate::config::{Loaded, RequestPasswordPolicy, SoftLockout};
use crate::directory_server::connection::UpstreamConnection;
use crate::metrics::{AccountRead, AccountReads, Metrics};

/// The message ID of the searches. Late answers to a client's abandoned search may still arrive on the connection, and
/// clients count from 1.
const MESSAGE_ID: u32 = 0x7FFF_FFB5;
/// The most entries of one answer that are kept.
const MAX_ENTRIES: usize = 200;
/// Samba counts a time limit from the last full second, so with a limit of 1 it would end a search at the next full
/// second.
const MIN_TIME_LIMIT_SECONDS: u32 = 2;
/// How long the warning about too many logins is shown. Longer than the usual scrape interval.
const TOO_MANY_LOGINS_SHOW_FOR: Duration = Duration::from_secs(60);

/// Reads accounts as configured in `directory`. All workers share it.
pub struct ServiceAccount {
    this: Weak<Self>,
    request_timeout: Duration,
    /// The service account, or `None` if accounts are read anonymously.
    login: Option<Arc<ServiceAccountLogin>>,
    servers: ServerSet,
    /// The configured location of each upstream, by the upstream's name.
    locations: HashMap<String, String>,
    /// True if this instance only tests the servers of a pending configuration change.
    is_trial: bool,
    /// True from a change of the servers until one of them accepts a password. Until then, a password gets a new
    /// attempt even if the former servers have rejected it, because the password file may have arrived before the
    /// change.
    is_move_open: AtomicBool,
    /// True once a regular policy discovery has ended, even if it has reached no server and so has left no result.
    has_tried_survey: AtomicBool,
    /// `None` if no other member uses the password.
    coordinator: OnceLock<Arc<dyn Coordinator>>,
    /// The name of the server with the best priority.
    preferred: Mutex<Option<Arc<str>>>,
    asks_for_policy: bool,
    configured: Configured,
    pub soft_lockout: Option<SoftLockout>,
    pub people: People,
    grantee: Grantee,
    clock: Clock,
    reads: AccountReads,
    /// The result of the last policy discovery, by server name.
    surveys: Mutex<HashMap<Arc<str>, Survey>>,
    roles: Mutex<Roles>,
    /// The accounts that policy discovery should read again, because a read has revealed something that it missed. They
    /// survive a reload.
    to_recheck: Arc<AccountsToRecheck>,
    /// The names that log in without a visible entry, by server name. They survive a reload.
    invisible: Arc<Mutex<HashMap<Arc<str>, InvisibleLogins>>>,
    /// The accounts that policy discovery should read again, because a read has revealed something that it missed. They
    /// survive a reload.
    early_lockouts: Arc<Mutex<EarlyLockouts>>,
    /// The measured clock offsets, by server name, for servers that do not report their time. They survive a reload.
    measured_clocks: Arc<Mutex<HashMap<Arc<str>, ClockLead>>>,
    /// When an account last had too many logins in flight.
    too_many_logins_at: Mutex<Option<ProcessTick>>,
    /// Lets only one policy discovery run at a time.
    surveying: Semaphore,
    /// One refill of the spare connections at a time.
    pub(crate) refill_turn: Semaphore,
}

/// The time that one account read may take, including the login and the policy discovery that it may need first.
#[derive(Clone, Copy)]
struct TimeBudget {
    /// The total time limit, regardless of how much of it has been used.
    limit: Duration,
    deadline: ProcessTick,
}

pub(crate) struct Answer {
    pub(crate) code: u32,
    pub(crate) entries: Vec<Entry>,
}

impl ServiceAccount {
    /// Creates the service account of a configuration, if account state tracking is configured. It knows of no earlier
    /// login; see [`ServerChange`] for reloads.
    pub fn build(loaded: &Loaded, metrics: &Metrics) -> Option<Arc<Self>> {
        let login =
            loaded.material.directory_login.clone().map(|account| Arc::new(ServiceAccountLogin::new(account, None)));
        Self::with_login(loaded, metrics, login, None).map(Self::shared)
    }

    fn shared(self) -> Arc<Self> {
        Arc::new_cyclic(|this| Self { this: this.clone(), ..self })
    }

    fn with_login(
        loaded: &Loaded,
        metrics: &Metrics,
        login: Option<Arc<ServiceAccountLogin>>,
        previous: Option<&Self>,
    ) -> Option<Self> {
        let directory = loaded.config.directory.as_ref()?;
        let upstreams = &loaded.config.upstreams;
        Some(Self {
            this: Weak::new(),
            request_timeout: loaded.config.upstream_policy.request_timeout_seconds.duration(),
            login,
            servers: ServerSet::of(upstreams),
            locations: upstreams.iter().map(|it| (it.name.clone(), server_set::location(it))).collect(),
            is_trial: false,
            is_move_open: false.into(),
            has_tried_survey: false.into(),
            coordinator: OnceLock::new(),
            preferred: Mutex::default(),
            asks_for_policy: loaded.config.cache.request_password_policy != RequestPasswordPolicy::Never,
            configured: Configured {
                base_dns: directory.bases(),
                lockout: loaded.config.lockout_policy.as_ref().map(Lockout::from),
                covers_hidden: loaded.config.lockout_policy.as_ref().is_some_and(|policy| policy.covers_hidden),
                passes_through: directory.pass_through_authentication,
            },
            soft_lockout: loaded.config.soft_lockout.clone(),
            people: People::from(&directory.people),
            grantee: Grantee::anonymous(
                &directory.people,
                loaded.config.status_page.as_ref().and_then(|page| page.login.as_ref()),
            ),
            clock: Clock::start(),
            reads: metrics.account_reads(),
            surveys: Mutex::default(),
            roles: Mutex::default(),
            to_recheck: previous.map(|previous| previous.to_recheck.clone()).unwrap_or_default(),
            invisible: previous.map(|previous| previous.invisible.clone()).unwrap_or_default(),
            early_lockouts: previous.map(|previous| previous.early_lockouts.clone()).unwrap_or_default(),
            measured_clocks: previous.map(|previous| previous.measured_clocks.clone()).unwrap_or_default(),
            too_many_logins_at: Mutex::default(),
            surveying: Semaphore::new(1),
            refill_turn: Semaphore::new(1),
        })
    }

    /// Returns `directory.baseDNs`.
    pub fn configured_bases(&self) -> &[String] {
        &self.configured.base_dns
    }

    /// Sets the coordinator that is asked before a service account password that may be incorrect is tried.
    pub fn coordinate(&self, coordinator: Arc<dyn Coordinator>) {
        let _ = self.coordinator.set(coordinator);
    }

    /// Sets the preferred server, at which the service account's password gets a separate attempt.
    pub(crate) fn prefer(&self, server: Option<Arc<str>>) {
        *self.preferred.lock() = server;
    }

    /// Reads the state of the account with this bind name, within `limit`.
    ///
    /// `connection` must have no outstanding operation. Afterwards it is bound as the service account, so the next
    /// request must be a bind: a client's bind, or an anonymous bind before any other operation.
    ///
    /// # Errors
    /// After [`ReadError::Exchange`] the connection cannot be used any more.
    pub async fn read(
        &self,
        connection: &mut UpstreamConnection,
        name: &[u8],
        limit: Duration,
    ) -> Result<AccountState, ReadError> {
        let read = self.read_within(connection, name, self.budget(limit)).await;
        self.reads.count(match &read {
            Ok(_) => AccountRead::Ok,
            Err(ReadError::NotFound) => AccountRead::NotFound,
            Err(ReadError::NoRights { .. }) => AccountRead::Hidden,
            Err(_) => AccountRead::Failed,
        });
        read
    }

    async fn read_within(
        &self,
        connection: &mut UpstreamConnection,
        name: &[u8],
        budget: TimeBudget,
    ) -> Result<AccountState, ReadError> {
        let (directory, controller) = self.begin_read(connection, budget).await?;
        let server = connection.target.name.clone();
        // Read the time before the answer arrives, so that a change made just now never looks old.
        let (is_clock_known, now) = (self.clock_lead(&server, &directory).is_some(), self.time_of(&server, &directory));
        let mut inquiry =
            Inquiry { service_account: self, connection, deadline: budget.deadline, directory: directory.clone() };
        let account = inquiry.find(name).await?;
        let reading = inquiry.reading(&account, now).await;
        // Keep the attributes and policies that this read has learned, until the next policy discovery.
        if !Arc::ptr_eq(&directory, &inquiry.directory)
            && let Some(Survey::Known(known)) = self.surveys.lock().get_mut(&server)
            && Arc::ptr_eq(known, &directory)
        {
            *known = inquiry.directory;
        }
        let mut state = AccountState { server: controller, ..reading? };
        if is_clock_known {
            state.doubtful_failures = 0;
        }
        let surveyed = directory.lockout.unwrap_or(Lockout::Never);
        if state.policy.limits().is_some_and(|own| Lockout::After(own).locks_before(surveyed))
            && self.is_in_bases(&server, &state.dn)
        {
            self.to_recheck.note(&server, Finding::StricterPolicy, &state.dn);
        }
        Ok(state)
    }

    /// Prepares a connection for account reads. Also returns the name of the domain controller, if it matters.
    async fn begin_read(
        &self,
        connection: &mut UpstreamConnection,
        budget: TimeBudget,
    ) -> Result<(Arc<Directory>, Option<Arc<str>>), ReadError> {
        let directory = self.begin(connection, budget).await?;
        if self.soft_lockout.is_none() || !directory.kind.counts_per_server() {
            return Ok((directory, None));
        }
        let controller = self.controller(connection, budget.deadline).await?;
        let directory = self.at_controller(connection, directory, &controller, budget.deadline).await?;
        Ok((directory, Some(controller)))
    }

    /// Logs in and returns what is known about the directory.
    async fn begin(
        &self,
        connection: &mut UpstreamConnection,
        budget: TimeBudget,
    ) -> Result<Arc<Directory>, ReadError> {
        // Log in first, so that a rejected service account is reported as such.
        self.log_in_for_read(connection, budget.deadline).await?;
        match self.directory(&connection.target.name) {
            Some(directory) => Ok(directory),
            None => self.survey_once(connection, budget).await,
        }
    }

    /// Notes that an account has too many logins in flight. Returns true if that was not being reported already.
    ///
    /// All workers see the same burst, so the test and the update are one step, or each of them would log the warning.
    pub fn note_too_many_logins(&self) -> bool {
        let now = self.clock.now();
        let earlier = self.too_many_logins_at.lock().replace(now);
        earlier.is_none_or(|earlier| earlier.after(TOO_MANY_LOGINS_SHOW_FOR) <= now)
    }

    pub fn has_too_many_logins(&self) -> bool {
        self.too_many_logins_at.lock().is_some_and(|at| self.clock.now() < at.after(TOO_MANY_LOGINS_SHOW_FOR))
    }

    fn budget(&self, limit: Duration) -> TimeBudget {
        TimeBudget { limit, deadline: self.deadline(limit) }
    }

    pub(crate) fn deadline(&self, limit: Duration) -> ProcessTick {
        self.clock.now().after(limit)
    }

    /// Returns the name of the service account, or an empty one if it is anonymous.
    fn name(&self) -> &str {
        self.login.as_ref().map_or("", |login| &login.account.name)
    }

    pub(crate) async fn search(
        &self,
        connection: &mut UpstreamConnection,
        search: Search,
        deadline: ProcessTick,
    ) -> Result<Answer, ReadError> {
        self.search_for(connection, search, time_limit_seconds(self.left(deadline)), deadline).await
    }

    /// Runs a search. `seconds` is the time limit that is sent to the directory.
    async fn search_for(
        &self,
        connection: &mut UpstreamConnection,
        search: Search,
        seconds: u32,
        deadline: ProcessTick,
    ) -> Result<Answer, ReadError> {
        let request = build::search(MESSAGE_ID, search, seconds);
        let mut entries = Vec::new();
        let keep = |entry: &[u8]| {
            if entries.len() < MAX_ENTRIES {
                entries.extend(Entry::parse(entry));
            }
        };
        let (done, peek) = connection.search_until_done(&request, self.left(deadline), keep).await?;
        let code = result::code_of(&done, &peek).unwrap_or(code::PROTOCOL_ERROR);
        let diagnostic = result::parse(&done, &peek).map(|result| result.diagnostic).unwrap_or_default();
        Ok(Answer { code: lookup::search_code(code, diagnostic), entries })
    }

    async fn take<'s>(
        &self,
        semaphore: &'s Semaphore,
        deadline: ProcessTick,
    ) -> Result<tokio::sync::SemaphorePermit<'s>, ReadError> {
        let taken = tokio::time::timeout(self.left(deadline), semaphore.acquire()).await;
        taken.ok().and_then(Result::ok).ok_or(ReadError::Busy)
    }

    fn left(&self, deadline: ProcessTick) -> Duration {
        self.clock.now().until(deadline)
    }
}

/// Returns true if `BINDPROXY_TESTS_PATIENT_READS` is set. The request timeout then applies to every account read, and
/// no login of the service account counts as slow. The tests set it, because any directory is slow now and then on a
/// busy machine. A release build ignores the variable.
pub fn is_patient() -> bool {
    cfg!(debug_assertions) && environment::value("BINDPROXY_TESTS_PATIENT_READS").is_some()
}

/// Returns the time limit for the directory. It should give up first, so that the connection stays usable.
fn time_limit_seconds(left: Duration) -> u32 {
    u32::try_from(left.as_secs() / 2).unwrap_or(u32::MAX).max(MIN_TIME_LIMIT_SECONDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_limit_of_a_search_is_half_the_time_until_its_deadline_but_at_least_two_seconds() {
        let limits = [0, 500, 3_000, 10_000].map(|millis| time_limit_seconds(Duration::from_millis(millis)));
        assert_eq!(limits, [2, 2, 2, 5]);
    }
}
