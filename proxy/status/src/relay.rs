//! The relays and their targets.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RelayReport {
    pub name: String,
    /// In the order of the configuration.
    pub targets: Vec<RelayTargetReport>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RelayTargetReport {
    pub name: String,
    /// Host and port, or the path of a unix socket.
    pub address: String,
    /// True if new clients are passed on to the target.
    pub up: bool,
    /// Open connections.
    pub active: u64,
    /// The reason why the target is down.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
}
