//! Decides by the state of an account for how long a wrong password is remembered.

use std::time::Duration;

use super::kind::Kind;
use super::lockout::ROUNDING;
use super::state::{AccountState, AccountStatus, Lock, PasswordChange, PasswordVersion, UnknownStatus};

/// The decision about a password that is remembered as wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryDecision {
    /// The account shows that nothing has changed.
    StillWrong,
    /// Nothing is known that would end the failure.
    Refuse,
    /// Its TTL is over.
    Retry,
    /// The account has changed, or may have: the earlier failures of the name get a new chance too.
    NewChance,
}

impl RetryDecision {
    #[must_use]
    pub fn refuses(self) -> bool {
        matches!(self, Self::StillWrong | Self::Refuse)
    }
}

/// A remembered failure whose password is sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RememberedFailure {
    /// The state of the account under which the password failed.
    pub password_version: PasswordVersion,
    /// True if the TTL has passed that the failure got at first.
    pub expired: bool,
    /// False if it has ended, by its TTL or early. Each [`RetryDecision::StillWrong`] moves that end.
    pub is_live: bool,
    /// True if the password was forwarded once more, and failed again.
    pub has_failed_again: bool,
    /// Time since the directory last checked the password.
    pub age: Duration,
}

/// What a read says about the failures that are remembered for a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CurrentVersion {
    version: PasswordVersion,
    /// The password version of this account before its first change.
    unchanged: PasswordVersion,
    shows_changes: bool,
    failures: u32,
    /// The further failures that would not lock the account.
    room: u32,
}

/// A password may be kept where no attribute shows its change, and nothing has given that away yet.
const RETRY_INTERVAL: Duration = Duration::from_secs(86_400);

/// The upper bits of a password version under which a failure holds for its TTL at most.
const FOR_TTL: u64 = 0xFFFF << 48;

/// Returns the version to store with a failure that ends with its TTL, or earlier when `version` changes.
#[must_use]
pub(crate) fn for_ttl(version: PasswordVersion) -> PasswordVersion {
    PasswordVersion::from_bits(version.bits() | FOR_TTL).unwrap_or(version)
}

impl CurrentVersion {
    /// The directory has no account of the name. It may have one at the next read.
    pub(crate) const NOBODY: Self = Self {
        version: PasswordVersion::NO_ACCOUNT,
        unchanged: PasswordVersion::NO_ACCOUNT,
        shows_changes: false,
        failures: 0,
        room: u32::MAX,
    };

    /// `changes_unseen`: the password is known to have changed under this same state.
    #[must_use]
    pub fn of(state: &AccountState, changes_unseen: bool) -> Self {
        let shows_changes = match state.changed {
            PasswordChange::Password(_) | PasswordChange::Entry(_) => true,
            // OpenLDAP shows the same for a password that it leaves to another service, as with {SASL}.
            PasswordChange::Never => state.directory != Kind::OpenLdap,
            PasswordChange::Hidden => false,
        };
        let failures = state.failures.unwrap_or(0);
        Self {
            version: state.password_version,
            unchanged: PasswordVersion::of(state.account, PasswordChange::Never),
            shows_changes: shows_changes && !changes_unseen,
            failures,
            room: state.policy.limits().map_or(u32::MAX, |policy| policy.max_failures.saturating_sub(failures + 1)),
        }
    }

    /// Returns whether a failure under `version` holds, or `None` if its TTL decides.
    #[must_use]
    pub fn holds(self, version: PasswordVersion) -> Option<bool> {
        if version == self.version && self.shows_changes {
            Some(true)
        } else if version == self.version || version == for_ttl(self.version) {
            (!self.may_retry()).then_some(true)
        } else {
            Some(false)
        }
    }

    /// A retry never locks the account, and only the first one may take the last failure that does not.
    fn may_retry(self) -> bool {
        self.failures == 0 || self.room >= self.failures.min(2)
    }
}

/// Decides about a password that is remembered as wrong. `present` is `None` if the account cannot be read.
#[must_use]
pub fn repeated(remembered: &RememberedFailure, present: Option<CurrentVersion>) -> RetryDecision {
    let RememberedFailure { password_version, expired, is_live, has_failed_again, age } = *remembered;
    let Some(present) = present else { return if expired { RetryDecision::Retry } else { RetryDecision::Refuse } };
    match present.holds(password_version) {
        Some(true) if password_version != present.version || !present.shows_changes => RetryDecision::Refuse,
        Some(true) if age >= RETRY_INTERVAL && (present.failures == 0 || present.room >= 2) => RetryDecision::NewChance,
        Some(true) => RetryDecision::StillWrong,
        None if is_live => RetryDecision::Refuse,
        None => RetryDecision::Retry,
        Some(false) => {
            // Something may change all the time: a job that writes to every entry, or replicas that disagree.
            let was_retried_by_ttl =
                password_version == for_ttl(password_version) || password_version == present.unchanged;
            let survived_a_change = has_failed_again && !was_retried_by_ttl;
            if survived_a_change && is_live && !expired { RetryDecision::Refuse } else { RetryDecision::NewChance }
        }
    }
}

/// The time for which to remember the password of a bind that was answered with a bare 49.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retention {
    /// The directory did not check the password.
    Nothing,
    UntilChange(PasswordVersion),
    /// For its TTL, unless the account changes first.
    ForTtl(PasswordVersion),
    /// For `firstTTLSeconds`.
    Briefly,
    /// For the TTL of a failure without account state.
    AsWithoutState,
}

impl Retention {
    /// Returns the password version to store with the failure.
    #[must_use]
    pub fn password_version(self) -> Option<PasswordVersion> {
        match self {
            Self::UntilChange(version) => Some(version),
            Self::ForTtl(version) => Some(for_ttl(version)),
            Self::Nothing | Self::Briefly | Self::AsWithoutState => None,
        }
    }

    /// Returns true if the refusal of a password that was right is no sign of a fault in the server.
    #[must_use]
    pub(crate) fn is_explained_by_state(self) -> bool {
        self != Self::AsWithoutState
    }
}

/// After a change, replicas may disagree, and a second change may carry the same time.
const SETTLING: Duration = Duration::from_secs(2);

/// Returns true if the password was changed a moment ago.
#[must_use]
pub(crate) fn is_settling(state: &AccountState) -> bool {
    state.changed.time().is_some_and(|changed| state.read_at.since(changed) < SETTLING)
}

/// Returns true if a failure of this `age` was remembered briefly only because the account was settling, and a second one
/// would lock it.
#[must_use]
pub(crate) fn is_retry_too_risky(state: &AccountState, age: Duration) -> bool {
    let was_settling = state.changed.time().is_some_and(|at| state.read_at.since(at) < age + SETTLING + ROUNDING);
    was_settling && CurrentVersion::of(state, false).room == 0
}

/// A bind that was answered with a bare 49, with the states that were read on its connection.
#[derive(Clone, Copy, Debug)]
pub struct Refused<'a> {
    pub before: Option<&'a AccountState>,
    pub after: &'a AccountState,
    /// The time from the bind to the read after it.
    pub elapsed: Duration,
    pub was_right: WasRight,
}

/// Whether a password that has failed was right before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WasRight {
    No,
    /// Under this state of the account, if that was read.
    Yes(Option<PasswordVersion>),
}

impl Refused<'_> {
    /// Returns true if the directory is seen to have counted the failure.
    #[must_use]
    pub(crate) fn was_counted(&self) -> bool {
        let after = self.after;
        match (self.before, after.last_failure) {
            (Some(before), _) => after.last_failure > before.last_failure || after.failures > before.failures,
            (None, Some(last)) => after.read_at.since(last) <= self.elapsed + ROUNDING,
            (None, None) => after.failures > Some(0),
        }
    }

    /// Returns true if the password was right until a change that the account shows.
    #[must_use]
    pub(crate) fn is_former(&self) -> bool {
        matches!(self.was_right, WasRight::Yes(Some(version)) if version != self.after.password_version)
    }

    /// OpenLDAP answers every password in the same way while it does not check them, and records no failure then. The
    /// other directories name the reason in their answer.
    #[must_use]
    pub fn retention(&self) -> Retention {
        let Self { before, after, elapsed: _, was_right } = *self;
        let hides_locks = after.directory == Kind::OpenLdap;
        let checks_nothing = |state: &AccountState| {
            state.lock.is_in_force()
                || matches!(
                    state.status,
                    AccountStatus::NotNow | AccountStatus::Expired | AccountStatus::Unsure(UnknownStatus::Idle)
                )
        };
        // A lock whose time is over stays in the entry until a bind is checked, or a little longer at a consumer.
        let has_just_ended = after.lock == Lock::Over
            && after
                .last_failure
                .zip(after.policy.limits().and_then(|policy| policy.lockout))
                .is_none_or(|(last, lock)| after.read_at.since(last) < lock + 2 * ROUNDING);
        let was_unchecked = match before {
            Some(before) => !self.was_counted() && (checks_nothing(before) || checks_nothing(after) || has_just_ended),
            None => checks_nothing(after) || after.lock == Lock::Over,
        };
        if hides_locks && was_unchecked {
            return Retention::Nothing;
        }
        if !self.is_former() && (before.is_none() || was_right != WasRight::No) {
            return Retention::AsWithoutState;
        }
        // Another bind may have locked the account first, so that this password was not checked.
        let was_locked_meanwhile = hides_locks && after.lock.is_in_force();
        let has_changed_meanwhile = before.is_some_and(|before| before.password_version != after.password_version);
        // Active Directory gives the same answer for a domain that it does not know. 389 DS may count a moment later.
        let counts_at_once = matches!(after.directory, Kind::OpenLdap | Kind::ActiveDirectory);
        if has_changed_meanwhile || is_settling(after) || was_locked_meanwhile {
            Retention::Briefly
        } else if counts_at_once && !self.was_counted() {
            Retention::ForTtl(after.password_version)
        } else {
            Retention::UntilChange(after.password_version)
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::account::lockout::{AccountPolicy, Lockout, LockoutPolicy};
    use crate::account::state::AccountId;
    use crate::account::time::DirectoryTime;

    pub(crate) const NOW: i64 = 1_000_000;

    fn at(seconds: i64) -> DirectoryTime {
        DirectoryTime::from_unix_seconds(seconds)
    }

    /// An account that locks at 5 failures, whose password was changed at `changed`; 0 is never.
    pub(crate) fn account(directory: Kind, changed: i64, failures: u32, lock: Lock) -> AccountState {
        let account = AccountId([1; 16]);
        let change = if changed == 0 { PasswordChange::Never } else { PasswordChange::Password(at(changed)) };
        let policy = LockoutPolicy { max_failures: 5, window: None, lockout: Some(Duration::from_secs(600)) };
        AccountState {
            account,
            dn: "cn=alice".into(),
            password_version: PasswordVersion::of(account, change),
            changed: change,
            failures: Some(failures),
            policy: AccountPolicy::Own(Lockout::After(policy)),
            last_failure: (failures > 0).then(|| at(NOW - 100 + i64::from(failures))),
            failures_began: None,
            lock,
            status: AccountStatus::Usable,
            directory,
            read_at: at(NOW),
        }
    }

    #[test]
    fn a_remembered_password_is_refused_until_the_account_changes() {
        use RetryDecision::{NewChance, Refuse, Retry, StillWrong};
        let state = |changed, failures| account(Kind::OpenLdap, changed, failures, Lock::Open);
        let read = |changed, failures| Some(CurrentVersion::of(&state(changed, failures), false));
        let (known, never) = (state(5, 0).password_version, state(0, 0).password_version);
        let remembered = |password_version, expired: bool, has_failed_again, hours: u64| RememberedFailure {
            password_version,
            expired,
            is_live: !expired,
            has_failed_again,
            age: Duration::from_secs(hours * 3600),
        };
        let (unseen, nobody) = (Some(CurrentVersion::of(&state(5, 0), true)), for_ttl(PasswordVersion::NO_ACCOUNT));
        for (why, remembered, present, decision) in [
            ("nothing read", remembered(known, false, false, 1), None, Refuse),
            ("nothing read, TTL over", remembered(known, true, false, 1), None, Retry),
            ("same state", remembered(known, true, true, 23), read(5, 0), StillWrong),
            ("same state, once a day", remembered(known, false, false, 24), read(5, 2), NewChance),
            ("same state, close to a lock", remembered(known, false, false, 99), read(5, 3), StillWrong),
            ("changed", remembered(known, false, false, 0), read(6, 3), NewChance),
            ("changed again", remembered(known, false, true, 99), read(6, 0), Refuse),
            ("changed again, TTL over", remembered(known, true, true, 1), read(6, 0), NewChance),
            ("no change shows", remembered(never, false, false, 0), read(0, 1), Refuse),
            ("no change shows, TTL over", remembered(never, true, false, 0), read(0, 2), Retry),
            ("no change shows, close to a lock", remembered(never, true, false, 0), read(0, 3), Refuse),
            ("the first change", remembered(never, false, true, 0), read(6, 0), NewChance),
            ("changes are unseen, TTL over", remembered(known, true, false, 0), unseen, Retry),
            ("not counted, TTL over", remembered(for_ttl(known), true, false, 0), read(5, 0), Retry),
            ("not counted, changed", remembered(for_ttl(known), false, true, 0), read(6, 0), NewChance),
            ("no account", remembered(nobody, false, true, 0), Some(CurrentVersion::NOBODY), Refuse),
            ("a new account", remembered(nobody, false, true, 0), read(0, 0), NewChance),
        ] {
            assert_eq!(repeated(&remembered, present), decision, "{why}");
        }
    }

    #[test]
    fn a_failure_right_after_a_change_is_not_repeated_into_a_lock() {
        let is_risky = |changed, failures| {
            is_retry_too_risky(&account(Kind::OpenLdap, changed, failures, Lock::Open), Duration::from_secs(10))
        };
        assert_eq!([is_risky(NOW - 11, 4), is_risky(NOW - 11, 3), is_risky(NOW - 60, 4)], [true, false, false]);
    }

    #[test]
    fn the_account_state_decides_how_long_a_bare_49_is_remembered() {
        use Retention::{AsWithoutState, Briefly, ForTtl, Nothing, UntilChange};
        use WasRight::{No, Yes};
        let openldap = |changed, failures, lock| account(Kind::OpenLdap, changed, failures, lock);
        let server_389 = |changed, failures| account(Kind::DirectoryServer389, changed, failures, Lock::Open);
        let active = |failures| account(Kind::ActiveDirectory, 5, failures, Lock::Open);
        let (open, locked) = (Lock::Open, Lock::ForGood);
        let version = |changed| openldap(changed, 0, open).password_version;
        let just_failed = AccountState { last_failure: Some(at(NOW)), ..openldap(5, 1, open) };
        let not_yet = AccountState { status: AccountStatus::NotNow, ..openldap(5, 0, open) };
        for (why, before, after, was_right, retention) in [
            ("locked before", Some(openldap(5, 3, locked)), openldap(5, 3, locked), No, Nothing),
            ("not valid yet", Some(not_yet.clone()), not_yet, No, Nothing),
            ("last good, locked now", None, openldap(5, 3, locked), Yes(None), Nothing),
            ("last good, the lock ended just now", None, openldap(5, 3, Lock::Over), Yes(None), Nothing),
            ("the former password", None, just_failed.clone(), Yes(Some(version(4))), UntilChange(version(5))),
            ("right under the same state", None, just_failed, Yes(Some(version(5))), AsWithoutState),
            ("counted", Some(openldap(5, 0, open)), openldap(5, 1, open), No, UntilChange(version(5))),
            ("the lock was over", Some(openldap(5, 3, Lock::Over)), openldap(5, 4, open), No, UntilChange(version(5))),
            ("the lock ended just now", Some(openldap(5, 3, Lock::Over)), openldap(5, 3, Lock::Over), No, Nothing),
            ("locked meanwhile", Some(openldap(5, 2, open)), openldap(5, 3, locked), No, Briefly),
            ("not counted", Some(openldap(5, 1, open)), openldap(5, 1, open), No, ForTtl(version(5))),
            ("a foreign domain", Some(active(1)), active(1), No, ForTtl(version(5))),
            ("389 DS counts later", Some(server_389(5, 1)), server_389(5, 1), No, UntilChange(version(5))),
            ("changed in between", Some(server_389(5, 0)), server_389(6, 1), No, Briefly),
            ("changed just now", Some(server_389(NOW - 1, 0)), server_389(NOW - 1, 1), No, Briefly),
            (
                "changed 2 s ago",
                Some(server_389(NOW - 2, 0)),
                server_389(NOW - 2, 1),
                No,
                UntilChange(version(NOW - 2)),
            ),
            ("not read before", None, server_389(5, 1), No, AsWithoutState),
        ] {
            let refused = Refused { before: before.as_ref(), after: &after, elapsed: Duration::ZERO, was_right };
            assert_eq!(refused.retention(), retention, "{why}");
        }
    }
}
