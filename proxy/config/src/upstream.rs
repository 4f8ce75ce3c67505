//! `upstreams` and `upstreamPolicy`: the directory servers, and how the proxy chooses, connects to and checks them.

use std::path::PathBuf;

use rustls_pki_types::ServerName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Discover, HOUR, RequestPasswordPolicy, Seconds, YEAR};
use crate::tls::{self, KeyExchange, ServerNameError, TlsVersion};

/// A directory server, or several that DNS lists. Set exactly one of `host`, `socket` and `discover`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Upstream {
    /// The name in metrics and logs; unique among upstreams.
    pub name: String,
    /// Host name or IP address, as in `dc1.corp.example` or `10.1.2.3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Finds the servers in DNS while the proxy runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discover: Option<Discover>,
    /// The port of the server. Default: that of the SRV record, else 636 for `LDAPS`, otherwise 389.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// The path of the server's unix socket (`ldapi`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub socket: Option<PathBuf>,
    /// Servers with the lowest number are used first. Servers with the same priority share the load by weight.
    #[serde(default)]
    #[schemars(range(max = 1_000_000))]
    pub priority: u32,
    /// Share of the load among servers with the same priority; 0 = use the server only if no other is up.
    #[serde(default = "one")]
    #[schemars(range(max = 1_000_000))]
    pub weight: u32,
    /// TLS to this server.
    #[serde(default)]
    pub tls: UpstreamTls,
    /// Allow passwords to be sent to this server in clear text. Not needed for a server on this host.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub insecure_allow_cleartext: bool,
    /// Let clients search and write without a login, although the server does not tell whether they then have the rights
    /// of `tls.certificateFile` or `socket`. Not needed for a server that answers "Who am I?".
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

/// TLS to a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "ClientTls-{Mode}", bound = "Mode: JsonSchema + Default + Serialize")]
pub struct ClientTls<Mode> {
    /// Whether and how TLS begins.
    #[serde(default)]
    pub mode: Mode,
    /// PEM file: the certificate authorities to trust for this server. Default: those of the system.
    #[serde(rename = "caFile", default, skip_serializing_if = "Option::is_none")]
    pub ca_file: Option<PathBuf>,
    /// PEM file: the exact certificate of the server, for self-signed certificates.
    /// Its names and expiry date are not checked. If the file contains several certificates, each is accepted.
    /// Use it instead of `caFile`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pinned_certificate_file: Option<PathBuf>,
    /// The name that the server's certificate must contain. Default: `host`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_name: Option<String>,
    /// The oldest TLS version to accept.
    #[serde(default)]
    pub min_version: TlsVersion,
    /// Write `Classical` if a firewall drops the first message of TLS because of its size. Default: `PostQuantum`.
    #[serde(default, skip_serializing_if = "KeyExchange::is_default")]
    pub key_exchange: KeyExchange,
    /// PEM file: the client certificate of the proxy, if the server requires one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_file: Option<PathBuf>,
    /// PEM file: the private key of the client certificate.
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

/// The way in which TLS starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum UpstreamTlsMode {
    /// Clear text.
    /// For a server that is not on this host, `insecureAllowCleartext` must be set.
    #[default]
    Disabled,
    /// StartTLS before anything else. The proxy never falls back to clear text.
    StartTLS,
    /// TLS from the start.
    LDAPS,
}

/// Settings for choosing, connecting to and checking the directory servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct UpstreamPolicy {
    /// The choice among healthy servers.
    pub strategy: Strategy,
    /// Seconds within which a request has tried the best healthy servers, and for which it waits for a free connection.
    /// Keep it below 5 if sssd is a client, or sssd goes offline before the proxy gives up on a frozen primary.
    #[schemars(range(min = 1, max = HOUR))]
    pub connect_timeout_seconds: Seconds,
    /// Seconds to wait for the answer to a bind or an extended operation, and for a slow server to accept a connection.
    #[schemars(range(min = 1, max = HOUR))]
    pub request_timeout_seconds: Seconds,
    /// The most connections to one server, used and idle. Each logged-in client needs one, unless it
    /// shares.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub max_connections: u32,
    /// Connections that are reserved for binds, so that logins work however many clients stay connected.
    /// Must be less than `maxConnections`. Default: 16, or a quarter of `maxConnections` if that is less.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reserved_for_binds: Option<u32>,
    /// Seconds after which an unused connection is closed.
    #[schemars(range(min = 1, max = YEAR))]
    pub idle_timeout_seconds: Seconds,
    /// Lets a connection serve one client after another. With false, each client gets one new connection for its whole
    /// life and shares nothing. Write false if the upstream is a gateway that counts the binds of a connection.
    #[serde(skip_serializing_if = "is_true")]
    pub reuse_connections: bool,
    /// Lets clients share connections.
    #[serde(skip_serializing_if = "Sharing::is_default")]
    pub sharing: Sharing,
    /// Tells the directory the address of the client behind each request, so that its log names the client and not
    /// only the proxy.
    #[serde(skip_serializing_if = "TellClientAddress::is_never")]
    pub tell_client_address: TellClientAddress,
    /// Health checks of the directory servers.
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

/// Connections to the directory servers that several clients use at the same time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Sharing {
    /// Which clients share connections.
    /// Default: WhenNeeded, or Anonymous if cache.requestPasswordPolicy is Never.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<SharingMode>,
    /// With WhenNeeded: when clients keep more connections than this to one server, the accounts with the most clients
    /// begin to share. Must be less than `maxConnections` minus `reservedForBinds`.
    /// Default: four fifths of `maxConnections`, minus `reservedForBinds`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub above_connections: Option<u32>,
    /// The shared connections of one identity to one server. They are divided among the threads, rounded up.
    #[schemars(range(min = 1, max = 1_000))]
    pub connections: u32,
    /// Milliseconds for which a client keeps its own connection after its login.
    #[schemars(range(max = HOUR * 1_000))]
    pub after_milliseconds: u32,
    /// The most unanswered requests on one shared connection; 1 to 90.
    pub max_in_flight: u32,
    /// A client with many unread answers gets its shared connection for itself. It is disconnected only if it has more
    /// unread bytes than this and keeps other clients waiting.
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

/// Which clients share connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SharingMode {
    /// Each client has a connection of its own.
    Off,
    /// Clients that have not logged in share connections.
    Anonymous,
    /// So do clients that have logged in with the same name and password.
    SameCredentials,
    /// As SameCredentials, but clients that have logged in share only while the server's connections are short.
    WhenNeeded,
}

/// When requests carry the session tracking control, which OpenLDAP and newer versions of 389 DS log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TellClientAddress {
    /// Requests stay as they are.
    #[default]
    Never,
    /// To servers that are not Active Directory or Samba.
    Auto,
    /// To all servers.
    Always,
}

impl TellClientAddress {
    pub fn is_never(&self) -> bool {
        *self == Self::Never
    }
}

/// The choice among healthy servers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Strategy {
    /// The lowest `priority` first. Servers with the same priority share the load by weight.
    #[default]
    Priority,
    /// All servers in turn, by weight.
    RoundRobin,
    /// The server with the fewest connections for its weight.
    LeastConnections,
    /// All binds of one name go to the same server, so that its failures are counted there only.
    /// The lowest `priority` first. Servers with the same priority share the names by weight.
    Affinity,
}

/// Health checks: the proxy reads the root entry and the base entries of each server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct HealthCheck {
    /// Enable health checks. Without them, a server's state is known only from regular connections.
    pub enabled: bool,
    /// Seconds between two checks.
    #[schemars(range(min = 1, max = HOUR))]
    pub interval_seconds: Seconds,
    /// Failures in a row after which a server counts as down.
    #[schemars(range(min = 1, max = 1_000))]
    pub failure_threshold: u32,
    /// Successes in a row after which a server counts as up again.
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
