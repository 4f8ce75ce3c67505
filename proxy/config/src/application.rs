//! `applications`: listeners whose clients count as one source.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An application that has listeners of its own. All their clients count as one source, whatever their addresses are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Application {
    /// What it is called, as in `Webmail`; unique among applications, and the same at all members of a cluster.
    pub name: String,
    /// The names of its listeners; at least one. None may have `relay`, or belong to another application.
    #[schemars(length(min = 1))]
    pub listeners: Vec<String>,
    /// How to find the device behind it, as in `grep {login} /var/log/webmail.log`.
    /// `{login}` is replaced by the person's login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
}
