//! `elsewhere`: the places that check passwords without this proxy.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A system that verifies passwords without going through the proxy. `explain` refers the help desk to it when the
/// directory has counted failures that the proxy did not see.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(deny_unknown_fields)]
pub struct Place {
    /// The display name of the system, such as `Wi-Fi`.
    pub name: String,
    /// Instructions for finding failed logins in this system, such as `grep {login} /var/log/freeradius/radius.log`.
    /// `{login}` is replaced with the user's login name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
}
