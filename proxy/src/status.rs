//! The state of the process: alive, started, ready, draining, and the active configuration.
//!
//! Only the process's [`Readiness`] depends on the upstreams. If all directories are down, the proxy still answers from
//! its cache, so it must stay in its Service.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use bindproxy_config::AuditOutput;
use bindproxy_core::time::ProcessTick;
use bindproxy_help_desk::api::ModeReport;
use bindproxy_help_desk::words::rfc3339;
use bindproxy_status::StateFileReport;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::readiness::Readiness;

/// An event loop counts as stalled after this time without a heartbeat.
pub const STALLED_AFTER: Duration = Duration::from_secs(10);

/// The heartbeat of one event loop.
#[derive(Clone, Debug)]
pub struct Heartbeat {
    last: Arc<AtomicU64>,
}

impl Heartbeat {
    /// Records a heartbeat at `now`.
    pub fn beat(&self, now: ProcessTick) {
        self.last.store(now.0, Ordering::Relaxed);
    }
}

/// The answer of `/configz`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConfigState {
    /// The hash of the active configuration.
    pub hash: String,
    /// The time at which the active configuration was loaded (RFC 3339, UTC).
    pub loaded_at: String,
    /// The reason why the latest configuration was rejected, if it was.
    pub error: Option<String>,
    /// The time since which the configuration file differs from the active configuration (RFC 3339, UTC).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error_since: Option<String>,
}

/// The state of the process, shared by all threads.
#[derive(Debug)]
pub struct Status {
    started: ProcessTick,
    listening: AtomicBool,
    /// The listeners that should accept clients but cannot, by name, with the reason.
    lost_listeners: Mutex<BTreeMap<String, String>>,
    draining: AtomicBool,
    readiness: Mutex<Readiness>,
    /// When the last successful health check of a healthy server began.
    last_check: Mutex<Option<ProcessTick>>,
    loops: Mutex<Vec<(String, Heartbeat)>>,
    config: ArcSwap<ConfigState>,
    mode: Mutex<ModeReport>,
    state_file: Mutex<Option<StateFileReport>>,
    /// The output that has lost audit events and has accepted none since, with the reason.
    audit_loss: Mutex<Option<(AuditOutput, String)>>,
}

impl Status {
    /// Creates the status of a process that started at `started` and does not listen yet.
    pub fn new(started: ProcessTick) -> Self {
        Self {
            started,
            listening: AtomicBool::new(false),
            lost_listeners: Mutex::default(),
            draining: AtomicBool::new(false),
            readiness: Mutex::default(),
            last_check: Mutex::default(),
            loops: Mutex::default(),
            config: ArcSwap::default(),
            mode: Mutex::default(),
            state_file: Mutex::default(),
            audit_loss: Mutex::default(),
        }
    }

    /// Registers an event loop, with a first heartbeat at `now`.
    pub fn heartbeat(&self, name: &str, now: ProcessTick) -> Heartbeat {
        let heartbeat = Heartbeat { last: Arc::new(AtomicU64::new(now.0)) };
        self.loops.lock().push((name.to_owned(), heartbeat.clone()));
        heartbeat
    }

    /// Returns the event loops without a heartbeat within [`STALLED_AFTER`], with the time since the last one.
    pub fn stalled(&self, now: ProcessTick) -> Vec<(String, Duration)> {
        let age = |heartbeat: &Heartbeat| now.since(ProcessTick(heartbeat.last.load(Ordering::Relaxed)));
        let loops = self.loops.lock();
        loops
            .iter()
            .filter(|(_, heartbeat)| age(heartbeat) > STALLED_AFTER)
            .map(|(name, heartbeat)| (name.clone(), age(heartbeat)))
            .collect()
    }

    /// Records that all listeners are open. In a cluster, they open after the process has joined.
    pub fn set_listening(&self) {
        self.listening.store(true, Ordering::Release);
    }

    /// Records why a listener that was open cannot accept clients any more.
    pub fn note_listener_lost(&self, name: &str, reason: String) {
        self.lost_listeners.lock().insert(name.to_owned(), reason);
    }

    pub fn note_listener_open(&self, name: &str) {
        self.lost_listeners.lock().remove(name);
    }

    pub fn has_lost_listener(&self) -> bool {
        !self.lost_listeners.lock().is_empty()
    }

    /// Returns a warning for each listener that cannot be reopened.
    pub fn listener_warnings(&self) -> Vec<String> {
        let lost = self.lost_listeners.lock();
        lost.iter().map(|(name, reason)| format!("the listener {name} cannot be reopened: {reason}")).collect()
    }

    /// Records that the process drains, which cannot be undone.
    pub fn set_draining(&self) {
        self.draining.store(true, Ordering::Release);
    }

    /// Returns whether all listeners have been opened.
    pub fn started(&self) -> bool {
        self.listening.load(Ordering::Acquire)
    }

    pub fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Acquire)
    }

    /// Returns whether new clients are accepted.
    pub fn ready(&self) -> bool {
        self.started() && !self.is_draining() && !self.has_lost_listener()
    }

    pub fn set_readiness(&self, readiness: Readiness) {
        *self.readiness.lock() = readiness;
    }

    pub fn readiness(&self) -> Readiness {
        *self.readiness.lock()
    }

    pub fn set_last_check(&self, began: Option<ProcessTick>) {
        *self.last_check.lock() = began;
    }

    pub fn last_check(&self) -> Option<ProcessTick> {
        *self.last_check.lock()
    }

    pub fn uptime(&self, now: ProcessTick) -> Duration {
        now.since(self.started)
    }

    /// Records the active configuration, and clears an earlier error.
    pub fn set_config(&self, hash: &str, loaded_at_unix: i64) {
        let state =
            ConfigState { hash: hash.to_owned(), loaded_at: rfc3339(loaded_at_unix), error: None, error_since: None };
        self.config.store(Arc::new(state));
    }

    /// Records why a configuration was rejected. The previous one stays active. The text must contain no secrets,
    /// because `/configz` needs no token.
    pub fn set_config_error(&self, error: &str, refused_at_unix: i64) {
        self.config.rcu(|state| ConfigState {
            error: Some(error.to_owned()),
            // If the configuration is rejected again, the time of the first rejection stays.
            error_since: Some(state.error_since.clone().unwrap_or_else(|| rfc3339(refused_at_unix))),
            ..ConfigState::clone(state)
        });
    }

    pub fn config(&self) -> Arc<ConfigState> {
        self.config.load_full()
    }

    pub fn set_mode(&self, mode: ModeReport) {
        *self.mode.lock() = mode;
    }

    pub fn mode(&self) -> ModeReport {
        self.mode.lock().clone()
    }

    pub fn set_state_file(&self, report: Option<StateFileReport>) {
        *self.state_file.lock() = report;
    }

    /// Returns `None` without `cache.stateFile`.
    pub fn state_file(&self) -> Option<StateFileReport> {
        self.state_file.lock().clone()
    }

    pub fn note_audit_loss(&self, output: &AuditOutput, reason: String) {
        *self.audit_loss.lock() = Some((output.clone(), reason));
    }

    pub fn note_audit_written(&self) {
        *self.audit_loss.lock() = None;
    }

    /// Returns why the latest audit events for this output were lost, if they were.
    pub fn audit_loss(&self, output: &AuditOutput) -> Option<String> {
        let loss = self.audit_loss.lock();
        loss.as_ref().filter(|(failed, _)| failed == output).map(|(_, reason)| reason.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ready_means_listening_and_not_draining() {
        let status = Status::new(ProcessTick(0));
        assert!(!status.ready() && !status.started());
        status.set_listening();
        assert!(status.ready() && status.started());
        status.set_draining();
        assert!(!status.ready() && status.started() && status.is_draining());
    }

    #[test]
    fn an_event_loop_without_a_heartbeat_is_reported_as_stalled() {
        let status = Status::new(ProcessTick(0));
        let first = status.heartbeat("core-0", ProcessTick(0));
        let _second = status.heartbeat("core-1", ProcessTick(0));
        first.beat(ProcessTick(9_000));
        assert_eq!(status.stalled(ProcessTick(10_000)), []);
        assert_eq!(status.stalled(ProcessTick(10_001)), [("core-1".to_owned(), Duration::from_millis(10_001))]);
        assert_eq!(status.stalled(ProcessTick(19_001)).len(), 2);
    }

    #[test]
    fn a_rejected_configuration_does_not_change_the_active_hash() {
        let status = Status::new(ProcessTick(0));
        status.set_config("abc", 0);
        status.set_config_error("upstreams[0]: neither host nor socket", 60);
        status.set_config_error("upstreams[0].host: missing", 120);
        let state = status.config();
        assert_eq!(state.error_since.as_deref(), Some("1970-01-01T00:01:00Z"));
        assert_eq!((state.hash.as_str(), state.loaded_at.as_str()), ("abc", "1970-01-01T00:00:00Z"));
        assert_eq!(state.error.as_deref(), Some("upstreams[0].host: missing"));
        status.set_config("def", 1);
        assert_eq!((&status.config().error, &status.config().error_since), (&None, &None));
    }
}
