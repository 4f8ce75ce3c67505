//! Regularly compares the settings of the cluster's members, and publishes the result. Saves across a restart the list
//! of members, an administrator's bypass of the protection, and the sign-outs from the status page.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::state_file::files;
use crate::admin::answers::Api;
use crate::bypass::SavedBypass;
use crate::cluster::overview::{Oversight, SavedMembers};
use crate::config::{Config, read_bounded};
use crate::saves::Changed;
use crate::worker::Shared;
use crate::worker::settings::Settings;

const BYPASS_FILE: &str = "-bypass.json";
const SPENT_TOKENS_FILE: &str = "-sign-outs.json";
const TICK: Duration = Duration::from_millis(500);
const COMPARISON_INTERVAL: Duration = Duration::from_secs(5);
/// The interval between comparisons on Kubernetes. It can be long: pods ask each other only for a protection bypass or
/// a status page sign-out that they may have missed, and a new connection between them triggers that anyway.
const INTERVAL_AMONG_PODS: Duration = Duration::from_secs(60);

pub(super) struct MemberWatch {
    shared: Arc<Shared>,
    /// What was last written to each file.
    written: Mutex<BTreeMap<PathBuf, Vec<u8>>>,
    bypass: Mutex<SavedBypass>,
}

impl MemberWatch {
    /// Resumes a protection bypass that has not ended yet, and restores the sign-outs from the status page.
    pub(super) fn open(shared: &Arc<Shared>, config: &Config) -> Arc<Self> {
        shared.spent_tokens.merge(read(config, SPENT_TOKENS_FILE), shared.clock.since_1970());
        let saved: SavedBypass = read(config, BYPASS_FILE);
        shared.bypass.restore(saved, shared.clock.since_1970(), shared.clock.now());
        Arc::new(Self { shared: shared.clone(), written: Mutex::default(), bypass: Mutex::new(saved) })
    }

    pub(super) async fn run(self: Arc<Self>, api: Arc<Api>) {
        let shared = &self.shared;
        let is_pod = shared.overview.oversight() == Oversight::Nothing;
        let interval = if is_pod { INTERVAL_AMONG_PODS } else { COMPARISON_INTERVAL };
        let (mut peers, mut compared_at) = (Vec::new(), shared.clock.now());
        let mut was_bypassed = false;
        loop {
            if let Some(cluster) = shared.gate.cluster() {
                let connected: Vec<_> =
                    cluster.peers().iter().map(|it| (it.run, it.phase, it.shares_statistics)).collect();
                if connected != peers || shared.clock.now().since(compared_at) >= interval {
                    (peers, compared_at) = (connected, shared.clock.now());
                    api.compare_members().await;
                }
            }
            let remaining = shared.bypass.remaining(shared.clock.now());
            match (std::mem::replace(&mut was_bypassed, !remaining.is_zero()), was_bypassed) {
                (false, true) => tracing::warn!(seconds = remaining.as_secs(), "a bypass forwards every bind"),
                (true, false) => tracing::info!("the bypass has ended"),
                (false, false) | (true, true) => {}
            }
            tokio::time::sleep(TICK).await;
        }
    }

    /// Writes the files regularly, and whenever a command waits for that.
    #[expect(clippy::disallowed_methods, reason = "a slow disk must not block the control thread")]
    pub(super) async fn keep_saved(self: Arc<Self>, settings: Arc<ArcSwap<Settings>>) {
        let requests = self.shared.saves.of(Changed::Orders);
        loop {
            let _ = tokio::time::timeout(TICK, requests.arrival()).await;
            let batch = requests.batch();
            let settings = settings.load_full();
            let mut error = None;
            if settings.config.cache.state_file.is_some() {
                let watch = self.clone();
                let saved = tokio::task::spawn_blocking(move || watch.save(&settings.config)).await;
                error = saved.map_or_else(|panic| Some(panic.to_string()), Result::err);
            }
            requests.answer(batch, error);
        }
    }

    /// Writes the files whose contents have changed. Fails if the bypass or the list of members was not saved.
    ///
    /// A write that fails is repeated silently. The status already reports the state file, which is in the same folder.
    pub(super) fn save(&self, config: &Config) -> Result<(), String> {
        let Shared { clock, bypass, overview, spent_tokens, .. } = &*self.shared;
        // Locked until the end, so that the write at shutdown is not overwritten by an earlier one.
        let mut saved = self.bypass.lock();
        *saved = saved.updated(bypass.order(clock.now()), clock.since_1970());
        let mut result = Ok(());
        if saved.number != 0 {
            result = self.write(beside_state_file(config, BYPASS_FILE), &*saved);
        }
        let members = overview.members();
        if let Some(cluster) = config.cluster.as_ref().filter(|_| !members.is_empty()) {
            result = result.and(self.write(SavedMembers::path(config), &SavedMembers::new(cluster, members)));
        }
        let spent_tokens = spent_tokens.list();
        if !spent_tokens.is_empty() {
            // No command waits for the sign-outs.
            let _ = self.write(beside_state_file(config, SPENT_TOKENS_FILE), &spent_tokens);
        }
        result
    }

    fn write(&self, path: Option<PathBuf>, value: &impl Serialize) -> Result<(), String> {
        let Some(path) = path else { return Ok(()) };
        let contents = serde_json::to_vec_pretty(value).map_err(|error| error.to_string())?;
        let mut written = self.written.lock();
        if written.get(&path) != Some(&contents) {
            let replaced = files::replace::<io::Error>(&path, |mut file| file.write_all(&contents));
            replaced.map_err(|error| format!("cannot write {}: {error}", path.display()))?;
            written.insert(path, contents);
        }
        Ok(())
    }
}

fn read<T: Default + DeserializeOwned>(config: &Config, suffix: &str) -> T {
    let contents = beside_state_file(config, suffix).and_then(|path| read_bounded(&path).ok()).unwrap_or_default();
    serde_json::from_slice(&contents).unwrap_or_default()
}

fn beside_state_file(config: &Config, suffix: &str) -> Option<PathBuf> {
    let mut path = config.cache.state_file.clone()?.into_os_string();
    path.push(suffix);
    Some(path.into())
}
