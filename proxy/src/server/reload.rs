//! Reloads the configuration at runtime.
//!
//! A configuration is rejected as a whole if it does not parse, refers to a missing file, or changes a field that needs
//! a restart. The previous one stays active, and `/configz` and a metric show the error. Its certificates and keys
//! are still renewed.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use bindproxy_core::store::HashKey;
use bindproxy_help_desk::api::ModeReport;
use bindproxy_process::logging::LogHandle;
use thiserror::Error;
use tokio::sync::Semaphore;

use crate::cluster::start::key_ids;
use crate::config::{self, AdminToken, Config, Fingerprint, Loaded, Overrides, Problems, RestartOnly};
use crate::relay::{RelayError, Relays};
use crate::upstream::check::refresh::Change;
use crate::upstream::discover::endpoints::TargetError;
use crate::worker::settings::{self, Settings};
use crate::worker::{Order, Shared};

/// Interval between checks of the configuration files. The kubelet takes up to a minute to swap them; after a manual
/// edit, SIGHUP reloads at once.
const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// The most times that one reload loads the files while they keep changing.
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
}

struct Seen {
    files: Vec<PathBuf>,
    fingerprint: Fingerprint,
    certificate_roles: Vec<String>,
}

/// The configuration in use.
struct Active {
    loaded: Loaded,
    /// The fingerprint of the certificates, keys and other files that it names, as last read. `None` if they changed
    /// while they were read.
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
    #[error(transparent)]
    Settings(#[from] TargetError),
    #[error(transparent)]
    Relay(#[from] RelayError),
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
        let seen = Seen { fingerprint, files, certificate_roles: Vec::new() };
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

    pub fn drain_timeout(&self) -> Duration {
        self.settings.load().config.drain.timeout_seconds.duration()
    }

    /// Checks the files periodically and reloads them after a change. Never returns.
    pub async fn watch(self: Arc<Self>) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let changed = {
                let seen = self.seen.lock();
                Fingerprint::of(&seen.files) != seen.fingerprint
            };
            // A rejected configuration may name other files than the active one.
            let is_rejecting = self.shared.status.config().error.is_some();
            if changed || (is_rejecting && self.active.lock().changed().is_some()) {
                tracing::info!("a configuration file changed, reloading");
                self.reload().await;
            }
        }
    }

    /// Loads and applies the configuration. An error is logged, counted and shown in `/configz`.
    pub async fn reload(&self) {
        let _permit = self.change_lock.acquire().await;
        let applied = match self.load() {
            Ok(loaded) => self.apply(&loaded).await.map(|()| loaded),
            Err(problems) => Err(problems.into()),
        };
        match applied {
            Ok(loaded) => {
                self.announce(&loaded);
                self.shared.metrics.reload(true);
                tracing::info!(hash = %loaded.hash, "configuration reloaded");
                *self.active.lock() = Active::of(loaded);
            }
            Err(error) => {
                self.renew().await;
                self.shared.metrics.reload(false);
                self.shared.status.set_config_error(&error.to_string(), unix_now());
                tracing::error!(%error, "new configuration rejected; the previous one stays active");
            }
        }
    }

    /// Applies the active configuration again if the files that it names have changed. Otherwise a typo in the new
    /// configuration would keep a renewed certificate from being loaded, until the old one expires.
    async fn renew(&self) {
        let renewed = {
            let mut active = self.active.lock();
            let Some(fingerprint) = active.changed() else { return };
            active.fingerprint = Some(fingerprint);
            active.loaded.renewed()
        };
        match self.apply(&renewed).await {
            Ok(()) => {
                self.announce_material(&renewed);
                tracing::info!(hash = %renewed.hash, "read the files of the active configuration again");
                self.active.lock().loaded = renewed;
            }
            Err(error) => tracing::error!(%error, "cannot use the changed files of the active configuration"),
        }
    }

    /// Loads the files, and loads them again if they changed meanwhile. Otherwise an old certificate beside its new key
    /// would look like a mistake.
    fn load(&self) -> Result<Loaded, Problems> {
        let mut left = MAX_LOADS;
        loop {
            left -= 1;
            // Taken before loading, so that the next check notices a change that comes after this one.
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

    async fn apply(&self, loaded: &Loaded) -> Result<(), ReloadError> {
        let present = self.settings.load_full();
        refuse_restart_only(&present.config, &loaded.config)?;
        let relays = self.relays.prepare(loaded, &self.shared.metrics)?;
        let next = Settings::build(loaded, &self.shared.metrics, Some(&present))?;
        // Keep using the present servers until DNS has listed those of a new upstream.
        let next = next.discovered(&self.shared.dialer).await;
        super::coordinate_reader(&next, &self.shared);
        let policy = settings::policy(loaded, &self.random_key);
        self.shared.configure_searches(&loaded.config, &policy.keys);
        if present.config.upstreams != loaded.config.upstreams {
            // The new upstreams may be another directory, for which the cached answers are wrong.
            self.shared.searches.flush_all();
        }
        self.shared.gate.set_policy(policy);
        self.shared.gate.cache().shards().set_max_entries(loaded.config.cache.max_entries);
        if let (Some(cluster), Some(config), Some(tls)) =
            (self.shared.gate.cluster(), &loaded.config.cluster, &loaded.material.cluster)
        {
            cluster.rotate(tls.clone(), key_ids(self.shared.gate.cache()), config.coordination);
        }
        self.shared.gate.sprays().configure(&loaded.config);
        self.relays.adopt(relays, &self.shared.metrics);
        self.activate(&next);
        let kept: Vec<String> = loaded.config.upstreams.iter().map(|upstream| upstream.name.clone()).collect();
        self.shared.metrics.retain_upstreams(&kept);
        if let Some(log) = &self.log {
            log.set_level(loaded.config.logging.level);
        }
        Ok(())
    }

    /// Gives an upstream the servers that DNS lists now.
    pub(super) async fn change_endpoints(&self, change: &Change) {
        let _permit = self.change_lock.acquire().await;
        let present = self.settings.load_full();
        if let Some(targets) = change.applied_to(&present.targets) {
            let next = present.with_targets(targets);
            self.activate(&next);
            self.shared.metrics.connections_limit(next.max_clients);
        }
    }

    fn activate(&self, next: &Arc<Settings>) {
        self.settings.store(next.clone());
        self.shared.order_all(&Order::UseSettings(next.clone()));
        let is_kept = |server: &str| next.targets.iter().any(|target| *target.name == *server);
        self.shared.gate.cache().retain_servers(is_kept);
        if let Some(reader) = &next.targets.reader {
            reader.retain_servers(is_kept);
        }
    }

    /// Publishes the active configuration in the status, the metrics and the log.
    fn announce(&self, loaded: &Loaded) {
        let hash = loaded.hash.to_string();
        let loaded_at = unix_now();
        self.shared.status.set_mode(ModeReport::of(&loaded.config));
        self.shared.gate.set_shadow_mode(self.settings.load().targets.in_shadow);
        self.shared.status.set_config(&hash, loaded_at);
        self.shared.metrics.set_config(&hash, loaded_at);
        self.shared.metrics.cache().capacity.set(i64::from(loaded.config.cache.max_entries));
        self.shared.metrics.connections_limit(self.settings.load().max_clients);
        self.announce_material(loaded);
    }

    fn announce_material(&self, loaded: &Loaded) {
        self.admin_token.store(loaded.material.admin_token.clone().map(Arc::new));
        let mut roles = Vec::new();
        for certificate in &loaded.material.certificates {
            self.shared.metrics.certificate_not_after(&certificate.role, certificate.not_after_unix);
            roles.push(certificate.role.clone());
        }
        let mut seen = self.seen.lock();
        for gone in seen.certificate_roles.iter().filter(|role| !roles.contains(role)) {
            self.shared.metrics.certificate_gone(gone);
        }
        seen.certificate_roles = roles;
        for warning in &loaded.warnings {
            tracing::warn!("{warning}");
        }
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
    fn changing_the_identity_of_a_member_needs_a_restart() {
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
