//! The lockout rules of slapd's ppolicy overlay (draft-behera-ldap-password-policy section 5.2), as measured on
//! OpenLDAP 2.5: repeating the same wrong password counts each time, the bind that causes the lock gets the usual
//! answer, and failures during a lock do not count.

use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// pwdMaxFailure: failures until the account is locked. `None` never locks.
    pub max_failures: Option<u32>,
    /// pwdLockoutDuration: duration of a lock. `None` lasts until an administrator unlocks the account.
    pub lockout_duration: Option<Duration>,
    /// pwdFailureCountInterval: how long a failure counts. `None` counts it until the next successful bind.
    pub failure_window: Option<Duration>,
    /// `ppolicy_use_lockout`: the password policy control tells the client that the account is locked.
    pub tell_locked: bool,
    /// The directory supports the password policy control.
    pub password_policy_control: bool,
}

impl Default for Policy {
    /// Locks after three failures until an administrator unlocks, and does not tell the client.
    fn default() -> Self {
        Self {
            max_failures: Some(3),
            lockout_duration: None,
            failure_window: None,
            tell_locked: false,
            password_policy_control: true,
        }
    }
}

/// The lockout state of one account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Account {
    failures: Vec<Duration>,
    locked_since: Option<Duration>,
}

impl Account {
    /// Returns true if the account is locked at `now`. Clears a lock that has expired, with its failures.
    pub(crate) fn is_locked(&mut self, policy: &Policy, now: Duration) -> bool {
        let Some(since) = self.locked_since else { return false };
        match policy.lockout_duration {
            Some(duration) if now >= since.saturating_add(duration) => {
                self.unlock();
                false
            }
            _ => true,
        }
    }

    /// Counts a failure. Call [`Account::is_locked`] first.
    pub(crate) fn failed(&mut self, policy: &Policy, now: Duration) {
        if let Some(window) = policy.failure_window {
            self.failures.retain(|&failure| now < failure.saturating_add(window));
        }
        self.failures.push(now);
        if policy.max_failures.is_some_and(|limit| self.failures.len() >= limit as usize) {
            self.locked_since = Some(now);
        }
    }

    /// Clears the failures after a successful bind.
    pub(crate) fn succeeded(&mut self) {
        self.failures.clear();
    }

    /// Removes the lock and the failures.
    pub(crate) fn unlock(&mut self) {
        *self = Self::default();
    }

    /// Returns the times of the counted failures, oldest first.
    pub(crate) fn failures(&self) -> &[Duration] {
        &self.failures
    }

    /// Returns the start of the lock, as of the last call to [`Account::is_locked`].
    pub(crate) fn locked_since(&self) -> Option<Duration> {
        self.locked_since
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn the_third_failure_locks_the_account_until_it_is_unlocked() {
        let policy = Policy::default();
        let mut account = Account::default();
        for second in 0..3 {
            assert!(!account.is_locked(&policy, at(second)));
            account.failed(&policy, at(second));
        }
        assert!(account.is_locked(&policy, at(1_000_000)));
        account.unlock();
        assert!(!account.is_locked(&policy, at(1_000_001)));
        assert!(account.failures().is_empty());
    }

    #[test]
    fn a_success_resets_the_failure_count() {
        let policy = Policy::default();
        let mut account = Account::default();
        account.failed(&policy, at(0));
        account.failed(&policy, at(1));
        account.succeeded();
        account.failed(&policy, at(2));
        account.failed(&policy, at(3));
        assert!(!account.is_locked(&policy, at(4)));
    }

    #[test]
    fn a_lockout_ends_exactly_after_its_duration() {
        let policy = Policy { lockout_duration: Some(Duration::from_secs(60)), ..Policy::default() };
        let mut account = Account::default();
        for _ in 0..3 {
            account.failed(&policy, at(10));
        }
        assert!(account.is_locked(&policy, Duration::from_millis(69_999)));
        assert!(!account.is_locked(&policy, at(70)));
        account.failed(&policy, at(71));
        assert!(!account.is_locked(&policy, at(71)));
    }

    #[test]
    fn failures_outside_the_window_do_not_count() {
        let policy = Policy { failure_window: Some(Duration::from_secs(10)), ..Policy::default() };
        let mut account = Account::default();
        for second in [0, 5, 10, 15] {
            account.failed(&policy, at(second));
            assert!(!account.is_locked(&policy, at(second)), "{second}");
        }
        account.failed(&policy, at(16));
        assert!(account.is_locked(&policy, at(16)));
    }

    #[test]
    fn without_a_lockout_threshold_no_account_is_locked() {
        let policy = Policy { max_failures: None, ..Policy::default() };
        let mut account = Account::default();
        for second in 0..1000 {
            account.failed(&policy, at(second));
        }
        assert!(!account.is_locked(&policy, at(1000)));
    }
}
