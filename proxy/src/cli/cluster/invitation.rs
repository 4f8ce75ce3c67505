//! The invitation that an existing host passes to a new cluster member.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::revisions::{Revisions, hash};
use crate::cli::output::NewFile;
use crate::cluster::overview::SavedMembers;

pub(super) struct Invitation {
    pub(super) manifest: Manifest,
    /// The files that the configuration refers to, followed by the configuration. The names are relative paths.
    pub(super) files: Vec<NewFile>,
}

impl Invitation {
    pub(super) fn damaged_file(&self) -> Option<&str> {
        let differs =
            |file: &&NewFile| self.manifest.checksums.get(&file.name).is_some_and(|it| *it != hash(&file.contents));
        self.files.iter().find(differs).map(|file| file.name.as_str())
    }
}

pub(super) fn checksums(files: &[NewFile]) -> BTreeMap<String, String> {
    files.iter().map(|file| (file.name.clone(), hash(&file.contents))).collect()
}

/// A later release may add fields without changing the version.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Manifest {
    pub(super) version: u32,
    /// The name or address of the invited host, without a port.
    pub(super) host: String,
    /// The name or address of the host that wrote the invitation, without a port.
    pub(super) inviter: String,
    /// False if no process listened on the inviter's cluster port.
    pub(super) inviter_is_member: bool,
    /// The hash of each file, by name. A tar archive protects only its headers, and any 32 bytes are a valid key.
    #[serde(default)]
    pub(super) checksums: BTreeMap<String, String>,
    pub(super) revisions: Option<Revisions>,
    /// The members that the inviting host has connected to in the past.
    pub(super) members: Option<SavedMembers>,
}

impl Manifest {
    pub(super) const VERSION: u32 = 1;
}
