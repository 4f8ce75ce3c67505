//! Regularly compares the settings of the cluster's members, and publishes the result. Saves across a restart the list
//! of members, an administrator's bypass of the protection, and the sign-outs from the status page.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::state_file::files;
use crate::admin::answers::Api;
use crate::bypass::BypassOrder;
use crate::cluster::overview::{Oversight, SavedMembers};
use crate::config::{Config, read_bounded};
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

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SavedBypass {
    number: u64,
    /// The end of the protection bypass, in seconds since 1970, or 0 if it was ended with `--end`.
    until: u64,
}

impl MemberWatch {
    /// Resumes a protection bypass that has not ended yet, and restores the sign-outs from the status page.
    pub(super) fn open(shared: &Arc<Shared>, config: &Config) -> Arc<Self> {
        shared.spent_tokens.merge(read(config, SPENT_TOKENS_FILE), shared.clock.since_1970());
        let saved: SavedBypass = read(config, BYPASS_FILE);
        let remaining = Duration::from_secs(saved.until).saturating_sub(shared.clock.since_1970());
        let order = BypassOrder { number: saved.number, remaining_milliseconds: remaining.as_millis() as u64 };
        shared.bypass.adopt(order, shared.clock.now());
        Arc::new(Self { shared: shared.clone(), written: Mutex::default(), bypass: Mutex::new(saved) })
    }

    pub(super) async fn run(self: Arc<Self>, api: Arc<Api>, settings: Arc<ArcSwap<Settings>>) {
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
            self.save(&settings.load().config);
            tokio::time::sleep(TICK).await;
        }
    }

    /// Writes the files whose contents have changed.
    pub(super) fn save(&self, config: &Config) {
        let Shared { clock, bypass, overview, .. } = &*self.shared;
        let members = overview.members();
        if let Some(cluster) = config.cluster.as_ref().filter(|_| !members.is_empty()) {
            self.write(SavedMembers::path(config), &SavedMembers::new(cluster, members));
        }
        let BypassOrder { number, remaining_milliseconds } = bypass.order(clock.now());
        let mut saved = self.bypass.lock();
        if number != saved.number {
            let until = clock.since_1970() + Duration::from_millis(remaining_milliseconds);
            *saved = SavedBypass { number, until: if remaining_milliseconds == 0 { 0 } else { until.as_secs() } };
        }
        if number != 0 {
            self.write(beside_state_file(config, BYPASS_FILE), &*saved);
        }
        let spent_tokens = self.shared.spent_tokens.list();
        if !spent_tokens.is_empty() {
            self.write(beside_state_file(config, SPENT_TOKENS_FILE), &spent_tokens);
        }
    }

    /// A write that fails is repeated silently. The status already reports the state file, which is in the same folder.
    fn write(&self, path: Option<PathBuf>, value: &impl Serialize) {
        let Some(path) = path else { return };
        let Ok(contents) = serde_json::to_vec_pretty(value) else { return };
        let mut written = self.written.lock();
        if written.get(&path) != Some(&contents)
            && files::replace::<io::Error>(&path, |mut file| file.write_all(&contents)).is_ok()
        {
            written.insert(path, contents);
        }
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
