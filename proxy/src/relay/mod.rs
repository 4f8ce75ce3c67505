//! Relays: listeners that pass every byte on to a server of any protocol.
//!
//! A client gets the first target that answers ([`dial`]), in the order of the strategy ([`targets`]). Then its bytes
//! pass through a tunnel until both sides have finished ([`session`]). A target that refuses or is silent is left out
//! until it answers again ([`target`], [`probe`]).

mod dial;
pub mod probe;
mod report;
mod session;
mod target;
mod targets;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use bindproxy_core::time::ProcessTick;
use tokio::task::JoinHandle;

pub use self::targets::RelayError;
use self::targets::Targets;
use crate::config::{self, Loaded};
use crate::directory_server::connection::connect::{ConnectError, Dialer};
use crate::metrics::{Metrics, RelayMetrics};

/// One relay that a listener uses.
pub struct Relay {
    name: Arc<str>,
    metrics: RelayMetrics,
    /// The servers to which the relay connects. A reload replaces them, but a session keeps those that it started with.
    targets: ArcSwap<Targets>,
    /// The number of clients so far.
    clients: AtomicU64,
}

impl Relay {
    /// Returns the targets for a new client, best first.
    fn targets_for_client(&self, now: ProcessTick) -> (Arc<Targets>, Vec<Arc<target::Target>>) {
        let targets = self.targets.load_full();
        let clients = self.clients.fetch_add(1, Ordering::Relaxed);
        let rebalance = u64::from(targets.config.rebalance_after_sessions);
        if rebalance > 0 && clients > 0 && clients.is_multiple_of(rebalance) {
            targets.iter().for_each(|target| target.forget_failures());
        }
        let order = targets.in_order(clients, now, &mut rand::rng());
        (targets, order)
    }
}

/// The relays that the listeners use. Only a restart can change which ones these are, because only a restart can change
/// the listeners.
#[derive(Default)]
pub struct Relays(Vec<Arc<Relay>>);

/// The targets of a new configuration, in the order of the relays.
pub struct Prepared(Vec<Arc<Targets>>);

impl Relays {
    /// Builds the relays that the listeners of `loaded` name.
    pub fn build(loaded: &Loaded, metrics: &Metrics) -> Result<Self, RelayError> {
        let mut relays = Vec::new();
        for (index, relay) in loaded.config.relays.iter().enumerate() {
            if loaded.config.listeners.iter().any(|listener| listener.relay.as_deref() == Some(&relay.name)) {
                relays.push(Arc::new(Relay {
                    name: relay.name.as_str().into(),
                    metrics: metrics.relay(&relay.name),
                    targets: ArcSwap::from(Targets::build(index, loaded, metrics, None)?),
                    clients: AtomicU64::new(0),
                }));
            }
        }
        Ok(Self(relays))
    }

    /// Returns the relay for `listener`, or `None` if it speaks LDAP.
    pub fn of(&self, listener: &config::Listener) -> Option<Arc<Relay>> {
        let name = listener.relay.as_deref()?;
        self.0.iter().find(|relay| *relay.name == *name).cloned()
    }

    /// Connects to every target once, to all at the same time. Returns where each is, and the error if it does not
    /// answer within its `connectTimeoutSeconds`, or within `longest` if that is shorter.
    pub fn check_connectivity(
        &self,
        dialer: &Arc<Dialer>,
        longest: Duration,
    ) -> Vec<(String, JoinHandle<Result<(), ConnectError>>)> {
        let mut checks = Vec::new();
        for relay in &self.0 {
            let targets = relay.targets.load_full();
            let limit = targets.config.connect_timeout_seconds.duration().min(longest);
            for target in targets.iter() {
                let place = format!("{}/{} ({})", relay.name, target.name, target.endpoint);
                let (dialer, targets, target) = (dialer.clone(), targets.clone(), target.clone());
                let connecting = async move { dial::connect(&dialer, &targets, &target, None, limit).await.map(drop) };
                checks.push((place, tokio::spawn(connecting)));
            }
        }
        checks
    }

    /// Builds the targets of a new configuration. Targets that keep their name and address keep their health.
    pub fn prepare(&self, loaded: &Loaded, metrics: &Metrics) -> Result<Prepared, RelayError> {
        let mut prepared = Vec::with_capacity(self.0.len());
        for relay in &self.0 {
            let present = relay.targets.load_full();
            let index = loaded.config.relays.iter().position(|new| *new.name == *relay.name);
            // The listeners are unchanged and the configuration is valid, so the relay is still there.
            prepared.push(match index {
                Some(index) => Targets::build(index, loaded, metrics, Some(&present))?,
                None => present,
            });
        }
        Ok(Prepared(prepared))
    }

    /// Uses the new targets for new clients. Sessions stay where they are.
    pub fn adopt(&self, Prepared(prepared): Prepared, metrics: &Metrics) {
        for (relay, next) in self.0.iter().zip(prepared) {
            let previous = relay.targets.swap(next.clone());
            for gone in previous.iter().filter(|old| next.iter().all(|new| new.name != old.name)) {
                metrics.relay_target_gone(&relay.name, &gone.name);
            }
        }
    }
}
