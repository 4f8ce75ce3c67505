//! `cache`: the cache of failed binds, and the rules that decide which failures mean a wrong password.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Seconds, YEAR};

/// The cache of failed binds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Cache {
    /// `Enforce`, or `Shadow`: forward every bind, and only count what the cache would have refused.
    #[serde(skip_serializing_if = "CacheMode::is_default")]
    pub mode: CacheMode,
    /// Seconds for which a wrong password is remembered after its first failure.
    /// Each further failure doubles the time.
    #[schemars(range(min = 1, max = YEAR))]
    pub ttl_seconds: Seconds,
    /// The longest time in seconds for which a wrong password is remembered.
    #[serde(rename = "maxTTLSeconds")]
    #[schemars(range(min = 1, max = YEAR))]
    pub max_ttl_seconds: Seconds,
    /// Seconds for which a failure is remembered that may soon be out of date.
    /// That is the case if the last good password was refused, or the password may be the account's new one.
    #[serde(rename = "firstTTLSeconds")]
    #[schemars(range(min = 1, max = YEAR))]
    pub first_ttl_seconds: Seconds,
    /// The most wrong passwords that are remembered, and also the most names with a good password.
    /// Allow twice the number of names that log in. Only those in use take memory, about 100 bytes each.
    #[schemars(range(min = 1, max = 1_000_000_000))]
    pub max_entries: u32,
    /// File with the key for hashing passwords: 32 bytes, raw or in base64. Default: a random key for each process.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_file: Option<PathBuf>,
    /// File with the previous hashing key.
    /// Keep it during a key rotation, so that failures remembered under it stay valid.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub previous_key_file: Option<PathBuf>,
    /// File in which the proxy keeps its cache over a restart. It needs `keyFile`, which also encrypts it.
    /// In a cluster, each member has its own.
    /// It has hashes of present passwords, so keep it out of backups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state_file: Option<PathBuf>,
    /// Milliseconds by which answers from the cache are delayed, randomly varied by a quarter.
    #[schemars(range(max = 60_000))]
    pub answer_delay_milliseconds: u32,
    /// Treat different spellings of one DN as the same name. Turn it off if naming attributes are case-sensitive.
    pub fold_names: bool,
    /// Rules that decide which failures mean a wrong password.
    pub verdicts: Verdicts,
    /// Add the password policy control to binds (draft-behera-ldap-password-policy).
    pub request_password_policy: RequestPasswordPolicy,
    /// Reject binds that have a name but an empty password (result 53), instead of forwarding them.
    pub reject_unauthenticated: bool,
}

impl Default for Cache {
    fn default() -> Self {
        Self {
            mode: CacheMode::default(),
            ttl_seconds: Seconds(900),
            max_ttl_seconds: Seconds(86_400),
            first_ttl_seconds: Seconds(10),
            max_entries: 1_000_000,
            key_file: None,
            previous_key_file: None,
            state_file: None,
            answer_delay_milliseconds: 0,
            fold_names: true,
            verdicts: Verdicts::default(),
            request_password_policy: RequestPasswordPolicy::default(),
            reject_unauthenticated: false,
        }
    }
}

/// The effect of the cache on binds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum CacheMode {
    /// Refuse passwords that are remembered as wrong.
    #[default]
    Enforce,
    /// Forward every bind, and count what `Enforce` would have refused.
    Shadow,
}

impl CacheMode {
    /// Leaves the default out when serializing, so that a configuration without this field keeps its hash.
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Rules that decide which failures mean a wrong password.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Verdicts {
    /// The built-in rules for one kind of directory. `auto` works for all of them.
    pub preset: VerdictPreset,
    /// Your own rules, checked before the built-in ones. The first match wins.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<VerdictRule>,
}

/// The built-in rules for one kind of directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum VerdictPreset {
    /// Rules that work for every directory below.
    #[default]
    #[serde(rename = "auto")]
    Auto,
    /// OpenLDAP slapd.
    #[serde(rename = "openldap")]
    OpenLdap,
    /// 389 Directory Server.
    #[serde(rename = "389ds")]
    DirectoryServer389,
    /// Active Directory and Samba.
    #[serde(rename = "activeDirectory")]
    ActiveDirectory,
    /// FreeIPA.
    #[serde(rename = "freeipa")]
    FreeIpa,
}

/// One rule: every condition that is given must hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct VerdictRule {
    /// The result code of the answer.
    pub code: u32,
    /// The diagnostic message is exactly this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnostic: Option<String>,
    /// The diagnostic message contains this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnostic_contains: Option<String>,
    /// What the answer means.
    pub action: VerdictAction,
}

/// The effect of an answer on the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum VerdictAction {
    /// The password is wrong: remember it.
    Cache,
    /// The name or password is wrong, but that may change soon: remember it for `firstTTLSeconds`.
    CacheShort,
    /// The answer says nothing about the password: remember nothing.
    Ignore,
    /// The password is right (but expired, to be changed, or not allowed here): forget its failure.
    PasswordWasRight,
}

/// The rule for adding the password policy control to binds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RequestPasswordPolicy {
    /// Add it if the server supports it.
    #[default]
    Auto,
    /// Add it to every bind.
    Always,
    /// Send it only if the client does.
    Never,
}
