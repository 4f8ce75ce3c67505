//! The metrics of the proxy.
//!
//! Handles are resolved at startup, so that counting an event is one atomic addition without a lookup by label. Every
//! counter exists with value 0 from the start, so that `rate()` and alerts work from the first event. Names, labels and
//! help texts are in [`table`].

pub mod cluster;
mod histogram;
pub mod labels;
mod listener;
mod process;
mod register;
mod relay;
mod search_cache;
mod sharing;
mod spraying;
pub mod table;
mod upstream;

use std::collections::BTreeSet;
use std::time::Duration;

pub use bindproxy_core::decision::unprotected::UnprotectedAttempt;
use bindproxy_core::stats::preview::PreviewKind;
pub use cluster::ClusterMetrics;
use histogram::Histogram;
pub use labels::{
    AccountRead, AuditResult, BindDecision, BindResult, CloseReason, ConnectFailure, Operation, OwnReason, RelayResult,
    Removal, RequestResult, UpstreamResult, Would,
};
use labels::{AnswerPath, Lookup, Origin, PreviewOutcome, Reload, TimedOperation};
use listener::ListenerFamilies;
pub use listener::ListenerMetrics;
use parking_lot::Mutex;
use process::ProcessMetrics;
use prometheus::{Encoder, Gauge, IntCounter, IntGauge, IntGaugeVec, Registry, TextEncoder};
use register::Registrar;
use relay::RelayFamilies;
pub use relay::{RelayMetrics, RelayTargetMetrics};
pub use search_cache::{SearchCacheMetrics, SearchRuleMetrics};
pub use sharing::SharingMetrics;
pub use spraying::SprayMetrics;
use upstream::UpstreamFamilies;
pub use upstream::UpstreamMetrics;

use self::labels::CoreLabel as _;

/// The commit that the program was built from. The build sets `BINDPROXY_REVISION`.
pub const REVISION: &str = match option_env!("BINDPROXY_REVISION") {
    Some(revision) => revision,
    None => "unknown",
};

#[derive(Clone, Debug)]
pub struct CacheMetrics {
    /// The number of cached failed binds.
    pub entries: IntGauge,
    /// `cache.maxEntries`.
    pub capacity: IntGauge,
    pub name_fill: Gauge,
    pub record_fill: Gauge,
    /// Failed binds that this process learned.
    pub inserted: IntCounter,
    /// Failed binds that another member reported.
    pub inserted_by_cluster: IntCounter,
    removals: Vec<IntCounter>,
}

impl CacheMetrics {
    /// Counts `count` removed entries.
    pub fn removed(&self, reason: Removal, count: u64) {
        self.removals[reason as usize].inc_by(count);
    }
}

/// Counts reads of the state of accounts. Cheap to clone.
#[derive(Clone, Debug)]
pub struct AccountReads(Vec<IntCounter>);

impl AccountReads {
    pub fn count(&self, result: AccountRead) {
        self.0[result as usize].inc();
    }
}

/// The metrics of the queue for upstream connections.
#[derive(Clone, Debug)]
pub struct PoolQueueMetrics {
    /// Sessions that wait for a connection.
    pub waiting: IntGauge,
    /// Sessions that got no connection in time.
    pub timeouts: IntCounter,
}

/// All metrics of the process.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    binds: Vec<Vec<IntCounter>>,
    shadow_binds: Vec<Vec<IntCounter>>,
    prevented: IntCounter,
    lockouts_prevented: IntCounter,
    guessing_lockouts_prevented: IntCounter,
    previewed: Vec<IntCounter>,
    lockouts_seen: IntCounter,
    lookups: Vec<IntCounter>,
    requests: Vec<Vec<IntCounter>>,
    bind_from_cache: Histogram,
    forwarded: Vec<Histogram>,
    listeners: ListenerFamilies,
    connections_limit: IntGauge,
    upstreams: UpstreamFamilies,
    upstream_names: Mutex<BTreeSet<String>>,
    relays: RelayFamilies,
    cache: CacheMetrics,
    search_cache: SearchCacheMetrics,
    cluster: ClusterMetrics,
    queue: PoolQueueMetrics,
    pub sharing: SharingMetrics,
    pub spraying: SprayMetrics,
    account_reads: AccountReads,
    unprotected: Vec<IntCounter>,
    lockout_safe: IntGauge,
    bypass_remaining: IntGauge,
    lockout_at_risk: IntGauge,
    audited: Vec<IntCounter>,
    unexpected: IntCounter,
    config_info: IntGaugeVec,
    state_file_failing: IntGauge,
    config_last_success: IntGauge,
    config_last_reload_successful: IntGauge,
    reloads: Vec<IntCounter>,
    certificates: IntGaugeVec,
    draining: IntGauge,
    panics: IntCounter,
    process: ProcessMetrics,
    /// Held while series are replaced and while they are rendered. Otherwise a scrape could miss both the old and the
    /// new configuration's hash.
    replacing: Mutex<()>,
}

impl Metrics {
    /// Creates all series of these listeners and upstreams with value 0.
    pub fn new(listeners: &[String], upstreams: &[String]) -> Self {
        let registry = Registry::new();
        let registrar = Registrar(&registry);
        let counter = |family| registrar.counters(family).with_label_values::<&str>(&[]);
        let gauge = |family| registrar.gauges(family).with_label_values::<&str>(&[]);
        let each = |family, labels: &[&str]| -> Vec<IntCounter> {
            let counters = registrar.counters(family);
            labels.iter().map(|label| counters.with_label_values(&[label])).collect()
        };

        registrar.gauges(&table::BUILD_INFO).with_label_values(&[env!("CARGO_PKG_VERSION"), REVISION]).set(1);
        let binds = registrar.counters(&table::BINDS);
        let of_decision = |decision: &&str| -> Vec<IntCounter> {
            BindResult::LABELS.iter().map(|result| binds.with_label_values(&[decision, result])).collect()
        };
        let shadow_binds = registrar.counters(&table::SHADOW_BINDS);
        let of_would = |would: &&str| -> Vec<IntCounter> {
            BindResult::LABELS.iter().map(|result| shadow_binds.with_label_values(&[would, result])).collect()
        };
        let requests = registrar.counters(&table::REQUESTS);
        let of_operation = |operation: &Operation| -> Vec<IntCounter> {
            let results = RequestResult::ALL.iter().map(|result| result.counted(*operation).label());
            results.map(|result| requests.with_label_values(&[operation.label(), result])).collect()
        };
        let durations = registrar.histograms(&table::REQUEST_DURATION);
        let forwarded = |op: &&str| durations.with_label_values(&[op, AnswerPath::Upstream.label()]);

        let ratio = |family| registrar.float_gauges(family).with_label_values::<&str>(&[]);
        let insertions = registrar.counters(&table::CACHE_INSERTIONS);

        let metrics = Self {
            binds: BindDecision::LABELS.iter().map(of_decision).collect(),
            shadow_binds: Would::LABELS.iter().map(of_would).collect(),
            prevented: counter(&table::LOCKOUT_ATTEMPTS_PREVENTED),
            lockouts_prevented: counter(&table::LOCKOUTS_PREVENTED),
            guessing_lockouts_prevented: counter(&table::GUESSING_LOCKOUTS_PREVENTED),
            previewed: each(&table::SOFT_LOCKOUT_PREVIEW, PreviewOutcome::LABELS),
            lockouts_seen: counter(&table::UPSTREAM_LOCKOUTS_SEEN),
            lookups: each(&table::CACHE_LOOKUPS, Lookup::LABELS),
            requests: Operation::ALL.iter().map(of_operation).collect(),
            bind_from_cache: durations.with_label_values(&[TimedOperation::Bind.label(), AnswerPath::Cache.label()]),
            forwarded: TimedOperation::LABELS.iter().map(forwarded).collect(),
            listeners: ListenerFamilies::new(&registrar),
            connections_limit: gauge(&table::CONNECTIONS_LIMIT),
            upstreams: UpstreamFamilies::new(&registrar),
            upstream_names: Mutex::default(),
            relays: RelayFamilies::new(&registrar),
            cache: CacheMetrics {
                entries: gauge(&table::CACHE_ENTRIES),
                capacity: gauge(&table::CACHE_CAPACITY),
                name_fill: ratio(&table::NAMES_FILL),
                record_fill: ratio(&table::ACCOUNT_RECORDS_FILL),
                inserted: insertions.with_label_values(&[Origin::Local.label()]),
                inserted_by_cluster: insertions.with_label_values(&[Origin::Cluster.label()]),
                removals: each(&table::CACHE_REMOVALS, Removal::LABELS),
            },
            search_cache: SearchCacheMetrics::new(&registrar),
            cluster: ClusterMetrics::new(&registrar),
            queue: PoolQueueMetrics {
                waiting: gauge(&table::QUEUE_WAITING),
                timeouts: counter(&table::QUEUE_TIMEOUTS),
            },
            sharing: SharingMetrics::new(&registrar),
            spraying: SprayMetrics::new(&registrar),
            account_reads: AccountReads(each(&table::ACCOUNT_READS, AccountRead::LABELS)),
            unprotected: each(&table::UNPROTECTED_ATTEMPTS, UnprotectedAttempt::LABELS),
            lockout_safe: gauge(&table::LOCKOUT_SAFE),
            bypass_remaining: gauge(&table::BYPASS_REMAINING),
            lockout_at_risk: gauge(&table::LOCKOUT_AT_RISK),
            audited: each(&table::AUDIT_EVENTS, AuditResult::LABELS),
            unexpected: counter(&table::UPSTREAM_UNEXPECTED),
            config_info: registrar.gauges(&table::CONFIG_INFO),
            state_file_failing: gauge(&table::STATE_FILE_FAILING),
            config_last_success: gauge(&table::CONFIG_LAST_SUCCESS),
            config_last_reload_successful: gauge(&table::CONFIG_LAST_RELOAD_SUCCESSFUL),
            reloads: each(&table::CONFIG_RELOADS, Reload::LABELS),
            certificates: registrar.gauges(&table::CERTIFICATE_NOT_AFTER),
            draining: gauge(&table::DRAINING),
            panics: counter(&table::PANICS),
            process: ProcessMetrics::new(&registrar),
            replacing: Mutex::default(),
            registry: registry.clone(),
        };
        for listener in listeners {
            let _ = metrics.listener(listener);
        }
        for upstream in upstreams {
            let _ = metrics.upstream(upstream);
        }
        metrics
    }

    /// Counts an answered bind.
    #[inline]
    pub fn bind(&self, decision: BindDecision, result: BindResult) {
        self.binds[decision as usize][result as usize].inc();
    }

    /// Returns how many binds had this decision and result.
    pub fn bind_count(&self, decision: BindDecision, result: BindResult) -> u64 {
        self.binds[decision as usize][result as usize].get()
    }

    /// Counts a bind in shadow mode.
    pub fn shadow_bind(&self, would: Would, result: BindResult) {
        self.shadow_binds[would as usize][result as usize].inc();
    }

    /// Returns how many binds in shadow mode had this decision and result.
    pub fn shadow_bind_count(&self, would: Would, result: BindResult) -> u64 {
        self.shadow_binds[would as usize][result as usize].get()
    }

    /// Counts a failed bind that did not reach the directory.
    #[inline]
    pub fn lockout_attempt_prevented(&self) {
        self.prevented.inc();
    }

    /// Returns how many failed binds did not reach the directory.
    pub fn lockout_attempts_prevented(&self) -> u64 {
        self.prevented.get()
    }

    /// Counts a lockout that did not happen because of the cache.
    pub fn lockout_prevented(&self) {
        self.lockouts_prevented.inc();
    }

    /// Counts a lockout that did not happen because of soft lockout.
    pub fn guessing_lockout_prevented(&self) {
        self.guessing_lockouts_prevented.inc();
    }

    pub fn previewed(&self, kind: PreviewKind) {
        let outcome = match kind {
            PreviewKind::ExternalLockout => PreviewOutcome::ExternalLockout,
            PreviewKind::PreventableLockout => PreviewOutcome::PreventableLockout,
            PreviewKind::ExactRejection | PreviewKind::EstimatedRejection => PreviewOutcome::RejectedLogin,
            PreviewKind::Unjudged | PreviewKind::UnjudgedLockout => PreviewOutcome::Unjudged,
        };
        self.previewed[outcome as usize].inc();
    }

    /// Counts an answer of the directory that shows a locked account.
    pub fn upstream_lockout_seen(&self) {
        self.lockouts_seen.inc();
    }

    /// Counts audit events.
    pub fn audited(&self, result: AuditResult, count: u64) {
        self.audited[result as usize].inc_by(count);
    }

    /// Counts a lookup in the failed-bind cache.
    #[inline]
    pub fn cache_lookup(&self, hit: bool) {
        self.lookups[if hit { Lookup::Hit } else { Lookup::Miss } as usize].inc();
    }

    /// Counts a client's request when it is answered, or when it is received if it has no answer (unbind, abandon).
    /// Binds are counted by [`Metrics::bind`], and added to the requests when the metrics are rendered.
    #[inline]
    pub fn request(&self, operation: Operation, result: RequestResult) {
        self.requests[operation as usize][result as usize].inc();
    }

    /// Counts `count` forwarded requests with the same operation, result and duration.
    pub fn forwarded(&self, operation: Operation, result: RequestResult, taken: Duration, count: u64) {
        self.requests[operation as usize][result as usize].inc_by(count);
        self.forwarded[TimedOperation::from(operation) as usize].observe_alike(taken, count);
    }

    /// Records the duration of a bind that was answered from the cache.
    #[inline]
    pub fn request_cached(&self, taken: Duration) {
        self.bind_from_cache.observe(taken);
    }

    /// Records the time from a client's request to the directory's answer.
    #[inline]
    pub fn request_forwarded(&self, operation: Operation, taken: Duration) {
        self.forwarded[TimedOperation::from(operation) as usize].observe(taken);
    }

    /// Returns the handles of a listener. Call it once, when the listener opens.
    pub fn listener(&self, name: &str) -> ListenerMetrics {
        self.listeners.of(name)
    }

    /// Sets the limit on client connections.
    pub fn connections_limit(&self, limit: u32) {
        self.connections_limit.set(i64::from(limit));
    }

    /// Returns the handles of an upstream, and creates the series of a new one. Call it once, when the upstream is
    /// configured.
    pub fn upstream(&self, name: &str) -> UpstreamMetrics {
        let mut names = self.upstream_names.lock();
        names.insert(name.to_owned());
        self.upstreams.of(name, names.iter().map(String::as_str), &self.unexpected)
    }

    /// Removes the series of upstreams that a reload removed. Existing handles keep working, but are no longer
    /// rendered.
    pub fn retain_upstreams(&self, kept: &[String]) {
        let _rendering = self.replacing.lock();
        let mut names = self.upstream_names.lock();
        let before = names.clone();
        names.retain(|name| kept.contains(name));
        for gone in before.difference(&names) {
            self.upstreams.forget(gone, before.iter().map(String::as_str));
        }
    }

    /// Counts a failover.
    pub fn failover(&self, from: &str, to: &str) {
        self.upstreams.failover(from, to).inc();
    }

    /// Returns the handles of a relay. Call it once, when the relay is configured.
    pub fn relay(&self, name: &str) -> RelayMetrics {
        self.relays.of(name)
    }

    /// Returns the handles of a relay's target, and creates the series of a new one.
    pub fn relay_target(&self, relay: &str, target: &str) -> RelayTargetMetrics {
        self.relays.target(relay, target)
    }

    /// Removes the series of a relay's target that a reload removed. Existing handles keep working, but are no longer
    /// rendered.
    pub fn relay_target_gone(&self, relay: &str, target: &str) {
        self.relays.forget(relay, target);
    }

    pub fn cache(&self) -> CacheMetrics {
        self.cache.clone()
    }

    pub fn search_cache(&self) -> SearchCacheMetrics {
        self.search_cache.clone()
    }

    pub fn cluster(&self) -> &ClusterMetrics {
        &self.cluster
    }

    pub fn pool_queue(&self) -> PoolQueueMetrics {
        self.queue.clone()
    }

    pub fn account_reads(&self) -> AccountReads {
        self.account_reads.clone()
    }

    /// Counts a forwarded password that the soft lockout could not fully protect.
    pub fn unprotected_attempt(&self, reason: UnprotectedAttempt) {
        self.unprotected[reason as usize].inc();
    }

    /// Sets the gauge that is 1 while a single old password cannot lock its user's account.
    pub fn lockout_safe(&self, safe: bool) {
        self.lockout_safe.set(i64::from(safe));
    }

    /// Sets the gauge that is 1 while the proxy enforces its decisions, but knows that some accounts can still be
    /// locked.
    pub fn lockout_at_risk(&self, at_risk: bool) {
        self.lockout_at_risk.set(i64::from(at_risk));
    }

    pub fn bypass_remaining(&self, seconds: i64) {
        self.bypass_remaining.set(seconds);
    }

    pub fn state_file_failing(&self, is_failing: bool) {
        self.state_file_failing.set(i64::from(is_failing));
    }

    /// Records the active configuration, and the time at which it was loaded in seconds since 1970.
    pub fn set_config(&self, hash: &str, loaded_at: i64) {
        let _rendering = self.replacing.lock();
        self.config_info.reset();
        self.config_info.with_label_values(&[hash]).set(1);
        self.config_last_success.set(loaded_at);
        self.config_last_reload_successful.set(1);
    }

    /// Counts a reload. A failed one stays visible until [`Metrics::set_config`] records a new configuration.
    pub fn reload(&self, ok: bool) {
        self.config_last_reload_successful.set(i64::from(ok));
        self.reloads[if ok { Reload::Success } else { Reload::Error } as usize].inc();
    }

    /// Records the expiry time of a certificate, in seconds since 1970.
    pub fn certificate_not_after(&self, role: &str, unix: i64) {
        self.certificates.with_label_values(&[role]).set(unix);
    }

    /// Removes the expiry time of a certificate that is no longer used.
    pub fn certificate_gone(&self, role: &str) {
        let _ = self.certificates.remove_label_values(&[role]);
    }

    pub fn draining(&self, draining: bool) {
        self.draining.set(i64::from(draining));
    }

    /// Counts a panic that ended a session.
    pub fn panic(&self) {
        self.panics.inc();
    }

    /// Updates `requests_total{op="bind"}` to the sum over all decisions, so that answering a bind increases only one
    /// counter.
    fn count_binds_as_requests(&self) {
        let Some(requests) = self.requests.get(Operation::Bind as usize) else { return };
        for (result, counter) in requests.iter().enumerate() {
            let answered: u64 = self.binds.iter().map(|decision| decision[result].get()).sum();
            counter.inc_by(answered.saturating_sub(counter.get()));
        }
    }

    /// Returns all metrics in the Prometheus text format 0.0.4.
    pub fn render(&self) -> String {
        self.process.refresh();
        let families = {
            let _replacing = self.replacing.lock();
            self.count_binds_as_requests();
            self.registry.gather()
        };
        let mut text = Vec::with_capacity(64 * 1024);
        if let Err(fault) = TextEncoder::new().encode(&families, &mut text) {
            tracing::error!(%fault, "cannot render the metrics");
        }
        String::from_utf8_lossy(&text).into_owned()
    }
}

#[cfg(test)]
mod tests;
