//! The operator's metrics. All time series exist from the start, with the value 0.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use prometheus::core::Collector;
use prometheus::{
    Encoder as _, Histogram, HistogramOpts, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry, TextEncoder,
};

pub const APPLIED_KINDS: [&str; 11] = [
    "Certificate",
    "ConfigMap",
    "NetworkPolicy",
    "PodDisruptionBudget",
    "PodMonitor",
    "PrometheusRule",
    "Secret",
    "Service",
    "ServiceAccount",
    "ServiceMonitor",
    "StatefulSet",
];

pub const WATCHED_KINDS: [&str; 8] = [
    "BindProxy",
    "ConfigMap",
    "NetworkPolicy",
    "Pod",
    "PodDisruptionBudget",
    "Service",
    "ServiceAccount",
    "StatefulSet",
];

/// A reconcile usually takes a few requests; unresponsive pods add their timeouts.
const DURATION_BUCKETS: [f64; 9] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0, 2.5, 10.0];

#[derive(Clone, Copy, Debug, Default)]
pub struct ResourceCounts {
    pub ready: i64,
    pub not_ready: i64,
    /// The number of BindProxies that are paused or scaled to 0.
    pub stopped: i64,
    pub unreadable: i64,
}

/// The step in which a reconcile failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorReason {
    Discover,
    Dereference,
    Build,
    Apply,
    Status,
    /// The whole reconcile took too long.
    Timeout,
}

impl ErrorReason {
    pub const ALL: [Self; 6] =
        [Self::Discover, Self::Dereference, Self::Build, Self::Apply, Self::Status, Self::Timeout];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Discover => "discover",
            Self::Dereference => "dereference",
            Self::Build => "build",
            Self::Apply => "apply",
            Self::Status => "status",
            Self::Timeout => "timeout",
        }
    }
}

pub struct Metrics {
    registry: Registry,
    reconciles: IntCounterVec,
    duration: Histogram,
    errors: IntCounterVec,
    queue_depth: IntGauge,
    leader: IntGauge,
    conflicts: IntCounterVec,
    watch_restarts: IntCounterVec,
    resources: IntGaugeVec,
    rejected: IntGauge,
    last_reconcile: IntGauge,
}

impl Metrics {
    pub fn new() -> Result<Self, prometheus::Error> {
        let registry = Registry::new();
        let build_info = labelled_gauge(
            &registry,
            "bindproxy_operator_build_info",
            "Always 1. The label identifies the running version.",
            &["version"],
        )?;
        build_info.with_label_values(&[env!("CARGO_PKG_VERSION")]).set(1);
        let metrics = Self {
            reconciles: counter(
                &registry,
                "bindproxy_operator_reconciles_total",
                "Reconciliations, by result. If the operator rejects a spec, the Accepted condition gives the reason.",
                "result",
            )?,
            duration: register(
                &registry,
                Histogram::with_opts(
                    HistogramOpts::new("bindproxy_operator_reconcile_duration_seconds", "Reconciliation duration.")
                        .buckets(DURATION_BUCKETS.to_vec()),
                )?,
            )?,
            errors: counter(
                &registry,
                "bindproxy_operator_reconcile_errors_total",
                "Failed reconciliations, by the step that failed. The operator retries each one.",
                "reason",
            )?,
            queue_depth: gauge(&registry, "bindproxy_operator_queue_depth", "Reconciliations in progress.")?,
            leader: gauge(&registry, "bindproxy_operator_leader", "1 while this operator is the leader.")?,
            conflicts: counter(
                &registry,
                "bindproxy_operator_apply_conflicts_total",
                "Objects that could not be applied because of a concurrent change.",
                "kind",
            )?,
            watch_restarts: counter(
                &registry,
                "bindproxy_operator_watch_restarts_total",
                "Watches that failed and were restarted.",
                "kind",
            )?,
            resources: labelled_gauge(
                &registry,
                "bindproxy_operator_resources",
                "BindProxies, by their Ready condition. Those not ready because they are paused or scaled to 0 are 'stopped'.",
                &["ready"],
            )?,
            rejected: gauge(
                &registry,
                "bindproxy_operator_rejected_resources",
                "BindProxies that this operator cannot parse.",
            )?,
            last_reconcile: gauge(
                &registry,
                "bindproxy_operator_last_reconcile_timestamp_seconds",
                "The time at which the last reconciliation ended, as a Unix timestamp, or 0 if none has ended yet.",
            )?,
            registry,
        };
        for result in ["success", "refused", "error"] {
            metrics.reconciles.with_label_values(&[result]);
        }
        for reason in ErrorReason::ALL {
            metrics.errors.with_label_values(&[reason.as_str()]);
        }
        for kind in APPLIED_KINDS {
            metrics.conflicts.with_label_values(&[kind]);
        }
        for kind in WATCHED_KINDS {
            metrics.watch_restarts.with_label_values(&[kind]);
        }
        for ready in ["true", "false", "stopped"] {
            metrics.resources.with_label_values(&[ready]);
        }
        Ok(metrics)
    }

    pub fn reconcile_started(&self) {
        self.queue_depth.inc();
    }

    /// Records the end of a reconcile: success (`Ok(true)`), a refused spec (`Ok(false)`) or an error.
    pub fn reconcile_finished(&self, outcome: Result<bool, ErrorReason>, took: Duration, now: Timestamp) {
        self.queue_depth.dec();
        self.duration.observe(took.as_secs_f64());
        self.last_reconcile.set(now.as_second());
        let result = match outcome {
            Ok(true) => "success",
            Ok(false) => "refused",
            Err(reason) => {
                self.errors.with_label_values(&[reason.as_str()]).inc();
                "error"
            }
        };
        self.reconciles.with_label_values(&[result]).inc();
    }

    pub fn set_leader(&self, leader: bool) {
        self.leader.set(i64::from(leader));
    }

    pub fn apply_conflict(&self, kind: &str) {
        self.conflicts.with_label_values(&[kind]).inc();
    }

    pub fn watch_restarted(&self, kind: &str) {
        self.watch_restarts.with_label_values(&[kind]).inc();
    }

    pub fn set_resources(&self, counts: ResourceCounts) {
        let ResourceCounts { ready, not_ready, stopped, unreadable } = counts;
        self.resources.with_label_values(&["true"]).set(ready);
        self.resources.with_label_values(&["false"]).set(not_ready);
        self.resources.with_label_values(&["stopped"]).set(stopped);
        self.rejected.set(unreadable);
    }

    /// Returns all metrics in the text format of Prometheus.
    pub fn text(&self) -> String {
        let mut text = Vec::new();
        let _ = TextEncoder::new().encode(&self.registry.gather(), &mut text);
        String::from_utf8(text).unwrap_or_default()
    }
}

fn register<C: Collector + Clone + 'static>(registry: &Registry, collector: C) -> Result<C, prometheus::Error> {
    registry.register(Box::new(collector.clone()))?;
    Ok(collector)
}

fn counter(registry: &Registry, name: &str, help: &str, label: &str) -> Result<IntCounterVec, prometheus::Error> {
    register(registry, IntCounterVec::new(Opts::new(name, help), &[label])?)
}

fn gauge(registry: &Registry, name: &str, help: &str) -> Result<IntGauge, prometheus::Error> {
    register(registry, IntGauge::with_opts(Opts::new(name, help))?)
}

fn labelled_gauge(
    registry: &Registry,
    name: &str,
    help: &str,
    labels: &[&str],
) -> Result<IntGaugeVec, prometheus::Error> {
    register(registry, IntGaugeVec::new(Opts::new(name, help), labels)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_metric_exists_from_the_start() {
        let text = Metrics::new().unwrap().text();
        for line in [
            "bindproxy_operator_reconciles_total{result=\"error\"} 0",
            "bindproxy_operator_reconcile_errors_total{reason=\"apply\"} 0",
            "bindproxy_operator_apply_conflicts_total{kind=\"StatefulSet\"} 0",
            "bindproxy_operator_watch_restarts_total{kind=\"BindProxy\"} 0",
            "bindproxy_operator_resources{ready=\"true\"} 0",
            "bindproxy_operator_rejected_resources 0",
            "bindproxy_operator_leader 0",
            "bindproxy_operator_queue_depth 0",
            "bindproxy_operator_last_reconcile_timestamp_seconds 0",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
        }
    }
}
