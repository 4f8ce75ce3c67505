//! The state of an account in its directory, as `explain` and `locked` report it.

use serde::{Deserialize, Serialize};

use super::block::BlockReport;

/// What one directory server says about an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DirectoryReport {
    /// The name of the upstream.
    pub upstream: String,
    /// True if the server gets no logins now, because others are preferred or healthier.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub standby: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<AccountReport>,
    /// The reason why the state of the account is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The state of an account. Times are in RFC 3339, UTC.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AccountReport {
    pub locked: bool,
    /// True if the directory refuses everything until the user has changed the password.
    #[serde(default)]
    pub must_change_password: bool,
    /// True if an administrator has disabled the account.
    #[serde(default)]
    pub disabled: bool,
    /// True if the password is too old. `must_change_password` is then true as well.
    #[serde(default)]
    pub password_expired: bool,
    /// True if the account's last day has passed.
    #[serde(default)]
    pub account_expired: bool,
    /// True if the account is not valid yet, or not at this hour.
    #[serde(default)]
    pub not_now: bool,
    /// The reason why the entry does not show whether the correct password is accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsure: Option<String>,
    /// True if the password policies that may apply to the account have different lockout durations.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lock_end_unknown: bool,
    /// True if the lockout has already ended under one of the password policies that may apply to the account.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lock_may_be_over: bool,
    /// The latest possible end of the lockout. Missing if an administrator may have to unlock the account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub locked_until: Option<String>,
    /// The time until `locked_until`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub locked_for_seconds: Option<u64>,
    /// Missing if the password was never changed, or the directory does not tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_changed: Option<String>,
    /// The last change of the entry, if the directory does not report when the password was changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry_changed: Option<String>,
    /// Failed binds that count towards a lockout now.
    pub failures: u32,
    /// True if the directory hides the failure count, so that `failures` says nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failures_hidden: bool,
    /// True if the directory hides the lock, so that `locked` says nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lock_hidden: bool,
    /// The failure count at which soft lockout starts to throttle unknown passwords.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "heldBackFrom")]
    pub throttled_from: Option<u32>,
    /// The passwords that soft lockout currently throttles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "heldBack")]
    pub throttled: Option<Throttled>,
    /// Which of the account's passwords the proxy would reject now. Used only in the human-readable explanation.
    #[serde(skip)]
    pub refusals: Refusals,
    /// The block of the account's sources after too many guesses, based on this server's state. The API response
    /// contains only the most severe block of all servers.
    #[serde(skip)]
    pub block: Option<BlockReport>,
    /// The lockout threshold, if the policy is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_failures: Option<u32>,
    /// The maximum age of the failures that the directory still records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures_within_seconds: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure_seconds_ago: Option<u64>,
    /// Details about the server that reported this state. Used only in the human-readable explanation.
    #[serde(skip)]
    pub server: ServerFacts,
    /// The DN of the entry in which the directory counts failures. Only the unlock command uses it.
    #[serde(skip)]
    pub dn: Option<String>,
}

/// What is known about the server from which an account's state was read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServerFacts {
    pub product: Option<Product>,
    /// True if the ages of failures were worked out with this host's clock, which may differ from the server's.
    pub is_clock_unknown: bool,
    /// Whether the server is the PDC emulator. `None` unless it is a Windows domain controller whose domain shows which
    /// server has that role.
    pub is_pdc_emulator: Option<bool>,
}

/// The directory products, distinguished only as far as their logs differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Product {
    ActiveDirectory,
    Samba,
    OpenLdap,
    DirectoryServer389,
    FreeIpa,
    OpenDj,
}

/// The passwords of an account that the proxy would reject now, and how to fix that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Refusals {
    /// The failures that count against the failure budget, which is the number of failures that soft lockout lets reach
    /// the directory. If the directory hides its failure count, the members count the failures themselves.
    pub spent: u32,
    /// The number of previously failed or throttled passwords that would be rejected now.
    pub known: u32,
    pub is_last_login_refused: bool,
    /// True if a password that was never tried would be throttled, at least on its first attempt from some address.
    pub throttles_unknown: bool,
    /// The fix, if a password that was never tried would be rejected on both its first and its second attempt.
    pub unknown: Option<Remedy>,
    /// The fix, if the account has no known-good password and the proxy throttles a password that the directory has not
    /// rejected since the last password change.
    pub unrefuted: Option<Remedy>,
    /// The fix, if the account has no known-good password, and a password is rejected because it has failed before. A
    /// former password does not count.
    pub failed: Option<Remedy>,
    /// True if the password that `failed` refers to had succeeded before it failed, and the account's password has not
    /// been changed in between.
    pub has_failed_after_login: bool,
}

/// The action that lets a rejected password reach the directory again. Ordered from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Remedy {
    Flush,
    /// Reset the failure count in the directory, and then flush the account's cached failures.
    ResetCount,
}

/// The passwords that soft lockout throttles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Throttled {
    /// All passwords except a known-good one.
    Unproven,
    /// Unknown passwords from a source where other passwords have failed. They are throttled until they are sent again
    /// after a pause. Applies when only one attempt is left.
    Repeated,
}

impl Throttled {
    pub fn in_words(self) -> &'static str {
        match self {
            Self::Unproven => "unknown and stale passwords are throttled",
            Self::Repeated => "the last attempt is reserved for a new password",
        }
    }
}
