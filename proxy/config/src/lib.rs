//! The configuration: the type that an administrator writes, the operator renders and the proxy parses.
//!
//! It has the fields of the YAML file. The contents of the files that it names (keys, certificates) are loaded by
//! the proxy into other types, so this type can be printed, hashed and compared without exposing a
//! secret.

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
pub mod text_file;
mod tls;
mod tree;
mod upstream;
mod watch;

pub use application::Application;
pub use audit::{Audit, AuditFormat, AuditOperation, AuditOutput, SyslogServer};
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
pub use named_files::{contents as named_files, read_bounded, read_limited};
pub use overrides::Overrides;
pub use problem::{Problem, Problems, Report};
pub use reference_page::reference_text;
pub use relay::{Relay, RelayStrategy, RelayTarget, RelayTls, RelayTlsMode, SendProxyProtocol};
pub use restart_only::RestartOnly;
pub use review::{Checked, Reviewed, admin_of, check, review, schema_text, watched_files};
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
    /// The addresses and sockets that clients connect to; at least one.
    #[schemars(length(min = 1))]
    pub listeners: Vec<Listener>,
    /// The certificate for listeners with TLS.
    #[serde(rename = "serverTLS", default, skip_serializing_if = "Option::is_none")]
    pub server_tls: Option<ServerTls>,
    /// The directory servers; at least one, unless every listener has `relay`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub upstreams: Vec<Upstream>,
    /// Settings for choosing, connecting to and checking the directory servers.
    #[serde(default)]
    pub upstream_policy: UpstreamPolicy,
    /// Servers of other protocols, for listeners with `relay`. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub relays: Vec<Relay>,
    /// The cache of failed binds.
    #[serde(default)]
    pub cache: Cache,
    /// The searches whose answers are remembered. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub search_cache: Option<SearchCache>,
    /// How the proxy reads the state of accounts in the directory. Default: it does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<Directory>,
    /// When the directory locks an account. Default: read from the directory, if `directory` is given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lockout_policy: Option<LockoutPolicy>,
    /// Holds back new and stale passwords shortly before the directory would lock the account.
    /// Default: off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub soft_lockout: Option<SoftLockout>,
    /// Detects a password that fails for many accounts, and names the accounts that have it. Default: off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spraying: Option<Spraying>,
    /// Names for the addresses that binds come from, for `explain`, `offenders` and the status page. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<Source>,
    /// Applications that have many addresses, or share one, and are told apart by their listeners. Each is one source
    /// for the soft lockout, `explain`, `offenders` and the status page. Default: each address is a source.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub applications: Vec<Application>,
    /// Places that check passwords without this proxy. `explain` and the status page name them when the directory counts
    /// failures that the proxy does not know of. Needs `directory`. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub elsewhere: Vec<Place>,
    /// Limits for clients.
    #[serde(default)]
    pub limits: Limits,
    /// Shutdown after SIGTERM.
    #[serde(default)]
    pub drain: Drain,
    /// The HTTP server for metrics, health checks and the JSON API.
    #[serde(default)]
    pub admin: Admin,
    /// Events for the security team. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit: Option<Audit>,
    /// The page on which the help desk sees why somebody cannot log in. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status_page: Option<StatusPage>,
    /// The log.
    #[serde(default)]
    pub logging: Logging,
    /// The other proxies that share their caches with this one. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<Cluster>,
}

const HOUR: u32 = 3_600;
const DAY: u32 = 24 * HOUR;
const YEAR: u32 = 366 * DAY;

/// A whole number of seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
// `range` has no effect on a field whose schema is a reference.
#[schemars(inline)]
pub struct Seconds(pub u32);

impl Seconds {
    pub fn duration(self) -> Duration {
        Duration::from_secs(u64::from(self.0))
    }
}

/// Limits for clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Limits {
    /// The most client connections in total.
    #[schemars(range(min = 1, max = 10_000_000))]
    pub max_connections: u32,
    /// The most client connections from one address; 0 = no limit.
    #[schemars(range(max = 10_000_000))]
    pub max_connections_per_client: u32,
    /// The longest request in bytes. Clients that have not logged in may send at most 256 KiB.
    /// Default: 16777216 (16 MiB).
    #[serde(skip_serializing_if = "Option::is_none")]
    // A bind with a certificate or a Kerberos ticket does not fit into less.
    #[schemars(range(min = 4_096, max = 1 << 30))]
    pub max_message_bytes: Option<u32>,
    /// Seconds from the first byte of a request to its last. Each further 64 KiB may take as long again.
    #[schemars(range(min = 1, max = HOUR))]
    pub message_timeout_seconds: Seconds,
    /// The most requests of one client that may be in progress. Further requests wait.
    #[schemars(range(min = 1, max = 65_536))]
    pub max_pipelined_requests: u32,
    /// Seconds after which a client that sends nothing is disconnected; 0 = never.
    /// Default: 900 while connections of clients or to the directory are short, otherwise never.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(max = YEAR))]
    pub idle_timeout_seconds: Option<Seconds>,
    /// Seconds for the PROXY header and the TLS handshake together.
    #[schemars(range(min = 1, max = HOUR))]
    pub handshake_timeout_seconds: Seconds,
    /// Seconds after which a client connection is closed as soon as it is idle; 0 = never.
    #[schemars(range(max = YEAR))]
    pub max_connection_age_seconds: Seconds,
    /// Shut down like after SIGTERM after this many client connections, or up to a tenth more; 0 = never.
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

/// Shutdown after SIGTERM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Drain {
    /// Seconds that requests in progress have to finish.
    #[schemars(range(max = DAY))]
    pub timeout_seconds: Seconds,
}

impl Default for Drain {
    fn default() -> Self {
        Self { timeout_seconds: Seconds(25) }
    }
}

/// The HTTP server for metrics, health checks and the JSON API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Admin {
    /// The IP address and port to listen on.
    #[schemars(extend("format" = "socket-address"))]
    pub address: SocketAddr,
    /// File with the bearer token for the API. Without it, the API answers only requests from this host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_file: Option<PathBuf>,
}

impl Default for Admin {
    fn default() -> Self {
        Self { address: SocketAddr::from(([127, 0, 0, 1], 9390)), token_file: None }
    }
}

/// The log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Logging {
    /// The lowest level that is logged.
    pub level: LogLevel,
    /// Log a short keyed hash instead of each name.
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
