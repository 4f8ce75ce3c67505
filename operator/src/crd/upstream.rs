//! `spec.upstreams` and `spec.upstreamPolicy`.

use bindproxy_config as config;
use bindproxy_config::{Discover, HealthCheck, SharingMode, Strategy, TellClientAddress};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ClientTls;

/// A directory server, or a group of servers discovered through DNS.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("has(self.host) != has(self.discover)")
        .message("an upstream needs exactly one of host and discover: set host for one server, or discover for the servers that DNS lists"),
    validation = Rule::new("self.tls.mode != 'Disabled' || (has(self.insecureAllowCleartext) && self.insecureAllowCleartext)")
        .message("tls.mode Disabled sends passwords in clear text: use LDAPS or StartTLS, or set insecureAllowCleartext: true to accept that"),
    validation = Rule::new("self.tls.mode != 'Disabled' || (!has(self.tls.ca) && !has(self.tls.pinnedCertificate) && !has(self.tls.serverName) && !has(self.tls.clientCertificateSecretRef))")
        .message("tls.ca, tls.pinnedCertificate, tls.serverName and tls.clientCertificateSecretRef have no meaning with tls.mode Disabled: remove them, or set tls.mode to LDAPS or StartTLS"),
    validation = Rule::new("!has(self.tls.ca) || !has(self.tls.pinnedCertificate)")
        .message("tls.ca and tls.pinnedCertificate are mutually exclusive: keep ca to trust a certificate authority, or pinnedCertificate to trust exactly one certificate")
)]
#[serde(rename_all = "camelCase")]
pub struct Upstream {
    /// The name that identifies the server in the status, metrics, and logs.
    #[schemars(length(min = 1, max = 40))]
    #[x_kube(validation = Rule::new("self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')")
        .message("upstreams[].name must contain only lower-case letters, digits and '-', with no '-' at its ends: choose another name, as in dc1 (the address goes into host)"))]
    pub name: String,
    /// The hostname or IP address of the server, such as `dc1.corp.example` or `10.1.2.3`.
    #[schemars(length(min = 1, max = 253))]
    #[x_kube(validation = Rule::new("isIP(self) || self.matches('^[A-Za-z0-9_]([-A-Za-z0-9_.]*[A-Za-z0-9_])?[.]?$')")
        .message("upstreams[].host must be a host name or an IP address and nothing else: use a value such as dc1.corp.example, set port separately, and set tls.mode to LDAPS instead of ldaps://"))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Discovers the servers through DNS while the pods are running. Use it instead of `host`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discover: Option<Discover>,
    /// The port of the server. Default: the port in the SRV record, if there is one; otherwise 636 if `tls.mode` is
    /// `LDAPS` and 389 for the other modes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65535))]
    pub port: Option<i32>,
    /// The failover order. Servers with the lowest number are used first, and servers with the same priority share the
    /// load by weight.
    #[serde(default)]
    #[schemars(range(min = 0, max = 100))]
    pub priority: i32,
    /// The server's share of the load, relative to other servers with the same priority. A server with weight 0 is used
    /// only if no other server is up.
    #[serde(default = "one")]
    #[schemars(range(min = 0, max = 100))]
    pub weight: i32,
    /// Allows the proxy to send passwords to this server in cleartext. Required if `tls.mode` is `Disabled`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub insecure_allow_cleartext: Option<bool>,
    /// Allows anonymous clients to search and write even though they may get the proxy's own privileges. Required for
    /// clients outside the pod if the server is on a loopback address. Also required if the proxy has its own identity
    /// from `tls.clientCertificateSecretRef`, and the server does not support the "Who am I?" operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub insecure_allow_anonymous: Option<bool>,
    /// The TLS settings for connections to this server. Default: LDAPS, verified against public certificate authorities
    /// (CAs).
    #[serde(default)]
    pub tls: UpstreamTls,
}

/// TLS to a directory server.
pub type UpstreamTls = ClientTls<UpstreamTlsMode>;

/// How the connection uses TLS: `LDAPS` (TLS from the start), `StartTLS` (never falls back to cleartext), or
/// `Disabled`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum UpstreamTlsMode {
    Disabled,
    StartTLS,
    #[default]
    LDAPS,
}

impl From<UpstreamTlsMode> for config::UpstreamTlsMode {
    fn from(mode: UpstreamTlsMode) -> Self {
        match mode {
            UpstreamTlsMode::Disabled => Self::Disabled,
            UpstreamTlsMode::StartTLS => Self::StartTLS,
            UpstreamTlsMode::LDAPS => Self::LDAPS,
        }
    }
}

/// Load balancing, timeouts, connection pooling, and health checks for the directory servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct UpstreamPolicy {
    /// The load balancing strategy for healthy servers: `Priority` (lowest priority number first), `RoundRobin`,
    /// `LeastConnections`, or `Affinity` (all binds for a name go to the same server).
    pub strategy: Strategy,
    /// The time within which a request tries the preferred healthy servers, and also the time that it waits for a free
    /// connection, in seconds. If sssd is a client, keep this value below 5. Otherwise, sssd goes offline before the
    /// proxy fails over from an unresponsive primary server.
    #[schemars(range(min = 1, max = 3600))]
    pub connect_timeout_seconds: i32,
    /// How long the proxy waits for the response to a bind or an extended operation, and for a slow server to accept a
    /// connection, in seconds.
    #[schemars(range(min = 1, max = 3600))]
    pub request_timeout_seconds: i32,
    /// The maximum number of connections from one pod to one server, including idle connections. Each logged-in client
    /// needs its own connection, unless it uses a shared one.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub max_connections_per_pod: i32,
    /// The number of connections reserved for binds, so that logins work regardless of how many clients stay connected.
    /// Default: 16 or a quarter of `maxConnectionsPerPod`, whichever is less.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 999_999))]
    pub reserved_for_binds: Option<i32>,
    /// The time after which an unused connection to a server is closed, in seconds.
    #[schemars(range(min = 1, max = 86_400))]
    pub idle_timeout_seconds: i32,
    /// Allows a connection to be reused for one client after another. If `false`, each client gets a new connection for
    /// its entire session, and no connections are shared. Set it to `false` if the upstream is a gateway that counts
    /// the binds on each connection. Default: `true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reuse_connections: Option<bool>,
    /// Connection sharing, which lets several clients use one connection to a directory server at the same time.
    #[serde(skip_serializing_if = "Sharing::is_default")]
    pub sharing: Sharing,
    /// Sends the client's address to the directory with each request, so that the directory's log shows the client as
    /// well as the proxy. OpenLDAP and newer versions of 389 Directory Server log the address. `Auto` sends it to all
    /// servers except Active Directory and Samba.
    #[serde(skip_serializing_if = "TellClientAddress::is_never")]
    pub tell_client_address: TellClientAddress,
    /// Health checks for the directory servers.
    pub health_check: HealthCheck,
}

impl Default for UpstreamPolicy {
    fn default() -> Self {
        let proxy = config::UpstreamPolicy::default();
        Self {
            strategy: Strategy::default(),
            connect_timeout_seconds: proxy.connect_timeout_seconds.0.cast_signed(),
            request_timeout_seconds: proxy.request_timeout_seconds.0.cast_signed(),
            max_connections_per_pod: proxy.max_connections.cast_signed(),
            reserved_for_binds: None,
            idle_timeout_seconds: proxy.idle_timeout_seconds.0.cast_signed(),
            reuse_connections: None,
            sharing: Sharing::default(),
            tell_client_address: TellClientAddress::default(),
            health_check: HealthCheck::default(),
        }
    }
}

/// Connection sharing, which lets several clients use one connection to a directory server at the same time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Sharing {
    /// Which clients share connections: none (`Off`), clients that have not logged in (`Anonymous`), or also clients
    /// that logged in with the same name and password (`SameCredentials`). `WhenNeeded` is like `SameCredentials`, but
    /// logged-in clients share only while connections to the server are running out. Default: `WhenNeeded`, or
    /// `Anonymous` if `cache.requestPasswordPolicy` is `Never`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<SharingMode>,
    /// The threshold for `WhenNeeded`. When the clients of one pod hold more than this number of connections to one
    /// server, the accounts with the most clients start sharing. Default: 80% of `maxConnectionsPerPod`, minus
    /// `reservedForBinds`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 999_999))]
    pub above_connections: Option<i32>,
    /// The number of shared connections per identity from one pod to one server. The number is divided among the
    /// proxy's threads and rounded up.
    #[schemars(range(min = 1, max = 1000))]
    pub connections_per_identity: i32,
    /// How long a client keeps its own connection after logging in, in milliseconds.
    #[schemars(range(min = 0, max = 3_600_000))]
    pub after_milliseconds: i32,
    /// The maximum number of outstanding requests on one shared connection. OpenLDAP closes a connection that has more
    /// than 100.
    #[schemars(range(min = 1, max = 90))]
    pub max_in_flight: i32,
    /// The limit on a client's unread responses, in bytes. A client that falls behind gets exclusive use of its shared
    /// connection. It is disconnected only if it exceeds this limit while other clients are waiting.
    #[schemars(range(min = 65_536, max = 1_073_741_824))]
    pub max_backlog_bytes: i32,
}

impl Default for Sharing {
    fn default() -> Self {
        let proxy = config::Sharing::default();
        Self {
            mode: None,
            above_connections: None,
            connections_per_identity: proxy.connections.cast_signed(),
            after_milliseconds: proxy.after_milliseconds.cast_signed(),
            max_in_flight: proxy.max_in_flight.cast_signed(),
            max_backlog_bytes: proxy.max_backlog_bytes.cast_signed(),
        }
    }
}

impl Sharing {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

pub(super) fn one() -> i32 {
    1
}
