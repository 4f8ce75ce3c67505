//! One target of a relay as all workers see it.

use std::sync::Arc;

use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;

use crate::config::HealthCheck;
use crate::directory_server::affinity::UpstreamHash;
use crate::directory_server::connection::connect::ConnectError;
use crate::directory_server::endpoint::{TargetAddress, TargetTls};
use crate::metrics::{ConnectFailure, RelayResult, RelayTargetMetrics};
use crate::net::resolve::ResolveError;
use crate::tls::TlsFault;
use crate::upstream::select::Candidate;
use bindproxy_core::failover::availability::{Availability, ProbeResult, Transition};

pub(super) struct Target {
    pub(super) name: Arc<str>,
    pub(super) relay: Arc<str>,
    pub(super) endpoint: TargetAddress,
    pub(super) tls: Option<TargetTls>,
    /// Lower values are tried first.
    pub(super) priority: u32,
    /// The target's share of the clients, among targets of equal priority.
    pub(super) weight: u32,
    pub(super) hash: UpstreamHash,
    pub(super) metrics: RelayTargetMetrics,
    /// The target's health, which survives a reload.
    pub(super) state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) health: Availability,
    /// The error that took the target down.
    last_error: Option<String>,
}

impl Target {
    /// Returns the properties that decide this target's place in the order in which targets are tried.
    pub(super) fn candidate(&self) -> Candidate {
        Candidate {
            priority: self.priority,
            weight: self.weight,
            up: self.is_up(),
            connections: u32::try_from(self.metrics.active.get()).unwrap_or(0),
            hash: self.hash,
        }
    }

    pub(super) fn is_up(&self) -> bool {
        self.state.lock().health.is_up()
    }

    /// Returns the reason why the target is down.
    pub(super) fn last_error(&self) -> Option<String> {
        self.state.lock().last_error.clone()
    }

    /// Returns whether a client may try this target although it is down.
    pub(super) fn may_probe(&self, now: ProcessTick) -> bool {
        self.state.lock().health.may_probe(now)
    }

    /// Lets the target count as up until it fails again.
    pub(super) fn forget_failures(&self) {
        *self.state.lock() = State::default();
        self.metrics.up.set(1);
    }

    /// Records the result of a connection attempt, and logs a change between up and down.
    pub(super) fn record(&self, outcome: Result<(), &ConnectError>) {
        let result = match outcome {
            Ok(()) => ProbeResult::Serves,
            // A lack of file descriptors says nothing about the target's health.
            Err(ConnectError::NoDescriptor { .. }) => return,
            // A timeout marks the target as down at once, because every other client would have to wait just as long
            // for it.
            Err(
                ConnectError::Timeout(_)
                | ConnectError::Tls(TlsFault::Silent(_))
                | ConnectError::Resolve(ResolveError::Timeout { .. }),
            ) => ProbeResult::Harmful,
            Err(_) => ProbeResult::Fails,
        };
        let transition = {
            let mut state = self.state.lock();
            let transition = state.health.record(result, &HealthCheck::default());
            self.metrics.up.set(i64::from(state.health.is_up()));
            match transition {
                Some(Transition::Up) => state.last_error = None,
                Some(Transition::Down) => state.last_error = outcome.err().map(ConnectError::with_remedy),
                None => {}
            }
            transition
        };
        let Self { relay, name, endpoint, .. } = self;
        match (transition, outcome) {
            (Some(Transition::Up), _) => tracing::info!(%relay, target = %name, %endpoint, "target is up again"),
            (Some(Transition::Down), Err(error)) => {
                tracing::warn!(%relay, target = %name, %endpoint, error = error.with_remedy(), "target is down");
            }
            (Some(Transition::Down), Ok(())) | (None, _) => {}
        }
    }
}

/// Returns the label for the metric of connection attempts.
pub(super) fn result_of(error: &ConnectError) -> RelayResult {
    match error.kind() {
        ConnectFailure::Dns => RelayResult::Dns,
        ConnectFailure::Timeout => RelayResult::Timeout,
        ConnectFailure::Tls => RelayResult::Tls,
        ConnectFailure::Refused | ConnectFailure::OwnIdentity | ConnectFailure::Other => RelayResult::Refused,
    }
}
