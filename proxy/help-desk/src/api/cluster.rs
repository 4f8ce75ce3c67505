//! The part of the status that is about the cluster.

use std::fmt;

use bindproxy_status::{MemberState, Safety};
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
    /// False while this member is still copying the other members' state.
    pub joined: bool,
    pub members: Vec<MemberReport>,
    /// The listed and remembered members that are unreachable, with static discovery.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<MissingMember>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MissingMember {
    /// The missing member's node name, or its entry in `cluster.discovery.static` if it was never reached.
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    pub reason: MissingReason,
}

/// Why a member is unreachable. Ordered with the most informative reason first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum MissingReason {
    Rejected,
    Incompatible,
    Unresolved,
    Unreachable,
    /// No attempt to reach the member has ended yet.
    #[serde(other)]
    Unknown,
}

impl MissingReason {
    /// Returns true if a process answers at the member's address, so that it may serve clients on its own.
    pub fn is_running(self) -> bool {
        matches!(self, Self::Rejected | Self::Incompatible)
    }
}

impl fmt::Display for MissingReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Rejected => {
                "it answers, but has another cluster certificate or cluster.name; copy the current files with \
                 `bindproxy cluster join --update`"
            }
            Self::Incompatible => "it runs a release that this one cannot talk to",
            Self::Unresolved => "its name does not resolve",
            Self::Unreachable => "it is stopped, or its cluster port is blocked",
            Self::Unknown => "it has not answered yet",
        })
    }
}

/// The options in which another member differs from the one that answers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Comparison {
    /// The differing options that should be the same on all members.
    pub settings: Vec<String>,
    /// The differing options that are allowed to differ, as they do while a step of a key or certificate rotation is
    /// rolled out.
    pub rotation: Vec<String>,
}

/// The result of a change that applies to all members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ChangeReport {
    /// What has changed, as a sentence.
    pub message: String,
    /// Node names of the members that have applied the change, the queried one first.
    pub acknowledged: Vec<String>,
    /// Node names of the members that did not answer.
    pub unreachable: Vec<String>,
    /// Node names of the members whose release does not know the change.
    pub too_old: Vec<String>,
    /// The members that have applied the change, but have not saved it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsaved: Vec<Unsaved>,
}

/// A member at which a change is in effect, but a restart could undo it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Unsaved {
    /// The member's node name.
    pub member: String,
    pub reason: String,
}

impl Unsaved {
    /// Says what follows from a change that is not saved.
    pub const CONSEQUENCE: &str = "The change is in effect, but a restart can undo it until it is saved. The proxy keeps \
                                   trying. To confirm that it is saved, repeat the request.";

    pub fn sentence(&self) -> String {
        format!("Not saved on {}: {}.", self.member, self.reason)
    }
}

impl ChangeReport {
    pub fn is_complete(&self) -> bool {
        self.unreachable.is_empty() && self.too_old.is_empty() && self.unsaved.is_empty()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberReport {
    pub name: String,
    pub state: MemberState,
    /// The lifecycle stage that the member last reported.
    pub standing: MemberStanding,
    /// The number of cached failures that the member last reported.
    pub entries: u64,
    /// Whether the member is in shadow mode. Unknown until the member is asked for its mode.
    #[serde(default)]
    pub mode: Mode,
    /// True if `cluster.discovery` does not list the member: it has connected by itself, or another member has
    /// introduced it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unlisted: bool,
    /// True if the member has no hashing key in common with the one that answers, so that they share no failures.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub different_key: bool,
    /// True if the member is connected although `cluster remove` has removed it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub removed: bool,
    /// How the member's options differ from those of the member that answers. Absent if it runs another release or has
    /// not answered yet, or if the operator manages the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<Comparison>,
    /// The member's own assessment of whether an old password can lock an account, if it has reported one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lockout: Option<Safety>,
}

/// The lifecycle stage of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum MemberStanding {
    /// The member is copying the other members' state, and serves no clients yet.
    Joining,
    Joined,
    /// The member is shutting down.
    Leaving,
    /// A stage that only a later version knows.
    #[serde(other)]
    Unknown,
}
