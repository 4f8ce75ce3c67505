//! The file in which a member keeps the members that it has met. An invitation for a new host carries a copy.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::KnownMembers;
use crate::config::{Cluster, Config, read_bounded};

/// The name of an invitation's copy, in the folder of the configuration.
pub const INVITED_MEMBERS_FILE: &str = "bindproxy-members.json";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedMembers {
    cluster: String,
    listed: Vec<String>,
    members: KnownMembers,
}

impl SavedMembers {
    pub fn new(cluster: &Cluster, members: KnownMembers) -> Self {
        Self { cluster: cluster.name.clone(), listed: cluster.discovery.addresses.clone().unwrap_or_default(), members }
    }

    /// Returns the file next to the state file.
    pub fn path(config: &Config) -> Option<PathBuf> {
        let mut path = config.cache.state_file.clone()?.into_os_string();
        path.push("-members.json");
        Some(path.into())
    }

    /// Returns nothing if the file was written for another cluster name or discovery list. A cloned host that was given
    /// its own list would otherwise connect to the cluster of its original.
    pub fn read(path: &Path, cluster: &Cluster) -> Option<Self> {
        let saved: Self = serde_json::from_slice(&read_bounded(path).ok()?).ok()?;
        (saved.cluster == cluster.name && Some(&saved.listed) == cluster.discovery.addresses.as_ref()).then_some(saved)
    }

    pub fn into_members(self) -> KnownMembers {
        self.members
    }
}
