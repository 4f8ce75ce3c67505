//! Calculates, for administrators, whether an old password on a device can lock the user's account.

use std::time::Duration;

use bindproxy_status::Safety;

use super::decide::MAX_FAILURE_AGE;
use super::kind::Kind;
use super::lockout::{Lockout, LockoutPolicy};

/// The TTLs of failures where the state of the account is not used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TtlRange {
    pub first_ttl: Duration,
    pub ttl: Duration,
    pub max_ttl: Duration,
}

/// The most failures that the retries of all old passwords may add to an account's failure count.
pub(crate) const SPARE_FAILURES: u32 = 1;

/// What decides when an old password is forwarded again.
#[derive(Clone, Copy, Debug)]
pub enum Retries {
    /// The state of the account is not used, so the password is forwarded after each TTL.
    AfterTtl(TtlRange),
    /// Retries add no more than the [`spare_failures`] of this directory type.
    Limited(Kind),
    /// Soft lockout forwards no failure that locks the account.
    WithinBudget,
}

/// Returns how many failures the retries of old passwords may add to an account's failure count.
///
/// Each spare failure is one old password less that the account tolerates. So there is one only if the directory can
/// reject a correct password like an incorrect one, or if the retry would otherwise wait for more than a day.
pub fn spare_failures(policy: &LockoutPolicy, kind: Kind) -> u32 {
    let may_reject_correct_password = kind.hides_backend_outages() && policy.max_failures > 3;
    let outlasts_cache = counts_after(policy, MAX_FAILURE_AGE) && policy.max_failures > 2;
    if may_reject_correct_password || outlasts_cache { SPARE_FAILURES } else { 0 }
}

/// Calculates the effect of devices that keep sending old passwords.
pub fn of(lockout: Lockout, retries: Retries) -> Safety {
    let Lockout::After(policy) = lockout else { return Safety::NoLockout };
    let max_failures = policy.max_failures;
    // Without account state, the password that last worked for the user fails twice before it is cached for a full TTL.
    // An account has only one such password.
    let (each, extra, spare) = match retries {
        Retries::AfterTtl(ttls) => {
            (ttls.failures_that_add_up(&policy), u32::from(counts_after(&policy, ttls.first_ttl)), 0)
        }
        Retries::Limited(kind) => (Some(1), 0, spare_failures(&policy, kind)),
        Retries::WithinBudget => (Some(1), 0, 0),
    };
    match each {
        Some(each) if each + extra < max_failures => {
            let old_passwords = (max_failures - 1 - extra - spare) / each;
            Safety::Safe { failures: each + extra, max_failures, old_passwords }
        }
        Some(_) | None => Safety::ThresholdTooLow { failures: each.map(|each| each + extra), max_failures },
    }
}

fn counts_after(policy: &LockoutPolicy, time: Duration) -> bool {
    policy.window.is_none_or(|window| time <= window)
}

impl TtlRange {
    /// Returns the TTL at `level`: `first_ttl` at level 0, then `ttl`, doubled with each level up to `max_ttl`.
    ///
    /// A client that keeps repeating a password causes only a logarithmic number of attempts until the limit is
    /// reached. A directory whose failure counter never resets needs this, because no fixed TTL is long enough for it.
    #[inline]
    pub(crate) fn of_level(self, level: u32) -> Duration {
        match level {
            0 => self.first_ttl,
            n => self.ttl.saturating_mul(1_u32.checked_shl(n - 1).unwrap_or(u32::MAX)).min(self.max_ttl),
        }
    }

    /// Returns when a device that keeps sending the user's previous password locks the account, counted from its first
    /// failure. Returns `None` if the directory always resets the failure count in time.
    pub fn time_until_lockout(self, policy: &LockoutPolicy, kind: Kind) -> Option<Duration> {
        let mut elapsed = Duration::ZERO;
        for level in 0..policy.max_failures.saturating_sub(1) {
            let pause = self.of_level(level);
            elapsed = elapsed.saturating_add(pause);
            // A directory that lists failures expires each one separately. Other directories reset the whole count
            // after a period without failures.
            if !counts_after(policy, if kind.lists_failures() { elapsed } else { pause }) {
                return None;
            }
        }
        Some(elapsed)
    }

    /// Counts the failures of one password until the directory forgets them, or returns `None` if it never does.
    ///
    /// Active Directory and 389 DS reset the failure count after a period without failures, so the TTL has to grow
    /// beyond that period. This is slightly pessimistic for OpenLDAP, which expires each failure separately.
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::lockout::some_unless_zero;

    const DEFAULT: TtlRange = TtlRange {
        first_ttl: Duration::from_secs(10),
        ttl: Duration::from_secs(900),
        max_ttl: Duration::from_secs(86_400),
    };

    #[test]
    fn the_time_until_a_lockout_depends_on_how_the_directory_expires_failures() {
        for (max_failures, window, kind, expected) in [
            (3, 1200, Kind::OpenLdap, Some(910)),
            (5, 0, Kind::OpenLdap, Some(6310)),
            (3, 600, Kind::OpenLdap, None),
            (4, 1800, Kind::OpenLdap, None),
            (4, 1800, Kind::ActiveDirectory, Some(2710)),
            (5, 1800, Kind::ActiveDirectory, None),
        ] {
            let window = some_unless_zero(Duration::from_secs(window));
            let policy = LockoutPolicy { max_failures, window, lockout: None };
            let time = DEFAULT.time_until_lockout(&policy, kind);
            assert_eq!(time, expected.map(Duration::from_secs), "{policy:?} {kind:?}");
            assert!(time.is_none() || !of(Lockout::After(policy), Retries::AfterTtl(DEFAULT)).is_safe(), "{policy:?}");
        }
    }

    #[test]
    fn an_account_tolerates_one_old_password_less_where_a_retry_can_add_a_failure() {
        for (max_failures, window, kind, tolerated) in [
            (5, 1800, Kind::OpenLdap, "3 old passwords and one retry"),
            (5, 1800, Kind::ActiveDirectory, "4 old passwords"),
            (5, 0, Kind::FreeIpa, "3 old passwords and one retry"),
            (3, 600, Kind::DirectoryServer389, "2 old passwords"),
            (3, 0, Kind::OpenLdap, "1 old password and one retry"),
            (2, 0, Kind::OpenLdap, "1 old password"),
        ] {
            let window = some_unless_zero(Duration::from_secs(window));
            let policy = LockoutPolicy { max_failures, window, lockout: None };
            let text = of(Lockout::After(policy), Retries::Limited(kind)).to_string();
            assert!(text.ends_with(&format!("tolerates up to {tolerated}")), "{kind:?}: {text}");
        }
    }

    #[test]
    fn lockout_safety_is_derived_from_the_threshold_the_window_and_the_ttls() {
        let policy = |max_failures, window| {
            let window = some_unless_zero(Duration::from_secs(window));
            Lockout::After(LockoutPolicy { max_failures, window, lockout: None })
        };
        for (lockout, retries, reason, text) in [
            (
                policy(5, 1800),
                Retries::WithinBudget,
                "Safe",
                "an old password causes 1 failure and the lockout threshold is 5, so an account tolerates up to 4 old \
                 passwords",
            ),
            (
                policy(3, 0),
                Retries::WithinBudget,
                "Safe",
                "an old password causes 1 failure and the lockout threshold is 3, so an account tolerates up to 2 old \
                 passwords",
            ),
            (
                policy(1, 0),
                Retries::WithinBudget,
                "ThresholdTooLow",
                "one old password causes 1 failure and the lockout threshold is 1;",
            ),
            // The failures occur after 0 and 10 seconds, and after 15 and 45 minutes. The next one comes an hour later.
            (
                policy(5, 1800),
                Retries::AfterTtl(DEFAULT),
                "Safe",
                "an old password causes 4 failures and the lockout threshold is 5, so an account tolerates up to 1 \
                 old password",
            ),
            (
                policy(3, 1800),
                Retries::AfterTtl(DEFAULT),
                "ThresholdTooLow",
                "one old password causes 4 failures and the lockout threshold is 3;",
            ),
            (
                policy(5, 0),
                Retries::AfterTtl(DEFAULT),
                "ThresholdTooLow",
                "the failures of one old password add up to the lockout threshold of 5;",
            ),
            (
                policy(9, 86_400),
                Retries::AfterTtl(DEFAULT),
                "ThresholdTooLow",
                "the failures of one old password add up",
            ),
            (Lockout::Never, Retries::AfterTtl(DEFAULT), "NoLockout", "no known lockout policy locks an account"),
        ] {
            let safety = of(lockout, retries);
            assert_eq!(safety.reason(), reason, "{lockout:?} {retries:?}");
            assert!(safety.to_string().starts_with(text), "{safety}");
            assert_eq!(safety.is_safe(), matches!(reason, "Safe" | "NoLockout"));
        }
    }
}
