//! The custom resource BindProxy.
//!
//! `kubectl explain` shows the comments on the fields, so write them for users. A rule about one object alone is a CEL
//! rule here, which the API server enforces; [`validate`](crate::reconcile::validate) checks what needs other objects.
//!
//! A section that is the same as in the configuration file has the type from [`bindproxy_config`]. Its bounds and rules
//! for the API server are in `shared.yaml`.

use bindproxy_config::{Application, ListenerTls, LockoutPolicy, Place, SearchCache, SoftLockout, Source, Spraying};
use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};

mod audit;
mod cache;
mod client_tls;
mod directory;
mod generate;
mod lifecycle;
mod listener;
mod monitoring;
mod pod;
mod reference;
mod reference_page;
mod relay;
mod replacement;
mod server_authority;
mod service;
mod sidecar;
mod status;
mod status_page;
mod upstream;

pub use audit::{Audit, AuditOutput, SyslogServer};
pub use cache::{Cache, Cluster};
pub use client_tls::ClientTls;
pub use directory::Directory;
pub use generate::{crd, crd_text};
pub use lifecycle::{Drain, Limits, Rollout, RolloutType};
pub use listener::{CertManager, IssuerRef, Listener, ProxyProtocol, ProxyProtocolMode, ServerTls};
pub use monitoring::{LogFormat, Logging, Monitor, Monitoring, PrometheusRule};
pub use pod::{Image, Pod, PodDisruptionBudget, PodIds, PullPolicy};
pub use reference::{CaKind, CaRef, KeyRef, ObjectName};
pub use reference_page::reference_text;
pub use relay::{Relay, RelayTarget, RelayTls};
pub use replacement::replacement_mark;
pub use server_authority::{ServerAuthority, ServerTlsStatus};
pub use service::{NetworkPolicy, Service, ServiceType, TrafficPolicy};
pub use sidecar::{Mode, Sidecar};
pub use status::{BindProxyStatus, PeerCount, UpstreamStatus};
pub use status_page::StatusPage;
pub use upstream::{Sharing, Upstream, UpstreamPolicy, UpstreamTls, UpstreamTlsMode};

/// The desired state of a cluster of LDAP proxies.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "bindproxy.io",
    version = "v1alpha1",
    kind = "BindProxy",
    plural = "bindproxies",
    shortname = "bp",
    category = "bindproxy",
    namespaced,
    doc = "A BindProxy runs LDAP proxies in front of directory servers. The proxies share a cache of failed binds, so that a device that keeps sending an old password does not lock the user's account.",
    derive = "PartialEq",
    status = "BindProxyStatus",
    scale(
        spec_replicas_path = ".spec.replicas",
        status_replicas_path = ".status.replicas",
        label_selector_path = ".status.selector"
    ),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Replicas", type_ = "integer", json_path = ".status.readyReplicas"),
    // A column of `kubectl get` shows the first of these fields that exists. Its JSONPath must begin with a dot, so the
    // list of fields follows `..`.
    printcolumn(name = "Desired", type_ = "integer", json_path = "..['status.labeledPods','spec.replicas']"),
    printcolumn(name = "Upstreams", type_ = "string", json_path = ".status.upstreamSummary"),
    printcolumn(
        name = "Message",
        type_ = "string",
        priority = 1,
        json_path = r#".status.conditions[?(@.type=="Ready")].message"#
    ),
    printcolumn(name = "Config", type_ = "string", priority = 1, json_path = ".status.configHash"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "LockoutSafe",
        type_ = "string",
        priority = 1,
        json_path = r#".status.conditions[?(@.type=="LockoutSafe")].status"#
    ),
    validation = Rule::new("self.metadata.name.size() <= 40")
        .message("metadata.name must be 40 characters or fewer, because pod names and labels contain it: choose a shorter name"),
    validation = Rule::new("self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')")
        .message("metadata.name must start with a letter and contain only lower-case letters, digits and '-', because Services are named after it: remove dots and leading digits")
)]
#[x_kube(
    validation = Rule::new("self.mode == 'Sidecar' || !has(self.listeners) || self.listeners.all(l, has(l.relay) || has(l.tls))")
        .message("listeners[].tls is required: add `tls: LDAPS`, or `tls: Disabled` to accept passwords in cleartext")
        .field_path(".listeners"),
    validation = Rule::new("self.mode == 'Sidecar' || !has(self.listeners) || self.listeners.all(l, has(l.relay) || !has(l.tls) || l.tls != 'StartTLS' || has(l.requireTLS))")
        .message("listeners[].requireTLS is required with StartTLS: add `requireTLS: true`, or `requireTLS: false` to also accept passwords in cleartext")
        .field_path(".listeners"),
    validation = Rule::new("self.mode == 'Sidecar' || has(self.listeners) || !has(oldSelf.listeners) || oldSelf.listeners.all(l, l.name == 'ldaps' && l.port == 636 && has(l.tls) && l.tls == 'LDAPS')")
        .message("listeners cannot be removed, because clients would lose their port: to keep cleartext, add `listeners: [{name: ldap, port: 389, tls: Disabled}]`; to serve only LDAPS, add `listeners: [{name: ldaps, port: 636, tls: LDAPS}]`")
        .field_path(".listeners"),
    validation = Rule::new("has(self.serverTLS) || !has(oldSelf.serverTLS) || !(has(oldSelf.serverTLS.secretRef) || has(oldSelf.serverTLS.certManager)) || self.mode == 'Sidecar' || (has(self.listeners) && self.listeners.all(l, !has(l.tls) || l.tls == 'Disabled'))")
        .message("serverTLS cannot be removed, because no client trusts the certificate that would replace yours: keep it, or set `serverTLS: {}` to switch to the operator's certificate at once")
        .field_path(".serverTLS"),
    validation = Rule::new("self.mode != 'Sidecar' || !has(self.listeners) || self.listeners.all(l, !has(l.tls) || l.tls == 'Disabled') || (has(self.serverTLS) && (has(self.serverTLS.secretRef) || has(self.serverTLS.certManager)))")
        .message("serverTLS.secretRef is required for a sidecar with tls LDAPS, StartTLS or TLS: name a Secret, or set tls: Disabled on every listener")
        .field_path(".serverTLS"),
    validation = Rule::new("self.drain.preStopSeconds + self.drain.timeoutSeconds < self.drain.terminationGracePeriodSeconds")
        .message("drain.preStopSeconds + drain.timeoutSeconds must be less than drain.terminationGracePeriodSeconds, or pods are killed while they drain: raise drain.terminationGracePeriodSeconds")
        .field_path(".drain"),
    validation = Rule::new("has(self.listeners) ? self.listeners.all(l, !((l.port == 389 ? 3389 : l.port == 636 ? 3636 : l.port < 1024 ? l.port + 10000 : l.port) in [9390, self.statusPage.enabled ? 8443 : 9390, self.cluster.port])) : self.cluster.port != (self.mode == 'Sidecar' ? 3389 : 3636)")
        .message("listeners[].port is already used inside the pod, by health and metrics (9390), by statusPage (8443) or by cluster.port: choose another port (389 becomes 3389, 636 becomes 3636, others below 1024 become 10000 higher)")
        .field_path(".listeners"),
    validation = Rule::new("!self.statusPage.enabled || !has(self.listeners) || self.listeners.all(l, l.name != 'status')")
        .message("listeners[].name must not be status with statusPage, whose port has this name: choose another name")
        .field_path(".listeners"),
    validation = Rule::new("self.upstreams.size() > 0 || (has(self.listeners) && self.listeners.all(l, has(l.relay)))")
        .message("upstreams must not be empty unless every listener has relay: add at least one, as in - {name: dc1, host: dc1.corp.example}")
        .field_path(".upstreams"),
    validation = Rule::new("!self.networkPolicy.enabled || self.upstreams.all(u, has(u.port) || !has(u.discover) || !has(u.discover.srv))")
        .message("upstreams[].port is required with discover.srv and networkPolicy, because the policy cannot follow the ports in DNS: set it to the port that the servers use")
        .field_path(".upstreams"),
    validation = Rule::new("!has(self.listeners) || self.listeners.all(l, !has(l.relay) || self.relays.exists(r, r.name == l.relay))")
        .message("listeners[].relay must be the name of one of relays: correct it, or add the relay and its targets under relays")
        .field_path(".listeners"),
    validation = Rule::new("!has(self.applications) || self.applications.all(a, a.listeners.all(n, has(self.listeners) ? self.listeners.exists(l, l.name == n) : n == (self.mode == 'Sidecar' ? 'ldap' : 'ldaps')))")
        .message("applications[].listeners must be names of listeners: correct the name, or add the listener under listeners, with its own port")
        .field_path(".applications"),
    validation = Rule::new("!has(self.applications) || !has(self.listeners) || self.listeners.all(l, !has(l.relay) || self.applications.all(a, !(l.name in a.listeners)))")
        .message("applications[].listeners must not name a relay, which sees no logins: name a listener without relay")
        .field_path(".applications"),
    validation = Rule::new("!has(self.softLockout) || has(self.directory)")
        .message("softLockout needs directory: configure directory so that the pods can read the failure count")
        .field_path(".softLockout"),
    validation = Rule::new("!has(self.softLockout) || !has(self.lockoutPolicy) || self.lockoutPolicy.maxFailures == 0 || self.softLockout.reserve < self.lockoutPolicy.maxFailures")
        .message("softLockout.reserve leaves nothing of lockoutPolicy.maxFailures: lower the reserve, or remove softLockout if the first failure locks an account")
        .field_path(".softLockout"),
    validation = Rule::new("!has(self.softLockout) || self.cluster.coordination != 'Local'")
        .message("cluster.coordination must not be Local with softLockout, because several pods could forward guesses at the same time: use Lease or Strict")
        .field_path(".cluster"),
    validation = Rule::new("!self.statusPage.enabled || !has(self.statusPage.login) || has(self.directory)")
        .message("statusPage.login needs directory: configure directory so that the pods can find users and their groups")
        .field_path(".statusPage")
)]
#[serde(rename_all = "camelCase")]
pub struct BindProxySpec {
    /// Where the proxies run. `StatefulSet` runs them as their own pods behind a Service. `Sidecar` runs one in each pod
    /// whose label `bindproxy.io/sidecar` has the name of this BindProxy. The mode cannot be changed.
    #[serde(default)]
    #[x_kube(validation = Rule::new("self == oldSelf")
        .message("mode cannot be changed, because clients would lose the address that they use: create another BindProxy"))]
    pub mode: Mode,
    /// The number of pods. With two or more, logins continue to work while a pod is replaced. 0 stops all pods but
    /// keeps the other objects.
    #[serde(default = "three")]
    #[schemars(range(min = 0, max = 15))]
    pub replicas: i32,
    /// Pauses reconciliation. The operator makes no changes, and the pods keep running.
    #[serde(default)]
    pub paused: bool,
    /// The container image of the pods. Default: the proxy image that was configured when the operator was installed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<Image>,
    /// The directory servers that the proxy forwards requests to. At least one is required, unless every listener has
    /// `relay` set.
    #[serde(default)]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub upstreams: Vec<Upstream>,
    /// Load balancing, timeouts, connection pooling, and health checks for the directory servers.
    #[serde(default)]
    #[x_kube(validation = Rule::new("!has(self.reservedForBinds) || self.reservedForBinds < self.maxConnectionsPerPod")
        .message("upstreamPolicy.reservedForBinds leaves no connections for logged-in clients: use a value below maxConnectionsPerPod"))]
    #[x_kube(validation = Rule::new("!has(self.sharing) || !has(self.sharing.aboveConnections) || self.sharing.aboveConnections < self.maxConnectionsPerPod - (has(self.reservedForBinds) ? self.reservedForBinds : self.maxConnectionsPerPod < 64 ? self.maxConnectionsPerPod / 4 : 16)")
        .message("upstreamPolicy.sharing.aboveConnections leaves no room for shared connections: use a value below maxConnectionsPerPod minus reservedForBinds"))]
    pub upstream_policy: UpstreamPolicy,
    /// TCP relays for protocols other than LDAP, used by listeners that have `relay` set.
    #[serde(default)]
    #[schemars(length(max = 8))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub relays: Vec<Relay>,
    /// The ports that clients connect to. Default: the listener `ldaps`, with LDAPS on port 636. For sidecars, it is
    /// the listener `ldap` on `127.0.0.1:3389`, without TLS.
    // The default listener is not declared in the schema, because the API server would then add it to existing
    // BindProxies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 16))]
    #[x_kube(
        merge_strategy = ListMerge::Map(vec!["name".into()]),
        validation = Rule::new("self.all(l, self.exists_one(m, (m.port == 389 ? 3389 : m.port == 636 ? 3636 : m.port < 1024 ? m.port + 10000 : m.port) == (l.port == 389 ? 3389 : l.port == 636 ? 3636 : l.port < 1024 ? l.port + 10000 : l.port)))")
            .message("listeners[].port must be unique, also inside the pod, where 389 is 3389, 636 is 3636 and others below 1024 are 10000 higher: change one of the equal ports"),
        validation = Rule::new("self.all(l, !(l.name in ['admin', 'peers']))")
            .message("listeners[].name must not be admin or peers, which are the proxy's own ports: choose another name")
    )]
    pub listeners: Option<Vec<Listener>>,
    /// The certificate that the proxy presents on listeners that use TLS, and on the status page. Without `secretRef` or
    /// `certManager`, the operator issues it, and publishes its CA in the ConfigMap `NAME-server-ca`.
    #[serde(rename = "serverTLS", default, skip_serializing_if = "Option::is_none")]
    pub server_tls: Option<ServerTls>,
    /// The negative cache, which stores failed binds.
    #[serde(default)]
    pub cache: Cache,
    /// The search cache, which stores the results of selected searches. Default: disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub search_cache: Option<SearchCache>,
    /// Enables account state tracking, in which the pods read the state of accounts from the directory. Default:
    /// disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<Directory>,
    /// The directory's lockout policy. Default: read from the directory, if `directory` is configured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lockout_policy: Option<LockoutPolicy>,
    /// Enables soft lockout, which throttles unknown and stale passwords shortly before the directory would lock the
    /// account. Default: disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub soft_lockout: Option<SoftLockout>,
    /// Enables password spraying detection, which finds passwords that fail for many accounts and reports the accounts
    /// that use them. Default: disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spraying: Option<Spraying>,
    /// Display names for client addresses, shown by the status page and `kubectl bindproxy`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["cidr".into()]))]
    pub sources: Vec<Source>,
    /// Named applications, which the proxy identifies by listener instead of by address. Use this if an application has
    /// many pods or shares an address with another application. Each application counts as one source for soft lockout,
    /// the status page, and `kubectl bindproxy`. Default: each address is a separate source.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(
        merge_strategy = ListMerge::Map(vec!["name".into()]),
        validation = Rule::new("self.all(a, a.listeners.all(n, self.exists_one(b, n in b.listeners)))")
            .message("applications[].listeners must not name a listener of another application: give each application a listener of its own")
    )]
    pub applications: Vec<Application>,
    /// Systems that verify passwords without going through the proxy. The status page and `kubectl bindproxy` list them
    /// when the directory has counted failures that the pods did not see. Requires `directory`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub elsewhere: Vec<Place>,
    /// The status page, which shows the help desk why a user cannot log in.
    #[serde(default)]
    pub status_page: StatusPage,
    /// How the pods share their caches with each other.
    #[serde(default)]
    pub cluster: Cluster,
    /// Limits and timeouts for client connections, per pod.
    #[serde(default)]
    pub limits: Limits,
    /// Graceful shutdown of a pod.
    #[serde(default)]
    pub drain: Drain,
    /// How changes that require new pods are rolled out.
    #[serde(default)]
    pub rollout: Rollout,
    /// The Service that clients connect to.
    #[serde(default)]
    pub service: Service,
    /// A PodDisruptionBudget, which limits how many pods can be evicted at the same time. Default: one pod at a time,
    /// if there is more than one pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_disruption_budget: Option<PodDisruptionBudget>,
    /// A NetworkPolicy for the pods.
    #[serde(default)]
    pub network_policy: NetworkPolicy,
    /// Monitoring objects for the Prometheus Operator. They are created only if its custom resource definitions are
    /// installed.
    #[serde(default)]
    pub monitoring: Monitoring,
    /// Audit events and the access log. Default: disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit: Option<Audit>,
    /// The log level, the log format, and the redaction of names in the log.
    #[serde(default)]
    pub logging: Logging,
    /// Scheduling, labels, and resources of the pods. With `mode: Sidecar`, `resources` applies to the sidecars, and
    /// `labels`, `annotations`, `nodeSelector`, `tolerations`, and `dnsConfig` only to the operator's member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod: Option<Pod>,
}

impl BindProxySpec {
    /// Returns the listeners that the pods have, with all defaults.
    pub fn effective_listeners(&self) -> Vec<Listener> {
        let listeners = self.listeners.clone().unwrap_or_else(|| vec![Listener::default_for(self.mode)]);
        listeners.into_iter().map(Listener::with_defaults).collect()
    }

    /// Returns the settings for TLS with clients, or `None` if the pods have no certificate for them.
    pub fn effective_server_tls(&self) -> Option<ServerTls> {
        let tls = self.server_tls.clone().unwrap_or_default();
        let has_tls = |listener: &Listener| listener.tls() != ListenerTls::Disabled;
        let is_needed = self.status_page.enabled || self.effective_listeners().iter().any(has_tls);
        (is_needed || !tls.is_issued_by_operator()).then_some(tls)
    }

    /// Returns true if the pods use the Secret that the operator creates, for their connections, the hashing key or
    /// both.
    pub fn uses_own_cluster_secret(&self) -> bool {
        self.cluster.secret_ref.is_none() || self.cache.key_secret_ref.is_none()
    }

    pub fn wants_pod_disruption_budget(&self) -> bool {
        self.replicas > 1 && self.pod_disruption_budget.as_ref().is_none_or(|budget| budget.enabled)
    }

    pub fn syslog(&self) -> Option<&SyslogServer> {
        self.audit.as_ref()?.output.syslog.as_ref()
    }

    /// Lists the ConfigMaps that the spec names, each with its field.
    pub fn config_maps(&self) -> Vec<(String, &CaRef)> {
        let upstreams = self
            .upstreams
            .iter()
            .flat_map(|upstream| upstream.tls.authorities(&format!("upstreams[{}]", upstream.name)));
        let targets = self.relays.iter().flat_map(|relay| {
            let field = |target: &RelayTarget| format!("relays[{}].targets[{}]", relay.name, target.name);
            relay.targets.iter().flat_map(move |target| target.tls.authorities(&field(target)))
        });
        let syslog = self.syslog().map(|syslog| syslog.tls.authorities("audit.output.syslog"));
        let client = self.server_tls.as_ref().and_then(|tls| tls.client_ca.as_ref());
        upstreams
            .chain(targets)
            .chain(syslog.into_iter().flatten())
            .chain(client.map(|ca| ("serverTLS.clientCA".to_owned(), ca)))
            .filter(|(_, ca)| ca.kind == CaKind::ConfigMap)
            .collect()
    }
}

pub const DEFAULT_REPLICAS: i32 = 3;

fn three() -> i32 {
    DEFAULT_REPLICAS
}
