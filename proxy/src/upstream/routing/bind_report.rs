//! Reports the outcome of a client's bind to the health of the servers.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::store::Verdict;

use super::Routing;
use super::redispatch::hash_of;
use crate::codec::bind::Bind;
use crate::codec::code;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::{Address, SuspiciousBind};
use crate::upstream::check::diagnosis::silence;
use bindproxy_core::failover::Observation;
use bindproxy_core::failover::lacks_logon_server;
use bindproxy_core::failover::view::BindAnswer;
use bindproxy_core::failover::{Degradation, Diagnosis};
use bindproxy_core::failover::{Observer, Reach, ReachFailure};

/// A bind that the directory has answered.
pub struct AnsweredBind<'a> {
    pub bind: &'a Bind,
    /// `None` if the answer is not a readable LDAPResult.
    pub verdict: Option<&'a Verdict>,
    pub adds_password_policy: bool,
}

impl Routing {
    /// Notes the answer to a bind on the connection `own`. `has_rule` says whether the negative cache has a rule for a
    /// given bind response.
    #[inline]
    pub fn report_bind(
        &self,
        own: &ExclusiveConnection,
        outcome: &AnsweredBind<'_>,
        has_rule: impl FnOnce(&Verdict) -> bool,
    ) {
        let (target, address, bind) = (own.target(), own.address(), outcome.bind);
        let verdict = outcome.verdict;
        let result = verdict.map(Verdict::code);
        target.bind_answered(address, bind, result);
        target.watch_answer(bind, verdict, outcome.adds_password_policy, has_rule, || self.now());
        if verdict.is_some_and(lacks_logon_server) {
            self.report_no_logon_server(target, address, bind);
        }
        if self.watches_logins() && result.map(BindAnswer::of) == Some(BindAnswer::Checked) {
            self.tell_others(address, bind, result == Some(code::SUCCESS));
        }
    }

    /// Notes that a server has rejected a known-good password. That is known only after the negative cache has learned
    /// from the answer.
    pub fn report_good_password_refused(&self, target: &Target, address: &Address, bind: &Bind, is_suspect: bool) {
        let (login, now) = (hash_of(bind), self.now());
        target.observe(address, Observation::RefusedGoodPassword { login, is_suspect, now });
    }

    /// Notes that a bind has waited for another `limit` without an answer. `answers_before` is the server's
    /// [`answer_count`](crate::directory_server::endpoint::TargetState::answer_count) at the start of that time.
    #[cold]
    pub fn report_overdue_bind(&self, own: &ExclusiveConnection, bind: &Bind, limit: Duration, answers_before: u64) {
        let (target, address) = (own.target(), own.address());
        let (targets, now) = (self.targets(), self.now());
        let policy = &targets.policy.health_check;
        address.note_suspicious_bind(bind, BindAnswer::none_within(limit));
        // A timeout counts toward an outage only if the server has answered nothing else meanwhile. Otherwise three
        // people who do not confirm their second factor would take down a server that is serving everybody else.
        if target.state.answer_count() == answers_before {
            target.record_health(Err(Some(silence(limit))), policy);
            target.observe(
                address,
                Observation::Failed { failure: ReachFailure::Timeout, source: Observer::Client, policy, now },
            );
            target.observe(address, Observation::Unanswered { since: now.before(limit) });
        }
        target.observe(address, Observation::BindTimedOut { login: hash_of(bind), limit, policy, now });
        self.tell_others(address, bind, false);
        address.note_broken_connection(now);
    }

    /// Notes that the client of an overdue bind is disconnected, so that it sends the bind to another server.
    #[cold]
    pub fn report_sent_away(&self, own: &ExclusiveConnection, bind: &Bind) {
        own.target().observe(own.address(), Observation::SentAway { login: hash_of(bind) });
    }

    /// Notes that a bind was answered after [`Self::report_sent_away`], so that it was only slow.
    #[cold]
    pub fn report_answer_without_client(&self, own: &ExclusiveConnection, bind: &Bind) {
        own.target().observe(own.address(), Observation::AnsweredWithoutClient { login: hash_of(bind) });
    }

    /// Notes that an overdue bind was answered after all. Returns true if the answer shows that the server works, and
    /// should be reported like any other.
    ///
    /// Many password backends delay their rejections on purpose. But a server that is this slow to accept a password
    /// must remain suspect, or its clients would never move to a faster one.
    #[cold]
    pub fn report_late_answer(&self, own: &ExclusiveConnection, result: Option<u32>) -> bool {
        let (target, address) = (own.target(), own.address());
        let targets = self.targets();
        let policy = &targets.policy.health_check;
        // Without health checks, nothing else would end the outage that the bind's timeout has begun.
        if !policy.enabled && matches!(address.plan().reach, Reach::Paused | Reach::Silent) {
            target.observe(address, Observation::Answered);
            target.record_health(Ok(()), policy);
        }
        if result == Some(code::SUCCESS) {
            target.observe(address, Observation::AcceptedLate);
            return false;
        }
        let is_timeout =
            |it: &mut SuspiciousBind| matches!(it.answer, BindAnswer::Errs(Degradation::BindsUnanswered(_)));
        address.suspicious_bind.lock().take_if(is_timeout);
        true
    }

    /// Notes that the connection has broken under a bind.
    #[cold]
    pub fn report_lost_bind(&self, own: &ExclusiveConnection, bind: &Bind) {
        own.address().note_suspicious_bind(bind, BindAnswer::DROPPED);
        own.address().note_broken_connection(self.now());
    }

    /// Logs that the directory frequently answers binds with "no logon server". Without a better server to compare
    /// with, nothing else would report the problem.
    #[cold]
    fn report_no_logon_server(&self, target: &Target, address: &Address, bind: &Bind) {
        let was_watched = target.plan().watches_logins;
        target.observe(address, Observation::NoLogonServer { login: hash_of(bind), now: self.now() });
        if !was_watched && target.plan().watches_logins {
            tracing::warn!(upstream = %target.upstream, "logins fail: {}", Diagnosis::from(Degradation::NoLogonServer));
        }
    }

    fn tell_others(&self, address: &Arc<Address>, bind: &Bind, is_accepted: bool) {
        let (login, now) = (hash_of(bind), self.now());
        for target in self.targets().iter().filter(|target| target.plan().watches_logins) {
            for other in target.state.addresses.listed().iter().filter(|other| !Arc::ptr_eq(other, address)) {
                if !is_accepted || other.plan().redispatched.contains(&login) {
                    target.observe(other, Observation::LoginElsewhere { login, is_accepted, now });
                }
            }
        }
    }
}
