//! The configuration: the type that an administrator writes, the operator renders and the proxy parses.
//!
//! It has the fields of the YAML file. The contents of the files that it names (keys, certificates) are loaded by
//! the proxy into other types, so this type can be printed, hashed and compared without exposing a
//! secret.
//!
//! A BindProxy embeds the sections that have `#[schemars(deny_unknown_fields)]`, so their descriptions must also be
//! true on Kubernetes. Serde must ignore unknown fields in them, because the API server fills in the defaults of a
//! definition that may be newer than the operator. In a file, `shape` rejects unknown fields before serde sees them.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

mod application;
mod audit;
mod brief;
mod cache;
mod cidr;
mod cluster;
mod directory;
mod discover;
mod elsewhere;
mod hash;
mod host_port;
mod layers;
mod limit;
mod listener;
mod mismatch;
mod named_files;
mod number;
pub mod overrides;
mod problem;
pub mod read;
mod reference_page;
mod relay;
mod restart_only;
mod review;
mod rules;
mod search_cache;
pub mod secret;
mod shape;
mod show;
mod source;
mod spraying;
mod status_page;
mod syntax;
mod tags;
pub mod text_file;
mod tls;
mod tree;
mod upstream;
mod watch;

pub use application::Application;
pub use audit::{Audit, AuditFormat, AuditOperation, AuditOutput, SyslogServer, SyslogTlsMode};
pub use brief::brief;
pub use cache::{Cache, CacheMode, RequestPasswordPolicy, VerdictAction, VerdictPreset, VerdictRule, Verdicts};
pub use cidr::Cidr;
pub use cluster::{Cluster, Coordination, Discovery, Peers, peer_uri};
pub use directory::{Directory, LockoutPolicy, People, SoftLockout, UnresolvedNames};
pub use discover::Discover;
pub use elsewhere::Place;
pub use hash::{CONFIG_SCHEMA, ConfigHash};
pub use host_port::{HostPort, HostPortError};
pub use layers::{Layers, names};
pub use listener::{ClientCertificate, Listener, ListenerTls, ProxyProtocol, ProxyProtocolMode, ServerTls, WhenDown};
pub use named_files::{
    Purpose as FilePurpose, contents as named_files, each as visit_files, read_bounded, read_limited,
};
pub use overrides::Overrides;
pub use problem::{Problem, Problems, Report};
pub use reference_page::{reference_link, reference_text};
pub use relay::{Relay, RelayStrategy, RelayTarget, RelayTls, RelayTlsMode, SendProxyProtocol};
pub use restart_only::RestartOnly;
pub use review::{Checked, Reviewed, admin_of, as_written, check, review, schema_text, watched_files};
pub use rules::is_cluster_name;
pub use search_cache::{SealedClients, SearchCache, SearchRule};
pub use secret::{AdminToken, DirectoryLogin, HashKey};
pub use show::show;
pub use source::Source;
pub use spraying::{Spraying, SprayingMode};
pub use status_page::{ProxyLogin, StatusPage, StatusPageLogin};
pub use tls::{KeyExchange, ServerNameError, TlsVersion, server_name_of};
pub use upstream::{
    ClientTls, HealthCheck, Sharing, SharingMode, Strategy, TellClientAddress, Upstream, UpstreamPolicy, UpstreamTls,
    UpstreamTlsMode,
};
pub use watch::Fingerprint;

/// The configuration of bindproxy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Config {
    /// The addresses and Unix sockets that clients connect to; at least one is required.
    #[schemars(length(min = 1))]
    pub listeners: Vec<Listener>,
    /// The certificate that the proxy presents to clients on listeners that use TLS.
    #[serde(rename = "serverTLS", default, skip_serializing_if = "Option::is_none")]
    pub server_tls: Option<ServerTls>,
    /// The directory servers that the proxy forwards requests to. At least one is required, unless every listener has
    /// `relay` set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub upstreams: Vec<Upstream>,
    /// Load balancing, timeouts, connection pooling, and health checks for the directory servers.
    #[serde(default)]
    pub upstream_policy: UpstreamPolicy,
    /// TCP relays for protocols other than LDAP, used by listeners that have `relay` set. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub relays: Vec<Relay>,
    /// The negative cache, which stores failed binds.
    #[serde(default)]
    pub cache: Cache,
    /// The search cache, which stores the results of selected searches. Default: disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub search_cache: Option<SearchCache>,
    /// Enables account state tracking, in which the proxy reads the state of accounts from the directory. Default:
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
    /// Display names for client addresses, shown by `explain`, `offenders`, and the status page. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<Source>,
    /// Named applications, which the proxy identifies by listener instead of by address. Use this if an application has
    /// many addresses or shares one with another application. Each application counts as one source for soft lockout,
    /// `explain`, `offenders`, and the status page. Default: each address is a separate source.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub applications: Vec<Application>,
    /// Systems that verify passwords without going through the proxy. `explain` and the status page list them when the
    /// directory has counted failures that the proxy did not see. Requires `directory`. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub elsewhere: Vec<Place>,
    /// Limits and timeouts for client connections.
    #[serde(default)]
    pub limits: Limits,
    /// Graceful shutdown after SIGTERM.
    #[serde(default)]
    pub drain: Drain,
    /// The HTTP server that provides metrics, health checks, and the JSON API.
    #[serde(default)]
    pub admin: Admin,
    /// Audit events and the access log. Default: disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit: Option<Audit>,
    /// The status page, which shows the help desk why a user cannot log in. Default: disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status_page: Option<StatusPage>,
    /// The log level and the redaction of names in the log.
    #[serde(default)]
    pub logging: Logging,
    /// Joins this proxy to a cluster whose members share their caches. Default: the proxy runs standalone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<Cluster>,
}

const HOUR: u32 = 3_600;
const DAY: u32 = 24 * HOUR;
const YEAR: u32 = 366 * DAY;

/// A whole number of seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
// The schema is inlined, because `#[schemars(range)]` has no effect on a field whose schema is a reference.
#[schemars(inline)]
pub struct Seconds(pub u32);

impl Seconds {
    pub fn duration(self) -> Duration {
        Duration::from_secs(u64::from(self.0))
    }
}

/// Limits and timeouts for client connections.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Limits {
    /// The maximum total number of client connections.
    #[schemars(range(min = 1, max = 10_000_000))]
    pub max_connections: u32,
    /// The maximum number of client connections from one address. 0 means no limit.
    #[schemars(range(max = 10_000_000))]
    pub max_connections_per_client: u32,
    /// The maximum size of a request, in bytes. Clients that have not logged in are limited to 256 KiB. Default:
    /// 16777216 (16 MiB).
    #[serde(skip_serializing_if = "Option::is_none")]
    // The minimum must fit a bind with a certificate or a Kerberos ticket.
    #[schemars(range(min = 4_096, max = 1 << 30))]
    pub max_message_bytes: Option<u32>,
    /// The time that a client has to finish sending a request after its first byte, in seconds. A large request gets
    /// the same time again for each additional 64 KiB.
    #[schemars(range(min = 1, max = HOUR))]
    pub message_timeout_seconds: Seconds,
    /// The maximum number of requests that one client can have in progress. Additional requests wait.
    #[schemars(range(min = 1, max = 65_536))]
    pub max_pipelined_requests: u32,
    /// The time after which an idle client is disconnected, in seconds. 0 disables the timeout. Default: 900 while the
    /// proxy is running out of client or directory connections, and no timeout otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(max = YEAR))]
    pub idle_timeout_seconds: Option<Seconds>,
    /// The combined timeout for the PROXY header and the TLS handshake, in seconds.
    #[schemars(range(min = 1, max = HOUR))]
    pub handshake_timeout_seconds: Seconds,
    /// The maximum age of a client connection, in seconds. An older connection is closed as soon as it is idle. 0 means
    /// no limit.
    #[schemars(range(max = YEAR))]
    pub max_connection_age_seconds: Seconds,
    /// Shuts the proxy down gracefully, as SIGTERM does, after this number of client connections plus up to 10%.
    /// Default: 0, which disables this behavior.
    #[serde(skip_serializing_if = "is_zero")]
    #[schemars(range(max = 1_000_000_000))]
    pub retire_after_sessions: u32,
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_connections: 10_000,
            max_connections_per_client: 0,
            max_message_bytes: None,
            message_timeout_seconds: Seconds(30),
            max_pipelined_requests: 64,
            idle_timeout_seconds: None,
            handshake_timeout_seconds: Seconds(10),
            max_connection_age_seconds: Seconds(0),
            retire_after_sessions: 0,
        }
    }
}

impl Limits {
    /// What OpenLDAP takes from a client that has logged in.
    pub const DEFAULT_MESSAGE_BYTES: u32 = 16 << 20;

    /// Returns `maxMessageBytes` or its default.
    pub fn message_bytes(&self) -> u32 {
        self.max_message_bytes.unwrap_or(Self::DEFAULT_MESSAGE_BYTES)
    }
}

/// Graceful shutdown after SIGTERM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Drain {
    /// The time that requests in progress have to finish, in seconds.
    #[schemars(range(max = DAY))]
    pub timeout_seconds: Seconds,
}

impl Default for Drain {
    fn default() -> Self {
        Self { timeout_seconds: Seconds(25) }
    }
}

/// The HTTP server that provides metrics, health checks, and the JSON API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Admin {
    /// The IP address and port to listen on.
    #[schemars(extend("format" = "socket-address"))]
    pub address: SocketAddr,
    /// The file that contains the bearer token for the API. Without a token, the API accepts only root and the
    /// proxy's own user on the local host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_file: Option<PathBuf>,
}

impl Default for Admin {
    fn default() -> Self {
        Self { address: SocketAddr::from(([127, 0, 0, 1], 9390)), token_file: None }
    }
}

/// The log level and the redaction of names in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Logging {
    /// The minimum severity of the messages that are logged.
    pub level: LogLevel,
    /// Replaces each name in the log with a short keyed hash.
    pub redact_names: bool,
}

impl Default for Logging {
    fn default() -> Self {
        Self { level: LogLevel::Info, redact_names: true }
    }
}

/// The level of a log message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum LogLevel {
    Error,
    Warn,
    Info,
    Debug,
    Trace,
}
