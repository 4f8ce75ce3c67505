//! Reloads the configuration at runtime.
//!
//! A configuration is rejected as a whole if it does not parse, refers to a missing file, or changes a field that needs
//! a restart. The previous configuration stays active, and `/configz` and a metric show the error. The active
//! configuration's certificates and keys are still renewed.
//!
//! A change of the directory servers is also rejected until one of them answers (`new_servers`).

mod apply;
mod renewal;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use bindproxy_core::store::HashKey;
use bindproxy_help_desk::api::{ReloadReport, ReloadRequest};
use bindproxy_process::logging::LogHandle;
use bindproxy_status::HOW_TO_INSIST;
use thiserror::Error;
use tokio::sync::Semaphore;

use super::new_servers::{self, Answer, Servers};
use crate::admin::api::Reload;
use crate::cluster::peers::Awaited;
use crate::config::{self, AdminToken, Config, Fingerprint, Loaded, Overrides, Problems, RestartOnly};
use crate::readiness::Reach;
use crate::relay::{RelayError, Relays};
use crate::service_account::Trial;
use crate::upstream::discover::endpoints::TargetError;
use crate::upstream::targets::Removal;
use crate::worker::Shared;
use crate::worker::settings::Settings;

/// Interval between checks of the configuration files. The kubelet takes up to a minute to swap them; after a manual
/// edit, SIGHUP reloads at once.
const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// How long `bindproxy reload` waits for the result of the reload. The admin port ends a request after 15 s.
const VERDICT_TIMEOUT: Duration = Duration::from_secs(12);

/// The maximum number of times that one reload loads the files while they keep changing.
const MAX_LOADS: u32 = 5;

/// Watches the configuration files and applies changes.
pub struct Reloader {
    shared: Arc<Shared>,
    settings: Arc<ArcSwap<Settings>>,
    relays: Arc<Relays>,
    /// The configuration files.
    files: Vec<PathBuf>,
    /// Settings from the command line, which replace those of each loaded file.
    overrides: Overrides,
    random_key: HashKey,
    /// `None` if the command line sets the log level.
    log: Option<LogHandle>,
    admin_token: Arc<ArcSwapOption<AdminToken>>,
    /// The files as last loaded, so that an invalid file is reported only once.
    seen: parking_lot::Mutex<Seen>,
    active: parking_lot::Mutex<Active>,
    /// One change of the settings at a time, because each builds on the one before.
    change_lock: Semaphore,
    requires_directory: AtomicBool,
    trial: Trial,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// A changed file, or `bindproxy reload`.
    Change,
    /// The reload is retried, because none of the new servers answered at the last attempt.
    Retry,
    /// SIGHUP or `bindproxy reload --force`, which apply the configuration without checking any server.
    Insistence(Removal),
}

impl Cause {
    fn removal(self) -> Removal {
        match self {
            Self::Change | Self::Retry => Removal::WhenReplaced,
            Self::Insistence(removal) => removal,
        }
    }

    fn insists(self) -> bool {
        matches!(self, Self::Insistence(_))
    }
}

/// One reload, with the results of the server checks that it has made so far.
struct Attempt {
    cause: Cause,
    answers: Vec<(Servers, Answer)>,
}

/// The reload cannot continue until the servers of this configuration have been checked. Nothing has changed yet.
struct NotAsked(Box<Loaded>);

struct Seen {
    files: Vec<PathBuf>,
    fingerprint: Fingerprint,
    certificate_roles: Vec<String>,
    /// True if the files would be applied once a server answers, so each poll checks the servers again.
    waits_for_server: bool,
}

/// The configuration in use.
struct Active {
    loaded: Loaded,
    /// The fingerprint of the certificates, keys and other files that the active configuration names, as last read.
    /// `None` if they changed while they were read.
    fingerprint: Option<Fingerprint>,
}

impl Active {
    fn of(loaded: Loaded) -> Self {
        let fingerprint = Fingerprint::of(&loaded.named_files());
        let settled = loaded.fingerprint == Some(Fingerprint::of(&loaded.material.files));
        Self { loaded, fingerprint: settled.then_some(fingerprint) }
    }

    /// Returns the fingerprint of the named files if they have changed.
    fn changed(&self) -> Option<Fingerprint> {
        Some(Fingerprint::of(&self.loaded.named_files())).filter(|now| Some(*now) != self.fingerprint)
    }
}

/// The reason why a configuration was rejected. The previous one stays active.
#[derive(Debug, Error)]
pub(super) enum ReloadError {
    #[error("{0}")]
    Problems(#[from] Problems),
    #[error("{0} changed: that needs a restart")]
    NeedsRestart(&'static str),
    #[error("upstreams: the change waits until one of its servers answers: {0}")]
    NoServerAnswers(String),
    #[error(transparent)]
    Settings(#[from] TargetError),
    #[error(transparent)]
    Relay(#[from] RelayError),
}

impl ReloadError {
    /// Returns the message for the administrator. `waiting` lists the changed files that are not applied either,
    /// because they belong to the rejected change.
    fn explained(&self, waiting: &[PathBuf]) -> String {
        let mut text = self.to_string();
        for file in waiting {
            text.push_str(&format!("; the new contents of {} wait with this change", file.display()));
        }
        if let Self::NoServerAnswers(_) = self {
            // The Kubernetes operator recognizes by the end of this text that a change is waiting for a server to
            // answer.
            text.push_str(&format!(
                "; do not restart the proxy, because it would start with this change; {HOW_TO_INSIST}"
            ));
        }
        text
    }
}

impl Reloader {
    /// Creates a reloader for the files of `loaded`, the active configuration.
    pub fn new(
        shared: Arc<Shared>,
        settings: Arc<ArcSwap<Settings>>,
        relays: Arc<Relays>,
        random_key: HashKey,
        log: Option<LogHandle>,
        loaded: &Loaded,
    ) -> Self {
        let files = loaded.material.files.clone();
        // Uses the fingerprint from the first load, to notice files that changed since then.
        let fingerprint = loaded.fingerprint.unwrap_or_else(|| Fingerprint::of(&files));
        let seen = Seen { fingerprint, files, certificate_roles: Vec::new(), waits_for_server: false };
        let reloader = Self {
            shared,
            settings,
            relays,
            files: loaded.layers.files(),
            overrides: loaded.overrides.clone(),
            random_key,
            log,
            admin_token: Arc::new(ArcSwapOption::empty()),
            seen: parking_lot::Mutex::new(seen),
            active: parking_lot::Mutex::new(Active::of(loaded.clone())),
            change_lock: Semaphore::new(1),
            requires_directory: AtomicBool::new(true),
            trial: Trial::default(),
        };
        reloader.announce(loaded);
        reloader
    }

    /// Returns the admin API's token, which follows every reload.
    pub fn admin_token(&self) -> Arc<ArcSwapOption<AdminToken>> {
        self.admin_token.clone()
    }

    pub fn relays(&self) -> Arc<Relays> {
        self.relays.clone()
    }

    /// Returns why each of the active servers fails, or `None` unless all do.
    pub(super) fn faults_of_all_servers(&self) -> Option<String> {
        let settings = self.settings.load();
        let faults = settings.targets.iter().map(|target| Some(format!("{}: {}", target.name, target.last_error()?)));
        Some(faults.collect::<Option<Vec<_>>>()?.join("; "))
    }

    pub fn drain_timeout(&self) -> Duration {
        self.settings.load().config.drain.timeout_seconds.duration()
    }

    /// Sets whether a reload that changes the directory servers must wait until one of them answers. With `false`, it
    /// is applied without checking them.
    pub fn require_directory(&self, is_required: bool) {
        self.requires_directory.store(is_required, Ordering::Relaxed);
    }

    /// Checks the files periodically and reloads them after a change. Never returns.
    pub async fn watch(self: Arc<Self>) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            // A rejected configuration may name other files than the active one.
            let is_rejecting = self.shared.status.config().error.is_some();
            if self.have_files_changed() || (is_rejecting && self.active.lock().changed().is_some()) {
                tracing::info!("a configuration file changed, reloading");
                self.reload_for(Cause::Change).await;
            } else if self.seen.lock().waits_for_server {
                self.reload_for(Cause::Retry).await;
            }
        }
    }

    fn have_files_changed(&self) -> bool {
        let seen = self.seen.lock();
        Fingerprint::of(&seen.files) != seen.fingerprint
    }

    async fn until_files_change(&self) {
        while !self.have_files_changed() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Loads and applies the configuration, whether or not its servers answer. An error is logged, counted and shown in
    /// `/configz`.
    pub async fn reload(&self) {
        self.reload_for(Cause::Insistence(Removal::WhenFinished)).await;
    }

    /// Reloads the configuration. No lock is held while new servers are checked, so that a server that hangs delays
    /// neither a corrected configuration nor DNS discovery. The files may have changed during the check, so they are
    /// loaded again afterwards.
    async fn reload_for(&self, cause: Cause) -> ReloadReport {
        let mut attempt = Attempt { cause, answers: Vec::new() };
        loop {
            let NotAsked(candidate) = match self.try_reload(&mut attempt).await {
                Ok(report) => return report,
                Err(not_asked) => not_asked,
            };
            let present = self.settings.load().targets.clone();
            let active = Servers::of(&self.active.lock().loaded);
            tokio::select! {
                biased;
                answer = new_servers::ask(&candidate, active, &present, &self.trial, &self.shared) => {
                    attempt.answers.push((Servers::of(&candidate), answer));
                }
                () = self.until_files_change() => {}
            }
        }
    }

    async fn try_reload(&self, attempt: &mut Attempt) -> Result<ReloadReport, NotAsked> {
        let _permit = self.change_lock.acquire().await;
        if attempt.cause == Cause::Retry && self.have_files_changed() {
            attempt.cause = Cause::Change;
        }
        let loaded = match self.load() {
            Ok(loaded) => loaded,
            Err(problems) => return self.reject(problems.into(), None, attempt).await,
        };
        let restart_only = refuse_restart_only(&self.settings.load().config, &loaded.config);
        let applied = match restart_only {
            Err(error) => Err(error),
            Ok(()) => match self.answer_for(&loaded, attempt)? {
                Ok(()) => self.apply(&loaded, attempt.cause.removal()).await,
                Err(faults) => Err(ReloadError::NoServerAnswers(faults)),
            },
        };
        if let Err(error) = applied {
            return self.reject(error, Some(&loaded), attempt).await;
        }
        self.trial.end();
        self.announce(&loaded);
        self.shared.metrics.reload(true);
        tracing::info!(hash = %loaded.hash, "configuration reloaded");
        *self.active.lock() = Active::of(loaded);
        self.seen.lock().waits_for_server = false;
        Ok(self.report(None))
    }

    /// Returns what the servers of `candidate` have answered, or success if they need not be asked.
    fn answer_for(&self, candidate: &Loaded, attempt: &Attempt) -> Result<Answer, NotAsked> {
        let servers = Servers::of(candidate);
        let is_required = !attempt.cause.insists() && self.guards_servers();
        if !is_required || servers == Servers::of(&self.active.lock().loaded) {
            return Ok(Ok(()));
        }
        match attempt.answers.iter().find(|(asked, _)| *asked == servers) {
            Some((_, answer)) => Ok(answer.clone()),
            None => Err(NotAsked(Box::new(candidate.clone()))),
        }
    }

    /// Returns true if a change of the directory servers may be applied only after one of the new servers has answered.
    ///
    /// The health of the present servers does not matter: an outage must neither block the move to a server that works,
    /// nor let a typo in. But a proxy that has never reached a server has nothing to lose.
    fn guards_servers(&self) -> bool {
        let has_reached_one = self.shared.status.readiness().reach() != Reach::Never
            || self.settings.load().targets.iter().any(|target| target.has_answered());
        has_reached_one && self.requires_directory.load(Ordering::Relaxed)
    }

    async fn reject(
        &self,
        error: ReloadError,
        rejected: Option<&Loaded>,
        attempt: &Attempt,
    ) -> Result<ReloadReport, NotAsked> {
        let waiting = self.renew(rejected, attempt).await?;
        self.seen.lock().waits_for_server = waiting.has_tls_files || matches!(error, ReloadError::NoServerAnswers(_));
        let error = error.explained(&waiting.secrets);
        if attempt.cause != Cause::Retry {
            self.shared.metrics.reload(false);
            tracing::error!(%error, "new configuration rejected; the previous one stays active");
        }
        self.shared.status.set_config_error(&error, unix_now());
        Ok(self.report(Some(error)))
    }

    fn report(&self, rejection: Option<String>) -> ReloadReport {
        ReloadReport { config_hash: self.shared.status.config().hash.clone(), rejection }
    }

    /// Loads the files, and loads them again if they changed meanwhile. Otherwise an old certificate beside its new key
    /// would look like a mistake.
    fn load(&self) -> Result<Loaded, Problems> {
        let mut left = MAX_LOADS;
        loop {
            left -= 1;
            // The fingerprint of the files is taken before loading, so that the next poll notices any later change.
            let files = config::watched_files(&self.files);
            let fingerprint = Fingerprint::of(&files);
            let loaded = config::load_with(&self.files, &self.overrides);
            let settled = Fingerprint::of(&files) == fingerprint;
            if settled || left == 0 {
                let mut seen = self.seen.lock();
                seen.files = files;
                seen.fingerprint = fingerprint;
                return loaded;
            }
        }
    }
}

impl Reload for Reloader {
    fn on_request(self: Arc<Self>, ReloadRequest { force }: ReloadRequest) -> Awaited<'static, ReloadReport> {
        let cause = if force { Cause::Insistence(Removal::AtOnce) } else { Cause::Change };
        let reloader = self.clone();
        // A task of its own, so that a client that hangs up leaves no configuration half applied.
        let reload = tokio::spawn(async move { reloader.reload_for(cause).await });
        Box::pin(async move {
            match tokio::time::timeout(VERDICT_TIMEOUT, reload).await {
                Ok(Ok(report)) => report,
                Ok(Err(error)) => self.report(Some(error.to_string())),
                Err(_) => {
                    let fault = format!("none has within {} s", VERDICT_TIMEOUT.as_secs());
                    self.report(Some(ReloadError::NoServerAnswers(fault).explained(&[])))
                }
            }
        })
    }
}

/// Returns the wall-clock time in Unix seconds, for display only.
#[expect(clippy::disallowed_methods, reason = "shown as `loadedAt`; nothing is decided by it")]
fn unix_now() -> i64 {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_secs()).unwrap_or(i64::MAX)
}

/// Rejects a changed field that needs a restart. Applying the other fields alone would leave a mixed configuration.
fn refuse_restart_only(present: &Config, next: &Config) -> Result<(), ReloadError> {
    match RestartOnly::of(present).difference(&RestartOnly::of(next)) {
        Some(field) => Err(ReloadError::NeedsRestart(field)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn config(cluster: Option<Value>) -> Config {
        let mut value = json!({
            "listeners": [{"name": "a", "address": "127.0.0.1:3389"}],
            "upstreams": [{"name": "b", "host": "localhost"}],
        });
        if let Some(cluster) = cluster {
            value["cluster"] = cluster;
        }
        serde_json::from_value(value).unwrap()
    }

    fn block() -> Value {
        json!({
            "name": "mail/corp", "address": "127.0.0.1:7946", "discovery": {"static": ["127.0.0.1:7946"]},
            "certificateFile": "c.crt", "keyFile": "c.key", "caFile": "ca.crt",
        })
    }

    fn refusal(present: Option<Value>, next: Option<Value>) -> Option<String> {
        refuse_restart_only(&config(present), &config(next)).err().map(|error| error.to_string())
    }

    #[test]
    fn changing_the_cluster_identity_of_a_member_needs_a_restart() {
        for (field, value, expected) in [
            ("name", json!("mail/other"), Some("cluster.name changed: that needs a restart")),
            ("address", json!("127.0.0.1:7947"), Some("cluster.address changed: that needs a restart")),
            ("nodeName", json!("corp-0"), Some("cluster.nodeName changed: that needs a restart")),
            ("discovery", json!({"dns": "peers"}), Some("cluster.discovery changed: that needs a restart")),
            // These may change while members are connected.
            ("certificateFile", json!("d.crt"), None),
            ("keyFile", json!("d.key"), None),
            ("caFile", json!("both.crt"), None),
            ("coordination", json!("Strict"), None),
        ] {
            let mut next = block();
            next[field] = value;
            assert_eq!(refusal(Some(block()), Some(next)).as_deref(), expected, "{field}");
        }
        assert_eq!(refusal(Some(block()), Some(block())), None);
        assert_eq!(refusal(None, None), None);
        let presence = Some("cluster changed: that needs a restart");
        assert_eq!(refusal(None, Some(block())).as_deref(), presence);
        assert_eq!(refusal(Some(block()), None).as_deref(), presence);
    }
}
