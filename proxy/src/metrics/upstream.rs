//! The metrics of one upstream, resolved once for all its connections.

use std::sync::Arc;
use std::time::Duration;

use prometheus::{IntCounter, IntCounterVec, IntGauge, IntGaugeVec};

use super::histogram::{Histogram, HistogramFamily};
use super::labels::{
    ConnectFailure, DegradedReason, EndpointState, Operation, PoolState, TimedOperation, UpstreamResult,
};
use super::register::Registrar;
use super::table;

/// Handles to the series of one upstream. Cheap to clone.
#[derive(Clone, Debug)]
pub struct UpstreamMetrics {
    /// 1 while the server is in use.
    pub up: IntGauge,
    pub endpoints_up: IntGauge,
    pub endpoints_down: IntGauge,
    /// 1 while the server is suspect: it rejects known-good passwords of many accounts at once.
    pub suspect: IntGauge,
    /// 1 while logged-in clients hold all connections.
    pub exhausted: IntGauge,
    pub sharing: IntGauge,
    /// Connections in the pool, for the next session.
    pub idle: IntGauge,
    /// Connections in use by a session.
    pub busy: IntGauge,
    /// Connections shared by several sessions that are logged in with the same identity.
    pub shared: IntGauge,
    pub shared_sessions: IntGauge,
    /// Messages that answer no request. One counter for all upstreams.
    pub unexpected: IntCounter,
    counters: Arc<Counters>,
}

#[derive(Debug)]
struct Counters {
    /// The request counters, indexed by operation and then by result. Results that are reported in the same series
    /// share a counter.
    requests: Vec<Vec<IntCounter>>,
    durations: Vec<Histogram>,
    connect_failures: Vec<IntCounter>,
    degraded: Vec<IntGauge>,
    /// Holds the metric family rather than a series, because the series exists only while the expiry time is known.
    certificates: IntGaugeVec,
}

impl UpstreamMetrics {
    pub fn connections(&self, state: PoolState) -> &IntGauge {
        match state {
            PoolState::Idle => &self.idle,
            PoolState::Busy => &self.busy,
            PoolState::Shared => &self.shared,
        }
    }

    /// Counts a request when its result is known.
    pub fn request(&self, operation: Operation, result: UpstreamResult) {
        self.counters.requests[operation as usize][result as usize].inc();
    }

    /// Records the time from a request to its last answer.
    pub fn duration(&self, operation: Operation, taken: Duration) {
        self.counters.durations[TimedOperation::from(operation) as usize].observe(taken);
    }

    /// Counts `count` requests with the same operation, result and duration.
    pub fn answered(&self, operation: Operation, result: UpstreamResult, taken: Duration, count: u64) {
        self.counters.requests[operation as usize][result as usize].inc_by(count);
        self.counters.durations[TimedOperation::from(operation) as usize].observe_alike(taken, count);
    }

    pub fn degraded(&self, reason: DegradedReason) -> &IntGauge {
        &self.counters.degraded[reason as usize]
    }

    /// Records the expiry time of the certificates of `upstream`, in seconds since 1970.
    pub fn certificate_not_after(&self, upstream: &str, unix: Option<i64>) {
        match unix {
            Some(unix) => self.counters.certificates.with_label_values(&[upstream]).set(unix),
            None => _ = self.counters.certificates.remove_label_values(&[upstream]),
        }
    }

    /// Counts a failed connection attempt.
    pub fn connect_failure(&self, reason: ConnectFailure) {
        self.counters.connect_failures[reason as usize].inc();
    }
}

#[derive(Debug)]
pub(super) struct UpstreamFamilies {
    up: IntGaugeVec,
    endpoints: IntGaugeVec,
    exhausted: IntGaugeVec,
    sharing: IntGaugeVec,
    suspect: IntGaugeVec,
    degraded: IntGaugeVec,
    certificates: IntGaugeVec,
    connections: IntGaugeVec,
    shared_sessions: IntGaugeVec,
    requests: IntCounterVec,
    durations: HistogramFamily,
    connect_failures: IntCounterVec,
    failovers: IntCounterVec,
}

impl UpstreamFamilies {
    pub(super) fn new(registrar: &Registrar<'_>) -> Self {
        Self {
            up: registrar.gauges(&table::UPSTREAM_UP),
            endpoints: registrar.gauges(&table::UPSTREAM_ENDPOINTS),
            exhausted: registrar.gauges(&table::UPSTREAM_EXHAUSTED),
            sharing: registrar.gauges(&table::UPSTREAM_SHARING),
            suspect: registrar.gauges(&table::UPSTREAM_SUSPECT),
            degraded: registrar.gauges(&table::UPSTREAM_DEGRADED),
            certificates: registrar.gauges(&table::UPSTREAM_CERTIFICATE_NOT_AFTER),
            connections: registrar.gauges(&table::UPSTREAM_CONNECTIONS),
            shared_sessions: registrar.gauges(&table::SHARED_SESSIONS),
            requests: registrar.counters(&table::UPSTREAM_REQUESTS),
            durations: registrar.histograms(&table::UPSTREAM_REQUEST_DURATION),
            connect_failures: registrar.counters(&table::UPSTREAM_CONNECT_FAILURES),
            failovers: registrar.counters(&table::UPSTREAM_FAILOVERS),
        }
    }

    /// Returns the handles of an upstream, and creates its failover counters to and from each of `others`.
    pub(super) fn of<'a>(
        &self,
        upstream: &str,
        others: impl Iterator<Item = &'a str>,
        unexpected: &IntCounter,
    ) -> UpstreamMetrics {
        for other in others.filter(|other| *other != upstream) {
            let _ = self.failover(upstream, other);
            let _ = self.failover(other, upstream);
        }
        let request = |operation: &Operation, result: &UpstreamResult| {
            let counted = result.counted(*operation);
            self.requests.with_label_values(&[upstream, operation.label(), counted.label()])
        };
        let requests = Operation::ALL
            .iter()
            .map(|operation| UpstreamResult::ALL.iter().map(|result| request(operation, result)).collect())
            .collect();
        let durations = TimedOperation::LABELS.iter().map(|op| self.durations.with_label_values(&[upstream, op]));
        let failures =
            ConnectFailure::LABELS.iter().map(|why| self.connect_failures.with_label_values(&[upstream, why]));
        UpstreamMetrics {
            up: self.up.with_label_values(&[upstream]),
            endpoints_up: self.endpoints.with_label_values(&[upstream, EndpointState::Up.label()]),
            endpoints_down: self.endpoints.with_label_values(&[upstream, EndpointState::Down.label()]),
            suspect: self.suspect.with_label_values(&[upstream]),
            exhausted: self.exhausted.with_label_values(&[upstream]),
            sharing: self.sharing.with_label_values(&[upstream]),
            idle: self.connections.with_label_values(&[upstream, PoolState::Idle.label()]),
            busy: self.connections.with_label_values(&[upstream, PoolState::Busy.label()]),
            shared: self.connections.with_label_values(&[upstream, PoolState::Shared.label()]),
            shared_sessions: self.shared_sessions.with_label_values(&[upstream]),
            unexpected: unexpected.clone(),
            counters: Arc::new(Counters {
                requests,
                durations: durations.collect(),
                connect_failures: failures.collect(),
                degraded: DegradedReason::LABELS
                    .iter()
                    .map(|reason| self.degraded.with_label_values(&[upstream, reason]))
                    .collect(),
                certificates: self.certificates.clone(),
            }),
        }
    }

    pub(super) fn failover(&self, from: &str, to: &str) -> IntCounter {
        self.failovers.with_label_values(&[from, to])
    }

    /// Removes the series of an upstream that is no longer configured. A gauge that keeps its last value would keep an
    /// alert active forever.
    pub(super) fn forget<'a>(&self, upstream: &str, others: impl Iterator<Item = &'a str>) {
        // A series that does not exist is not an error here.
        let _ = self.up.remove_label_values(&[upstream]);
        let _ = self.exhausted.remove_label_values(&[upstream]);
        let _ = self.sharing.remove_label_values(&[upstream]);
        let _ = self.suspect.remove_label_values(&[upstream]);
        let _ = self.shared_sessions.remove_label_values(&[upstream]);
        let _ = self.certificates.remove_label_values(&[upstream]);
        for reason in DegradedReason::LABELS {
            let _ = self.degraded.remove_label_values(&[upstream, reason]);
        }
        for state in EndpointState::LABELS {
            let _ = self.endpoints.remove_label_values(&[upstream, state]);
        }
        for state in PoolState::LABELS {
            let _ = self.connections.remove_label_values(&[upstream, state]);
        }
        for operation in Operation::LABELS {
            for result in UpstreamResult::LABELS {
                let _ = self.requests.remove_label_values(&[upstream, operation, result]);
            }
        }
        for op in TimedOperation::LABELS {
            self.durations.remove_label_values(&[upstream, op]);
        }
        for reason in ConnectFailure::LABELS {
            let _ = self.connect_failures.remove_label_values(&[upstream, reason]);
        }
        for other in others {
            let _ = self.failovers.remove_label_values(&[upstream, other]);
            let _ = self.failovers.remove_label_values(&[other, upstream]);
        }
    }
}
