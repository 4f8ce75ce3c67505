//! The answer to `/api/v1/sprays`.

use bindproxy_config::SprayingMode;
use bindproxy_core::store::ApplicationId;
use serde::{Deserialize, Serialize};

/// The sprayed passwords, and the accounts that use one. Each member counts for itself, so a sprayed password or a
/// successful login with one is listed for every member that has seen it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SprayReport {
    /// `spraying.mode` of the queried process. Missing without `spraying`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<SprayingMode>,
    /// The number of sprayed passwords at the member that has seen the most.
    pub sprayed: u64,
    /// Sorted by the number of names, highest first.
    pub passwords: Vec<SprayedPassword>,
    /// The successful logins with a sprayed password, the latest first.
    ///
    /// These logins must not appear on the status page. A viewer could try `Winter2026!` for a few names until it
    /// counts as sprayed, and then read on the page who logs in with it.
    pub hits: Vec<SprayHit>,
    /// True if there are more sprayed passwords, or more successful logins with them, than listed.
    pub truncated: bool,
    /// Node names of the members that answered.
    pub answered: Vec<String>,
    /// Node names of the members that did not answer.
    pub missing: Vec<String>,
}

/// A password that has failed for many accounts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SprayedPassword {
    pub node: String,
    /// A number that identifies the password at this member without revealing it.
    pub number: u64,
    /// The approximate number of accounts for which it was tried.
    pub names: u32,
    /// Binds that were refused because it is sprayed.
    pub refused: u64,
    /// The address of the latest bind.
    pub source: String,
    /// The name of the source's application, or else the source's name in the `sources` option.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_name: Option<String>,
    /// True if `source_name` is one of `applications`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_application: bool,
    /// Only sent between members. The queried member replaces it with the application's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub application_id: Option<ApplicationId>,
    pub first_seen_seconds_ago: u64,
    pub last_seen_seconds_ago: u64,
}

/// The successful binds of one name from one address with a sprayed password.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SprayHit {
    pub node: String,
    /// The bind name.
    pub name: String,
    /// See [`SprayedPassword::number`].
    pub password: u64,
    pub binds: u64,
    pub source: String,
    /// The name of the source's application, or else the source's name in the `sources` option.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_name: Option<String>,
    /// True if `source_name` is one of `applications`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_application: bool,
    /// Only sent between members. The queried member replaces it with the application's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub application_id: Option<ApplicationId>,
    pub listener: String,
    pub last_seen_seconds_ago: u64,
}
