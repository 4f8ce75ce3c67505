//! The targets of a relay in one generation of the configuration.

use std::net::UdpSocket;
use std::sync::Arc;

use bindproxy_core::time::ProcessTick;
use rand::Rng;
use thiserror::Error;

use super::target::Target;
use crate::config::{self, Loaded, RelayStrategy, RelayTarget, RelayTlsMode, Strategy};
use crate::directory_server::affinity::UpstreamHash;
use crate::directory_server::endpoint::{TargetAddress, TargetTls};
use crate::metrics::Metrics;
use crate::upstream::select::{self, Candidate};

/// The error for a relay that cannot work on this host. The running configuration is unchanged.
#[derive(Debug, Error)]
#[error("{field}: {cause}; {remedy}")]
pub struct RelayError {
    field: String,
    cause: String,
    remedy: &'static str,
}

pub(super) struct Targets {
    /// In the order of the configuration.
    list: Vec<Arc<Target>>,
    pub(super) config: config::Relay,
}

impl Targets {
    /// Builds the targets of the relay at `index`.
    pub(super) fn build(
        index: usize,
        loaded: &Loaded,
        metrics: &Metrics,
        previous: Option<&Self>,
    ) -> Result<Arc<Self>, RelayError> {
        let relay = loaded.config.relays[index].clone();
        if let Some(source) = relay.source_address
            && let Err(error) = UdpSocket::bind((source, 0))
        {
            return Err(RelayError {
                field: format!("relays[{index}].sourceAddress"),
                cause: format!("{source} cannot be used: {error}"),
                remedy: "use an address of this host, or remove the field",
            });
        }
        let relay_name: Arc<str> = relay.name.as_str().into();
        let mut list = Vec::with_capacity(relay.targets.len());
        for (place, target) in relay.targets.iter().enumerate() {
            let tls = tls_of(&relay.name, target, loaded).map_err(|cause| RelayError {
                field: format!("relays[{index}].targets[{place}].tls.serverName"),
                cause,
                remedy: "use the name in the server's certificate",
            })?;
            let endpoint = endpoint(target);
            let state = previous
                .and_then(|previous| previous.list.iter().find(|old| *old.name == *target.name))
                .filter(|old| old.endpoint == endpoint)
                .map_or_else(Arc::default, |old| old.state.clone());
            let metrics = metrics.relay_target(&relay.name, &target.name);
            metrics.up.set(i64::from(state.lock().health.is_up()));
            list.push(Arc::new(Target {
                name: target.name.as_str().into(),
                hash: UpstreamHash::of(&target.name),
                relay: relay_name.clone(),
                endpoint,
                tls,
                priority: target.priority,
                weight: target.weight,
                metrics,
                state,
            }));
        }
        Ok(Arc::new(Self { list, config: relay }))
    }

    /// Iterates in the order of the configuration.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Arc<Target>> {
        self.list.iter()
    }

    /// Returns the targets that may be tried now, best first.
    pub(super) fn in_order(&self, counter: u64, now: ProcessTick, rng: &mut impl Rng) -> Vec<Arc<Target>> {
        let strategy = match self.config.strategy {
            RelayStrategy::Priority => Strategy::Priority,
            RelayStrategy::RoundRobin => Strategy::RoundRobin,
            RelayStrategy::LeastConnections => Strategy::LeastConnections,
        };
        let mut candidates: Vec<Candidate> = self.list.iter().map(|target| target.candidate()).collect();
        let mut order = select::order(strategy, &candidates, None, counter, rng);
        if order.is_empty() {
            // All targets are down: one client per second may try them.
            candidates.iter_mut().for_each(|candidate| candidate.up = true);
            order = select::order(strategy, &candidates, None, counter, rng);
            order.retain(|&index| self.list[index].may_probe(now));
        }
        order.into_iter().map(|index| self.list[index].clone()).collect()
    }
}

fn endpoint(target: &RelayTarget) -> TargetAddress {
    match (&target.socket, &target.host) {
        (Some(path), _) => TargetAddress::Socket(path.clone()),
        // Validation requires a host and a port for a target without a socket.
        (None, host) => TargetAddress::of_host(host.as_deref().unwrap_or_default(), target.port.unwrap_or_default()),
    }
}

fn tls_of(relay: &str, target: &RelayTarget, loaded: &Loaded) -> Result<Option<TargetTls>, String> {
    match target.tls.mode {
        RelayTlsMode::Disabled => return Ok(None),
        RelayTlsMode::TLS => {}
    }
    let key = (relay.to_owned(), target.name.clone());
    let Some(config) = loaded.material.relay_tls.get(&key).cloned() else { return Ok(None) };
    let server_name = target.tls.certificate_name(target.host.as_deref()).map_err(|error| error.to_string())?;
    Ok(Some(TargetTls { start_tls: false, config, server_name }))
}
