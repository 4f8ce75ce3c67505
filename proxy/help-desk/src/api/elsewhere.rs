//! The failures of an account that the directory counts and the proxy does not know of.

use serde::{Deserialize, Serialize};

/// A sign that something checks the account's password without the proxy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Elsewhere {
    /// The highest failure counter of any server. Missing if the account is locked, and its counter is hidden or has
    /// expired.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory_failures: Option<u32>,
    /// The failures that members are known to have forwarded, and that the counter may include.
    pub known_failures: u64,
    /// The reason why members may have forwarded more failures than `known_failures`. Missing if their record is
    /// complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incomplete: Option<String>,
    /// The entries of `elsewhere` in the configuration.
    #[serde(default)]
    pub places: Vec<Place>,
}

/// A system that checks passwords without the proxy, such as Wi-Fi.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Place {
    pub name: String,
    /// How to find the account's failed logins there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
}
