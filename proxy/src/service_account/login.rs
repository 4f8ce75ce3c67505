//! Logs in the service account where [`super::attempts::Attempts`] allows it.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bindproxy_core::account::{Kind, policy_discovery};
use bindproxy_core::store::Verdict;
use bindproxy_core::time::ProcessTick;
use zeroize::Zeroizing;

use super::coordinator::{Refused, Report};
use super::lease_pacing::MAX_LEASE_WAIT;
use super::login_state::ServiceAccountLogin;
use super::refusal::Refusal;
use super::sent_login::{Awaited, Lease, REVIEW_INTERVAL, SentLogin};
use super::server_key::{Group, ServerKey};
use super::surveys::Survey;
use super::{MESSAGE_ID, ReadError, ServiceAccount, is_patient};
use crate::codec::bind::Bind;
use crate::codec::code;
use crate::codec::search::Search;
use crate::config::DirectoryLogin;
use crate::directory_server::connection::bound_as::ServiceAccountId;
use crate::directory_server::connection::{ExchangeError, PolicyControl, UpstreamConnection};

const LOGIN_MESSAGE_ID: u32 = MESSAGE_ID + 1;
/// Time limit for diagnosing a rejection. It is separate from the read's time limit, because the result is still needed
/// after the read.
const REFUSAL_DIAGNOSIS_TIMEOUT: Duration = Duration::from_secs(3);
/// How long an account read waits for a login at a server that lacked the service account at the last login.
const MISSING_ACCOUNT_TIMEOUT: Duration = Duration::from_millis(500);

/// What the login of the service account shows about a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckLogin {
    Accepted,
    /// This server has rejected the service account, and may not have its entry. Unless that is certain, the password
    /// may have been changed.
    NoAccount {
        is_certain: bool,
    },
    /// The login failed with a result code that says nothing about the password.
    Failed(u32),
    Unknown,
}

impl ServiceAccount {
    /// Returns `None` if accounts are read anonymously.
    pub(crate) fn id(&self) -> Option<ServiceAccountId> {
        self.login.as_ref().map(|login| login.id)
    }

    /// Returns true if the last policy discovery at this server has found accounts.
    pub(crate) fn can_read_at(&self, server: &str) -> bool {
        self.directory(server).is_some_and(|directory| directory.readable.is_ok())
    }

    /// Returns true if this server has accepted the password of the service account.
    pub fn is_accepted_at(&self, server: &str) -> bool {
        self.login.as_ref().is_some_and(|login| login.attempts.lock().is_accepted_at(server))
    }

    /// Logs the service account in ahead of time, to prepare a connection for an account read. If that fails, the read
    /// tries again, and reports the error.
    pub(crate) async fn log_in_ahead(&self, connection: &mut UpstreamConnection, limit: Duration) {
        let _ = self.begin_read(connection, self.budget(limit)).await;
    }

    pub async fn log_in_for_check(&self, connection: &mut UpstreamConnection, limit: Duration) -> CheckLogin {
        let Some(login) = &self.login else { return CheckLogin::Unknown };
        if !self.may_log_in_for_check(login) && !self.may_log_in_without_survey(connection, limit).await {
            return CheckLogin::Unknown;
        }
        let hides_missing = self.kind_of_any_server().is_some_and(Kind::hides_missing_accounts);
        let logged_in = self.log_in(connection, self.deadline(limit)).await;
        let has_missed_lease = matches!(logged_in, Err(ReadError::Busy));
        // Reserve the next turn to log in for a health check that has missed its turn. Only the check's login can show
        // that a server which hides its entries has lost them, or has them again.
        if (has_missed_lease || connection.address.plan().lacks_entries()) && !connection.address.plan().is_stalled {
            let lease = &login.leases[self.group_of(&connection.target.name) as usize];
            lease.note_check(has_missed_lease, login.clock.now());
        }
        // A slow rejection arrives after its check has ended, and no later check may get a turn while it is recent.
        let earlier = login.attempts.lock().missing_account_at(&ServerKey::of(connection));
        let logged_in = match (logged_in, earlier) {
            (Err(ReadError::Busy | ReadError::Exchange(ExchangeError::Timeout(_))), Some(refusal)) => {
                Err(ReadError::CredentialsRefused(refusal))
            }
            (logged_in, _) => logged_in,
        };
        match logged_in {
            Ok(()) => CheckLogin::Accepted,
            Err(ReadError::CredentialsRefused(refusal)) if refusal.is_of_missing_account() => {
                // Without the password policy control, slapd gives the same answer to an incorrect password.
                let is_certain = match self.kind_of_any_server() {
                    Some(Kind::ActiveDirectory | Kind::DirectoryServer389 | Kind::FreeIpa) => true,
                    Some(Kind::OpenLdap | Kind::OpenDj) | None => {
                        login.attempts.lock().has_seen_policy_control(Some(&ServerKey::of(connection)))
                    }
                };
                CheckLogin::NoAccount { is_certain }
            }
            // If this counted as an incorrect password, an empty server that hides its entries would look healthy.
            Err(ReadError::CredentialsRefused(_)) if Arc::strong_count(&login.diagnoses) > 1 => CheckLogin::Unknown,
            Err(ReadError::CredentialsRefused(_))
                if hides_missing && login.attempts.lock().may_lack_account(&ServerKey::of(connection)) =>
            {
                CheckLogin::NoAccount { is_certain: false }
            }
            Err(ReadError::CredentialsRefused(Refusal { code, .. }) | ReadError::Failed(code)) => {
                CheckLogin::Failed(code)
            }
            Err(_) => CheckLogin::Unknown,
        }
    }

    /// Returns whether a health check may log in. An untested password waits for the first policy discovery, which
    /// waits for the other members, because they may know that it is incorrect. An accepted password need not wait, or
    /// a silent server would delay the checks of the others after each reload.
    fn may_log_in_for_check(&self, login: &ServiceAccountLogin) -> bool {
        let has_surveyed = !self.surveys.lock().is_empty();
        self.is_trial || has_surveyed || login.attempts.lock().is_accepted()
    }

    /// If the first policy discovery could not connect, the kind of directory must be identified before logging in.
    /// Otherwise, the rejection by an empty server would look like an incorrect password, and would end the service
    /// account's logins.
    async fn may_log_in_without_survey(&self, connection: &mut UpstreamConnection, limit: Duration) -> bool {
        if !self.has_tried_survey.load(Ordering::Relaxed) {
            return false;
        }
        let root = self.search(connection, Search::of_entry("", policy_discovery::ROOT), self.deadline(limit)).await;
        root.is_ok_and(|root| root.entries.first().and_then(policy_discovery::kind).is_some())
    }

    /// Logs in for an account read. A half-filled server that delays its rejections would otherwise keep its users
    /// waiting for one rejection of the service account after the other.
    pub(super) async fn log_in_for_read(
        &self,
        connection: &mut UpstreamConnection,
        deadline: ProcessTick,
    ) -> Result<(), ReadError> {
        let login = self.login.as_ref().filter(|login| !connection.is_service_account(login.id));
        let Some(refusal) = login.and_then(|it| it.attempts.lock().missing_account_at(&ServerKey::of(connection)))
        else {
            return self.log_in(connection, deadline).await;
        };
        match self.log_in(connection, deadline.min(self.deadline(MISSING_ACCOUNT_TIMEOUT))).await {
            Err(ReadError::Busy) => Err(ReadError::CredentialsRefused(refusal)),
            logged_in => logged_in,
        }
    }

    pub(super) async fn log_in(
        &self,
        connection: &mut UpstreamConnection,
        deadline: ProcessTick,
    ) -> Result<(), ReadError> {
        let Some(login) = &self.login else {
            let anonymous = connection.is_anonymous() || connection.become_anonymous(self.left(deadline)).await?;
            return if anonymous { Ok(()) } else { Err(ReadError::AnonymousRefused) };
        };
        if connection.is_service_account(login.id) {
            return Ok(());
        }
        let (server, group) = (ServerKey::of(connection), self.group_of(&connection.target.name));
        if let Some(age) = self.coordinator.get().and_then(|it| it.time_since_flush(&login.account.name)) {
            login.attempts.lock().note_flush(age, login.clock.now());
        }
        let lease = self.wait_for_turn(login, &server, group, deadline).await?;
        let (queue, has_lease) = (&login.leases[group as usize], lease.is_some());
        // A concurrent login still takes the login lock if it is free. If the server pauses now and logins go back to
        // one at a time, they must wait for this one, or both could fail.
        let lease = lease.unwrap_or_else(|| Lease { _local: queue.acquire_if_free(), report: None });
        let sent_at = login.clock.now();
        let _lease = self.send_login(connection, login, group, lease, deadline).await?;
        let now = login.clock.now();
        let taken = now.since(sent_at);
        if !is_patient() {
            connection.address.distance.note_login(taken);
        }
        if has_lease {
            login.attempts.lock().pacing.note_queue(&server, group, taken, queue.waiting(), now);
            queue.announce_success();
        } else {
            login.attempts.lock().pacing.note_bypass(group, taken, now);
        }
        Ok(())
    }

    /// Like [`Self::acquire_lease`], but also waits for the server's answer to an earlier login.
    async fn wait_for_turn(
        &self,
        login: &ServiceAccountLogin,
        server: &ServerKey,
        group: Group,
        deadline: ProcessTick,
    ) -> Result<Option<Lease>, ReadError> {
        let is_answered = || login.unanswered.lock().iter().all(|it| it.address != server.address);
        loop {
            if is_answered()
                && let lease = self.acquire_lease(login, server, group, deadline).await?
                && is_answered()
            {
                return Ok(lease);
            }
            if self.left(deadline).is_zero() {
                return Err(ReadError::Busy);
            }
            tokio::time::sleep(REVIEW_INTERVAL.min(self.left(deadline))).await;
        }
    }

    /// Waits until no other session and no other member logs in, so that a changed password fails once. Returns `None`
    /// if the login may be sent concurrently instead.
    async fn acquire_lease(
        &self,
        login: &ServiceAccountLogin,
        server: &ServerKey,
        group: Group,
        deadline: ProcessTick,
    ) -> Result<Option<Lease>, ReadError> {
        let queue = &login.leases[group as usize];
        // The login that holds the lock may still find that its rejection only means that one server is empty. Giving
        // up meanwhile would fail the health checks and account reads at the other servers of the same server group.
        let may_bypass = || {
            let is_held = queue.is_held();
            login.may_bypass_lease(server, group).or_else(|error| if is_held { Ok(false) } else { Err(error) })
        };
        if may_bypass()? {
            return Ok(None);
        }
        let mut lease = Box::pin(async {
            let lease = tokio::time::timeout(self.left(deadline), queue.acquire()).await;
            let lease = lease.ok().flatten().ok_or(ReadError::Busy)?;
            if login.may_bypass_lease(server, group)? {
                return Ok(None);
            }
            let _asking = queue.ask_members();
            Ok(Some(Lease { _local: Some(lease), report: self.ask_members(login, server, group, deadline).await? }))
        });
        let may_bypass_after_success =
            || queue.after_success_when(|| matches!(login.may_bypass_lease(server, group), Ok(true)));
        tokio::select! {
            biased;
            taken = &mut lease => return taken,
            () = may_bypass_after_success() => return Ok(None),
            () = tokio::time::sleep(MAX_LEASE_WAIT) => {}
        }
        if queue.waits_for_members() {
            login.attempts.lock().pacing.note_long_wait(group, login.clock.now());
        } else {
            login.attempts.lock().pacing.note_slow_lease(group, login.clock.now());
            if may_bypass()? {
                return Ok(None);
            }
        }
        tokio::select! {
            biased;
            taken = lease => taken,
            () = may_bypass_after_success() => Ok(None),
        }
    }

    fn refused(
        &self,
        login: &ServiceAccountLogin,
        server: &ServerKey,
        refusal: Refusal,
        counted_in: Option<Group>,
    ) -> Option<Refusal> {
        let location = self.locations.get(server.upstream());
        let mut attempts = login.attempts.lock();
        if let Some(location) = location {
            attempts.locate(server, location);
        }
        attempts.refused(server, refusal, counted_in, login.clock.now())
    }

    /// Records a rejection of the same password that another `ServiceAccount` instance has received.
    pub(super) fn note_rejection(&self, login: &ServiceAccountLogin, server: &ServerKey, refusal: Refusal) {
        let group = self.group_of(&server.name);
        self.refused(login, server, refusal, Some(group));
    }

    /// Returns whether the server is the preferred one or among the others. While the servers of a new configuration
    /// are being tested, all of them share one login attempt.
    fn group_of(&self, server: &str) -> Group {
        if self.is_trial || self.preferred.lock().as_deref() == Some(server) { Group::Preferred } else { Group::Others }
    }

    /// Waits until this member of the cluster may try the password.
    async fn ask_members(
        &self,
        login: &ServiceAccountLogin,
        server: &ServerKey,
        group: Group,
        deadline: ProcessTick,
    ) -> Result<Option<Report>, ReadError> {
        let Some(coordinator) = self.coordinator.get() else { return Ok(None) };
        let DirectoryLogin { name, password } = &login.account;
        let attempt = Zeroizing::new([password.expose(), &login.attempts.lock().suffix(server, group)].concat());
        let limit = self.left(deadline);
        match tokio::time::timeout(limit, coordinator.ask(name, &attempt, limit)).await {
            Ok(Ok(report)) => Ok(Some(report)),
            Ok(Err(Refused::Before(code))) => {
                let refusal = Refusal::of(code, None);
                self.refused(login, server, refusal, Some(group));
                Err(ReadError::CredentialsRefused(refusal))
            }
            Ok(Err(Refused::Busy)) | Err(_) => Err(ReadError::Busy),
        }
    }

    /// Returns the lease after a success.
    async fn send_login(
        &self,
        connection: &mut UpstreamConnection,
        login: &Arc<ServiceAccountLogin>,
        group: Group,
        lease: Lease,
        deadline: ProcessTick,
    ) -> Result<Lease, ReadError> {
        let DirectoryLogin { name, password } = &login.account;
        let bind = Bind::simple(LOGIN_MESSAGE_ID, name, password.expose());
        // OpenLDAP reports a lockout or an expiry only in this control.
        let bind = bind.with_password_policy().filter(|_| self.asks_for_policy).unwrap_or(bind);
        let (limit, address) = (self.left(deadline), connection.address.clone());
        let must_yield = async {
            let queue = &login.leases[group as usize];
            while !(queue.is_reserved_for_check(login.clock.now()) && address.plan().is_stalled) {
                tokio::time::sleep(REVIEW_INTERVAL).await;
            }
        };
        let mut awaited = Awaited { service_account: self, connection, sent: None };
        let exchange = async {
            let pending = awaited.connection.send_bind(&bind, PolicyControl::AsSent).await?;
            let timed_out_checks = address.plan().timed_out_checks;
            let sent = SentLogin { login: login.clone(), group, lease, bind, pending, timed_out_checks };
            let answer = awaited.sent.insert(sent).answer(awaited.connection).await;
            let sent = awaited.sent.take();
            Ok(sent.zip(Some(answer?)))
        };
        let answered: Result<_, ExchangeError> = tokio::select! {
            biased;
            () = must_yield => return Err(ReadError::Busy),
            answered = tokio::time::timeout(limit, exchange) => answered.unwrap_or(Ok(None)),
        };
        let (sent, answer) = answered?.ok_or(ExchangeError::Timeout(limit))?;
        self.take_answer(awaited.connection, sent, answer, REFUSAL_DIAGNOSIS_TIMEOUT).await
    }

    /// Records the answer to a login, and takes up to `limit` to tell the other members of a rejection. Returns the
    /// lease after a success.
    pub(super) async fn take_answer(
        &self,
        connection: &mut UpstreamConnection,
        SentLogin { login, group, mut lease, .. }: SentLogin,
        (result, verdict): (u32, Option<Verdict>),
        limit: Duration,
    ) -> Result<Lease, ReadError> {
        let (login, name) = (&*login, &login.account.name);
        let (server, refusal) = (ServerKey::of(connection), Refusal::of(result, verdict.as_ref()));
        if verdict.as_ref().is_some_and(Verdict::has_password_policy_control) {
            login.attempts.lock().note_policy_control(&server);
        }
        match result {
            code::SUCCESS => {
                self.is_move_open.store(false, Ordering::Relaxed);
                if login.attempts.lock().accepted(&server, login.clock.now()).is_some() {
                    self.surveys.lock().retain(|_, survey| matches!(survey, Survey::Known(_)));
                    self.to_recheck.survey_request.notify_one();
                }
                return if refusal.must_change_password() { Err(ReadError::MustChange) } else { Ok(lease) };
            }
            // These result codes say nothing about the password.
            code::OPERATIONS_ERROR | code::BUSY | code::UNAVAILABLE | code::OTHER => {
                return Err(ReadError::Failed(result));
            }
            _ => {}
        }
        let diagnosis = Arc::clone(&login.diagnoses);
        // Record the rejection before anything is awaited, so that no other session tries the password meanwhile.
        let earlier = self.refused(login, &server, refusal, refusal.may_count().then_some(group));
        if earlier.is_none() {
            tracing::warn!(
                upstream = %connection.target.name,
                code = result,
                "the directory rejected the proxy's service account"
            );
        }
        if !refusal.may_count() {
            return Err(ReadError::CredentialsRefused(refusal));
        }
        let (deadline, report_by) = (self.deadline(REFUSAL_DIAGNOSIS_TIMEOUT), self.deadline(limit));
        let lacks_account = self.lacks_account(connection, name, verdict.as_ref(), deadline).await;
        // If an empty slapd stalls or restarts before its rejection can be diagnosed, that rejection must not
        // permanently stop the service account's logins at its group of servers.
        let kind = self.kind_of_any_server();
        let expects_control = kind.is_some() && login.attempts.lock().has_seen_policy_control(None);
        let was_missing = earlier.is_some_and(Refusal::is_of_missing_account);
        let seems_missing = (expects_control || was_missing)
            && self.lacks_policy_control(verdict.as_ref())
            && !kind.is_some_and(Kind::hides_missing_accounts);
        // A replica that was empty may have received the entry while it delayed this rejection. At any other server, the
        // search decides, or an incorrect password would be tried every few seconds until the account is locked.
        let is_from_before_refill =
            was_missing && seems_missing && login.attempts.lock().has_seen_policy_control(Some(&server));
        if is_from_before_refill || *lacks_account.as_ref().unwrap_or(&seems_missing) {
            // Once the search has found the account, the next rejection is real.
            let is_refilled = matches!(lacks_account, Ok(false));
            self.refused(login, &server, if is_refilled { refusal } else { refusal.of_missing_account() }, None);
            return Err(ReadError::CredentialsRefused(refusal.of_missing_account()));
        }
        drop(diagnosis);
        let report = match lease.report.take() {
            Some(report) => Some(report),
            None => self.ask_members(login, &server, group, report_by).await.ok().flatten(),
        };
        if let Some(report) = report {
            report(connection.target.name.clone(), result);
        }
        lacks_account?;
        Err(ReadError::CredentialsRefused(refusal))
    }

    fn lacks_policy_control(&self, verdict: Option<&Verdict>) -> bool {
        self.asks_for_policy && verdict.is_some_and(|it| !it.has_password_policy_control())
    }

    /// Returns true if a server that has refused `name` shows that it has no such entry, as an empty replica does.
    async fn lacks_account(
        &self,
        connection: &mut UpstreamConnection,
        name: &str,
        verdict: Option<&Verdict>,
        deadline: ProcessTick,
    ) -> Result<bool, ReadError> {
        let root = self.search(connection, Search::of_entry("", policy_discovery::ROOT), deadline).await?;
        let kind = root.entries.first().map_or_else(|| self.kind_of_any_server(), policy_discovery::kind);
        let search = Search::of_entry(name, &["1.1"]);
        match kind {
            Some(Kind::ActiveDirectory) | None => Ok(false),
            Some(Kind::DirectoryServer389 | Kind::FreeIpa) => {
                Ok(self.search(connection, search, deadline).await?.code == code::NO_SUCH_OBJECT)
            }
            // These directories also report a hidden entry as missing, but they send the policy control for every entry
            // that they have. While OpenDJ rebuilds its indexes, it has no entries, and answers every bind with a
            // bare 49.
            Some(Kind::OpenLdap | Kind::OpenDj) => match self.search(connection, search, deadline).await?.code {
                code::NO_SUCH_OBJECT | code::UNWILLING_TO_PERFORM => Ok(self.lacks_policy_control(verdict)),
                fault @ (code::BUSY | code::UNAVAILABLE) => Err(ReadError::Failed(fault)),
                _ => Ok(false),
            },
        }
    }
}
