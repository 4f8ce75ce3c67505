//! `upstreams` and `upstreamPolicy`: the directory servers, and how the proxy chooses, connects to and checks them.

use std::path::PathBuf;

use rustls_pki_types::ServerName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Discover, HOUR, RequestPasswordPolicy, Seconds, YEAR};
use crate::tls::{self, KeyExchange, ServerNameError, TlsVersion};

/// A directory server, or a group of servers discovered through DNS. Set exactly one of `host`, `socket`, and
/// `discover`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Upstream {
    /// A unique name that identifies the upstream in metrics and logs.
    pub name: String,
    /// The hostname or IP address of the server, such as `dc1.corp.example` or `10.1.2.3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Discovers the servers through DNS while the proxy is running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discover: Option<Discover>,
    /// The port of the server. Default: the port in the SRV record, if there is one; otherwise 636 for `LDAPS` and 389
    /// for the other modes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// The path of the server's Unix socket (`ldapi`). Clients on other hosts can use it only with
    /// `insecureAllowAnonymous`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub socket: Option<PathBuf>,
    /// The failover order. Servers with the lowest number are used first, and servers with the same priority share the
    /// load by weight.
    #[serde(default)]
    #[schemars(range(max = 1_000_000))]
    pub priority: u32,
    /// The server's share of the load, relative to other servers with the same priority. A server with weight 0 is used
    /// only if no other server is up.
    #[serde(default = "one")]
    #[schemars(range(max = 1_000_000))]
    pub weight: u32,
    /// The TLS settings for connections to this server.
    #[serde(default)]
    pub tls: UpstreamTls,
    /// Allows the proxy to send passwords to this server in cleartext. Not required for a server on the local host.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub insecure_allow_cleartext: bool,
    /// Allows anonymous clients to search and write even though they may get the proxy's own privileges. Required for
    /// clients on other hosts if the server is on a loopback address or a `socket`. Also required if the proxy has its
    /// own identity from `tls.certificateFile` or `socket`, and the server does not support the "Who am I?" operation.
    /// With this option, all clients on other hosts get the permissions that a server on this host grants to local ones.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub insecure_allow_anonymous: bool,
}

impl Upstream {
    /// Returns `port`, or the default for the TLS mode.
    pub fn effective_port(&self) -> u16 {
        self.port.unwrap_or(match self.tls.mode {
            UpstreamTlsMode::LDAPS => 636,
            UpstreamTlsMode::Disabled | UpstreamTlsMode::StartTLS => 389,
        })
    }

    /// Returns whether the server learns the proxy's own identity from the connection itself.
    pub fn has_own_identity(&self) -> bool {
        self.socket.is_some() || self.tls.certificate_file.is_some()
    }

    /// Returns the name that the server's certificate must carry: `tls.serverName`, else `host`.
    pub fn certificate_name(&self) -> Result<ServerName<'static>, ServerNameError> {
        self.tls.certificate_name(self.host.as_deref())
    }
}

/// TLS to a directory server.
pub type UpstreamTls = ClientTls<UpstreamTlsMode>;

/// The TLS settings for connections to a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "ClientTls-{Mode}", bound = "Mode: JsonSchema + Default + Serialize")]
pub struct ClientTls<Mode> {
    /// Whether and how the connection uses TLS.
    #[serde(default)]
    pub mode: Mode,
    /// The PEM file with the certificate authorities (CAs) to trust for this server. Default: the system's trust store.
    #[serde(rename = "caFile", default, skip_serializing_if = "Option::is_none")]
    pub ca_file: Option<PathBuf>,
    /// The PEM file with the server's exact certificate. Use it instead of `caFile` for a self-signed certificate. The
    /// certificate's names and expiration date are not checked. If the file contains several certificates, any of them
    /// is accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pinned_certificate_file: Option<PathBuf>,
    /// The name that the server's certificate must contain. Default: the value of `host`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_name: Option<String>,
    /// The minimum TLS version to accept.
    #[serde(default)]
    pub min_version: TlsVersion,
    /// The key exchange algorithms to offer. Use `Classical` if a firewall drops the first TLS message because of its
    /// size. Default: `PostQuantum`.
    #[serde(default, skip_serializing_if = "KeyExchange::is_default")]
    pub key_exchange: KeyExchange,
    /// The PEM file with the proxy's client certificate, if the server requires one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_file: Option<PathBuf>,
    /// The PEM file with the private key of the client certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_file: Option<PathBuf>,
}

impl<Mode> ClientTls<Mode> {
    /// Returns the name that the certificate of the server at `host` must carry: `serverName`, else `host`.
    pub fn certificate_name(&self, host: Option<&str>) -> Result<ServerName<'static>, ServerNameError> {
        let name = self.server_name.as_deref().or(host).ok_or(ServerNameError::NoName)?;
        tls::server_name_of(name)
    }
}

/// How the connection to a directory server uses TLS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum UpstreamTlsMode {
    /// No encryption. Requires `insecureAllowCleartext`, unless the server is on the local host.
    #[default]
    Disabled,
    /// Use StartTLS before sending any other request. The proxy never falls back to cleartext.
    StartTLS,
    /// TLS from the start of the connection.
    LDAPS,
}

/// Load balancing, timeouts, connection pooling, and health checks for the directory servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct UpstreamPolicy {
    /// The load balancing strategy for healthy servers.
    pub strategy: Strategy,
    /// The time within which a request tries the preferred healthy servers, and also the time that it waits for a free
    /// connection, in seconds. If sssd is a client, keep this value below 5. Otherwise, sssd goes offline before the
    /// proxy fails over from an unresponsive primary server.
    #[schemars(range(min = 1, max = HOUR))]
    pub connect_timeout_seconds: Seconds,
    /// How long the proxy waits for the response to an extended operation, and for one attempt to connect to a slow
    /// server, in seconds. A bind that takes longer counts against its server, and its client is disconnected if that
    /// server is down or suspect while another can serve. Otherwise, a bind may take two minutes, or this time if it is
    /// longer.
    #[schemars(range(min = 1, max = HOUR))]
    pub request_timeout_seconds: Seconds,
    /// The maximum number of connections to one server, including idle connections. Each logged-in client needs its own
    /// connection, unless it uses a shared one.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub max_connections: u32,
    /// The number of connections reserved for binds, so that logins work regardless of how many clients stay connected.
    /// Must be less than `maxConnections`. Default: 16 or a quarter of `maxConnections`, whichever is less.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reserved_for_binds: Option<u32>,
    /// The time after which an unused connection to a server is closed, in seconds.
    #[schemars(range(min = 1, max = YEAR))]
    pub idle_timeout_seconds: Seconds,
    /// Allows a connection to be reused for one client after another. If `false`, each client gets a new connection for
    /// its entire session, and no connections are shared. Set it to `false` if the upstream is a gateway that counts
    /// the binds on each connection. Default: `true`.
    #[serde(skip_serializing_if = "is_true")]
    pub reuse_connections: bool,
    /// Connection sharing, which lets several clients use one connection to a directory server at the same time.
    #[serde(skip_serializing_if = "Sharing::is_default")]
    pub sharing: Sharing,
    /// Sends the client's address to the directory with each request, so that the directory's log shows the client as
    /// well as the proxy. Default: `Never`.
    #[serde(skip_serializing_if = "TellClientAddress::is_never")]
    pub tell_client_address: TellClientAddress,
    /// Health checks for the directory servers.
    pub health_check: HealthCheck,
}

impl Default for UpstreamPolicy {
    fn default() -> Self {
        Self {
            strategy: Strategy::default(),
            connect_timeout_seconds: Seconds(3),
            request_timeout_seconds: Seconds(10),
            max_connections: 1_000,
            reserved_for_binds: None,
            idle_timeout_seconds: Seconds(600),
            reuse_connections: true,
            sharing: Sharing::default(),
            tell_client_address: TellClientAddress::default(),
            health_check: HealthCheck::default(),
        }
    }
}

impl UpstreamPolicy {
    /// Returns the longest time that a client waits for the response to a bind.
    pub fn bind_limit(&self) -> std::time::Duration {
        self.request_timeout_seconds.duration().max(std::time::Duration::from_secs(120))
    }

    /// Returns how many connections to one upstream clients may keep for longer than a bind takes.
    pub fn connections_to_keep(&self) -> u32 {
        self.max_connections.saturating_sub(self.reserved())
    }

    /// Returns `sharing.aboveConnections` or its default.
    pub fn sharing_threshold(&self) -> u32 {
        let four_fifths = self.max_connections - self.max_connections.div_ceil(5);
        self.sharing.above_connections.unwrap_or_else(|| four_fifths.saturating_sub(self.reserved()))
    }

    fn reserved(&self) -> u32 {
        self.reserved_for_binds.unwrap_or_else(|| (self.max_connections / 4).min(16))
    }
}

/// Connection sharing, which lets several clients use one connection to a directory server at the same time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Sharing {
    /// Which clients share connections. Default: `WhenNeeded`, or `Anonymous` if `cache.requestPasswordPolicy` is
    /// `Never`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<SharingMode>,
    /// The threshold for `WhenNeeded`. When clients hold more than this number of connections to one server, the
    /// accounts with the most clients start sharing. Must be less than `maxConnections` minus `reservedForBinds`.
    /// Default: 80% of `maxConnections`, minus `reservedForBinds`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub above_connections: Option<u32>,
    /// The number of shared connections per identity and server. The number is divided among the proxy's threads and
    /// rounded up.
    #[schemars(range(min = 1, max = 1_000))]
    pub connections: u32,
    /// How long a client keeps its own connection after logging in, in milliseconds.
    #[schemars(range(max = HOUR * 1_000))]
    pub after_milliseconds: u32,
    /// The maximum number of outstanding requests on one shared connection, from 1 to 90.
    pub max_in_flight: u32,
    /// The limit on a client's unread responses, in bytes. A client that falls behind gets exclusive use of its shared
    /// connection. It is disconnected only if it exceeds this limit while other clients are waiting.
    #[schemars(range(min = 1 << 16, max = 1 << 30))]
    pub max_backlog_bytes: u32,
}

impl Default for Sharing {
    fn default() -> Self {
        Self {
            mode: None,
            above_connections: None,
            connections: 4,
            after_milliseconds: 500,
            max_in_flight: 64,
            max_backlog_bytes: 8 << 20,
        }
    }
}

impl Sharing {
    /// Returns `mode` or its default.
    ///
    /// Only the password policy control shows that a user must change their password. Without it, such a user cannot be
    /// told from the others, so by default only anonymous clients share connections.
    pub fn effective_mode(&self, control: RequestPasswordPolicy) -> SharingMode {
        self.mode.unwrap_or(match control {
            RequestPasswordPolicy::Auto | RequestPasswordPolicy::Always => SharingMode::WhenNeeded,
            RequestPasswordPolicy::Never => SharingMode::Anonymous,
        })
    }

    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Which clients share connections: none (`Off`), clients that have not logged in (`Anonymous`), or also clients that
/// logged in with the same name and password (`SameCredentials`). `WhenNeeded` is like `SameCredentials`, but logged-in
/// clients share only while connections to the server are running out. Default: `WhenNeeded`, or `Anonymous` if
/// `cache.requestPasswordPolicy` is `Never`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SharingMode {
    /// Each client has its own connection.
    Off,
    /// Clients that have not logged in share connections.
    Anonymous,
    /// Anonymous clients share connections, and so do clients that logged in with the same name and password.
    SameCredentials,
    /// Like `SameCredentials`, but logged-in clients share only while connections to the server are running out.
    WhenNeeded,
}

/// When the proxy adds the session tracking control to requests. OpenLDAP and newer versions of 389 Directory Server
/// log it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TellClientAddress {
    /// Do not send the address.
    #[default]
    Never,
    /// Send the address to all servers except Active Directory and Samba.
    Auto,
    /// Send the address to all servers.
    Always,
}

impl TellClientAddress {
    pub fn is_never(&self) -> bool {
        *self == Self::Never
    }
}

/// The load balancing strategy for healthy servers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Strategy {
    /// Use the servers with the lowest `priority`. Servers with the same priority share the load by weight.
    #[default]
    Priority,
    /// Use all servers in turn, in proportion to their weights.
    RoundRobin,
    /// Use the server with the fewest connections relative to its weight.
    LeastConnections,
    /// Send all binds for a name to the same server, so that only that server counts its failures. The servers with the
    /// lowest `priority` are used first, and servers with the same priority share the names by weight.
    Affinity,
}

/// Health checks, in which the proxy reads the root DSE and the base entries of each server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(deny_unknown_fields)]
pub struct HealthCheck {
    /// Enables health checks. Without them, the proxy learns a server's state only from regular connections.
    pub enabled: bool,
    /// The interval between health checks, in seconds.
    #[schemars(range(min = 1, max = HOUR))]
    pub interval_seconds: Seconds,
    /// The number of consecutive failures after which a server is marked as down.
    #[schemars(range(min = 1, max = 1_000))]
    pub failure_threshold: u32,
    /// The number of consecutive successes after which a server is marked as up again.
    #[schemars(range(min = 1, max = 1_000))]
    pub success_threshold: u32,
}

impl Default for HealthCheck {
    fn default() -> Self {
        Self { enabled: true, interval_seconds: Seconds(5), failure_threshold: 3, success_threshold: 2 }
    }
}

fn is_true(value: &bool) -> bool {
    *value
}

pub(super) fn one() -> u32 {
    1
}
