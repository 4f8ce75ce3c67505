//! The part of the status that is about the cluster.

use bindproxy_status::MemberState;
use serde::{Deserialize, Serialize};

use super::mode::Mode;

/// The cluster as one member sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterReport {
    /// `cluster.name`.
    pub name: String,
    /// The node name of the member that answers.
    pub node: String,
    /// False while it still copies what the others know.
    pub joined: bool,
    pub members: Vec<MemberReport>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberReport {
    pub name: String,
    pub state: MemberState,
    /// As it reported last.
    pub standing: MemberStanding,
    /// Failed binds that it held when it was last heard from.
    pub entries: u64,
    /// Unknown until the member is asked for it.
    #[serde(default)]
    pub mode: Mode,
    /// True if `cluster.discovery` does not list it: it has connected by itself, or another member has introduced it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unlisted: bool,
    /// True if it has no hashing key in common with this member, so that they share no failures.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub different_key: bool,
}

/// The stage of a member's run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum MemberStanding {
    /// It copies what the others know, and serves no clients yet.
    Joining,
    Joined,
    /// It is shutting down.
    Leaving,
    /// A stage that only a later version knows.
    #[serde(other)]
    Unknown,
}
