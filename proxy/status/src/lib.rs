//! The answer of `/statusz`: the state of this process, for the operator and other tools that manage many processes.
//!
//! The path needs no token, so the answer contains no user names, client addresses or secrets.

mod access;
pub mod condition_message;
mod relay;
mod safety;
mod state_file;
mod unprotected_reason;
mod upstream_reason;

use serde::{Deserialize, Serialize};

pub use self::access::{Access, AccessReason, READER};
pub use self::relay::{RelayReport, RelayTargetReport};
pub use self::safety::Safety;
pub use self::state_file::{StateFileReport, UnreadFile, UnreadReason};
pub use self::unprotected_reason::UnprotectedReason;
pub use self::upstream_reason::UpstreamReason;

/// The end of [`PodStatus::config_error`] while a configuration change is pending because one of its servers does not
/// work yet. The operator replaces it.
pub const HOW_TO_INSIST: &str = "to apply it anyway, run `bindproxy reload --force` or send SIGHUP";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodStatus {
    pub version: String,
    /// See `bindproxy_config::CONFIG_SCHEMA`. Absent in builds that are too old to be supported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_schema: Option<u32>,
    /// The hash of the active configuration, as in `/configz`.
    pub config_hash: String,
    /// The reason why the latest configuration was rejected, if it was, as in `/configz`.
    pub config_error: Option<String>,
    /// The time since which the configuration file differs from the active configuration (RFC 3339, UTC).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_error_since: Option<String>,
    /// True if new clients are accepted.
    pub ready: bool,
    pub draining: bool,
    /// True if the pod is kept unready: it has never reached a directory server although another member has, so
    /// `/readyz?requireDirectory=true` fails.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "heldBack")]
    pub kept_unready: bool,
    /// Absent without `cache.stateFile`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_file: Option<StateFileReport>,
    /// The directory servers, in the order of the configuration.
    pub upstreams: Vec<UpstreamHealth>,
    /// The relays that listeners use, in the order of the configuration.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub relays: Vec<RelayReport>,
    /// The cluster as this member sees it. `null` without a cluster.
    pub cluster: Option<PodCluster>,
    /// The expiry dates of the certificates in use.
    pub certificates: Vec<PodCertificate>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UpstreamHealth {
    pub name: String,
    /// True if the server receives requests.
    pub up: bool,
    /// True while the server is only assumed to be up: it has passed no health check yet, and has not failed enough of
    /// them to be down.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pending: bool,
    /// The reason why the server receives no requests, or not from all sessions.
    pub reason: UpstreamReason,
    /// The last error as text. `null` while all sessions use the server.
    pub message: Option<String>,
    /// Whether the proxy can read the state of accounts at this server. Absent without `directory`, and until the
    /// server was asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accounts: Option<Access>,
    /// Whether an old password can lock the user's account at this server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lockout: Option<Safety>,
    /// The servers that `discover` has found. The upstream is up while one of them is.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<EndpointHealth>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EndpointHealth {
    /// Host and port.
    pub address: String,
    pub reason: UpstreamReason,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodCluster {
    /// The node name of the member that answers.
    pub node: String,
    /// True if the member has finished joining: it has the other members' state, or did not receive it in time.
    pub joined: bool,
    /// The other members.
    pub members: Vec<PodMember>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodMember {
    pub name: String,
    pub state: MemberState,
}

/// The state of a member, judged by its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum MemberState {
    /// Connections in both directions are up.
    Alive,
    /// A connection is missing. A member without any is forgotten after a minute.
    Suspect,
    /// The member has announced that it is leaving.
    Left,
    /// A state that only a later version knows.
    #[serde(other)]
    Unknown,
}

/// The expiry date of a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodCertificate {
    /// `server`, `client-ca`, `upstream-ca/NAME`, `upstream-client/NAME`, `cluster` or `cluster-ca`.
    pub role: String,
    /// RFC 3339, UTC.
    pub not_after: String,
}

/// Says which certificate has expired and what that does, if it is one that the proxy presents to clients or members.
pub fn expiry_warning(role: &str, not_after: &str) -> Option<String> {
    let (certificate, effect) = match role {
        "server" => ("the listeners' certificate (serverTLS)", "clients that verify it cannot log in"),
        "cluster" => ("the members' certificate (cluster)", "new members stay alone, and each may try an old password"),
        _ => return None,
    };
    Some(format!("{certificate} expired at {not_after}, so {effect}; renew it"))
}
