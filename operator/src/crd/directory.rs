//! `spec.directory`, `spec.sources`, `spec.elsewhere`, `spec.lockoutPolicy` and `spec.softLockout`.

use bindproxy_config as config;
use kube::KubeSchema;
use schemars::JsonSchema;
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

/// How users are found by login name, email address, or part of their name.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct People {
    /// An LDAP filter that matches all users.
    #[serde(default = "filter")]
    #[schemars(length(min = 1, max = 4096))]
    pub filter: String,
    /// The attributes to search. The first one that is present in a user's entry is shown as the login name.
    #[serde(default = "name_attributes")]
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 256)))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub name_attributes: Vec<String>,
    /// The attribute that contains the user's full name.
    #[serde(default = "display_name_attribute")]
    #[schemars(length(min = 1, max = 256))]
    pub display_name_attribute: String,
}

impl Default for People {
    fn default() -> Self {
        Self { filter: filter(), name_attributes: name_attributes(), display_name_attribute: display_name_attribute() }
    }
}

/// A display name for the addresses of a server or network. The pods see the address of the application, such as a mail
/// server, rather than the address of the user's device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Source {
    /// The addresses in CIDR notation, such as `10.20.4.17/32`. If several entries match, the longest prefix applies.
    #[schemars(length(min = 1, max = 64))]
    pub cidr: String,
    /// The display name for these addresses, such as `Mail server`.
    #[schemars(length(min = 1, max = 256))]
    pub name: String,
    /// Instructions for identifying the user's device behind this source. `{login}` is replaced with the user's login
    /// name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub hint: Option<String>,
}

/// A system that verifies passwords without going through the proxy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Place {
    /// The display name of the system, such as `Wi-Fi`.
    #[schemars(length(min = 1, max = 256))]
    pub name: String,
    /// Instructions for finding failed logins in this system. `{login}` is replaced with the user's login name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub hint: Option<String>,
}

/// The directory's lockout policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LockoutPolicy {
    /// The lockout threshold: the number of failed binds that locks an account. 0 means that the directory never locks
    /// accounts.
    #[schemars(range(min = 0, max = 1_000_000))]
    pub max_failures: i32,
    /// The observation window: the number of seconds after which a failed bind no longer counts. 0 means that only a
    /// successful bind resets the failure count.
    #[schemars(range(min = 0, max = 31_622_400))]
    pub window_seconds: i32,
    /// The lockout duration, in seconds. 0 means that an account stays locked until an administrator unlocks it.
    #[schemars(range(min = 0, max = 31_622_400))]
    pub lockout_seconds: i32,
    /// Set to `true` to use this policy in place of any policies that the proxy's service account cannot read. None of
    /// those policies may lock an account sooner than this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub covers_hidden: Option<bool>,
}

/// Soft lockout throttles unknown and stale passwords shortly before the directory would lock the account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SoftLockout {
    /// The part of the lockout threshold that is reserved for failed logins that bypass the proxy, such as Kerberos
    /// logins. With a threshold of 5 and a reserve of 2, the proxy's failure budget is 3. If the budget would be less
    /// than 2, the reserve is reduced, but not below 1. A flush, a password change, or the end of the lockout duration
    /// allows one more attempt.
    #[serde(default = "reserve")]
    #[schemars(range(min = 1, max = 999_999))]
    pub reserve: i32,
    /// The guess limit: how many more passwords can be tried for an account after the directory would have locked it.
    /// At half of this number, the proxy blocks the sources of the guesses; at the full number, it blocks all sources.
    /// Every password that a blocked source sends for the account is rejected for as long as the lockout would have
    /// lasted. -1 means no limit. Default: 40.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = -1, max = 1_000))]
    pub extra_guesses: Option<i32>,
    /// How the proxy handles a bind name for which it finds no account. `Limit` (the default) gives the name the same
    /// failure budget as an account. `Refuse` rejects its binds without forwarding them, unless the proxy has seen a
    /// successful login with that name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unresolved_names: Option<config::UnresolvedNames>,
}

fn filter() -> String {
    config::People::default().filter
}

fn name_attributes() -> Vec<String> {
    config::People::default().name_attributes
}

fn display_name_attribute() -> String {
    config::People::default().display_name_attribute
}

fn check_seconds() -> i32 {
    config::Directory::default().check_seconds.0.cast_signed()
}

fn reserve() -> i32 {
    config::SoftLockout::default().reserve.cast_signed()
}
