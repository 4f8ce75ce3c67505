//! Whether an old password on a device can lock the user's account.

use std::cmp::Reverse;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::unprotected_reason::UnprotectedReason;

const UNPROTECTED: &str = "not every account is protected";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "reason", rename_all_fields = "camelCase")]
pub enum Safety {
    /// No policy that is configured or can be read locks an account.
    NoLockout,
    /// One old password costs `failures` of the `max_failures` that lock an account. An account stays unlocked with up
    /// to `old_passwords` different old passwords on the user's devices, including the proxy's retries of them.
    Safe { failures: u32, max_failures: u32, old_passwords: u32 },
    /// One old password is enough to lock the account. `failures` is `None` if the failures accumulate without limit,
    /// because the proxy lets the password through again before the directory has forgotten the last failure.
    ThresholdTooLow { failures: Option<u32>, max_failures: u32 },
    /// Every bind of a listener in shadow mode reaches the directory.
    Shadow,
    /// `bindproxy bypass` forwards every bind for a limited time.
    Bypass,
    /// For some account, the proxy cannot read enough to prevent a lockout. For accounts of other domains, the risk is
    /// unknown.
    Unprotected { gap: UnprotectedReason },
    /// `directory` is configured, but shows no policy.
    PolicyUnreadable,
    /// The server accepts no binds, so it locks no account, and it does not show whether its accounts can be read.
    Down,
    /// `directory` is configured, and the first read after a start or a reload has not ended yet.
    Pending,
    /// Neither `directory` nor `lockoutPolicy` is configured. Unknown reasons of later versions are read as this one.
    #[serde(other)]
    NotAsked,
}

impl Safety {
    pub fn is_safe(self) -> bool {
        match self {
            Self::NoLockout | Self::Safe { .. } => true,
            Self::ThresholdTooLow { .. }
            | Self::Shadow
            | Self::Bypass
            | Self::Unprotected { .. }
            | Self::PolicyUnreadable
            | Self::Down
            | Self::Pending
            | Self::NotAsked => false,
        }
    }

    /// Returns whether an account is known to be at risk. Shadow mode, an unknown policy and a server that is down
    /// count as neither at risk nor safe.
    pub fn is_at_risk(self) -> bool {
        match self {
            // An old password of an account in a trusted domain is cached like any other. Only that domain's lockout
            // policy is unknown.
            Self::Unprotected { gap: UnprotectedReason::OtherDomains } => false,
            Self::ThresholdTooLow { .. } | Self::Unprotected { .. } => true,
            Self::NoLockout
            | Self::Safe { .. }
            | Self::Shadow
            | Self::Bypass
            | Self::PolicyUnreadable
            | Self::Down
            | Self::Pending
            | Self::NotAsked => false,
        }
    }

    /// Returns a sort key that is greater for a worse assessment. The fewer old passwords an account tolerates, the
    /// worse the assessment.
    pub fn severity(self) -> (u8, Reverse<u32>) {
        match self {
            Self::NoLockout => (0, Reverse(0)),
            Self::Safe { failures: _, max_failures: _, old_passwords } => (1, Reverse(old_passwords)),
            Self::NotAsked | Self::Pending => (2, Reverse(0)),
            Self::PolicyUnreadable | Self::Down | Self::Unprotected { gap: UnprotectedReason::OtherDomains } => {
                (3, Reverse(0))
            }
            Self::Unprotected { .. } => (4, Reverse(0)),
            Self::ThresholdTooLow { .. } => (5, Reverse(0)),
            Self::Shadow | Self::Bypass => (6, Reverse(0)),
        }
    }

    /// Returns the worst of these assessments, or the first of several equally bad ones.
    pub fn worst(all: impl Iterator<Item = Self>) -> Option<Self> {
        all.min_by_key(|safety| Reverse(safety.severity()))
    }

    /// Returns the text for `check --connect`. It omits the fix for a gap in the protection, because that command
    /// prints the fix itself.
    pub fn in_check(self) -> String {
        match self {
            Self::Unprotected { gap } if gap.fix_if_observed().is_none() => format!("{UNPROTECTED}: {gap}"),
            _ => self.to_string(),
        }
    }

    /// Returns the reason for a Kubernetes condition.
    pub fn reason(self) -> &'static str {
        match self {
            Self::NoLockout => "NoLockout",
            Self::Safe { .. } => "Safe",
            Self::ThresholdTooLow { .. } => "ThresholdTooLow",
            Self::Shadow | Self::Bypass => "Shadow",
            Self::Unprotected { .. } => "Unprotected",
            Self::PolicyUnreadable => "PolicyUnreadable",
            Self::Down => "Down",
            Self::Pending => "Pending",
            Self::NotAsked => "NotAsked",
        }
    }
}

fn counted(failures: u32) -> String {
    if failures == 1 { "1 failure".to_owned() } else { format!("{failures} failures") }
}

impl fmt::Display for Safety {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::NoLockout => f.write_str("no known lockout policy locks an account"),
            Self::Safe { failures, max_failures, old_passwords } => {
                let cost = counted(failures);
                let old = if old_passwords == 1 { "old password" } else { "old passwords" };
                let has_spare_failure = failures == 1 && old_passwords.saturating_add(1) < max_failures;
                let retry = if has_spare_failure { " and one retry" } else { "" };
                write!(
                    f,
                    "an old password causes {cost} and the lockout threshold is {max_failures}, so an account \
                     tolerates up to {old_passwords} {old}{retry}"
                )
            }
            Self::ThresholdTooLow { failures: Some(failures), max_failures } => write!(
                f,
                "one old password causes {} and the lockout threshold is {max_failures}; raise the directory's \
                 threshold or cache.ttlSeconds",
                counted(failures)
            ),
            Self::ThresholdTooLow { failures: None, max_failures } => write!(
                f,
                "the failures of one old password add up to the lockout threshold of {max_failures}; raise \
                 cache.maxTTLSeconds above the directory's observation window, or configure the directory to expire \
                 failures"
            ),
            Self::Shadow => f.write_str(
                "in shadow mode every bind reaches the directory, so an old password locks an account just as it \
                 would without bindproxy; set cache.mode: Enforce once the report shows that no correct password \
                 would be rejected",
            ),
            Self::Bypass => f.write_str(
                "during the bypass every bind reaches the directory, so an old password locks an account just as it \
                 would without bindproxy; to end it early, run `bindproxy bypass --end`",
            ),
            Self::Unprotected { gap } => {
                let fix = gap.fix_if_observed().unwrap_or("`bindproxy check --connect` shows how to fix this");
                write!(f, "{UNPROTECTED}: {gap}; {fix}")
            }
            Self::PolicyUnreadable => f.write_str(
                "the directory does not show its lockout policy; set lockoutPolicy, or allow the service account to \
                 read the policy",
            ),
            Self::Down => f.write_str(
                "the server is not accepting binds, so it cannot lock any account; its accounts \
                are checked when it is back",
            ),
            Self::Pending => f.write_str("its lockout policy and its accounts have not been read yet"),
            Self::NotAsked => f.write_str(
                "the lockout policy is not known; set lockoutPolicy, or configure directory so that bindproxy can \
                 read the policy",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_lockout_safety_assessment_does_not_depend_on_the_order_of_the_servers() {
        let safe = |old_passwords| Safety::Safe { failures: 1, max_failures: old_passwords + 1, old_passwords };
        let hidden = Safety::Unprotected { gap: UnprotectedReason::HiddenCounter };
        for pair in [Safety::NoLockout, safe(9), safe(2), Safety::Pending, Safety::Down, hidden].windows(2) {
            assert_eq!(Safety::worst(pair.iter().copied()), Some(pair[1]));
            assert_eq!(Safety::worst(pair.iter().rev().copied()), Some(pair[1]));
        }
    }
}
