//! Reports the outcome of a client's bind to the health of the servers.

use std::sync::Arc;

use bindproxy_core::store::Verdict;

use super::Routing;
use super::redispatch::hash_of;
use crate::codec::bind::Bind;
use crate::codec::code;
use crate::directory_server::connection::ExchangeError;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::health::address::Observation;
use crate::directory_server::health::degradation::{Degradation, Diagnosis};
use crate::directory_server::health::failed_logins::lacks_logon_server;
use crate::directory_server::health::outage::Failure;
use crate::directory_server::health::view::BindAnswer;
use crate::directory_server::target::Target;
use crate::directory_server::target::addresses::Address;
use crate::upstream::check::diagnosis::silence;

/// A bind that was sent, and what came of it.
pub struct ForwardedBind<'a> {
    pub bind: &'a Bind,
    /// `Ok(None)` if the answer is not a readable LDAPResult.
    pub result: Result<Option<&'a Verdict>, &'a ExchangeError>,
    /// [`crate::directory_server::target::TargetState::answer_count`] from before the bind.
    pub answers_before: u64,
    pub adds_password_policy: bool,
}

impl Routing {
    /// Notes how a bind on the connection `own` has ended. `has_rule` says whether the negative cache has a rule for a
    /// given bind response.
    #[inline]
    pub fn report_bind(
        &self,
        own: &ExclusiveConnection,
        outcome: &ForwardedBind<'_>,
        has_rule: impl FnOnce(&Verdict) -> bool,
    ) {
        let (target, address, bind) = (own.target(), own.address(), outcome.bind);
        self.targets.borrow().note_bind(bind.name(), || self.now());
        let verdict = match outcome.result {
            Ok(verdict) => verdict,
            Err(error) => return self.report_unanswered(own, outcome, error),
        };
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

    #[cold]
    fn report_unanswered(&self, own: &ExclusiveConnection, outcome: &ForwardedBind<'_>, error: &ExchangeError) {
        let (target, address, bind) = (own.target(), own.address(), outcome.bind);
        let (targets, now) = (self.targets(), self.now());
        if let ExchangeError::Timeout(limit) = *error {
            let policy = &targets.policy.health_check;
            address.note_suspicious_bind(bind, BindAnswer::none_within(limit));
            // A timeout counts toward an outage only if the server has answered nothing else meanwhile. Otherwise three
            // people who do not confirm their second factor would take down a server that is serving everybody else.
            if target.state.answer_count() == outcome.answers_before {
                target.record_health(Err(Some(silence(limit))), policy);
                target.observe(address, Observation::Failed { failure: Failure::Timeout, policy, now });
                target.observe(address, Observation::Unanswered { since: now.before(limit) });
            }
            target.observe(address, Observation::BindTimedOut { login: hash_of(bind), limit, policy, now });
            self.tell_others(address, bind, false);
        } else {
            address.note_suspicious_bind(bind, BindAnswer::DROPPED);
        }
        address.note_broken_connection(now);
    }

    /// Logs that the directory frequently answers binds with "no logon server". Without a better server to compare
    /// with, nothing else would report the problem.
    #[cold]
    fn report_no_logon_server(&self, target: &Target, address: &Address, bind: &Bind) {
        let was_watched = target.state.watches_logins();
        target.observe(address, Observation::NoLogonServer { login: hash_of(bind), now: self.now() });
        if !was_watched && target.state.watches_logins() {
            tracing::warn!(upstream = %target.upstream, "logins fail: {}", Diagnosis::from(Degradation::NoLogonServer));
        }
    }

    fn tell_others(&self, address: &Arc<Address>, bind: &Bind, is_accepted: bool) {
        let (login, now) = (hash_of(bind), self.now());
        for target in self.targets().iter().filter(|target| target.state.watches_logins()) {
            for other in target.state.addresses.listed().iter().filter(|other| !Arc::ptr_eq(other, address)) {
                target.observe(other, Observation::LoginElsewhere { login, is_accepted, now });
            }
        }
    }
}
