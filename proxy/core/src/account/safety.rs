//! Calculates for administrators if an old password on a device can lock its owner's account.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::gap::Gap;
use super::lockout::{Lockout, LockoutPolicy};

/// The TTLs of failures where the state of the account is not used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ttls {
    pub ttl: Duration,
    pub max_ttl: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "reason", rename_all_fields = "camelCase")]
pub enum Safety {
    /// The directory never locks an account.
    NoLockout,
    /// So many failures of `max_failures` come from one old password, and so many old passwords lock nobody.
    Safe { failures: u32, max_failures: u32, old_passwords: u32 },
    /// One old password locks its owner. `None`: its failures add up without end.
    ThresholdTooLow { failures: Option<u32>, max_failures: u32 },
    /// Every bind of a listener in shadow mode reaches the directory.
    Shadow,
    /// For some account, the proxy does not see enough to keep it open.
    Unprotected { gap: Gap },
    /// `directory` is configured, but shows no policy.
    PolicyUnreadable,
    /// Neither `directory` nor `lockoutPolicy` is configured. Unknown reasons of later versions are read as this one.
    #[serde(other)]
    NotAsked,
}

impl Safety {
    /// Calculates the effect of one device that keeps sending an old password. `ttls` is `None` if failures are
    /// remembered until the account changes.
    #[must_use]
    pub fn of(lockout: Lockout, ttls: Option<Ttls>) -> Self {
        let Lockout::After(policy) = lockout else { return Self::NoLockout };
        let max_failures = policy.max_failures;
        let failures = match ttls {
            None => Some(1),
            Some(ttls) => ttls.failures_that_add_up(&policy),
        };
        match failures.filter(|failures| *failures < max_failures) {
            Some(failures) => Self::Safe { failures, max_failures, old_passwords: (max_failures - 1) / failures },
            None => Self::ThresholdTooLow { failures, max_failures },
        }
    }

    #[must_use]
    pub fn is_safe(self) -> bool {
        match self {
            Self::NoLockout | Self::Safe { .. } => true,
            Self::ThresholdTooLow { .. }
            | Self::Shadow
            | Self::Unprotected { .. }
            | Self::PolicyUnreadable
            | Self::NotAsked => false,
        }
    }

    /// Returns the reason for a Kubernetes condition.
    #[must_use]
    pub fn reason(self) -> &'static str {
        match self {
            Self::NoLockout => "NoLockout",
            Self::Safe { .. } => "Safe",
            Self::ThresholdTooLow { .. } => "ThresholdTooLow",
            Self::Shadow => "Shadow",
            Self::Unprotected { .. } => "Unprotected",
            Self::PolicyUnreadable => "PolicyUnreadable",
            Self::NotAsked => "NotAsked",
        }
    }
}

impl Ttls {
    /// Counts the failures of one password until the directory forgets them, or returns `None` if it never does.
    ///
    /// Active Directory and 389 DS forget all failures after a time without any, so the TTL has to grow beyond that
    /// time. A little pessimistic for OpenLDAP, which forgets each failure by itself.
    fn failures_that_add_up(self, policy: &LockoutPolicy) -> Option<u32> {
        let window = policy.window.filter(|window| self.max_ttl > *window)?;
        let (mut failures, mut life) = (1, self.ttl);
        while life <= window {
            failures += 1;
            life = life.saturating_mul(2).min(self.max_ttl);
            if life.is_zero() {
                return None;
            }
        }
        Some(failures)
    }
}

impl fmt::Display for Safety {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::NoLockout => f.write_str("the directory never locks an account"),
            Self::Safe { failures, max_failures, old_passwords } => {
                let cost = if failures == 1 { "1 failure".to_owned() } else { format!("{failures} failures") };
                let old = if old_passwords == 1 { "old password" } else { "old passwords" };
                write!(
                    f,
                    "an old password costs {cost}, and {max_failures} lock the account, so it stays open with up to \
                     {old_passwords} {old}"
                )
            }
            Self::ThresholdTooLow { failures: Some(failures), max_failures } => write!(
                f,
                "one old password makes {failures} failures, and {max_failures} lock the account; raise the directory's \
                 threshold or cache.ttlSeconds"
            ),
            Self::ThresholdTooLow { failures: None, max_failures } => write!(
                f,
                "the failures of one old password add up, and {max_failures} lock the account; raise cache.maxTTLSeconds \
                 above the time after which the directory forgets failures, or let it forget them"
            ),
            Self::Shadow => f.write_str(
                "in shadow mode every bind reaches the directory, so an old password locks its owner's account as without \
                 bindproxy; write cache.mode: Enforce when the report shows no refused right password",
            ),
            Self::Unprotected { gap } => {
                write!(f, "not every account is protected: {gap}; `bindproxy check --connect` says what to do")
            }
            Self::PolicyUnreadable => f.write_str(
                "the directory does not show its lockout policy; write it as lockoutPolicy, or let the reading account \
                 see it",
            ),
            Self::NotAsked => f.write_str(
                "the lockout policy is not known; write lockoutPolicy, or directory so that bindproxy reads it",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::lockout::some_unless_zero;

    #[test]
    fn the_arithmetic() {
        let policy = |max_failures, window| {
            let window = some_unless_zero(Duration::from_secs(window));
            Lockout::After(LockoutPolicy { max_failures, window, lockout: None })
        };
        let default = Ttls { ttl: Duration::from_secs(900), max_ttl: Duration::from_secs(86_400) };
        for (lockout, ttls, reason, text) in [
            (
                policy(5, 1800),
                None,
                "Safe",
                "an old password costs 1 failure, and 5 lock the account, so it stays open with up to 4 old passwords",
            ),
            (
                policy(3, 0),
                None,
                "Safe",
                "an old password costs 1 failure, and 3 lock the account, so it stays open with up to 2 old passwords",
            ),
            (policy(1, 0), None, "ThresholdTooLow", "one old password makes 1 failures, and 1 lock"),
            // After 0, 15 and 45 minutes. The next one comes an hour later.
            (
                policy(5, 1800),
                Some(default),
                "Safe",
                "an old password costs 3 failures, and 5 lock the account, so it stays open with up to 1 old password",
            ),
            (policy(3, 1800), Some(default), "ThresholdTooLow", "one old password makes 3 failures, and 3 lock"),
            (policy(5, 0), Some(default), "ThresholdTooLow", "the failures of one old password add up, and 5 lock"),
            (policy(9, 86_400), Some(default), "ThresholdTooLow", "the failures of one old password add up"),
            (Lockout::Never, Some(default), "NoLockout", "the directory never locks an account"),
        ] {
            let safety = Safety::of(lockout, ttls);
            assert_eq!(safety.reason(), reason, "{lockout:?} {ttls:?}");
            assert!(safety.to_string().starts_with(text), "{safety}");
            assert_eq!(safety.is_safe(), matches!(reason, "Safe" | "NoLockout"));
        }
    }
}
