//! `directory` and `lockoutPolicy`: how the proxy learns about the accounts of the directory.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{HOUR, Seconds, YEAR};

/// Account state tracking. The proxy reads from the directory when an account's password was changed, whether the
/// account is locked, and its failure count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Directory {
    /// The proxy's service account, such as `cn=bindproxy,ou=services,dc=corp,dc=example`. Active Directory also
    /// accepts the form `bindproxy@corp.example`. Default: anonymous access.
    #[serde(rename = "bindDN", skip_serializing_if = "Option::is_none")]
    pub bind_dn: Option<String>,
    /// A file that contains the name of the service account, as an alternative to `bindDN`.
    #[serde(rename = "bindDNFile", skip_serializing_if = "Option::is_none")]
    pub bind_dn_file: Option<PathBuf>,
    /// The file that contains the service account's password. If the directory rejects the password, the proxy retries
    /// it only when a retry cannot lock the account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_file: Option<PathBuf>,
    /// The base DNs under which the proxy searches for password policies, and for accounts whose bind name is not a DN.
    /// Default: the directory's default naming context or, if there is none, all of its naming contexts.
    #[serde(rename = "baseDNs", skip_serializing_if = "Vec::is_empty")]
    pub base_dns: Vec<String>,
    /// How `explain` and the status page search for users.
    pub people: People,
    /// How long the proxy uses the state of an account before reading it again, in seconds.
    #[schemars(range(min = 1, max = HOUR))]
    pub check_seconds: Seconds,
    /// Set this if the directory passes binds to another service, as OpenLDAP does with saslauthd or the `remoteauth`
    /// overlay. Entries then show neither password changes nor lockouts, so a cached failure ends with its TTL.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub pass_through_authentication: bool,
}

impl Directory {
    /// Returns `baseDNs` without the items that are not DNs. `check` warns about those.
    pub fn bases(&self) -> Vec<String> {
        self.base_dns.iter().filter(|base| super::rules::is_base(base)).cloned().collect()
    }
}

impl Default for Directory {
    fn default() -> Self {
        Self {
            bind_dn: None,
            bind_dn_file: None,
            password_file: None,
            base_dns: Vec::new(),
            people: People::default(),
            check_seconds: Seconds(2),
            pass_through_authentication: false,
        }
    }
}

/// How users are found by login name, email address, or part of their name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(deny_unknown_fields)]
pub struct People {
    /// An LDAP filter that matches all users.
    pub filter: String,
    /// The attributes to search. The first one that is present in a user's entry is shown as the login name.
    pub name_attributes: Vec<String>,
    /// The attribute that contains the user's full name.
    pub display_name_attribute: String,
}

impl Default for People {
    fn default() -> Self {
        Self {
            filter: "(objectClass=person)".to_owned(),
            name_attributes: ["uid", "sAMAccountName", "mail", "cn"].map(str::to_owned).to_vec(),
            display_name_attribute: "displayName".to_owned(),
        }
    }
}

/// Soft lockout throttles unknown and stale passwords shortly before the directory would lock the account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(deny_unknown_fields)]
pub struct SoftLockout {
    /// The part of the lockout threshold that is reserved for failed logins that bypass the proxy, such as Kerberos
    /// logins. With a threshold of 5 and a reserve of 2, the proxy's failure budget is 3. If the budget would be less
    /// than 2, the reserve is reduced, but not below 1. A flush, a password change, or the end of the lockout duration
    /// allows one more attempt.
    #[schemars(range(min = 1))]
    pub reserve: u32,
    /// The guess limit: how many more passwords can be tried for an account after the directory would have locked it.
    /// At half of this number, the proxy blocks the sources of the guesses; at the full number, it blocks all sources.
    /// Every password that a blocked source sends for the account is rejected for as long as the lockout would have
    /// lasted. -1 means no limit. Default: 40.
    #[serde(skip_serializing_if = "is_default_extra_guesses")]
    #[schemars(range(min = -1, max = 1_000))]
    pub extra_guesses: i32,
    /// How the proxy handles a bind name for which it finds no account. Default: `Limit`.
    #[serde(skip_serializing_if = "UnresolvedNames::is_default")]
    pub unresolved_names: UnresolvedNames,
}

/// How the proxy handles a bind name for which it finds no account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum UnresolvedNames {
    /// Give the name the same failure budget as an account. The proxies count its failures themselves.
    #[default]
    Limit,
    /// Reject its binds without forwarding them, unless the proxy has seen a successful login with that name.
    Refuse,
}

impl UnresolvedNames {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

const DEFAULT_EXTRA_GUESSES: i32 = 40;

fn is_default_extra_guesses(number: &i32) -> bool {
    *number == DEFAULT_EXTRA_GUESSES
}

impl Default for SoftLockout {
    fn default() -> Self {
        Self { reserve: 2, extra_guesses: DEFAULT_EXTRA_GUESSES, unresolved_names: UnresolvedNames::default() }
    }
}

impl SoftLockout {
    /// Returns `extraGuesses`, or `None` if guessing is not limited.
    pub fn guess_limit(&self) -> Option<u32> {
        u32::try_from(self.extra_guesses).ok()
    }
}

/// The directory's lockout policy. By default, the proxy reads it from the directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(deny_unknown_fields)]
pub struct LockoutPolicy {
    /// The lockout threshold: the number of failed binds that locks an account. 0 means that the directory never locks
    /// accounts.
    #[schemars(range(max = 1_000_000))]
    pub max_failures: u32,
    /// The observation window: the number of seconds after which a failed bind no longer counts. 0 means that only a
    /// successful bind resets the failure count.
    #[schemars(range(max = YEAR))]
    pub window_seconds: Seconds,
    /// The lockout duration, in seconds. 0 means that an account stays locked until an administrator unlocks it.
    #[schemars(range(max = YEAR))]
    pub lockout_seconds: Seconds,
    /// Set to `true` to use this policy in place of any policies that the proxy's service account cannot read. None of
    /// those policies may lock an account sooner than this one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub covers_hidden: bool,
}
