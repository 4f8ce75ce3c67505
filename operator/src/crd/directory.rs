//! `spec.directory`, `spec.sources`, `spec.elsewhere`, `spec.lockoutPolicy` and `spec.softLockout`.

use bindproxy_config as config;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ObjectName;

/// Reading the state of accounts: when a password was changed, if an account is locked, and how many failed binds count.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Directory {
    /// A Secret with the keys username and password: the account that the pods read with. username is a DN; Active
    /// Directory also takes bindproxy@corp.example. Default: anonymous.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<ObjectName>,
    /// Where to search for accounts whose bind name is not a DN, and for password policies. Default: the default naming
    /// context of the directory, or else all of its naming contexts.
    #[serde(default, rename = "baseDNs", skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 1024)))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub base_dns: Vec<String>,
    /// How the status page and kubectl bindproxy explain find people.
    #[serde(default)]
    pub people: People,
    /// Seconds for which an answer about an account is used.
    #[serde(default = "check_seconds")]
    #[schemars(range(min = 1, max = 3600))]
    pub check_seconds: i32,
}

/// How people are found by a login, a mail address or a part of their name.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct People {
    /// The LDAP filter that matches all people.
    #[serde(default = "filter")]
    #[schemars(length(min = 1, max = 4096))]
    pub filter: String,
    /// The attributes to search. The first one that a person has is shown as the login.
    #[serde(default = "name_attributes")]
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 256)))]
    #[x_kube(merge_strategy = ListMerge::Atomic)]
    pub name_attributes: Vec<String>,
    /// The attribute with the full name.
    #[serde(default = "display_name_attribute")]
    #[schemars(length(min = 1, max = 256))]
    pub display_name_attribute: String,
}

impl Default for People {
    fn default() -> Self {
        Self { filter: filter(), name_attributes: name_attributes(), display_name_attribute: display_name_attribute() }
    }
}

/// A name for the addresses of a server or network: the pods see the address of the mail server, not that of the phone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Source {
    /// The addresses, as in 10.20.4.17/32. The longest prefix wins.
    #[schemars(length(min = 1, max = 64))]
    pub cidr: String,
    /// What is there, as in Mail server.
    #[schemars(length(min = 1, max = 256))]
    pub name: String,
    /// How to find the device behind it. {login} is replaced by the person's login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub hint: Option<String>,
}

/// A place that checks passwords without the proxy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Place {
    /// What it is called, as in Wi-Fi.
    #[schemars(length(min = 1, max = 256))]
    pub name: String,
    /// How to find the failed logins there. {login} is replaced by the person's login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub hint: Option<String>,
}

/// When the directory locks an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LockoutPolicy {
    /// The number of failed binds that locks an account; 0 = the directory never locks.
    #[schemars(range(min = 0, max = 1_000_000))]
    pub max_failures: i32,
    /// Seconds after which failed binds no longer count; 0 = only a successful bind resets them.
    #[schemars(range(min = 0, max = 31_622_400))]
    pub window_seconds: i32,
    /// Seconds for which an account stays locked; 0 = until an administrator unlocks it.
    #[schemars(range(min = 0, max = 31_622_400))]
    pub lockout_seconds: i32,
    /// True if this policy stands for those that the reader account cannot read. None of them may lock sooner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub covers_hidden: Option<bool>,
}

/// Holds back new and stale passwords shortly before the directory would lock the account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SoftLockout {
    /// How many failed binds the proxy leaves for logins that bypass it, such as those by Kerberos. If the directory locks
    /// at 5 and this is 2, the proxy uses 3. The reserve shrinks, but not below 1, if the proxy would have fewer than two
    /// attempts. A flush, a new password or the end of the lock time gives one more attempt.
    #[serde(default = "reserve")]
    #[schemars(range(min = 1, max = 999_999))]
    pub reserve: i32,
    /// How many more passwords may be tried for an account once the directory would have locked it. At half of the number,
    /// the addresses that guess are refused whatever password they send, and at the whole number all addresses are, for as
    /// long as the lock would have lasted. -1 = no limit. Default: 40.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = -1, max = 1_000))]
    pub extra_guesses: Option<i32>,
    /// For a bind name whose account is not found. Limit gives it the budget of an account, and Refuse refuses its
    /// passwords without the directory, unless a login of the name is known. Default: Limit.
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
