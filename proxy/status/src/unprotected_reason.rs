//! The reasons why the proxy cannot make sure that nothing locks an account.

use serde::{Deserialize, Serialize};
use thiserror::Error;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Error, Serialize, Deserialize)]
pub enum UnprotectedReason {
    #[error("the directory hides how many failed binds an account has")]
    HiddenCounter,
    #[error("the directory hides a lockout policy, or which one applies to an account")]
    HiddenPolicy,
    #[error("the directory hides whether an account is locked")]
    HiddenLock,
    #[error("the directory hides when the password of an account was changed")]
    HiddenChange,
    #[error("the directory also authenticates accounts from other domains, which cannot be read here")]
    OtherDomains,
    #[error("an account logs in so often that a password change could lock it")]
    TooManyLogins,
    #[error("a read-only domain controller does not show the failed binds that the writable ones count")]
    ReadOnlyController,
    #[error("a subtree password policy masks an account's own policy in pwdPolicySubentry")]
    MaskedPolicy,
    #[error("several accounts have logged in whose entries the service account cannot see")]
    InvisibleAccounts,
    #[error("the directory rejects passwords with a response that matches no rule, so these failures are not cached")]
    UnrecognizedRejection,
    #[error("a cluster member has a different hashing key, so it shares no failures")]
    DifferentKey,
    #[error("only some cluster members have softLockout, so guesses at another can lock an account")]
    DifferentSoftLockout,
    #[error("a cluster member runs but cannot connect, so it shares no failures")]
    SeparatedMember,
    #[error(
        "an account was locked sooner than its known policy allows, so the directory probably hides a stricter one"
    )]
    EarlyLockout,
    /// Unknown reasons of later versions are read as this one.
    #[error("the state of an account cannot be read")]
    #[serde(other)]
    Unreadable,
}

impl UnprotectedReason {
    /// Returns the fix for a gap in the protection that only a running proxy observes. `check --connect` prints the fix
    /// for the other gaps.
    pub(crate) fn fix_if_observed(self) -> Option<&'static str> {
        match self {
            Self::TooManyLogins => Some("find the account in the log and exempt it from the lockout policy"),
            Self::InvisibleAccounts => Some(
                "`bindproxy status` lists them; let the service account read them, or exclude them with \
                 directory.baseDNs",
            ),
            Self::UnrecognizedRejection => Some("`bindproxy status` shows the rule to add to cache.verdicts.rules"),
            Self::DifferentKey => Some("`bindproxy status` names the member; give all members the same cache.keyFile"),
            Self::DifferentSoftLockout | Self::SeparatedMember => Some("`bindproxy status` names the member"),
            Self::EarlyLockout => Some(
                "`bindproxy status` names the account; let the service account read its policy, or set lockoutPolicy to \
                 that policy",
            ),
            Self::HiddenCounter
            | Self::HiddenPolicy
            | Self::HiddenLock
            | Self::HiddenChange
            | Self::OtherDomains
            | Self::ReadOnlyController
            | Self::MaskedPolicy
            | Self::Unreadable => None,
        }
    }
}
