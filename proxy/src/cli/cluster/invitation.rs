//! What one host passes to another.

use serde::{Deserialize, Serialize};

use crate::cli::init::output::NewFile;

pub(super) struct Invitation {
    pub(super) manifest: Manifest,
    /// The files that the configuration refers to, followed by the configuration. The names are relative paths.
    pub(super) files: Vec<NewFile>,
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
}

impl Manifest {
    pub(super) const VERSION: u32 = 1;
}
