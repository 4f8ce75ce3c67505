//! `spec.directory`.

use bindproxy_config as config;
use bindproxy_config::People;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::ObjectName;

/// Account state tracking. The pods read from the directory when an account's password was changed, whether the account
/// is locked, and its failure count.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Directory {
    /// A Secret with the credentials of the proxy's service account in the directory, under the keys `username` and
    /// `password`. The username is a DN; Active Directory also accepts the form `bindproxy@corp.example`. Default:
    /// anonymous access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<ObjectName>,
    /// The base DNs under which the proxy searches for password policies, and for accounts whose bind name is not a DN.
    /// Default: the directory's default naming context or, if there is none, all of its naming contexts.
    #[serde(default, rename = "baseDNs", skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 1024)))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub base_dns: Vec<String>,
    /// How the status page and `kubectl bindproxy explain` search for users.
    #[serde(default)]
    pub people: People,
    /// How long the proxy uses the state of an account before reading it again, in seconds.
    #[serde(default = "check_seconds")]
    #[schemars(range(min = 1, max = 3600))]
    pub check_seconds: i32,
    /// Set this if the directory passes binds to another service, as OpenLDAP does with saslauthd or the `remoteauth`
    /// overlay. Entries then show neither password changes nor lockouts, so a cached failure ends with its TTL.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pass_through_authentication: bool,
}

fn check_seconds() -> i32 {
    config::Directory::default().check_seconds.0.cast_signed()
}
