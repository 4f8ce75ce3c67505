//! `applications`: listeners whose clients count as one source of binds, instead of one for each address.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A named application with its own listeners. All clients of these listeners count as one source, regardless of their
/// addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(deny_unknown_fields)]
pub struct Application {
    /// The display name of the application, such as `Webmail`. It must be unique among applications and identical on
    /// all cluster members.
    pub name: String,
    /// The names of the application's listeners; at least one is required. A listener cannot have `relay` set or belong
    /// to another application.
    #[schemars(length(min = 1))]
    pub listeners: Vec<String>,
    /// Instructions for identifying the user's device in this application, such as `grep {login} /var/log/webmail.log`.
    /// `{login}` is replaced with the user's login name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
}
