//! `cache`: the cache of failed binds, and the rules that decide which failures mean a wrong password.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Seconds, YEAR};

/// The negative cache, which stores failed binds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Cache {
    /// Whether the proxy rejects binds or only reports what it would have rejected. Default: `Enforce`.
    #[serde(skip_serializing_if = "CacheMode::is_default")]
    pub mode: CacheMode,
    /// How long an incorrect password stays cached after its first failure, in seconds. Each additional failure doubles
    /// this time.
    #[schemars(range(min = 1, max = YEAR))]
    pub ttl_seconds: Seconds,
    /// The maximum time that an incorrect password stays cached, in seconds.
    #[serde(rename = "maxTTLSeconds")]
    #[schemars(range(min = 1, max = YEAR))]
    pub max_ttl_seconds: Seconds,
    /// How long an inconclusive failure stays cached, in seconds. A failure is inconclusive if the directory rejected
    /// the last known-good password, or if the password may be the one that was just set for the account.
    #[serde(rename = "firstTTLSeconds")]
    #[schemars(range(min = 1, max = YEAR))]
    pub first_ttl_seconds: Seconds,
    /// The maximum number of cached failures, and also of names with a known-good password. Set it to at least twice
    /// the number of names that log in. Only entries in use consume memory, about 100 bytes each.
    #[schemars(range(min = 1, max = 1_000_000_000))]
    pub max_entries: u32,
    /// The file that contains the key for hashing passwords: 32 bytes, raw or base64-encoded. Default: each process
    /// generates a random key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_file: Option<PathBuf>,
    /// The file that contains the previous hashing key. Set it during a key rotation so that failures cached with that
    /// key remain valid.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub previous_key_file: Option<PathBuf>,
    /// The file in which the proxy saves its cache across restarts. Requires `keyFile`, which is also used to encrypt
    /// the file. Each cluster member needs its own file. Only hashes of old passwords are saved. The others are in a copy
    /// in memory, which a reboot discards.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state_file: Option<PathBuf>,
    /// The delay added to responses from the cache, in milliseconds. The actual delay varies randomly by 25%.
    #[schemars(range(max = 60_000))]
    pub answer_delay_milliseconds: u32,
    /// Treats different spellings of a DN as the same name. Disable this option if your naming attributes are
    /// case-sensitive.
    pub fold_names: bool,
    /// The rules that determine which bind failures indicate an incorrect password.
    pub verdicts: Verdicts,
    /// Whether the proxy adds the password policy control (draft-behera-ldap-password-policy) to binds.
    pub request_password_policy: RequestPasswordPolicy,
    /// Rejects binds that have a name but an empty password with result code 53, instead of forwarding them.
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

/// Whether the proxy rejects binds (`Enforce`) or forwards them all and only reports what it would have rejected
/// (`Shadow`). For a listener, the default is the value of `cache.mode`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum CacheMode {
    /// Reject known-bad passwords.
    #[default]
    Enforce,
    /// Forward every bind, and count the binds that `Enforce` would have rejected.
    Shadow,
}

impl CacheMode {
    /// Leaves the default out when serializing, so that a configuration without this field keeps its hash.
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// The rules that determine which bind failures indicate an incorrect password.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(deny_unknown_fields)]
pub struct Verdicts {
    /// The set of built-in rules for your type of directory. `auto` works for all supported types.
    pub preset: VerdictPreset,
    /// Custom rules, which are evaluated before the built-in rules. The first matching rule applies.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<VerdictRule>,
}

/// The set of built-in rules for a type of directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum VerdictPreset {
    /// Rules that work for all of the following directories.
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

/// A custom rule. It matches a bind response that meets all of its conditions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct VerdictRule {
    /// The LDAP result code to match.
    pub code: u32,
    /// Matches if the diagnostic message is exactly this text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnostic: Option<String>,
    /// Matches if the diagnostic message contains this text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnostic_contains: Option<String>,
    /// How the proxy treats a matching response.
    pub action: VerdictAction,
}

/// How the proxy treats a bind response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum VerdictAction {
    /// The password is incorrect. Cache the failure.
    Cache,
    /// The name or password is incorrect, but that may change soon. Cache the failure for `firstTTLSeconds`.
    CacheShort,
    /// The response does not show whether the password is correct. Cache nothing.
    Ignore,
    /// The password is correct, although it has expired, must be changed, or is not allowed for this login. Clear its
    /// cached failure.
    PasswordWasRight,
}

/// Whether the proxy adds the password policy control to binds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RequestPasswordPolicy {
    /// Add the control if the server supports it.
    #[default]
    Auto,
    /// Add the control to every bind.
    Always,
    /// Send the control only if the client sent it.
    Never,
}
