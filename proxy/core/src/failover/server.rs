//! What has been observed of a server as a whole. It is up while any of its addresses can be reached.

use std::time::Duration;

use crate::time::ProcessTick;
use bindproxy_status::UpstreamReason;

use super::availability::{Availability, ProbeResult, Transition};
use bindproxy_config::HealthCheck;

/// For this long after a standby has refused a write, a primary that is down is checked every second. Writes fail until
/// its return is noticed, which takes up to 10 s at the usual interval.
pub(super) const URGENT_CHECKS_DURATION: Duration = Duration::from_secs(60);

/// A failed check or connection attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    pub reason: UpstreamReason,
    /// The full text, for the log and the API with a token. It may quote the directory.
    pub detail: String,
    /// The text for API clients without a token. It never quotes the directory, whose messages may contain user names.
    pub public_text: String,
}

#[derive(Clone, Debug, Default)]
pub struct ServerHealth {
    pub(super) availability: Availability,
    pub(super) has_served: bool,
    /// The last failed check or connection attempt. It is kept until the server comes up after it was down.
    pub(super) last_fault: Option<Fault>,
    pub(super) last_write_refused_elsewhere: Option<ProcessTick>,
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

    /// Notes that a standby has refused a write that this server would have got.
    pub fn write_refused_elsewhere(&mut self, now: ProcessTick) {
        self.last_write_refused_elsewhere = Some(now);
    }
}
