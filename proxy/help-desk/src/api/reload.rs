//! The request and the answer of `/api/v1/reload`.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ReloadRequest {
    /// Applies a change of the directory servers even if none of them answers.
    pub force: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReloadReport {
    /// The hash of the configuration that is active now.
    pub config_hash: String,
    /// The reason why the configuration in the files is not the active one.
    pub rejection: Option<String>,
}
