//! Updates a server's health state with what health checks and clients observe there, and logs the changes.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bindproxy_core::store::{ProvisionalFailures, Verdict};
use bindproxy_core::time::ProcessTick;
use bindproxy_status::UpstreamReason;

use super::Target;
use super::addresses::Address;
use super::answer_fault::AnswerFault;
use super::answer_watch::Sighting;
use crate::codec::bind::{Bind, Method};
use crate::codec::code;
use crate::config::HealthCheck;
use crate::directory_server::affinity::NameHash;
use crate::directory_server::health::address::{AddressHealth, Observation};
use crate::directory_server::health::availability::Transition;
use crate::directory_server::health::server::Fault;
use crate::directory_server::health::view::{BindAnswer, is_server_fault};

impl Target {
    pub fn observe(&self, address: &Address, observation: Observation<'_>) {
        self.update(address, |health| health.observe(observation));
    }

    /// See `AddressHealth::begin_test`.
    pub fn begin_test(&self, address: &Address, policy: &HealthCheck, now: ProcessTick) -> bool {
        self.update(address, |health| health.begin_test(policy, now))
    }

    /// See `AddressHealth::sweep`.
    pub fn sweep(
        &self,
        address: &Address,
        is_suspect: bool,
        is_any_healthy: bool,
        now: ProcessTick,
    ) -> Option<ProvisionalFailures> {
        self.update(address, |health| health.sweep(is_suspect, is_any_healthy, now))
    }

    /// Takes over an address of a `former` server, with its health. Returns false if this server has no such address.
    pub fn adopt(&self, former: &Self, address: &Arc<Address>) -> bool {
        let is_adopted =
            (address.socket.is_some() || former.endpoint == self.endpoint) && self.state.addresses.adopt(address);
        if is_adopted {
            let before = former.state.change_health(|health| health.clone());
            self.state.change_health(|health| {
                if former.endpoint == self.endpoint {
                    *health = before;
                } else {
                    health.canary_logins = before.canary_logins;
                }
            });
            self.update(address, |_| {});
        }
        is_adopted
    }

    fn update<R>(&self, address: &Address, change: impl FnOnce(&mut AddressHealth) -> R) -> R {
        let (before, result, after) = address.update(|health| (health.diagnosis(), change(health), health.diagnosis()));
        // The addresses are read under the server's lock, so that the later of two concurrent changes wins.
        self.state.change_health(|health| {
            health.update_from_addresses(self.state.addresses.listed().iter().map(|it| it.health()))
        });
        let (upstream, address) = (&*self.upstream, address.socket.map(tracing::field::display));
        match after {
            _ if after == before => {}
            Some(diagnosis) => tracing::warn!(upstream, address, "other servers are preferred: {diagnosis}"),
            None => tracing::info!(upstream, address, "upstream is no longer degraded"),
        }
        result
    }

    /// Notes the result of a client's bind.
    pub fn bind_answered(&self, address: &Address, bind: &Bind, result: Option<u32>) {
        if let Some(result) = result {
            address.note_suspicious_bind(bind, BindAnswer::of(result));
        }
        let has_logged_in = result == Some(code::SUCCESS) && bind.method() == Method::Password;
        if has_logged_in {
            self.state.probation.note_success();
            // Reading first keeps the workers from contending for the cache line at every login.
            if !self.has_answered() {
                self.has_answered.store(true, Ordering::Relaxed);
            }
        }
        if address.awaits_binds() {
            self.observe(address, Observation::BindAnswered { login: has_logged_in.then(|| bind.name()) });
        }
    }

    /// Records the result of a request other than a bind. An error at a degraded server shows that the problem affects
    /// clients that are already connected, so that they should leave too.
    pub fn request_answered(&self, address: &Address, result: u32, now: ProcessTick) {
        if matches!(result, code::BUSY | code::UNAVAILABLE | code::OTHER)
            || (result == code::REFERRAL && !address.is_healthy())
        {
            self.observe(address, Observation::SearchFailed { now });
        }
        let has_failed =
            matches!(result, code::NO_SUCH_OBJECT | code::OPERATIONS_ERROR | code::UNWILLING_TO_PERFORM | code::OTHER);
        if (has_failed || is_server_fault(result)) && !address.is_healthy() {
            self.observe(address, Observation::RequestFailed);
        }
    }

    /// Checks the answer to a client's bind for a problem, such as an unrecognized rejection, and logs it.
    #[inline]
    pub fn watch_answer(
        &self,
        bind: &Bind,
        verdict: Option<&Verdict>,
        adds_password_policy: bool,
        has_rule: impl FnOnce(&Verdict) -> bool,
        now: impl FnOnce() -> ProcessTick,
    ) {
        let Some(verdict) = verdict.filter(|_| bind.method() == Method::Password) else { return };
        let is_added = adds_password_policy && !bind.asks_for_password_policy();
        match AnswerFault::of(bind, verdict, is_added, has_rule) {
            None => self.answers.note_usual(verdict.code(), bind.name()),
            Some(fault) => {
                let message = fault.explain(self.is_clear_text());
                let sighting = Sighting { fault, verdict: verdict.clone(), name: NameHash::of(bind.name()), at: now() };
                if self.answers.note_fault(sighting) {
                    tracing::warn!(upstream = &*self.name, "{message}");
                }
            }
        }
    }

    /// Records the result of a connection made for a client.
    ///
    /// The result is ignored while the upstream leads back to this proxy. A connection from before the address changed
    /// may still reach the real directory, and its success would bring the upstream up although every new one loops.
    pub fn record_health(&self, outcome: Result<(), Option<Fault>>, policy: &HealthCheck) {
        if !self.state.leads_back() {
            self.record_check(outcome, policy);
        }
    }

    /// Records the result of a check, and logs a change between up and down. `Err(None)` is a failure of the proxy
    /// itself and changes nothing.
    pub fn record_check(&self, outcome: Result<(), Option<Fault>>, policy: &HealthCheck) {
        let outcome = match outcome {
            Ok(()) => Ok(()),
            Err(Some(fault)) => Err(fault),
            Err(None) => return,
        };
        if outcome.as_ref().is_err_and(|fault| fault.reason == UpstreamReason::PointsAtItself) {
            self.state.loop_guard.note_loop();
        }
        let error = outcome.as_ref().err().map(|fault| fault.detail.clone()).unwrap_or_default();
        match self.state.change_health(|health| health.record(outcome, policy)) {
            Some(Transition::Up) => {
                tracing::info!(upstream = %self.upstream, endpoint = %self.endpoint, "upstream is up again");
            }
            Some(Transition::Down) => {
                self.own_identity.forget();
                tracing::warn!(upstream = %self.upstream, endpoint = %self.endpoint, error, "upstream is down");
            }
            None => {}
        }
    }
}
