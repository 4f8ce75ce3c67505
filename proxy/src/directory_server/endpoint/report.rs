//! Updates a server's health state with what health checks and clients observe there, and logs the changes.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use bindproxy_core::store::Verdict;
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
use bindproxy_core::failover::Fault;
use bindproxy_core::failover::Observation;
use bindproxy_core::failover::availability::Transition;
use bindproxy_core::failover::view::{BindAnswer, is_server_fault};

impl Target {
    pub fn observe(&self, address: &Address, observation: Observation<'_>) {
        address.health.lock().observe(observation);
        self.replan();
    }

    fn replan(&self) {
        if let Some(planner) = self.state.planner.get().and_then(Weak::upgrade) {
            planner.replan();
        }
    }

    /// Notes that a standby has refused a write that this server would have got.
    pub fn note_write_refused_elsewhere(&self, now: ProcessTick) {
        self.state.health.lock().write_refused_elsewhere(now);
        self.replan();
    }

    /// Takes over an address of a `former` server, with its health. Returns false if this server has no such address.
    pub fn adopt(&self, former: &Self, address: &Arc<Address>) -> bool {
        let is_adopted =
            (address.socket.is_some() || former.endpoint == self.endpoint) && self.state.addresses.adopt(address);
        if is_adopted && former.endpoint == self.endpoint {
            let before = former.state.health.lock().clone();
            *self.state.health.lock() = before;
        }
        is_adopted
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
        if address.plan().awaits_binds {
            self.observe(address, Observation::BindAnswered);
        }
    }

    /// Records the result of a request other than a bind. An error at a degraded server shows that the problem affects
    /// clients that are already connected, so that they should leave too.
    pub fn request_answered(&self, address: &Address, result: u32) {
        let has_failed =
            matches!(result, code::NO_SUCH_OBJECT | code::OPERATIONS_ERROR | code::UNWILLING_TO_PERFORM | code::OTHER);
        if (has_failed || is_server_fault(result)) && address.plan().awaits_failed_request() {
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
        if !self.plan().leads_back {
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
        let transition = self.state.health.lock().record(outcome, policy);
        self.replan();
        match transition {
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
