//! Decides whether logins fail because of their server, or because of their passwords.
//!
//! A server whose password backend is down rejects passwords that were correct a moment ago. But so does a healthy one,
//! when three people have changed their passwords elsewhere and their phones send the old ones. Likewise, a backend
//! that hangs looks like three people who ignore their second factor, and a read-only domain controller that is cut off
//! answers "no logon server" just as all controllers do for a trusted domain that is down. Skipping a healthy primary
//! for that would send everybody's writes to a read-only standby. So only the logins that have failed go to another
//! server when their clients repeat them (a *redispatch*). The first server is ejected as degraded only if the other
//! one accepts such a login.

use std::collections::VecDeque;
use std::mem::discriminant;
use std::time::Duration;

use crate::store::Verdict;
use crate::time::ProcessTick;

use super::degradation::Degradation;
use bindproxy_codec::code;
use bindproxy_config::HealthCheck;

const MAX_TRACKED_LOGINS: usize = 64;
/// After this many "no logon server" answers, the failed logins go to another server when their clients repeat them.
/// The answers need not be consecutive, because a controller that is cut off still accepts the passwords that it has
/// cached.
const MIN_UNCHECKED_LOGINS: u32 = 3;
/// A failure is forgotten after this time unless many logins are failing. Alice's old password from this morning is no
/// evidence about an outage at noon.
const FAILURE_LIFETIME: Duration = Duration::from_secs(60);
/// While many logins are failing, each failure is kept for this long. The proxy never repeats a bind itself, so it can
/// try the login at another server only when the client tries again, which a mail program does only every few minutes.
const REDISPATCH_LIFETIME: Duration = Duration::from_secs(600);
/// How long a server is skipped (ejected) after it was found to be the cause of failed logins. A health check has no
/// user's password, so it cannot see that the password backend works again. Without this limit the server would never
/// get the login that shows it.
const EJECTION_TIME: Duration = Duration::from_secs(60);
/// For this long after a server's ejection has ended, a single failed login takes it out of use again, without first
/// being tried at another server. Otherwise a lasting outage would fail everybody's logins once a minute, until some
/// client happened to repeat one.
const PROBATION_TIME: Duration = Duration::from_secs(30);

/// The Win32 errors 1311 (no logon servers) and 1359 (internal error), as Active Directory and Samba write them.
const NO_LOGON_SERVER_MARKERS: [&[u8]; 2] = [b", data 51f,", b", data 54f,"];

/// Returns true if a domain controller says that it has found no server to check the password.
#[inline]
pub fn lacks_logon_server(verdict: &Verdict) -> bool {
    let has = |sign: &&[u8]| verdict.diagnostic().windows(sign.len()).any(|part| part == *sign);
    verdict.code() == code::INVALID_CREDENTIALS && NO_LOGON_SERVER_MARKERS.iter().any(has)
}

/// The keyed hash of a name with its password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoginHash(pub [u8; 16]);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Logins {
    #[default]
    Working,
    /// So many logins fail here that their results at other servers matter.
    Suspect,
    /// Another server has accepted one of the failed logins.
    Failing,
}

#[derive(Debug, Default)]
pub(super) struct FailedLogins {
    logins: VecDeque<FailedLogin>,
    timeouts_in_a_row: u32,
    has_many_timeouts: bool,
    /// True once an overdue bind has succeeded, which shows that the server does not delay only its rejections.
    accepts_slowly: bool,
    /// The number of "no logon server" answers. The count restarts when no failed login of that kind is on record any
    /// more.
    unchecked_logins: u32,
    /// True while the server rejects the known-good passwords of many names, as counted by the negative cache.
    is_suspect: bool,
    ejection: Option<Ejection>,
}

#[derive(Clone, Copy, Debug)]
struct FailedLogin {
    login: LoginHash,
    /// The kind of degradation that the server has if this failure was its fault. `None` if the login fails at another
    /// server too, so that it is not evidence against this one.
    symptom: Option<Degradation>,
    at: ProcessTick,
    /// True if the client was disconnected so that it tries another server. Dovecot first binds as its service account
    /// again, whose password needs no backend. If that answer ended the suspicion, the login would hang here again.
    was_sent_away: bool,
}

/// The server was found to be the cause of failed logins. It is skipped at first, and then on probation: one more
/// failed login takes it out of use again.
#[derive(Clone, Copy, Debug)]
struct Ejection {
    degradation: Degradation,
    at: ProcessTick,
    is_on_probation: bool,
}

impl FailedLogins {
    pub(super) fn degradation(&self) -> Option<Degradation> {
        self.ejection.filter(|it| !it.is_on_probation).map(|it| it.degradation)
    }

    pub(super) fn has_timeouts(&self) -> bool {
        self.timeouts_in_a_row > 0 || self.has_many_timeouts
    }

    pub(super) fn state(&self) -> Logins {
        let has_many = self.is_suspect
            || self.has_many_timeouts
            || self.is_frequent(Degradation::NoLogonServer)
            || self.logins.iter().any(|it| it.was_sent_away);
        match self.degradation() {
            Some(_) => Logins::Failing,
            None if has_many => Logins::Suspect,
            None => Logins::Working,
        }
    }

    pub(super) fn to_redispatch(&self) -> Vec<LoginHash> {
        self.logins.iter().map(|it| it.login).filter(|login| self.needs_redispatch(*login)).collect()
    }

    /// Returns true if this login should go to another server.
    fn needs_redispatch(&self, login: LoginHash) -> bool {
        self.suspected_degradation(login).is_some()
    }

    pub(super) fn refused_good_password(&mut self, login: LoginHash, is_suspect: bool, now: ProcessTick) {
        self.is_suspect = is_suspect;
        self.failed(login, Degradation::RefusesGoodPasswords, now);
    }

    pub(super) fn timed_out(&mut self, login: LoginHash, limit: Duration, policy: &HealthCheck, now: ProcessTick) {
        self.timeouts_in_a_row = self.timeouts_in_a_row.saturating_add(1);
        self.has_many_timeouts |= self.timeouts_in_a_row >= policy.failure_threshold;
        self.failed(login, Degradation::BindsUnanswered(limit), now);
    }

    pub(super) fn accepts_slowly(&self) -> bool {
        self.accepts_slowly
    }

    pub(super) fn accepted_late(&mut self) {
        self.accepts_slowly = self.has_timeouts();
    }

    pub(super) fn set_sent_away(&mut self, login: LoginHash, was_sent_away: bool) {
        if let Some(failed) = self.logins.iter_mut().find(|it| it.login == login && it.symptom.is_some()) {
            failed.was_sent_away = was_sent_away;
        }
    }

    pub(super) fn found_no_logon_server(&mut self, login: LoginHash, now: ProcessTick) {
        self.unchecked_logins = self.unchecked_logins.saturating_add(1);
        self.failed(login, Degradation::NoLogonServer, now);
    }

    /// Notes that the server has answered a bind, with any result. So it does not hang, and the earlier timeouts were
    /// those of single logins, such as people who did not confirm their second factor.
    pub(super) fn answered(&mut self) {
        (self.timeouts_in_a_row, self.has_many_timeouts, self.accepts_slowly) = (0, false, false);
        self.logins.retain(|it| it.was_sent_away || !matches!(it.symptom, Some(Degradation::BindsUnanswered(_))));
        self.ejection.take_if(|it| matches!(it.degradation, Degradation::BindsUnanswered(_)));
    }

    pub(super) fn accepted_elsewhere(&mut self, login: LoginHash, now: ProcessTick) {
        // One login that hangs while the server answers others may be waiting for a second factor.
        let has_several_hung = self.logins.iter().filter(|it| it.was_sent_away).count() > 1;
        if let Some(degradation) =
            self.suspected_degradation(login).filter(|it| has_several_hung || self.is_frequent(*it))
        {
            self.has_many_timeouts |= matches!(degradation, Degradation::BindsUnanswered(_));
            self.eject(degradation, now);
        }
    }

    pub(super) fn failed_elsewhere(&mut self, login: LoginHash, now: ProcessTick) {
        // Failures are also noted while this server is being skipped. A phone with an old password then fails at the
        // standby, and later at the primary, just after the primary has returned to use. That must not take the primary
        // out of use again.
        if self.needs_redispatch(login) || self.degradation().is_some() {
            self.remember(FailedLogin { login, symptom: None, at: now, was_sent_away: false });
        }
    }

    pub(super) fn sweep(&mut self, is_suspect: bool, is_any_healthy: bool, now: ProcessTick) {
        self.is_suspect = is_suspect;
        let mut logins = std::mem::take(&mut self.logins);
        logins.retain(|it| {
            let is_one_of_many = it.symptom.is_some_and(|symptom| self.is_frequent(symptom));
            now.since(it.at) < if is_one_of_many { REDISPATCH_LIFETIME } else { FAILURE_LIFETIME }
        });
        self.logins = logins;
        self.ejection = self
            .ejection
            .filter(|it| self.is_frequent(it.degradation) && now.since(it.at) < EJECTION_TIME + PROBATION_TIME)
            .map(|it| Ejection { is_on_probation: now.since(it.at) >= EJECTION_TIME, ..it });
        // Stop skipping a domain controller that finds no logon server if no other server is healthy. A degraded server
        // is tried after those that are down. If the writable controller is behind the same broken link, everybody in
        // the branch office would wait for it, although this controller has most of their passwords cached.
        self.ejection.take_if(|it| it.degradation == Degradation::NoLogonServer && !is_any_healthy);
        let mut symptoms = self.logins.iter().filter_map(|it| it.symptom).chain(self.ejection.map(|it| it.degradation));
        if !symptoms.any(|symptom| symptom == Degradation::NoLogonServer) {
            self.unchecked_logins = 0;
        }
    }

    fn failed(&mut self, login: LoginHash, symptom: Degradation, now: ProcessTick) {
        // This login fails at another server too, so the password is to blame.
        if self.logins.iter().any(|it| it.login == login && it.symptom.is_none()) {
            return;
        }
        let is_relapse = self.ejection.is_some_and(|it| discriminant(&it.degradation) == discriminant(&symptom));
        if is_relapse && self.is_frequent(symptom) {
            self.eject(symptom, now);
        } else {
            self.remember(FailedLogin { login, symptom: Some(symptom), at: now, was_sent_away: false });
        }
    }

    fn eject(&mut self, degradation: Degradation, now: ProcessTick) {
        self.ejection = Some(Ejection { degradation, at: now, is_on_probation: false });
        // Forget the failed logins that would be sent to another server. Once this server is back in use, they must
        // come here again. Otherwise the other server would accept them once more, and this one would be taken out of
        // use without having been tried.
        self.logins.retain(|it| it.symptom.is_none());
    }

    fn remember(&mut self, failed: FailedLogin) {
        self.logins.retain(|it| it.login != failed.login);
        self.logins.truncate(MAX_TRACKED_LOGINS - 1);
        self.logins.push_front(failed);
    }

    /// Returns the degradation that this login would prove if another server accepted it. One failure alone proves
    /// none.
    fn suspected_degradation(&self, login: LoginHash) -> Option<Degradation> {
        let failed = self.logins.iter().find(|it| it.login == login)?;
        failed.symptom.filter(|symptom| failed.was_sent_away || self.is_frequent(*symptom))
    }

    fn is_frequent(&self, symptom: Degradation) -> bool {
        match symptom {
            Degradation::RefusesGoodPasswords => self.is_suspect,
            Degradation::NoLogonServer => self.unchecked_logins >= MIN_UNCHECKED_LOGINS,
            _ => self.has_many_timeouts,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOGINS: [LoginHash; 4] = [LoginHash([0; 16]), LoginHash([1; 16]), LoginHash([2; 16]), LoginHash([3; 16])];

    fn second(second: u64) -> ProcessTick {
        ProcessTick(second * 1_000)
    }

    fn after_three_refusals() -> FailedLogins {
        let mut failed = FailedLogins::default();
        for (login, is_suspect) in LOGINS.into_iter().zip([false, false, true]) {
            assert!(!failed.needs_redispatch(LOGINS[0]));
            failed.refused_good_password(login, is_suspect, second(0));
        }
        failed
    }

    #[test]
    fn old_passwords_are_tried_once_at_another_server_and_do_not_degrade_any_server() {
        let mut failed = after_three_refusals();
        assert_eq!(LOGINS.map(|login| failed.needs_redispatch(login)), [true, true, true, false]);
        failed.accepted_elsewhere(LOGINS[3], second(10));
        failed.failed_elsewhere(LOGINS[0], second(10));
        failed.refused_good_password(LOGINS[0], true, second(20));
        assert_eq!((failed.needs_redispatch(LOGINS[0]), failed.degradation()), (false, None));
    }

    #[test]
    fn an_isolated_login_failure_is_forgotten_but_mass_failures_are_kept_for_a_retry_at_another_server() {
        let mut failed = FailedLogins::default();
        failed.refused_good_password(LOGINS[0], false, second(0));
        failed.sweep(false, true, second(60));
        failed.refused_good_password(LOGINS[1], true, second(61));
        failed.sweep(true, true, second(660));
        assert_eq!([0, 1].map(|number| failed.needs_redispatch(LOGINS[number])), [false, true]);
    }

    #[test]
    fn a_failed_login_that_another_server_accepts_degrades_the_first_server_for_a_minute() {
        let mut failed = after_three_refusals();
        failed.accepted_elsewhere(LOGINS[0], second(10));
        let degradation = [69, 70].map(|now| {
            failed.sweep(true, true, second(now));
            failed.degradation()
        });
        assert_eq!(degradation, [Some(Degradation::RefusesGoodPasswords), None]);
        assert!(!LOGINS.into_iter().any(|login| failed.needs_redispatch(login)));
    }

    #[test]
    fn one_failed_login_degrades_a_just_recovered_server_again_unless_the_login_fails_everywhere() {
        for (login, now, is_degraded) in [(LOGINS[1], 99, true), (LOGINS[1], 100, false), (LOGINS[3], 99, false)] {
            let mut failed = after_three_refusals();
            failed.accepted_elsewhere(LOGINS[0], second(10));
            failed.failed_elsewhere(LOGINS[3], second(65));
            failed.sweep(true, true, second(now));
            failed.refused_good_password(login, true, second(now));
            assert_eq!(failed.degradation().is_some(), is_degraded, "{login:?} at {now}");
        }
    }

    #[test]
    fn after_three_login_timeouts_logins_go_to_another_server_until_the_slow_server_answers_a_bind() {
        let (mut failed, policy, limit) = (FailedLogins::default(), HealthCheck::default(), Duration::from_secs(10));
        let redispatched = [0, 1, 2].map(|number| {
            failed.timed_out(LOGINS[number], limit, &policy, second(0));
            failed.needs_redispatch(LOGINS[0])
        });
        assert_eq!((redispatched, failed.degradation()), ([false, false, true], None));
        failed.accepted_elsewhere(LOGINS[0], second(1));
        assert_eq!(failed.degradation(), Some(Degradation::BindsUnanswered(limit)));
        failed.answered();
        assert_eq!((failed.degradation(), failed.state()), (None, Logins::Working));
    }

    #[test]
    fn a_domain_controller_reporting_no_logon_server_is_degraded_only_while_another_server_is_healthy() {
        let mut failed = FailedLogins::default();
        let redispatched = [0, 0, 1].map(|number| {
            failed.answered();
            failed.found_no_logon_server(LOGINS[number], second(0));
            failed.needs_redispatch(LOGINS[0])
        });
        assert_eq!((redispatched, failed.degradation()), ([false, false, true], None));
        failed.accepted_elsewhere(LOGINS[0], second(1));
        let states = [true, false].map(|is_any_healthy| {
            failed.sweep(false, is_any_healthy, second(2));
            (failed.degradation(), failed.state())
        });
        assert_eq!(states, [(Some(Degradation::NoLogonServer), Logins::Failing), (None, Logins::Working)]);
    }
}
