//! Everything that has been observed at one address of a server.

use std::time::Duration;

use bindproxy_config::HealthCheck;

use super::checks::Checks;
use super::failed_logins::{FailedLogins, LoginHash};
use super::plans::AddressPlan;
use super::reach::{Observer, Outage, ReachFailure};
use super::view::{ServiceAccountView, View};
use super::withdrawal::{DueFailures, Withdrawal};
use crate::store::{ProvisionalFailure, ProvisionalFailures};
use crate::time::ProcessTick;

/// Something that a health check, a pool or a session has seen.
#[derive(Debug)]
pub enum Observation<'a> {
    /// The server has answered a read of the rootDSE on a new connection.
    Answered,
    /// A check or a connection has failed, or a bind has timed out while nothing else was answered.
    Failed {
        failure: ReachFailure,
        source: Observer,
        policy: &'a HealthCheck,
        now: ProcessTick,
    },
    /// During an outage, a request or a connection attempt has got no response.
    Unanswered {
        since: ProcessTick,
    },
    /// New connections fail, and one that was already open is being tested, or has answered.
    BeganTest {
        now: ProcessTick,
    },
    PassedTest {
        now: ProcessTick,
    },
    /// A health check has read the base entries.
    Checked {
        view: View,
        began: ProcessTick,
        policy: &'a HealthCheck,
    },
    /// An administrator has confirmed that the server should show no more than it does.
    NewBaseline,
    /// The list of servers has changed. This server may have returned since its last check.
    ServersChanged,
    /// The server has answered a client's bind.
    BindAnswered,
    /// A client's bind has got no answer within `limit`.
    BindTimedOut {
        login: LoginHash,
        limit: Duration,
        policy: &'a HealthCheck,
        now: ProcessTick,
    },
    /// An overdue bind has succeeded.
    AcceptedLate,
    /// The client of this overdue login is disconnected because the server is suspect.
    SentAway {
        login: LoginHash,
    },
    /// The server has answered this login after its client was disconnected.
    AnsweredWithoutClient {
        login: LoginHash,
    },
    /// A known-good password is rejected. `is_suspect` is true if the negative cache has seen this server reject
    /// known-good passwords for many names.
    RefusedGoodPassword {
        login: LoginHash,
        is_suspect: bool,
        now: ProcessTick,
    },
    /// A login that failed at this address was tried at another address, which has accepted it or failed it too.
    LoginElsewhere {
        login: LoginHash,
        is_accepted: bool,
        now: ProcessTick,
    },
    /// A domain controller has found no logon server for this login.
    NoLogonServer {
        login: LoginHash,
        now: ProcessTick,
    },
    /// A request other than a bind has failed in a way that a degraded server could explain, such as `noSuchObject`.
    RequestFailed,
}

#[derive(Debug, Default)]
pub struct AddressHealth {
    pub(super) has_worked: bool,
    pub(super) outage: Option<Outage>,
    pub(super) checks: Option<Checks>,
    pub(super) failed_logins: FailedLogins,
    /// True once a request has failed because of the degradation that the checks show.
    pub(super) has_failed_request: bool,
    /// The start of the last check that met no error or timeout.
    pub(super) last_faultless_check: ProcessTick,
    /// Since when the address has been gone, failing, or rebuilding.
    pub(super) out_since: Option<ProcessTick>,
    pub(super) timed_out_checks: u32,
    withdrawal: Withdrawal,
}

impl AddressHealth {
    pub fn observe(&mut self, observation: Observation<'_>) {
        let logins = &mut self.failed_logins;
        match observation {
            Observation::Answered => {
                // Binds that timed out during the outage say nothing about the server that has come back, and must not
                // keep it degraded.
                if self.outage.take().is_some_and(|outage| outage.is_down) {
                    *logins = FailedLogins::default();
                }
                self.has_worked = true;
            }
            Observation::Failed { failure, source, policy, now } => {
                self.outage = Some(Outage::after(self.outage, failure, source, policy, now));
                if source != Observer::Client {
                    let has_timed_out = failure == ReachFailure::Timeout;
                    self.timed_out_checks = self.timed_out_checks.wrapping_add(u32::from(has_timed_out));
                    self.note_missed_check();
                }
            }
            Observation::Unanswered { since } => {
                self.outage.iter_mut().for_each(|outage| outage.unanswered_since = outage.unanswered_since.min(since));
            }
            Observation::BeganTest { now } => self.outage.iter_mut().for_each(|it| it.last_test = now),
            Observation::PassedTest { now } => self.outage.iter_mut().for_each(|it| it.last_passed_test = Some(now)),
            Observation::Checked { view, began, policy } => self.record_check(view, began, policy),
            Observation::NewBaseline => self.checks.iter_mut().for_each(Checks::reset_baseline),
            Observation::ServersChanged => self.outage.iter_mut().for_each(|it| it.last_failed_check = None),
            Observation::BindAnswered => logins.answered(),
            Observation::BindTimedOut { login, limit, policy, now } => logins.timed_out(login, limit, policy, now),
            Observation::AcceptedLate => logins.accepted_late(),
            Observation::SentAway { login } => logins.set_sent_away(login, true),
            Observation::AnsweredWithoutClient { login } => logins.set_sent_away(login, false),
            Observation::RefusedGoodPassword { login, is_suspect, now } => {
                logins.refused_good_password(login, is_suspect, now);
            }
            Observation::LoginElsewhere { login, is_accepted: true, now } => logins.accepted_elsewhere(login, now),
            Observation::LoginElsewhere { login, is_accepted: false, now } => logins.failed_elsewhere(login, now),
            Observation::NoLogonServer { login, now } => logins.found_no_logon_server(login, now),
            Observation::RequestFailed => self.has_failed_request = true,
        }
    }

    /// Notes that the server has rejected a password without showing that it has the account. If the server turns out
    /// to be an empty replica, the password may have been correct.
    pub fn note_provisional_failure(&mut self, failure: ProvisionalFailure, sent_at: ProcessTick) {
        self.withdrawal.add(failure, sent_at);
    }

    fn note_missed_check(&mut self) {
        // The checks of a domain controller read no entries, so it makes no difference whether they get an answer.
        if self.checks.as_ref().is_some_and(|it| !it.latest.answered.anonymous.is_empty()) {
            self.withdrawal.missed_check();
        }
    }

    fn record_check(&mut self, view: View, began: ProcessTick, policy: &HealthCheck) {
        let before = self.checks.as_ref().map(|checks| checks.latest.answered.clone());
        // A database that has stalled explains the bind timeouts, so they must not keep the server degraded afterward.
        if self.checks.as_ref().is_some_and(Checks::has_stalled) && !view.has_unanswered_base() {
            self.failed_logins.answered();
        }
        // Only the service account can tell whether a server that hides its entries still has them.
        let lacks_login = view.service_account == ServiceAccountView::Unanswered
            && !view.shows_base()
            && before.as_ref().is_some_and(|it| it.as_service_account().is_some());
        let has_answer = !view.has_unanswered_base() || view.bases().iter().any(|(_, it)| !it.is_fault());
        let is_answered = has_answer && !lacks_login;
        self.timed_out_checks = self.timed_out_checks.wrapping_add(u32::from(view.has_timeout()));
        if !is_answered {
            self.note_missed_check();
        }
        let checks = Checks::after(self.checks.take(), view, began, policy.failure_threshold == 1);
        let view = &checks.latest.answered;
        // Entries have appeared, so the server was incomplete until now. A password that it rejected meanwhile may have
        // been correct, and the negative cache would keep rejecting it although the replica is now complete.
        if before.as_ref().is_some_and(|before| view.has_more_than(before)) {
            self.withdrawal.filled(began);
        }
        // If entries have only just disappeared, the server still had them when it rejected the earlier passwords, so
        // those failures stay cached.
        let has_lost = before.is_some_and(|before| before.has_more_than(view));
        if is_answered {
            self.withdrawal.checked(has_lost || !view.may_be_incomplete(), began);
        }
        self.checks = Some(checks);
    }

    /// Ends the states of logins that have expired. Returns the failed binds that must be withdrawn from the negative
    /// cache, because the server may have lacked its entries when it rejected them. Each is returned once.
    pub fn sweep(
        &mut self,
        plan: &AddressPlan,
        is_suspect: bool,
        is_any_healthy: bool,
        now: ProcessTick,
    ) -> Option<DueFailures> {
        self.failed_logins.sweep(is_suspect, is_any_healthy, now);
        // While the server still gets the binds, it would reject a withdrawn password again, and each repeated failure
        // is cached for longer.
        self.withdrawal.take_due(plan.lacks_entries() && plan.has_better)
    }

    /// Returns the failed binds to withdraw when a reload removes the server. It may have lost its entries since the last
    /// check, and no later check would show that.
    pub fn remove(&mut self, plan: &AddressPlan) -> Option<ProvisionalFailures> {
        let checks = self.checks.as_ref()?;
        // The plan shows a loss only after the second check.
        let has_lost = checks.rebuild(&checks.latest.answered, false).is_some();
        Some(self.withdrawal.take_unjudged(has_lost || plan.lacks_entries()))
    }

    /// Returns since when neither a check nor a client has had an answer. `last_heard` is that of the clients.
    pub(super) fn silent_since(&self, last_heard: ProcessTick) -> ProcessTick {
        let began = match (&self.checks, self.outage) {
            (Some(checks), _) => checks.at,
            // Without health checks, the oldest unanswered request may be a slow search from before a short pause.
            // Counting from that search would close the port and disconnect its client.
            (None, Some(outage)) if self.has_answered(last_heard) => outage.since,
            (None, Some(outage)) => outage.unanswered_since,
            (None, None) => last_heard,
        };
        began.max(last_heard)
    }

    /// Returns true if the proxy or a client has ever got an answer. Without health checks, only clients may have.
    pub(super) fn has_answered(&self, last_heard: ProcessTick) -> bool {
        self.has_worked || last_heard > ProcessTick(0)
    }
}
