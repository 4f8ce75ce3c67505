//! One loaded configuration with its certificates, keys and upstreams. A reload replaces it as a whole; a session reads
//! the active one at each decision.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::store::{HashKey, Keys, Servers, StorePolicy, VerdictRules};
use rand::Rng as _;
use rustls::ClientConfig;

use super::applications::Applications;
use super::sessions::TimeLimits;
use crate::cluster::mesh::dial_plan::MAX_ADDRESSES;
use crate::config::{self, AuditOperation, CertificateExpiry, Config, Loaded, Upstream};
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::mark::CheckMark;
use crate::metrics::Metrics;
use crate::net::descriptors::{self, Demand};
use crate::tls::ServerConfigs;
use crate::upstream::check::refresh;
use crate::upstream::discover::endpoints::TargetError;
use crate::upstream::targets::Targets;

/// The largest expected difference between the clocks of two members. Generous for the network of one site.
pub const CLOCKS_APART: Duration = Duration::from_millis(10);

/// Waits until the clearing of cached failures (a purge) no longer invalidates new failures. In a cluster, the purge's
/// timestamp is [`CLOCKS_APART`] in the future, so an incorrect password that is sent right after a flush or a password
/// change would not be cached.
pub async fn await_purge() {
    tokio::time::sleep(CLOCKS_APART + Duration::from_millis(1)).await;
}

#[derive(Clone)]
pub struct Settings {
    pub config: Config,
    /// The configuration's hash, as shown by `/configz` and a metric.
    pub hash: String,
    /// The certificate and settings of LDAPS and StartTLS listeners.
    pub server_tls: Option<ServerConfigs>,
    /// The DNS names and IP addresses in the certificate of the LDAPS and StartTLS listeners.
    pub server_names: Vec<String>,
    /// TLS to the syslog server of `audit`.
    pub syslog_tls: Option<Arc<ClientConfig>>,
    pub certificates: Vec<CertificateExpiry>,
    pub pins: Vec<config::Pin>,
    pub targets: Arc<Targets>,
    pub applications: Applications,
    /// How long the state of an account is used before it is read again. `None` if accounts are not read.
    pub check_accounts_after: Option<Duration>,
    /// The most clients that may be connected at once.
    pub max_clients: u32,
    /// The longest request, in bytes.
    pub max_message_bytes: usize,
    /// The most outstanding requests of one client.
    pub max_pipelined: usize,
    /// Time limit for the answer to a bind or an extended operation.
    pub request_timeout: Duration,
    /// Delay before a bind is answered without the directory.
    pub answer_delay: Duration,
    /// True if SASL EXTERNAL may be forwarded. It must not be if an upstream connection authenticates as the proxy
    /// itself, because the server would give the client that identity.
    pub forward_external: bool,
}

impl Settings {
    /// Builds the settings from a loaded configuration. Unchanged upstreams keep their connections, and all upstreams
    /// that keep their name and address keep their health.
    pub fn build(loaded: &Loaded, metrics: &Metrics, previous: Option<&Settings>) -> Result<Arc<Self>, TargetError> {
        let config = loaded.config.clone();
        let check_mark = match (&config.cluster, &loaded.material.hash_key) {
            (Some(cluster), Some(key)) => {
                let previous = loaded.material.previous_hash_key.as_ref();
                CheckMark::of_cluster(&cluster.name, key.expose(), previous.map(config::HashKey::expose))
            }
            (Some(_) | None, _) => match previous {
                Some(previous) => previous.targets.check_mark.clone(),
                None => CheckMark::of_process(crate::random::rng().next_u64()),
            },
        };
        let targets = Targets::build(loaded, check_mark, metrics, previous.map(|previous| &*previous.targets))?;
        let forward_external = !config.upstreams.iter().any(Upstream::has_own_identity);
        Ok(Arc::new(Self {
            hash: loaded.hash.to_string(),
            server_tls: loaded.material.server_tls.clone(),
            server_names: loaded.material.server_names.clone(),
            syslog_tls: loaded.material.syslog_tls.clone(),
            certificates: loaded.material.certificates.clone(),
            pins: loaded.material.pins.clone(),
            forward_external,
            max_clients: max_clients(&config, &targets),
            targets,
            applications: Applications::of(&config),
            check_accounts_after: config.directory.as_ref().map(|directory| directory.check_seconds.duration()),
            max_message_bytes: config.limits.message_bytes() as usize,
            max_pipelined: config.limits.max_pipelined_requests as usize,
            request_timeout: config.upstream_policy.request_timeout_seconds.duration(),
            answer_delay: Duration::from_millis(u64::from(config.cache.answer_delay_milliseconds)),
            config,
        }))
    }

    /// Returns these settings after the first lookup for each new upstream with `discover`.
    pub async fn discovered(self: Arc<Self>, dialer: &Arc<Dialer>) -> Arc<Self> {
        let targets = refresh::first(dialer, self.targets.clone()).await;
        if Arc::ptr_eq(&targets, &self.targets) { self } else { self.with_targets(targets) }
    }

    /// Returns the same configuration with other servers.
    pub fn with_targets(&self, targets: Arc<Targets>) -> Arc<Self> {
        Arc::new(Self { max_clients: max_clients(&self.config, &targets), targets, ..self.clone() })
    }

    /// Returns the operations that the access log shows.
    pub fn logged_operations(&self) -> &[AuditOperation] {
        self.config.audit.as_ref().map_or(&[], |audit| &audit.operations)
    }

    /// Returns the time limits for sessions. `clients` is the number of clients that are connected to the process.
    pub fn time_limits(&self, clients: u32, draining: bool) -> TimeLimits {
        let limits = &self.config.limits;
        TimeLimits {
            idle: limits.idle_timeout_seconds.map(config::Seconds::duration),
            age: limits.max_connection_age_seconds.duration(),
            request: self.request_timeout,
            upstream_is_waited_for: self.targets.iter().any(|target| target.state.capacity.is_waited_for()),
            upstream_is_nearly_full: self.targets.iter().any(|target| target.state.capacity.is_nearly_full()),
            clients_are_many: clients >= self.max_clients - self.max_clients / 5,
            has_connections_to_move: self.targets.has_connections_to_move(),
            has_hopeless_waits: false,
            draining,
        }
    }
}

fn max_clients(config: &Config, targets: &Targets) -> u32 {
    // Each client of a relay needs a connection to a target.
    let relayed = if config.relays.is_empty() { 0 } else { u64::from(config.limits.max_connections) };
    descriptors::max_clients(Demand {
        clients: config.limits.max_connections,
        upstream: u64::from(config.upstream_policy.max_connections) * targets.iter().len() as u64 + relayed,
        // Two connections with each other member.
        members: if config.cluster.is_some() { 2 * MAX_ADDRESSES as u64 } else { 0 },
    })
}

/// Returns the rules of the negative cache. `random` is the key if the configuration has no `keyFile`.
pub fn policy(loaded: &Loaded, random: &HashKey) -> StorePolicy {
    let cache = &loaded.config.cache;
    let key = |octets: &config::HashKey| HashKey::from_bytes(*octets.expose());
    let current = loaded.material.hash_key.as_ref().map(key);
    let previous = loaded.material.previous_hash_key.as_ref().map(key);
    StorePolicy {
        ttl: cache.ttl_seconds.duration(),
        max_ttl: cache.max_ttl_seconds.duration(),
        first_ttl: cache.first_ttl_seconds.duration(),
        servers: match loaded.config.upstreams.as_slice() {
            [] | [Upstream { discover: None, .. }] => Servers::One,
            [Upstream { discover: Some(_), .. }] | [_, _, ..] => Servers::Several,
        },
        // Covers the difference between the members' clocks. Without a cluster there is only one clock.
        max_clock_skew: if loaded.config.cluster.is_some() { CLOCKS_APART } else { Duration::ZERO },
        rules: VerdictRules::new(&cache.verdicts),
        keys: Keys::new(current.as_ref().unwrap_or(random), previous.as_ref(), cache.fold_names),
    }
}
