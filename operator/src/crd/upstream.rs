//! `spec.upstreams` and `spec.upstreamPolicy`.

use bindproxy_config as config;
use bindproxy_config::{SharingMode, Strategy, TellClientAddress};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ClientTls;

/// A directory server, or several that DNS lists.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(
    validation = Rule::new("has(self.host) != has(self.discover)")
        .message("an upstream needs exactly one of host and discover: write host for one server, or discover for the servers that DNS lists"),
    validation = Rule::new("self.tls.mode != 'Disabled' || (has(self.insecureAllowCleartext) && self.insecureAllowCleartext)")
        .message("tls.mode Disabled sends passwords in clear text: use LDAPS or StartTLS, or set insecureAllowCleartext: true to accept that"),
    validation = Rule::new("self.tls.mode != 'Disabled' || (!has(self.tls.ca) && !has(self.tls.pinnedCertificate) && !has(self.tls.serverName) && !has(self.tls.clientCertificateSecretRef))")
        .message("tls.ca, tls.pinnedCertificate, tls.serverName and tls.clientCertificateSecretRef have no meaning with tls.mode Disabled: remove them, or set tls.mode to LDAPS or StartTLS"),
    validation = Rule::new("!has(self.tls.ca) || !has(self.tls.pinnedCertificate)")
        .message("tls.ca and tls.pinnedCertificate are mutually exclusive: keep ca to trust a certificate authority, or pinnedCertificate to trust exactly one certificate")
)]
#[serde(rename_all = "camelCase")]
pub struct Upstream {
    /// The name of the server in status, metrics and logs.
    #[schemars(length(min = 1, max = 40))]
    #[x_kube(validation = Rule::new("self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')")
        .message("upstreams[].name must contain only lower-case letters, digits and '-', with no '-' at its ends: choose another name, as in dc1 (the address goes into host)"))]
    pub name: String,
    /// Host name or IP address, as in dc1.corp.example or 10.1.2.3.
    #[schemars(length(min = 1, max = 253))]
    #[x_kube(validation = Rule::new("isIP(self) || self.matches('^[A-Za-z0-9_]([-A-Za-z0-9_.]*[A-Za-z0-9_])?[.]?$')")
        .message("upstreams[].host must be a host name or an IP address and nothing else: write dc1.corp.example, with the port in port and ldaps:// as tls.mode LDAPS"))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Finds the servers in DNS while the pods run. Use it instead of host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discover: Option<Discover>,
    /// The port of the server. Default: that of the SRV record, else 636 for tls.mode LDAPS, otherwise 389.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65535))]
    pub port: Option<i32>,
    /// Servers with the lowest number are used first. Servers with the same priority share the load by weight.
    #[serde(default)]
    #[schemars(range(min = 0, max = 100))]
    pub priority: i32,
    /// Share of the load among servers with the same priority; 0 = use the server only if no other is up.
    #[serde(default = "one")]
    #[schemars(range(min = 0, max = 100))]
    pub weight: i32,
    /// Allow passwords to be sent to this server in clear text. Required for tls.mode Disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub insecure_allow_cleartext: Option<bool>,
    /// Let clients search and write without a login, although the server does not tell whether they then have the rights
    /// of tls.clientCertificateSecretRef. Not needed for a server that answers "Who am I?".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub insecure_allow_anonymous: Option<bool>,
    /// TLS to this server. Default: LDAPS, verified with public certificate authorities.
    #[serde(default)]
    pub tls: UpstreamTls,
}

/// The name in DNS that lists the servers.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[x_kube(validation = Rule::new("has(self.srv) != has(self.addresses)")
    .message("discover needs exactly one of srv and addresses: write srv for SRV records, or addresses for a headless Service"))]
#[serde(rename_all = "camelCase")]
pub struct Discover {
    /// A full name with one SRV record for each server, as in `_ldap._tcp.corp.example`. The servers must be in its
    /// domain, unless tls.serverName is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    #[x_kube(validation = Rule::new("self.matches('^_[-A-Za-z0-9]+[.]_tcp([.][-A-Za-z0-9_]+)*[.][-A-Za-z0-9]+[.]?$')")
        .message("upstreams[].discover.srv must be a service name: write _ldap._tcp.corp.example"))]
    pub srv: Option<String>,
    /// A full name with one address for each server, as in openldap.ldap.svc.cluster.local for a headless Service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    #[x_kube(validation = Rule::new("!isIP(self) && !self.endsWith('.svc') && self.matches('^[A-Za-z0-9][-A-Za-z0-9_]*([.][-A-Za-z0-9_]+)+[.]?$')")
        .message("upstreams[].discover.addresses must be a full host name, because search domains are not used: write openldap.ldap.svc.cluster.local"))]
    pub addresses: Option<String>,
}

/// TLS to a directory server.
pub type UpstreamTls = ClientTls<UpstreamTlsMode>;

/// LDAPS (TLS from the start), StartTLS (never falls back to clear text) or Disabled.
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

/// Settings for choosing, connecting to and checking the directory servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct UpstreamPolicy {
    /// The choice among healthy servers: Priority (the lowest priority number first), RoundRobin, LeastConnections or
    /// Affinity (all binds of one name go to one server).
    pub strategy: Strategy,
    /// Seconds within which a request has tried the best healthy servers, and for which it waits for a free connection.
    /// Keep it below 5 if sssd is a client, or sssd goes offline before the proxy gives up on a frozen primary.
    #[schemars(range(min = 1, max = 3600))]
    pub connect_timeout_seconds: i32,
    /// Seconds to wait for the answer to a bind or an extended operation, and for a slow server to accept a connection.
    #[schemars(range(min = 1, max = 3600))]
    pub request_timeout_seconds: i32,
    /// The most connections from one pod to one server, used and idle. Each logged-in client needs one, unless it
    /// shares.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub max_connections_per_pod: i32,
    /// Connections that are reserved for binds, so that logins work however many clients stay connected. Default: 16,
    /// or a quarter of maxConnectionsPerPod if that is less.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 999_999))]
    pub reserved_for_binds: Option<i32>,
    /// Seconds after which an unused connection is closed.
    #[schemars(range(min = 1, max = 86_400))]
    pub idle_timeout_seconds: i32,
    /// Lets a connection serve one client after another. With false, each client gets one new connection for its whole
    /// life and shares nothing. Write false if the upstream is a gateway that counts the binds of a connection.
    /// Default: true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reuse_connections: Option<bool>,
    /// Lets clients share connections to the directory servers.
    #[serde(skip_serializing_if = "Sharing::is_default")]
    pub sharing: Sharing,
    /// Tells the directory the address of the client behind each request, so that its log names the client and not
    /// only the proxy. OpenLDAP and newer versions of 389 Directory Server log it. Auto: to all servers except Active
    /// Directory and Samba.
    #[serde(skip_serializing_if = "TellClientAddress::is_never")]
    pub tell_client_address: TellClientAddress,
    /// Health checks of the directory servers.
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

/// Connections to the directory servers that several clients use at the same time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Sharing {
    /// Which clients share connections: Off (none), Anonymous (those that have not logged in), SameCredentials (also
    /// those that have logged in with the same name and password) or WhenNeeded (these too, but only while the server's
    /// connections are short).
    /// Default: WhenNeeded, or Anonymous if cache.requestPasswordPolicy is Never.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<SharingMode>,
    /// With WhenNeeded: when the clients of one pod keep more connections than this to one server, the accounts with the
    /// most clients begin to share. Default: four fifths of maxConnectionsPerPod, minus reservedForBinds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 999_999))]
    pub above_connections: Option<i32>,
    /// The shared connections of one identity from one pod to one server. They are divided among the threads, rounded up.
    #[schemars(range(min = 1, max = 1000))]
    pub connections_per_identity: i32,
    /// Milliseconds for which a client keeps its own connection after its login.
    #[schemars(range(min = 0, max = 3_600_000))]
    pub after_milliseconds: i32,
    /// The most unanswered requests on one shared connection. OpenLDAP closes a connection with more than 100.
    #[schemars(range(min = 1, max = 90))]
    pub max_in_flight: i32,
    /// A client with many unread answers gets its shared connection for itself. It is disconnected only if it has more
    /// unread bytes than this and keeps other clients waiting.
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

/// Health checks: each pod reads the root entry and the base entries of each server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct HealthCheck {
    /// Enable health checks. Without them, a server's state is known only from regular connections.
    pub enabled: bool,
    /// Seconds between two checks.
    #[schemars(range(min = 1, max = 3600))]
    pub interval_seconds: i32,
    /// Failures in a row after which a server counts as down.
    #[schemars(range(min = 1, max = 100))]
    pub failure_threshold: i32,
    /// Successes in a row after which a server counts as up again.
    #[schemars(range(min = 1, max = 100))]
    pub success_threshold: i32,
}

impl Default for HealthCheck {
    fn default() -> Self {
        let proxy = config::HealthCheck::default();
        Self {
            enabled: proxy.enabled,
            interval_seconds: proxy.interval_seconds.0.cast_signed(),
            failure_threshold: proxy.failure_threshold.cast_signed(),
            success_threshold: proxy.success_threshold.cast_signed(),
        }
    }
}

pub(super) fn one() -> i32 {
    1
}
