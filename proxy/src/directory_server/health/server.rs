//! The health of a server, which sums up that of its addresses.

use std::ops::Deref;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use bindproxy_status::UpstreamReason;

use super::address::AddressHealth;
use super::availability::{Availability, ProbeResult, Transition};
use super::canary_login::CanaryLogins;
use super::degradation::Diagnosis;
use crate::config::HealthCheck;

/// For this long after a standby has refused a write, a primary that is down is checked every second. Writes fail until
/// its return is noticed, which takes up to 10 s at the usual interval.
const URGENT_CHECKS_DURATION: Duration = Duration::from_secs(60);

/// A failed check or connection attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    pub reason: UpstreamReason,
    /// The full text, for the log and the API with a token. It may quote the directory.
    pub detail: String,
    /// The text for API clients without a token. It never quotes the directory, whose messages may contain user names.
    pub public_text: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    Healthy,
    /// The server answers, but is used only while no other server is healthy.
    Degraded(Diagnosis),
    Down(Fault),
}

/// Which client activity at any server must be reported to the addresses of this server. Usually none is, and requests
/// skip the reporting.
#[derive(Clone, Copy, Debug, Default)]
pub struct Watches {
    /// Many logins fail here, so it matters how they end at other servers.
    pub logins: bool,
    /// A suffix fails here, so it matters whether clients use it.
    pub suffixes: bool,
}

#[derive(Clone, Debug, Default)]
pub struct ServerHealth {
    availability: Availability,
    has_served: bool,
    /// The last failed check or connection attempt. It is kept until the server comes up after it was down.
    last_fault: Option<Fault>,
    degradation: Option<Diagnosis>,
    watches: Watches,
    last_write_refused_elsewhere: Option<ProcessTick>,
    pub canary_logins: CanaryLogins,
}

impl ServerHealth {
    /// Takes the result of a check or a connection attempt, which has failed only if it did at every address.
    pub fn record(&mut self, outcome: Result<(), Fault>, policy: &HealthCheck) -> Option<Transition> {
        let result = match &outcome {
            Ok(()) => ProbeResult::Serves,
            Err(fault) if fault.reason == UpstreamReason::PointsAtItself => ProbeResult::LeadsBack,
            Err(fault) if fault.reason == UpstreamReason::OwnIdentity => ProbeResult::Harmful,
            Err(_) => ProbeResult::Fails,
        };
        self.has_served |= outcome.is_ok();
        let transition = self.availability.record(result, policy);
        match outcome {
            Err(fault) => self.last_fault = Some(fault),
            Ok(()) if transition == Some(Transition::Up) => self.last_fault = None,
            Ok(()) => {}
        }
        transition
    }

    /// Updates the degraded state from the health of the addresses. The server is degraded if one of them is, and none
    /// is known to be healthy.
    ///
    /// One empty machine behind a name with several addresses does not make the server degraded, because connections go
    /// to the others. But an address that has never answered is no such alternative.
    pub fn update_from_addresses(&mut self, addresses: impl Iterator<Item = impl Deref<Target = AddressHealth>>) {
        let (mut degradation, mut is_any_healthy, mut watches) = (None, false, Watches::default());
        for address in addresses {
            is_any_healthy |= address.is_healthy() && address.has_worked();
            degradation = degradation.or_else(|| address.diagnosis().filter(|_| !address.is_down()));
            watches.logins |= address.has_many_failed_logins();
            watches.suffixes |= address.failing_suffix().is_some();
        }
        (self.degradation, self.watches) = (degradation.filter(|_| !is_any_healthy), watches);
    }

    pub fn watches(&self) -> Watches {
        self.watches
    }

    /// Notes that a standby has refused a write that this server would have got.
    pub fn write_refused_elsewhere(&mut self, now: ProcessTick) {
        self.last_write_refused_elsewhere = Some(now);
    }

    /// Returns true if the server is down, and a standby has recently rejected a write that this server would have
    /// accepted.
    pub fn is_awaited_by_writers(&self, now: ProcessTick) -> bool {
        !self.is_up() && self.last_write_refused_elsewhere.is_some_and(|at| now.since(at) < URGENT_CHECKS_DURATION)
    }

    pub fn state(&self) -> State {
        match (self.last_fault.as_ref().filter(|_| !self.is_up()), &self.degradation) {
            (Some(fault), _) => State::Down(fault.clone()),
            (None, Some(degradation)) => State::Degraded(degradation.clone()),
            (None, None) => State::Healthy,
        }
    }

    pub fn is_up(&self) -> bool {
        self.availability.is_up()
    }

    /// Returns true if the server has ever passed a check. Until then it counts as up only because that is the initial
    /// state.
    pub fn has_served(&self) -> bool {
        self.has_served
    }

    /// Returns true if the server's addresses make it degraded, whether it counts as up or not.
    pub fn is_degraded(&self) -> bool {
        self.degradation.is_some()
    }

    /// Returns true if the server is down, or has failed since it last answered a check.
    pub fn has_recent_failure(&self) -> bool {
        self.availability.has_recent_failure()
    }

    /// Returns true if the last health check arrived at this proxy itself, so the upstream's address is a loop.
    pub fn leads_back(&self) -> bool {
        self.availability.leads_back()
    }

    /// Returns true if no client may be sent there, even when every other server is down.
    pub fn is_harmful(&self) -> bool {
        let reason = self.last_fault.as_ref().map(|fault| fault.reason);
        matches!(reason, Some(UpstreamReason::PointsAtItself | UpstreamReason::OwnIdentity))
    }

    pub fn last_fault(&self) -> Option<&Fault> {
        self.last_fault.as_ref()
    }

    /// Returns true if a client may try this server although it is down.
    pub fn may_probe(&mut self, now: ProcessTick) -> bool {
        self.availability.may_probe(now)
    }
}
