//! The answer to `/api/v1/status`.

use bindproxy_status::{RelayReport, StateFileReport};
use serde::{Deserialize, Serialize};

use super::cluster::ClusterReport;
use super::mode::Mode;

/// The status of the process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StatusReport {
    pub version: String,
    /// The hash of the active configuration.
    pub config_hash: String,
    /// The reason why the latest configuration was rejected, if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_error: Option<String>,
    /// The time since which the configuration file differs from the active configuration (RFC 3339, UTC).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_error_since: Option<String>,
    pub uptime_seconds: u64,
    /// True if new clients are accepted.
    pub ready: bool,
    pub draining: bool,
    #[serde(default)]
    pub mode: Mode,
    pub cache: CacheReport,
    /// Absent without `cache.stateFile`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_file: Option<StateFileReport>,
    pub listeners: Vec<ListenerReport>,
    pub upstreams: Vec<UpstreamReport>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub relays: Vec<RelayReport>,
    /// The reasons why a change of a busy account's password can lock it although `softLockout` is on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub soft_lockout_limits: Vec<String>,
    /// Problems that the directories' answers have shown: logins fail, or accounts are not protected. Each names its
    /// server and the fix. An audit output that cannot be written, full tables and members that differ in their mode
    /// are reported here too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Observations that may be harmless, such as a login without a visible entry.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Whether an old password can lock an account, at the least protected server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lockout: Option<bindproxy_status::Safety>,
    /// Binds since the process started.
    pub binds: BindCounts,
    /// The cluster as this member sees it. `None` without a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterReport>,
}

/// The size of the failed-bind cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CacheReport {
    /// Remembered failed binds.
    pub entries: u64,
    /// The maximum number of entries in the cache, which is also the maximum number of names.
    pub capacity: u64,
    /// The number of names for which the cache stores something other than failures, such as their last correct
    /// password.
    pub names: u64,
    /// The size of the per-account event records. Absent if `directory` is not configured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account_records: Option<AccountRecords>,
}

/// The size of the records that hold each account's logins, failures, and other events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AccountRecords {
    /// The logins, failures and other events of all accounts.
    pub events: u64,
    pub capacity: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ListenerReport {
    pub name: String,
    /// Address and port, or the path of a unix socket.
    pub address: String,
    /// Open connections.
    pub active: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UpstreamReport {
    pub name: String,
    /// Host and port, the path of a unix socket, or the name in `discover`.
    pub address: String,
    /// True if the server receives requests.
    pub up: bool,
    /// Connections in the pool that no session uses.
    pub idle: u64,
    /// Connections that a session uses.
    pub busy: u64,
    /// Connections that several sessions use.
    #[serde(default)]
    pub shared: u64,
    /// The sessions that use shared connections. A session may move between the connections that are bound as its
    /// identity.
    #[serde(default)]
    pub shared_sessions: u64,
    /// The last error. Cleared when a server that was down is up again. With `discover`: what is wrong with the last
    /// answer of DNS.
    pub last_error: Option<String>,
    /// The servers that `discover` has found.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<EndpointReport>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EndpointReport {
    /// Host and port.
    pub address: String,
    pub up: bool,
    /// The priority of the SRV record, or 0.
    pub priority: u16,
    /// The priority of the SRV record, or 0.
    pub weight: u16,
    /// Open connections, used and idle.
    pub connections: u32,
    pub last_error: Option<String>,
}

/// Binds since the process started, by the way they were decided.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BindCounts {
    /// Forwarded to a directory.
    pub upstream: u64,
    /// The part of `upstream` that the directory rejected with result code 49.
    pub upstream_invalid_credentials: u64,
    /// Answered from the failed-bind cache.
    pub cache_rejected: u64,
    /// Answered with the result of an identical bind that was in progress.
    pub coalesced: u64,
    /// Refused by the soft lockout.
    #[serde(default)]
    pub lockout_refused: u64,
    /// Refused because their password is sprayed.
    #[serde(default)]
    pub spray_refused: u64,
    /// Rejected because their source is blocked after too many guesses.
    #[serde(default)]
    #[serde(rename = "sourceStopped")]
    pub source_blocked: u64,
    /// Without name and password.
    pub anonymous: u64,
    /// With any SASL mechanism.
    pub sasl: u64,
    /// Failed because no directory was available.
    pub unavailable: u64,
    /// Refused by a rule of the proxy.
    pub local_refused: u64,
    /// Failed binds that did not reach the directory, so it could not count them towards a lockout.
    pub lockout_attempts_prevented: u64,
}
