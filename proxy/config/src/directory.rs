//! `directory` and `lockoutPolicy`: how the proxy learns about the accounts of the directory.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{HOUR, Seconds, YEAR};

/// How the proxy reads when a password was changed, whether an account is locked, and how many failed binds count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Directory {
    /// The account that the proxy reads with, as in `cn=bindproxy,ou=services,dc=corp,dc=example`.
    /// Active Directory also takes `bindproxy@corp.example`. Default: anonymous.
    #[serde(rename = "bindDN", skip_serializing_if = "Option::is_none")]
    pub bind_dn: Option<String>,
    /// File with the name of the account, instead of `bindDN`.
    #[serde(rename = "bindDNFile", skip_serializing_if = "Option::is_none")]
    pub bind_dn_file: Option<PathBuf>,
    /// File with the password of the account.
    /// A refused password is tried again only if that cannot lock the account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_file: Option<PathBuf>,
    /// Where to search for accounts whose bind name is not a DN, and for password policies.
    /// Default: the default naming context of the directory, or else all of its naming contexts.
    #[serde(rename = "baseDNs", skip_serializing_if = "Vec::is_empty")]
    pub base_dns: Vec<String>,
    /// How `explain` and the status page find people.
    pub people: People,
    /// Seconds for which an answer about an account is used.
    #[schemars(range(min = 1, max = HOUR))]
    pub check_seconds: Seconds,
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
        }
    }
}

/// How people are found by a login, a mail address or a part of their name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct People {
    /// The LDAP filter that matches all people.
    pub filter: String,
    /// The attributes to search. The first one that a person has is shown as the login.
    pub name_attributes: Vec<String>,
    /// The attribute with the full name.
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

/// Holds back new and stale passwords shortly before the directory would lock the account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct SoftLockout {
    /// How many failed binds the proxy leaves for logins that bypass it, such as those by Kerberos. If the directory locks
    /// at 5 and this is 2, the proxy uses 3. The reserve shrinks, but not below 1, if the proxy would have fewer than two
    /// attempts. A flush, a new password or the end of the lock time gives one more attempt.
    #[schemars(range(min = 1))]
    pub reserve: u32,
    /// How many more passwords may be tried for an account once the directory would have locked it. At half of the number,
    /// the addresses that guess are refused whatever password they send, and at the whole number all addresses are, for as
    /// long as the lock would have lasted. -1 = no limit. Default: 40.
    #[serde(skip_serializing_if = "is_default_extra_guesses")]
    #[schemars(range(min = -1, max = 1_000))]
    pub extra_guesses: i32,
    /// What happens to a bind name for which no account is found.
    #[serde(skip_serializing_if = "UnresolvedNames::is_default")]
    pub unresolved_names: UnresolvedNames,
}

/// What happens to a bind name for which no account is found.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum UnresolvedNames {
    /// The name gets the budget of an account, which the proxies count themselves.
    #[default]
    Limit,
    /// Its passwords are refused without the directory, unless a login of the name is known.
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

/// When the directory locks an account. Default: read from the directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LockoutPolicy {
    /// The number of failed binds that locks an account; 0 = the directory never locks.
    #[schemars(range(max = 1_000_000))]
    pub max_failures: u32,
    /// Seconds after which failed binds no longer count; 0 = only a successful bind resets them.
    #[schemars(range(max = YEAR))]
    pub window_seconds: Seconds,
    /// Seconds for which an account stays locked; 0 = until an administrator unlocks it.
    #[schemars(range(max = YEAR))]
    pub lockout_seconds: Seconds,
    /// True if this policy stands for those that the reader account cannot read. None of them may lock sooner.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub covers_hidden: bool,
}
