//! The health of one address of a server: everything that can be observed there, and the state that follows from it.

use std::time::Duration;

use bindproxy_core::store::{ProvisionalFailure, ProvisionalFailures};
use bindproxy_core::time::ProcessTick;

use super::comparison::Symptom;
use super::degradation::{Degradation, Diagnosis};
use super::failed_logins::{FailedLogins, LoginHash};
use super::last_checks::{ComparedViews, LastChecks};
use super::outage::{Failure, MAX_SERVER_PAUSE, Outage};
use super::proof::Proof;
use super::suffix_use::FailingSuffixes;
use super::view::{ServiceAccountView, View};
use super::withdrawal::Withdrawal;
use crate::config::HealthCheck;

/// Something that a health check, a pool or a session has seen.
#[derive(Debug)]
pub enum Observation<'a> {
    /// The server has answered a read of the rootDSE on a new connection.
    Answered,
    /// A check or a connection has failed, or a bind has timed out while nothing else was answered.
    Failed { failure: Failure, policy: &'a HealthCheck, now: ProcessTick },
    /// During an outage, a request or a connection attempt has got no response.
    Unanswered { since: ProcessTick },
    /// New connections fail, but one that was already open has answered. See [`AddressHealth::begin_test`].
    PassedTest { now: ProcessTick },
    /// A health check has succeeded.
    Checked { view: View, began: ProcessTick },
    /// The results of the health checks at the other addresses of all servers, for comparison.
    Others { views: &'a [&'a ComparedViews], policy: &'a HealthCheck, now: ProcessTick },
    /// A client binds with this name, at any server.
    Requested { name: &'a [u8], now: ProcessTick },
    /// The server has answered a client's bind. `login` is the client's name if the bind has succeeded with a password.
    BindAnswered { login: Option<&'a [u8]> },
    /// A client's bind has got no answer within `limit`.
    BindTimedOut { login: LoginHash, limit: Duration, policy: &'a HealthCheck, now: ProcessTick },
    /// An overdue bind has succeeded.
    AcceptedLate,
    /// The client of this overdue login is disconnected because the server is suspect.
    SentAway { login: LoginHash },
    /// The server has answered this login after its client was disconnected.
    AnsweredWithoutClient { login: LoginHash },
    /// A known-good password is rejected. `is_suspect` is true if the negative cache has seen this server reject
    /// known-good passwords for many names.
    RefusedGoodPassword { login: LoginHash, is_suspect: bool, now: ProcessTick },
    /// A login that failed at this address was tried at another address, which has accepted it or failed it too.
    LoginElsewhere { login: LoginHash, is_accepted: bool, now: ProcessTick },
    /// A domain controller has found no logon server for this login.
    NoLogonServer { login: LoginHash, now: ProcessTick },
    /// The server has rejected a password without showing that it has the account. If the server turns out to be an
    /// empty replica, the password may have been correct.
    ProvisionalFailure(ProvisionalFailure),
    /// A request other than a bind has failed in a way that a degraded server could explain, such as `noSuchObject`.
    RequestFailed,
    /// A logged-in client can read one of [`AddressHealth::entries_to_prove`], although the server reported an entry as
    /// missing to the health check.
    ShowedEntry,
    /// A test login or a test search has found an entry at a server that lacks only its `contextCSN`.
    ///
    /// That is no evidence that the server hides entries. If it were, a standby that is emptied right after its test
    /// would stay in use, and reject every correct password.
    ShowedEntryWithoutCsn,
    /// A client's search has succeeded, although the address is not healthy.
    SearchSucceeded { now: ProcessTick },
    /// A request other than a bind has failed with a server error, or has waited too long.
    SearchFailed { now: ProcessTick },
}

#[derive(Debug, Default)]
pub struct AddressHealth {
    has_worked: bool,
    pub(super) outage: Option<Outage>,
    pub(super) last_checks: Option<LastChecks>,
    /// When the server last worked: the start of the last check that showed no symptom, or after which a client logged
    /// in.
    last_worked: ProcessTick,
    /// The time of the last [`Observation::SearchSucceeded`].
    last_successful_search: ProcessTick,
    last_failed_search: Option<ProcessTick>,
    /// The degradation that the health checks show, as opposed to one that clients' logins show.
    pub(super) check_diagnosis: Option<Diagnosis>,
    /// The error or timeout that the last two health checks have met when reading a base entry. It affects connected
    /// clients, even if the diagnosis is that entries are missing.
    pub(super) read_fault: Option<Degradation>,
    /// True from the first check that makes the server look empty, before a second check has confirmed that.
    looks_empty: bool,
    /// When the server last showed no sign of missing entries.
    last_complete: ProcessTick,
    /// True if another server has shown a `contextCSN` that this server lacks, so this one may not be fully replicated
    /// yet.
    may_be_partial_copy: bool,
    failing_suffixes: FailingSuffixes,
    proof: Proof,
    failed_logins: FailedLogins,
    /// True once a request has failed because of the degradation that the checks show.
    pub(super) has_failed_request: bool,
    withdrawal: Withdrawal,
}

impl AddressHealth {
    pub fn observe(&mut self, observation: Observation<'_>) {
        match observation {
            Observation::Answered => self.record_success(),
            Observation::Failed { failure, policy, now } => self.failed(failure, policy, now),
            Observation::Unanswered { since } => {
                self.outage.iter_mut().for_each(|outage| outage.unanswered_since = outage.unanswered_since.min(since));
            }
            Observation::PassedTest { now } => self.outage.iter_mut().for_each(|outage| outage.pass_test(now)),
            Observation::Checked { view, began } => {
                self.record_check(view, began);
                self.record_success();
            }
            Observation::Others { views, policy, now } => self.diagnose(views, policy, now),
            Observation::Requested { name, now } => self.failing_suffixes.note_request(name, now),
            Observation::BindAnswered { login } => self.bind_answered(login),
            Observation::BindTimedOut { login, limit, policy, now } => {
                self.failed_logins.timed_out(login, limit, policy, now);
            }
            Observation::AcceptedLate => self.failed_logins.accepted_late(),
            Observation::SentAway { login } => self.failed_logins.set_sent_away(login, true),
            Observation::AnsweredWithoutClient { login } => self.failed_logins.set_sent_away(login, false),
            Observation::RefusedGoodPassword { login, is_suspect, now } => {
                self.failed_logins.refused_good_password(login, is_suspect, now);
            }
            Observation::LoginElsewhere { login, is_accepted: true, now } => self.accepted_elsewhere(login, now),
            Observation::LoginElsewhere { login, is_accepted: false, now } => {
                self.failed_logins.failed_elsewhere(login, now);
            }
            Observation::NoLogonServer { login, now } => self.failed_logins.found_no_logon_server(login, now),
            Observation::ProvisionalFailure(failure) => self.withdrawal.add(failure),
            Observation::RequestFailed => self.has_failed_request = self.check_diagnosis.is_some(),
            Observation::ShowedEntry => self.showed_entry(),
            Observation::ShowedEntryWithoutCsn => self.showed_entry_without_csn(),
            Observation::SearchSucceeded { now } => self.last_successful_search = now,
            Observation::SearchFailed { now } => self.last_failed_search = Some(now),
        }
    }

    /// Returns the sort key of the address among those of its server, the lowest being best. `is_preferred` is true for
    /// the address of the last successful connection, so that clients stay with one machine while it works.
    pub fn rank(&self, is_preferred: bool) -> impl Ord + use<> {
        (
            self.is_down(),
            self.lacks_entries(),
            self.lacks_entries() && !self.may_have_users(),
            self.degradation().is_some(),
            self.has_recent_failure(),
            !is_preferred,
            !self.has_worked,
        )
    }

    /// Returns true if the address is neither down nor degraded. It may have failed a check or two.
    pub fn is_healthy(&self) -> bool {
        !self.is_down() && self.degradation().is_none()
    }

    pub fn is_down(&self) -> bool {
        self.outage.is_some_and(|outage| outage.is_down)
    }

    /// Returns true from the first failed check or connection until the next success, even if it does not count as down
    /// yet.
    pub fn has_recent_failure(&self) -> bool {
        self.outage.is_some()
    }

    /// Returns true if connections to the address time out, and neither a check nor a client has had an answer for 25
    /// s. Until then it may only have paused, and is worth waiting for. `last_heard` is when a client last got an
    /// answer from it.
    pub fn is_long_silent(&self, last_heard: ProcessTick, now: ProcessTick) -> bool {
        self.outage.is_some_and(|outage| {
            // A server that has never answered is silent from the start of the first attempt, not from its timeout.
            // At any other, the oldest unanswered request may be a slow search from before a short pause. Without
            // health checks, counting from that search would close the port and disconnect its client.
            let began = if self.has_answered(last_heard) { outage.since } else { outage.unanswered_since };
            outage.is_long_silence(self.last_checked().unwrap_or(began).max(last_heard), now)
        })
    }

    /// Returns the time of the first failure since the last success.
    pub fn failing_since(&self) -> Option<ProcessTick> {
        self.outage.map(|outage| outage.since)
    }

    /// Returns the time of the oldest [`Observation::Unanswered`], or `None` unless connections to the address are
    /// timing out.
    pub fn unanswered_since(&self) -> Option<ProcessTick> {
        self.outage.filter(|outage| outage.last == Failure::Timeout).map(|outage| outage.unanswered_since)
    }

    /// Returns true if the server has accepted an overdue bind, and has answered no bind in time since.
    pub fn accepts_slowly(&self) -> bool {
        self.failed_logins.accepts_slowly()
    }

    pub fn has_worked(&self) -> bool {
        self.has_worked
    }

    /// Returns true if the proxy or a client has ever got an answer. Without health checks, only clients may have.
    pub fn has_answered(&self, last_heard: ProcessTick) -> bool {
        self.has_worked || last_heard > ProcessTick(0)
    }

    /// Returns true if the address is down because TLS fails, for example with a certificate that has expired.
    ///
    /// Its pooled connections are then no longer checked out. They still work, so they would go on carrying passwords
    /// to a server that the proxy no longer trusts, and hide the problem until the last of them closes.
    pub fn is_untrusted(&self) -> bool {
        self.outage.is_some_and(|outage| outage.is_down && outage.last == Failure::Tls)
    }

    pub fn degradation(&self) -> Option<Degradation> {
        self.degradation_by_checks().or(self.failed_logins.degradation())
    }

    pub(super) fn degradation_by_checks(&self) -> Option<Degradation> {
        self.check_diagnosis.as_ref().map(|diagnosis| diagnosis.degradation)
    }

    fn lacks_entries(&self) -> bool {
        self.degradation_by_checks().is_some_and(Degradation::lacks_entries)
    }

    pub fn diagnosis(&self) -> Option<Diagnosis> {
        self.check_diagnosis.clone().or_else(|| self.failed_logins.degradation().map(Diagnosis::from))
    }

    /// Returns the diagnosis of a suffix that fails here while other suffixes work. It makes the server degraded only
    /// while clients bind below it, as reported by [`Observation::Requested`].
    pub fn failing_suffix(&self) -> Option<&Diagnosis> {
        self.failing_suffixes.first()
    }

    /// Returns true if enough logins fail here that [`Observation::LoginElsewhere`] matters.
    pub fn has_many_failed_logins(&self) -> bool {
        self.failed_logins.has_many()
    }

    /// Returns true if this login has failed here, and should be sent to another server to show whether the server or
    /// the password is at fault.
    pub fn needs_redispatch(&self, login: LoginHash) -> bool {
        self.failed_logins.needs_redispatch(login)
    }

    /// Returns what the latest health check has seen, or `None` during an outage.
    pub fn view(&self) -> Option<&View> {
        self.last_checks.as_ref().filter(|_| self.outage.is_none()).map(|last_checks| &last_checks.latest.seen)
    }

    /// Returns this server's health check results for comparison with other servers, or `None` if it refuses
    /// connections.
    ///
    /// An empty replica is recognized only by comparison with a server that has the entries. If the last results of a
    /// primary that does not respond were dropped, the replica would count as healthy just when it is the only one to
    /// answer, and would reject every correct password.
    pub fn views_for_comparison(&self, last_heard: ProcessTick, now: ProcessTick) -> Option<ComparedViews> {
        let check = &self.last_checks.as_ref().filter(|_| !self.is_refusing())?.latest;
        let latest = (!self.is_long_silent(last_heard, now)).then(|| check.seen.clone());
        Some(ComparedViews { latest, answered: check.answered.clone(), checked: self.last_checked()? })
    }

    fn is_refusing(&self) -> bool {
        self.outage.is_some_and(|outage| outage.last != Failure::Timeout)
    }

    /// Returns true if the last connection has failed at once, and not because the server is busy.
    pub fn rejects_connections(&self) -> bool {
        self.outage.is_some_and(|outage| matches!(outage.last, Failure::Tls | Failure::Other))
    }

    /// Returns true if the server has its entries and is at worst slow, so that a client should wait for it instead of
    /// using an empty server.
    pub fn outranks_empty(&self, last_heard: ProcessTick, now: ProcessTick) -> bool {
        self.has_worked && !self.lacks_entries() && !self.is_refusing() && !self.is_long_silent(last_heard, now)
    }

    /// Returns true if the health checks show a problem, and no client has logged in for longer than a temporary pause
    /// of the server could explain.
    pub fn is_long_degraded(&self, now: ProcessTick) -> bool {
        self.check_diagnosis.is_some() && now.since(self.last_worked) >= MAX_SERVER_PAUSE
    }

    /// Returns true if neither a check nor a client has been able to read an entry for longer than a temporary pause of
    /// the server could explain.
    pub fn has_lost_database(&self, now: ProcessTick) -> bool {
        self.check_diagnosis.as_ref().is_some_and(|it| it.base.is_some() && !it.degradation.lacks_entries())
            && self.is_long_degraded(now)
            && now.since(self.last_successful_search) >= MAX_SERVER_PAUSE
    }

    /// Returns true if the server answers reads of its rootDSE but not of its base entry, even if it also lacks
    /// entries.
    pub fn reads_time_out(&self) -> bool {
        matches!(self.read_fault.or(self.degradation_by_checks()), Some(Degradation::BaseUnanswered(_)))
    }

    /// Returns true if a client's request has failed since the server last worked.
    pub fn has_failed_search(&self) -> bool {
        self.last_failed_search.is_some_and(|at| at > self.last_worked.max(self.last_successful_search))
    }

    /// Returns true if the server lacks its `contextCSN`, but no base entry.
    ///
    /// Only such a server may take over after [`Observation::ShowedEntryWithoutCsn`]. One that also reports a base entry
    /// as missing does not count as [`Self::may_be_partial_copy`], so users that it has not replicated yet would be told
    /// that their correct password is incorrect.
    pub fn lacks_only_context_csn(&self) -> bool {
        self.degradation_by_checks() == Some(Degradation::Incomplete)
            && self.answered_view().is_some_and(|view| view.missing_bases().next().is_none())
    }

    /// Returns true if the server responds and is degraded only because it lacks a `contextCSN`, so it may still have
    /// all entries.
    pub fn may_be_complete(&self) -> bool {
        self.degradation_by_checks() == Some(Degradation::Incomplete) && self.may_have_users()
    }

    /// Returns true if an anonymous search can show whether the server has its entries.
    pub fn can_be_tested_by_search(&self) -> bool {
        self.lacks_only_context_csn()
            && self.may_have_users()
            && self.answered_view().is_some_and(View::shows_base_to_anonymous)
    }

    /// Returns true if the health checks read this entry as a base.
    pub fn is_base(&self, name: &[u8]) -> bool {
        self.answered_view().is_some_and(|view| view.is_base(name))
    }

    /// Returns true if the test binds of the last two health checks, which use an invented name, have ended in an
    /// error, and no other server has done better. The error is then this directory's usual answer to an unknown name,
    /// and repeating the bind at every check would show nothing new.
    pub fn errs_like_the_others(&self) -> bool {
        self.last_checks.as_ref().is_some_and(|it| it.both(View::errs_at_binds)) && self.check_diagnosis.is_none()
    }

    /// Returns true if [`Observation::BindAnswered`] would change something. Otherwise a login need not lock the mutex
    /// around this health state.
    pub fn awaits_binds(&self) -> bool {
        self.failed_logins.has_timeouts() || self.check_diagnosis.is_some() || self.awaits_proof()
    }

    /// Returns true if successful logins should be counted as [`Proof`] that the server has its entries.
    ///
    /// Logins also count at a server that shows the health check no base entry at all, even while no other server shows
    /// one either. Otherwise a primary that has served logins for weeks would be considered empty on the day when a
    /// replica with looser access rules is added.
    fn awaits_proof(&self) -> bool {
        self.proof != Proof::HasEntries
            && (self.looks_empty || self.answered_view().is_some_and(View::hides_everything))
    }

    /// Returns the last answer that the server gave to each request of the health check, even if the server is down
    /// now.
    pub fn answered_view(&self) -> Option<&View> {
        self.last_checks.as_ref().map(|last_checks| &last_checks.latest.answered)
    }

    /// Returns when the last successful check began.
    pub fn last_checked(&self) -> Option<ProcessTick> {
        self.last_checks.as_ref().map(|last_checks| last_checks.at)
    }

    fn record_success(&mut self) {
        // Binds that timed out during the outage say nothing about the server that has come back, and must not keep it
        // degraded.
        if self.is_down() {
            self.failed_logins = FailedLogins::default();
        }
        (self.has_worked, self.outage) = (true, None);
    }

    fn failed(&mut self, failure: Failure, policy: &HealthCheck, now: ProcessTick) {
        let outage = self.outage.insert(Outage::after(self.outage, failure, policy, now));
        if outage.may_be_restart(now) {
            self.proof = self.proof.after_restart(self.answered_view());
        }
    }

    /// Records the result of a check that began at `began`.
    fn record_check(&mut self, view: View, began: ProcessTick) {
        let checks = LastChecks::after(self.last_checks.take(), view, began);
        let view = &checks.latest.answered;
        let before = checks.previous.as_ref().map(|previous| &previous.answered);
        self.proof = self.proof.after_check(before, view);
        // Entries have appeared, so the server was incomplete until now. A password that it rejected meanwhile may have
        // been correct, and the negative cache would keep rejecting it although the replica is now complete.
        if before.is_some_and(|before| view.has_more_than(before)) {
            self.withdrawal.withdraw_all();
        }
        let has_lost = before.is_some_and(|before| before.has_more_than(view));
        let may_lack_accounts = view.may_be_incomplete() && self.proof != Proof::HasEntries;
        // If entries have only just disappeared, the server still had them when it rejected the earlier passwords, so
        // those failures stay cached.
        self.withdrawal.checked(has_lost || !may_lack_accounts);
        self.last_checks = Some(checks);
    }

    /// Compares the results of the last two health checks with those of the `others`, and decides whether the server is
    /// degraded.
    ///
    /// It takes two checks in a row with a symptom. Otherwise a single `busy` from a primary under load would send all
    /// new clients to the standby. One check without a symptom makes the server healthy again.
    fn diagnose(&mut self, others: &[&ComparedViews], policy: &HealthCheck, now: ProcessTick) {
        let Some(LastChecks { latest, previous, at, changed_after: _ }) = &self.last_checks else { return };
        let has_lacked_entries = self.looks_empty || self.lacks_entries();
        let hides_entries = self.proof == Proof::HasEntries;
        if !has_lacked_entries {
            self.last_complete = now;
        }
        // Do not compare with another server that had long been unresponsive before this server's entries disappeared.
        // Its old results cannot reflect a later change of the access rules.
        let is_witness =
            |it: &&ComparedViews| it.latest.is_some() || self.last_complete.since(it.checked) < MAX_SERVER_PAUSE;
        let others: &[&ComparedViews] = &others.iter().copied().filter(is_witness).collect::<Vec<_>>();
        self.may_be_partial_copy = latest.lacks_context_csn_of(others);
        let symptoms = latest.symptoms(others, has_lacked_entries, hides_entries);
        self.looks_empty = symptoms.iter().any(|symptom| symptom.diagnosis.degradation == Degradation::Empty);
        let partial = symptoms.iter().filter(|symptom| symptom.is_partial);
        self.failing_suffixes.replace(partial.map(|symptom| symptom.diagnosis.clone()));

        // A failing suffix on a server whose other suffixes work counts only while clients use it, see `suffix_use`.
        let matters = |it: &Symptom| !it.is_partial || self.failing_suffixes.is_in_use(&it.diagnosis, now);
        let earlier =
            previous.as_ref().map(|it| it.symptoms(others, has_lacked_entries, hides_entries)).unwrap_or_default();
        let is_confirmed =
            policy.failure_threshold == 1 || self.check_diagnosis.is_some() || earlier.iter().any(matters);
        let [earlier_fault, fault] = [&earlier, &symptoms].map(|symptoms| {
            let mut degradations = symptoms.iter().filter(|it| matters(it)).map(|it| it.diagnosis.degradation);
            degradations.find(|it| matches!(it, Degradation::BaseFails(_) | Degradation::BaseUnanswered(_)))
        });
        self.read_fault = earlier_fault.and(fault);
        if !symptoms.iter().any(matters) {
            self.last_worked = *at;
        }
        let found = symptoms.into_iter().find(matters).filter(|_| is_confirmed).map(|symptom| symptom.diagnosis);
        if found.as_ref().is_some_and(|it| it.degradation.lacks_entries()) && found != self.check_diagnosis {
            self.withdrawal.withdraw_all();
        }
        self.has_failed_request &= found.is_some();
        self.check_diagnosis = found;
    }

    fn bind_answered(&mut self, login: Option<&[u8]>) {
        self.failed_logins.answered();
        if let Some(checked) = self.last_checked().filter(|_| login.is_some()) {
            self.last_worked = checked;
        }
        // A login shows that entries are merely hidden only if the latest health check reported them as missing. If
        // that check got no answer, the server may have been populated since. It would then be mistaken for a server
        // that hides its entries, and would keep its clients if it is emptied again.
        let has_just_denied = self.last_checks.as_ref().is_some_and(|it| it.latest.seen.denies_something());
        if let Some((name, view)) = login.zip(self.answered_view()).filter(|_| has_just_denied && self.awaits_proof()) {
            self.proof = self.proof.after_login(name, view);
        }
    }

    fn accepted_elsewhere(&mut self, login: LoginHash, now: ProcessTick) {
        self.failed_logins.accepted_elsewhere(login, now);
        // A server that hides its entries from the check looks the same after it was rebuilt without them. The only
        // sign is that it rejects a password which another server accepts. If earlier logins still counted as evidence
        // that it has its entries, the empty server would get clients again after a minute.
        if self.failed_logins.degradation() == Some(Degradation::RefusesGoodPasswords) {
            self.proof = Proof::None;
        }
    }

    /// Returns true if the server is degraded only because it reports entries as missing, which it may merely hide from
    /// the checks.
    pub fn may_hide_entries(&self) -> bool {
        self.degradation_by_checks() == Some(Degradation::Empty) && self.outage.is_none()
    }

    /// Returns true if the server may be in the middle of its initial replication, so that one user's login says
    /// nothing about the others.
    pub fn may_be_partial_copy(&self) -> bool {
        self.may_be_partial_copy
    }

    /// Returns true if the server responds, and the entries that it lacks may only be hidden or unreplicated.
    pub fn may_have_users(&self) -> bool {
        let may_work = self.outage.is_none() && self.read_fault.is_none();
        may_work && self.answered_view().is_some_and(|view| !view.is_certainly_empty())
    }

    /// Returns the entries with which a client that has logged in as `name` can show that the server is not empty.
    /// Reading any one of them is enough.
    ///
    /// Usually these are the base entries that the server reports as missing. If it rejects the service account, it is
    /// the client's own entry instead: a new 389 DS shows its base entry to its administrator, although it has no
    /// accounts yet.
    pub fn entries_to_prove(&self, name: &[u8]) -> Vec<String> {
        // Not `self.view()`, which is `None` after a failed check: the login may have waited through a pause of the
        // server.
        match self.answered_view().filter(|_| self.lacks_entries()) {
            Some(view) if view.service_account == ServiceAccountView::Missing => {
                vec![String::from_utf8_lossy(name).into_owned()]
            }
            Some(view) => view.missing_bases().cloned().collect(),
            None => Vec::new(),
        }
    }

    fn showed_entry(&mut self) {
        self.proof = Proof::HasEntries;
        self.check_diagnosis
            .take_if(|diagnosis| matches!(diagnosis.degradation, Degradation::Empty | Degradation::Incomplete));
    }

    /// Ends the degraded state until another server shows a `contextCSN` again.
    fn showed_entry_without_csn(&mut self) {
        self.check_diagnosis.take_if(|diagnosis| diagnosis.degradation == Degradation::Incomplete);
    }

    /// Ends the degraded states that have expired. Returns the failed binds that must be withdrawn from the negative
    /// cache, because the server turned out to lack its entries when it rejected them. Each is returned once.
    pub fn sweep(&mut self, is_suspect: bool, is_any_healthy: bool, now: ProcessTick) -> Option<ProvisionalFailures> {
        self.failed_logins.sweep(is_suspect, is_any_healthy, now);
        if !self.lacks_entries() {
            return self.withdrawal.take_due();
        }
        // While no server is healthy, the empty one may still get the binds. If a failure were removed from the
        // negative cache now, that server would reject the password again, and each repeated failure is cached for
        // longer. So wait until another server can take the bind.
        if !is_any_healthy {
            return None;
        }
        if self.withdrawal.has_doubts() {
            self.withdrawal.withdraw_all();
        }
        self.withdrawal.take_due()
    }

    /// Returns true if the caller should now read the rootDSE on a client's idle connection, and report
    /// [`Observation::PassedTest`] if that works. See [`Outage::begin_test`] for the reason.
    pub fn begin_test(&mut self, policy: &HealthCheck, now: ProcessTick) -> bool {
        self.outage.as_mut().is_some_and(|outage| outage.begin_test(policy, now))
    }
}

#[cfg(test)]
mod tests;
