//! The lockout policy of a directory.

use std::time::Duration;

use bindproxy_config as config;

use super::time::DirectoryTime;

/// How a directory responds to repeated failed binds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lockout {
    Never,
    After(LockoutPolicy),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LockoutPolicy {
    /// The lockout threshold: the failure count at which the account is locked.
    pub max_failures: u32,
    /// The time for which a failure counts. `None`: until a success.
    pub window: Option<Duration>,
    /// The time for which an account stays locked. `None`: until an administrator unlocks it.
    pub lockout: Option<Duration>,
}

/// What is known about the lockout policy of one account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccountPolicy {
    /// The policy is known to apply to this account.
    Own(Lockout),
    /// The account's own policy never locks, so this is the configured `lockoutPolicy`. The account may be an exempted
    /// service account, or one whose password is checked by a backend that does lock. So soft lockout limits the
    /// failures that it forwards for the account, but does nothing that could halt a service.
    Exempt(LockoutPolicy),
    /// The account's own policy cannot be read. This is the strictest known policy.
    Assumed(Lockout),
    Unknown,
}

impl AccountPolicy {
    /// Returns `None` if the policy is unknown or locks nobody.
    pub fn limits(self) -> Option<LockoutPolicy> {
        match self {
            Self::Own(lockout) | Self::Assumed(lockout) => lockout.policy(),
            Self::Exempt(policy) => Some(policy),
            Self::Unknown => None,
        }
    }

    /// Returns the policy of an account that the directory itself never locks.
    pub(super) fn exempt_from(configured: Option<Lockout>) -> Self {
        configured.and_then(Lockout::policy).map_or(Self::Own(Lockout::Never), Self::Exempt)
    }

    /// Returns true if the directory is known never to lock the account by itself.
    pub fn is_exempt(self) -> bool {
        matches!(self, Self::Exempt(_) | Self::Own(Lockout::Never))
    }
}

/// Directories count in whole seconds, so a failure counts for up to this much longer than the policy says.
pub const TIMESTAMP_ROUNDING: Duration = Duration::from_millis(1500);

impl Lockout {
    pub fn policy(self) -> Option<LockoutPolicy> {
        match self {
            Self::Never => None,
            Self::After(policy) => Some(policy),
        }
    }

    /// Returns true if fewer failures lock an account than under `other`.
    pub fn locks_before(self, other: Self) -> bool {
        self.policy().is_some_and(|own| other.policy().is_none_or(|other| own.max_failures < other.max_failures))
    }

    /// Merges the policies for several accounts into one that is safe for all of them.
    pub fn strictest(self, other: Self) -> Self {
        let (Self::After(one), Self::After(two)) = (self, other) else {
            return if self == Self::Never { other } else { self };
        };
        let longest = |one: Option<Duration>, two: Option<Duration>| Some(one?.max(two?));
        Self::After(LockoutPolicy {
            max_failures: one.max_failures.min(two.max_failures),
            window: longest(one.window, two.window),
            lockout: longest(one.lockout, two.lockout),
        })
    }
}

impl LockoutPolicy {
    /// Returns the effective reserve: the failures that soft lockout leaves for logins that bypass the proxy, such as
    /// Kerberos.
    ///
    /// At a threshold of 3, reserving 2 failures would let one typo use up all failures that the proxy may forward. So
    /// the reserve shrinks until two passwords can be tried. It is at least 1, or the proxy itself would forward the
    /// failure that locks the account.
    pub fn reserve(&self, configured: u32) -> u32 {
        configured.min(self.max_failures.saturating_sub(2)).max(1)
    }

    /// Returns the threshold minus the failures reserved for logins that bypass the proxy: the failure count at which
    /// throttling begins.
    pub fn budget(&self, configured_reserve: u32) -> u32 {
        self.max_failures.saturating_sub(self.reserve(configured_reserve))
    }

    /// Returns true if one more failure locks an account that already has `failures`.
    pub fn would_lock(&self, failures: u32) -> bool {
        failures.saturating_add(1) >= self.max_failures
    }

    /// Returns how long soft lockout's limit on guesses applies in place of the directory lockout that it has
    /// prevented. This is at most a day: where only an administrator ends a lockout, the administrator would find no
    /// lockout to end in the directory.
    pub fn prevented_lock_time(&self) -> Duration {
        self.lockout.unwrap_or(Duration::MAX).min(Duration::from_secs(86_400))
    }

    /// Returns whether a failure at `failed` still counts at `now`.
    pub(super) fn counts(&self, failed: DirectoryTime, now: DirectoryTime) -> bool {
        self.window.is_none_or(|window| now.since(failed) <= window + TIMESTAMP_ROUNDING)
    }

    /// Returns the earliest time at which a series of `failures` that ended at `last` can have begun, at a directory
    /// that resets its count after a window without a failure.
    pub(super) fn earliest_start(&self, failures: u32, last: DirectoryTime) -> Option<DirectoryTime> {
        Some(last.before(self.window?.saturating_mul(failures.saturating_sub(1))))
    }
}

impl From<&config::LockoutPolicy> for Lockout {
    fn from(policy: &config::LockoutPolicy) -> Self {
        let config::LockoutPolicy { max_failures, window_seconds, lockout_seconds, covers_hidden: _ } = policy;
        if *max_failures == 0 {
            return Self::Never;
        }
        Self::After(LockoutPolicy {
            max_failures: *max_failures,
            window: some_unless_zero(window_seconds.duration()),
            lockout: some_unless_zero(lockout_seconds.duration()),
        })
    }
}

/// Directories and the configuration write "unlimited" as 0.
pub(super) fn some_unless_zero(duration: Duration) -> Option<Duration> {
    Some(duration).filter(|duration| !duration.is_zero())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_strictest_policy_has_the_longest_window_and_the_lowest_threshold() {
        let policy = |max_failures, window: u64, lockout: u64| {
            let [window, lockout] = [window, lockout].map(|seconds| some_unless_zero(Duration::from_secs(seconds)));
            Lockout::After(LockoutPolicy { max_failures, window, lockout })
        };
        assert_eq!(policy(5, 60, 0).strictest(policy(3, 30, 9)), policy(3, 60, 0));
        assert_eq!(policy(5, 0, 9).strictest(policy(9, 30, 8)), policy(5, 0, 9));
        assert_eq!(Lockout::Never.strictest(policy(1, 2, 3)), policy(1, 2, 3));
        assert_eq!(policy(1, 2, 3).strictest(Lockout::Never), policy(1, 2, 3));
        assert_eq!(Lockout::Never.strictest(Lockout::Never), Lockout::Never);
    }

    #[test]
    fn a_failure_counts_slightly_longer_than_the_observation_window() {
        let policy = LockoutPolicy { max_failures: 3, window: Some(Duration::from_secs(10)), lockout: None };
        let now = DirectoryTime::from_unix_seconds(100);
        assert!(policy.counts(DirectoryTime(88_500_000), now) && !policy.counts(DirectoryTime(88_499_999), now));
        assert!(LockoutPolicy { window: None, ..policy }.counts(DirectoryTime(0), now));
        assert!(policy.counts(DirectoryTime::from_unix_seconds(105), now), "the directory's clock may be ahead");
    }
}
