//! Decides about a bind by the state of its account.

use std::time::Duration;

use super::kind::Kind;
use super::state::{AccountState, Lock, StateMark};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Answer as a wrong password is answered, without the directory.
    Refuse,
    Forward,
}

/// A remembered failure whose password is sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remembered {
    /// The state of the account under which the password failed, if it is known.
    pub credential: Option<StateMark>,
    /// True if the failure's TTL has passed.
    pub expired: bool,
    /// True if the password was already forwarded because of a change, and failed again.
    pub survived_a_change: bool,
    /// Time since the directory last checked the password.
    pub age: Duration,
}

/// Some passwords are kept where no attribute shows their change, so a remembered one is tried again after this time.
const RETRY_INTERVAL: Duration = Duration::from_secs(86_400);

/// Decides about a password that is remembered as wrong. `state` is the present one, or `None` if it cannot be read.
#[must_use]
pub fn repeated(remembered: &Remembered, state: Option<&AccountState>) -> Decision {
    let Remembered { credential, expired, survived_a_change, age } = *remembered;
    let forward = match (credential, state) {
        (None, _) | (_, None) => expired,
        (Some(known), Some(state)) if known == state.credential => age >= RETRY_INTERVAL && state.failures == Some(0),
        // Something may change all the time: a job that writes to every entry, or replicas that disagree.
        (Some(_), Some(_)) => !survived_a_change || expired,
    };
    if forward { Decision::Forward } else { Decision::Refuse }
}

/// The failures that an account can bear.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The failure that locks the account.
    pub max_failures: u32,
    /// Failures that are left to others.
    pub reserve: u32,
}

impl Budget {
    /// Returns the budget of the first password after a flush. It may use the reserve, so that an administrator can let
    /// the owner in.
    #[must_use]
    pub fn after_flush(self) -> Self {
        Self { reserve: 1, ..self }
    }
}

/// Decides about a password that was not right before, so that it cannot lock the account. `is_known`: this
/// password failed or was held back before.
#[must_use]
pub fn unproven(state: &AccountState, budget: Budget, is_known: bool) -> Decision {
    match state.lock {
        Lock::Open | Lock::Hidden => {}
        // The directory counts nothing then, or does not lock the account again for the next failure.
        Lock::Until(_) | Lock::ForGood | Lock::Over => return Decision::Forward,
    }
    // Otherwise a threshold that is no higher than the reserve would keep everybody out.
    let failures = state.failures.unwrap_or(0);
    if failures == 0 && !is_known {
        return Decision::Forward;
    }
    // Active Directory keeps its counter when the password is changed. The owner needs one attempt with the new one.
    let changed_since = state.directory == Kind::ActiveDirectory && state.changed.time() > state.last_failure;
    let limit = budget.max_failures.saturating_sub(budget.reserve).saturating_add(u32::from(changed_since));
    let limit = limit.min(budget.max_failures.saturating_sub(1));
    // The last unit is for passwords never seen, so that people with several stale devices get in with their new one.
    let spent = failures.saturating_add(u32::from(is_known));
    if spent >= limit { Decision::Refuse } else { Decision::Forward }
}

/// The time for which to remember the password of a bind that was answered with a bare 49.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retention {
    /// The directory did not check the password.
    Nothing,
    UntilChange(StateMark),
    /// For `firstTTLSeconds`.
    Briefly,
    /// For the TTL of a failure without account state.
    AsWithoutState,
}

/// After a change, replicas may disagree, and a second change may carry the same time.
const SETTLING: Duration = Duration::from_secs(2);

/// Decides what a bare 49 teaches. `before` and `after` were read on the connection of the bind.
///
/// OpenLDAP answers every password in the same way while an account is locked, and records no failure then. The other
/// directories name the lock in their answer.
#[must_use]
pub fn refused(before: Option<&AccountState>, after: Option<&AccountState>, was_last_good: bool) -> Retention {
    let Some(after) = after else { return Retention::AsWithoutState };
    let hides_locks = after.directory == Kind::OpenLdap;
    // A lock whose time is over stays in the entry until a bind is checked, so this one was not.
    if hides_locks && was_last_good && after.lock != Lock::Open {
        return Retention::Nothing;
    }
    let Some(before) = before else { return Retention::AsWithoutState };
    let was_counted = after.last_failure > before.last_failure;
    if hides_locks && before.lock.is_in_force() && !was_counted {
        return Retention::Nothing;
    }
    let is_fresh = after.changed.time().is_some_and(|changed| after.read_at.since(changed) < SETTLING);
    // Another bind may have locked the account first, so that this password was not checked.
    let was_locked_meanwhile = hides_locks && after.lock.is_in_force() && !before.lock.is_in_force();
    if before.credential != after.credential || is_fresh || was_locked_meanwhile {
        Retention::Briefly
    } else if hides_locks && !was_counted {
        Retention::AsWithoutState
    } else {
        Retention::UntilChange(after.credential)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::state::{AccountId, Change, Standing};
    use crate::account::time::DirectoryTime;

    const NOW: i64 = 1_000_000;

    fn at(seconds: i64) -> DirectoryTime {
        DirectoryTime::from_unix_seconds(seconds)
    }

    /// An account whose password was changed at `changed`.
    fn account(directory: Kind, changed: i64, failures: u32, lock: Lock) -> AccountState {
        let (account, change) = (AccountId([1; 16]), Change::Password(at(changed)));
        AccountState {
            account,
            credential: StateMark::of(account, change),
            changed: change,
            dn: "cn=alice".into(),
            failures: Some(failures),
            policy: crate::account::AccountPolicy::Unknown,
            last_failure: (failures > 0).then(|| at(NOW - 100 + i64::from(failures))),
            failures_began: None,
            lock,
            standing: Standing::Usable,
            directory,
            read_at: at(NOW),
        }
    }

    #[test]
    fn a_remembered_password_comes_again() {
        use Decision::{Forward, Refuse};
        let state = |changed, failures| account(Kind::OpenLdap, changed, failures, Lock::Open);
        let known = state(5, 0).credential;
        let remembered = |credential, expired, survived_a_change, hours: u64| Remembered {
            credential,
            expired,
            survived_a_change,
            age: Duration::from_secs(hours * 3600),
        };
        for (why, remembered, state, decision) in [
            ("nothing read", remembered(Some(known), false, false, 1), None, Refuse),
            ("nothing read, TTL over", remembered(Some(known), true, false, 1), None, Forward),
            ("no known state", remembered(None, false, false, 99), Some(state(5, 0)), Refuse),
            ("no known state, TTL over", remembered(None, true, false, 1), Some(state(5, 0)), Forward),
            ("same state", remembered(Some(known), true, true, 23), Some(state(5, 0)), Refuse),
            ("same state, once a day", remembered(Some(known), false, false, 24), Some(state(5, 0)), Forward),
            ("same state, a failure counts", remembered(Some(known), false, false, 99), Some(state(5, 1)), Refuse),
            ("changed", remembered(Some(known), false, false, 0), Some(state(6, 3)), Forward),
            ("changed again", remembered(Some(known), false, true, 99), Some(state(6, 0)), Refuse),
            ("changed again, TTL over", remembered(Some(known), true, true, 1), Some(state(6, 0)), Forward),
        ] {
            assert_eq!(repeated(&remembered, state.as_ref()), decision, "{why}");
        }
    }

    #[test]
    fn a_password_that_was_not_right_before() {
        use Decision::{Forward, Refuse};
        let budget = Budget { max_failures: 5, reserve: 2 };
        let state = |directory, changed, failures, lock| account(directory, changed, failures, lock);
        let open = |failures| state(Kind::ActiveDirectory, 5, failures, Lock::Open);
        for (why, state, first_time, again) in [
            ("no failure", open(0), Forward, Forward),
            ("one failure", open(1), Forward, Forward),
            ("one less than the limit", open(2), Forward, Refuse),
            ("the limit", open(3), Refuse, Refuse),
            ("above the limit", open(4), Refuse, Refuse),
            ("locked", state(Kind::OpenLdap, 5, 5, Lock::Until(at(NOW + 9))), Forward, Forward),
            ("locked for good", state(Kind::OpenLdap, 5, 5, Lock::ForGood), Forward, Forward),
            ("lock is over", state(Kind::OpenLdap, 5, 5, Lock::Over), Forward, Forward),
            ("changed since", state(Kind::ActiveDirectory, NOW - 1, 3, Lock::Open), Forward, Refuse),
            ("changed since, spent", state(Kind::ActiveDirectory, NOW - 1, 4, Lock::Open), Refuse, Refuse),
            ("changed since elsewhere", state(Kind::DirectoryServer389, NOW - 1, 3, Lock::Open), Refuse, Refuse),
        ] {
            assert_eq!((unproven(&state, budget, false), unproven(&state, budget, true)), (first_time, again), "{why}");
        }
    }

    #[test]
    fn without_a_failure_a_new_password_is_tried_at_any_threshold() {
        let state = account(Kind::DirectoryServer389, 5, 0, Lock::Open);
        for max_failures in 1..=3 {
            assert_eq!(unproven(&state, Budget { max_failures, reserve: 2 }, false), Decision::Forward);
        }
    }

    #[test]
    fn the_attempt_after_a_change_never_locks_the_account() {
        let state = account(Kind::ActiveDirectory, NOW - 1, 2, Lock::Open);
        assert_eq!(unproven(&state, Budget { max_failures: 3, reserve: 1 }, false), Decision::Refuse);
        assert_eq!(unproven(&state, Budget { max_failures: 4, reserve: 2 }, false), Decision::Forward);
    }

    #[test]
    fn a_bare_refusal() {
        let openldap = |changed, failures, lock| Some(account(Kind::OpenLdap, changed, failures, lock));
        let other = |changed, failures| Some(account(Kind::DirectoryServer389, changed, failures, Lock::Open));
        let (open, locked) = (Lock::Open, Lock::ForGood);
        let until_change = Retention::UntilChange(openldap(5, 0, open).unwrap().credential);
        for (why, before, after, was_last_good, retention) in [
            ("locked before", openldap(5, 3, locked), openldap(5, 3, locked), false, Retention::Nothing),
            ("last good, locked now", None, openldap(5, 3, locked), true, Retention::Nothing),
            ("last good, the lock ended just now", None, openldap(5, 3, Lock::Over), true, Retention::Nothing),
            ("last good, counted", openldap(5, 0, open), openldap(5, 1, open), true, until_change),
            ("counted", openldap(5, 0, open), openldap(5, 1, open), false, until_change),
            ("the lock was over", openldap(5, 3, Lock::Over), openldap(5, 4, open), false, until_change),
            ("locked meanwhile", openldap(5, 2, open), openldap(5, 3, locked), false, Retention::Briefly),
            ("not counted", openldap(5, 1, open), openldap(5, 1, open), false, Retention::AsWithoutState),
            ("elsewhere, failures say nothing", other(5, 1), other(5, 1), false, until_change),
            ("changed in between", other(5, 0), other(6, 1), false, Retention::Briefly),
            ("changed just now", other(NOW - 1, 0), other(NOW - 1, 1), false, Retention::Briefly),
            ("changed two seconds ago", openldap(NOW - 2, 0, open), openldap(NOW - 2, 1, open), false, {
                Retention::UntilChange(openldap(NOW - 2, 0, open).unwrap().credential)
            }),
            ("not read before", None, other(5, 1), false, Retention::AsWithoutState),
            ("not read after", other(5, 1), None, true, Retention::AsWithoutState),
        ] {
            assert_eq!(refused(before.as_ref(), after.as_ref(), was_last_good), retention, "{why}");
        }
    }
}
