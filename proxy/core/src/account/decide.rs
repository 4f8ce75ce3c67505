//! Decides from the state of an account how long an incorrect password stays cached.
//!
//! A failure is stored with the account's current *password version*, a hash of its last password change. While that
//! version stays the same, the password cannot have become correct, so a phone's old password need not be retried after
//! each TTL. When the version changes, the failure expires immediately.

use std::time::Duration;

use super::lockout::TIMESTAMP_ROUNDING;
use super::state::{AccountState, AccountStatus, Lock, PasswordVersion, UnknownStatus};
use super::time::DirectoryTime;

/// The decision about a bind with a known-bad password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryDecision {
    /// The account state shows that nothing has changed.
    StillWrong,
    /// Nothing suggests that the cached failure is outdated.
    Refuse,
    /// The failure's TTL has expired.
    Retry,
    /// The account has changed, or may have. The other cached failures for the name may be retried too.
    NewChance,
}

impl RetryDecision {
    pub fn refuses(self) -> bool {
        matches!(self, Self::StillWrong | Self::Refuse)
    }
}

/// A cached failure whose password is sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RememberedFailure {
    /// The state of the account under which the password failed.
    pub password_version: PasswordVersion,
    /// False if the failure has expired, by its TTL or early. Each [`RetryDecision::StillWrong`] extends its lifetime.
    pub is_live: bool,
    /// Time since the directory last checked the password.
    pub age: Duration,
}

/// What a read of the account implies for the cached failures of a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CurrentVersion {
    version: PasswordVersion,
    /// The password version that is stored with a cached rejection for an expired password.
    of_expiry: Option<PasswordVersion>,
    /// True if an incorrect password can have become correct only through a change that shows in the account's password
    /// version.
    is_conclusive: bool,
}

/// Even if the account shows no password change, a known-bad password is retried after this time. The password may be
/// stored where no attribute shows its change, and a correct password would otherwise be rejected forever.
pub(crate) const MAX_FAILURE_AGE: Duration = Duration::from_secs(86_400);

/// These bits are set in a stored password version to mark a failure that is valid for at most its TTL.
const FOR_TTL_BITS: u64 = 0xFFFF << 48;

/// Returns the version to store with a failure that ends with its TTL, or earlier when `version` changes.
#[inline]
pub(crate) fn for_ttl(version: PasswordVersion) -> PasswordVersion {
    PasswordVersion::from_bits(version.bits() | FOR_TTL_BITS).unwrap_or(version)
}

impl CurrentVersion {
    /// The directory has no account with this name. The account may exist at the next read.
    pub(crate) const NOBODY: Self =
        Self { version: PasswordVersion::NO_ACCOUNT, of_expiry: None, is_conclusive: false };

    /// `changes_unseen` says that the password is known to have changed although the account's entry shows no change.
    pub fn of(state: &AccountState, changes_unseen: bool) -> Self {
        // An unchanged version proves nothing if password changes are not visible, or if the entry was edited: an
        // administrator may have removed an access rule that made OpenLDAP reject the correct password.
        let is_conclusive = state.shows_changes() && !changes_unseen && !state.is_edited_since_failure;
        let of_expiry = state.expired_password.map(|expired| expired.version(state.password_version));
        Self { version: state.password_version, of_expiry, is_conclusive }
    }

    /// Returns whether a failure stored under `version` is still valid, or `None` if that depends on its TTL.
    #[inline]
    pub fn holds(self, version: PasswordVersion) -> Option<bool> {
        let current = match self.of_expiry {
            Some(of_expiry) if is_same(version, of_expiry) => of_expiry,
            Some(_) | None => self.version,
        };
        if version == current && self.is_conclusive {
            return Some(true);
        }
        // A server that does not show the account shows no password change either. It may only hide the account, and
        // would then count the old password again.
        (!is_same(version, current) && current != PasswordVersion::NO_ACCOUNT).then_some(false)
    }
}

/// Returns true if a failure was stored under the `current` password version, whether it was cached only for its TTL or
/// until the password changes.
#[inline]
pub(crate) fn is_same(stored: PasswordVersion, current: PasswordVersion) -> bool {
    stored == current || stored == for_ttl(current)
}

/// Decides whether to retry a known-bad password.
pub fn repeated(remembered: &RememberedFailure, current_version: CurrentVersion) -> RetryDecision {
    let RememberedFailure { password_version, is_live, age } = *remembered;
    match current_version.holds(password_version) {
        Some(true) if age < MAX_FAILURE_AGE => RetryDecision::StillWrong,
        Some(_) => RetryDecision::NewChance,
        None if is_live => RetryDecision::Refuse,
        None => RetryDecision::Retry,
    }
}

/// Returns the time since the last password change, if a password that failed before that change may be retried. This
/// is for a cached failure without a stored password version, as after a slow account read.
///
/// The retried password may be an old one, so the account must be able to take its failure and still leave an attempt
/// for the user. The change counts from the end of its second. Otherwise, a reset in the same second as the failure
/// would look older than the failure.
pub(crate) fn age_of_reset(state: &AccountState) -> Option<Duration> {
    let rounding = if state.directory.dates_changes_by_the_second() { TIMESTAMP_ROUNDING } else { Duration::ZERO };
    let changed = state.changed.time()?.after(rounding);
    let failures = state.failures? + state.doubtful_failures;
    let has_room = state.policy.limits().is_none_or(|policy| failures + 1 < policy.max_failures);
    (state.shows_changes() && has_room && !state.lock.is_in_force() && changed <= state.read_at)
        .then(|| state.read_at.since(changed))
}

/// How long to cache the password of a bind that failed with result code 49 and no further reason.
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
    PlainTtl,
    /// Cache the password like one that was never seen: initially for `firstTTLSeconds`, even if it was known to be
    /// correct. The account may be locked, and any difference would show an attacker which guess was correct.
    AsIfUnknown,
}

impl Retention {
    /// Returns the password version to store with the failure.
    pub fn password_version(self) -> Option<PasswordVersion> {
        match self {
            Self::UntilChange(version) => Some(version),
            Self::ForTtl(version) => Some(for_ttl(version)),
            Self::Nothing | Self::Briefly | Self::PlainTtl | Self::AsIfUnknown => None,
        }
    }

    /// Returns true if the state of the account explains why a known-good password was rejected. Such a rejection does
    /// not indicate that the server's password backend is down.
    pub(crate) fn is_explained_by_state(self) -> bool {
        self != Self::PlainTtl
    }
}

/// The time that a directory needs to finish a write. Until then, a plugin may not have counted a failure, replicas may
/// disagree about a change, and a second change may get the same timestamp.
pub(crate) const SETTLING_TIME: Duration = Duration::from_secs(2);

/// Returns true if the password was changed a moment ago.
pub(crate) fn is_settling(state: &AccountState) -> bool {
    state.changed.time().is_some_and(|changed| state.read_at.since(changed) < SETTLING_TIME)
}

/// A bind that failed with result code 49 and no further reason, with the account states that were read before and
/// after it on the same connection.
#[derive(Clone, Copy, Debug)]
pub struct Refused<'a> {
    pub before: Option<&'a AccountState>,
    pub after: &'a AccountState,
    /// The time from the bind to the read after it.
    pub elapsed: Duration,
    pub was_right: WasRight,
    /// True if the bind came long enough after the last password change that a second change would produce a different
    /// change timestamp, and so a different password version.
    pub is_change_settled: bool,
}

/// Whether a password that has failed was correct earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WasRight {
    No,
    /// The password was correct under this password version, if the version was read.
    Yes(Option<PasswordVersion>),
}

impl Refused<'_> {
    /// Returns true if the account state shows that the directory has counted the failure.
    pub(crate) fn was_counted(&self) -> bool {
        let after = self.after;
        match (self.before, after.last_failure) {
            (Some(before), _) => after.last_failure > before.last_failure || after.failures > before.failures,
            (None, Some(last)) => after.read_at.since(last) <= self.elapsed + TIMESTAMP_ROUNDING,
            (None, None) => after.failures > Some(0),
        }
    }

    /// Returns true if the failure may be among those that locked the account. If the failure count is hidden, this
    /// applies to a former password, and to any password that was sent while the account was not locked.
    pub(crate) fn may_have_locked(&self) -> bool {
        let may_count =
            self.was_counted() || (self.after.failures.is_none() && (self.was_open() || self.is_former_password()));
        self.after.lock.is_in_force() && may_count
    }

    /// Returns true if the password is assumed to be an incorrect one that contributed to the lockout, although the
    /// lockout hides the real result. Timing alone is no proof: a user may log in with the correct password just after
    /// a Wi-Fi client has locked the account.
    pub(crate) fn has_helped_to_lock(&self) -> bool {
        let is_failure = if self.is_former_password() {
            self.was_open() || self.was_counted()
        } else {
            self.was_open() && self.was_right == WasRight::No
        };
        is_failure && self.after.lock.is_in_force()
    }

    fn was_open(&self) -> bool {
        self.before.is_some_and(|before| !before.lock.is_in_force())
    }

    /// Returns true if this is a former password: it was correct until a change that is visible in the account.
    pub(crate) fn is_former_password(&self) -> bool {
        matches!(self.was_right, WasRight::Yes(Some(version)) if version != self.after.password_version)
    }

    /// Returns the time that the directory has written for this failure, which measures its clock.
    pub(crate) fn failed_at(&self) -> Option<DirectoryTime> {
        self.after.last_failure.filter(|last| self.before.is_some_and(|before| before.last_failure < Some(*last)))
    }

    /// Returns how long to cache the rejected password.
    pub fn retention(&self) -> Retention {
        let after = self.after;
        if self.was_unchecked() {
            return Retention::Nothing;
        }
        // A password that was correct and now fails without a visible change may have hit an outage of the password
        // backend. If this failure were cached until the next password change, the correct password would be rejected
        // for a day. Nor is a failure cached that long without an account read from before the bind, unless the
        // password is a former one.
        if !self.is_former_password() && (self.before.is_none() || self.was_right != WasRight::No) {
            return Retention::PlainTtl;
        }
        if self.may_be_outdated() {
            return Retention::Briefly;
        }
        // The directory has not counted the failure, so it may not have checked the password against this account at
        // all, as with the name of a foreign domain. The cause may end without a change of the password.
        if !after.directory.counts_after_answering() && !self.was_counted() {
            return Retention::ForTtl(after.password_version);
        }
        Retention::UntilChange(after.password_version)
    }

    /// Returns how long to cache FreeIPA's rejection of an account that has no grace logins left.
    pub(crate) fn retention_for_expiry(&self) -> Retention {
        // An administrator may have lifted the expiry between the bind and the read.
        let Some(expired) = self.after.expired_password else { return Retention::Briefly };
        if self.has_changed_meanwhile()
            || self.before.is_some_and(|it| it.expired_password.is_some_and(|it| it != expired))
        {
            return Retention::Briefly;
        }
        let version = expired.version(self.after.password_version);
        match expired.grace_limit {
            Some(_) => Retention::UntilChange(version),
            None => Retention::ForTtl(version),
        }
    }

    /// Returns true if the directory has refused the bind without checking the password.
    ///
    /// OpenLDAP responds to a locked account as it does to an incorrect password, and records no failure. If the proxy
    /// cached that response, the correct password would still be rejected after the lockout ends.
    fn was_unchecked(&self) -> bool {
        let after = self.after;
        if !after.directory.hides_locks() {
            return false;
        }
        let Some(before) = self.before else {
            return (refuses_without_checking(after) && !self.was_counted_while_locked_or_disabled())
                || after.lock == Lock::Over;
        };
        !self.was_counted()
            && (refuses_without_checking(before) || refuses_without_checking(after) || has_lock_just_ended(after))
    }

    /// For example, an OpenDJ account is disabled during the user's leave, and gets a new password. The failures from
    /// the user's phone still count, and would lock the account unless they are cached. But a concurrent guess must not
    /// cause the correct password to be cached as known-bad.
    fn was_counted_while_locked_or_disabled(&self) -> bool {
        let after = self.after;
        let is_right = self.was_right == WasRight::Yes(Some(after.password_version));
        after.directory.counts_while_locked_or_disabled()
            && !after.lock.is_in_force()
            && !is_right
            && self.was_counted()
    }

    /// Returns true if the rejection may not apply to the account's password as of the read after the bind.
    ///
    /// The password may have been set between the two reads, or set again within the same second, and be correct by
    /// now. Or another bind locked the account in the meantime, and OpenLDAP rejected this bind because of the lockout.
    /// In each case the correct password could be rejected for a day, so the failure is cached only briefly.
    fn may_be_outdated(&self) -> bool {
        let after = self.after;
        let was_locked_meanwhile = after.directory.hides_locks() && after.lock.is_in_force();
        was_locked_meanwhile || self.has_changed_meanwhile() || (is_settling(after) && !self.is_change_settled)
    }

    pub(crate) fn has_changed_meanwhile(&self) -> bool {
        self.before.is_some_and(|before| before.password_version != self.after.password_version)
    }
}

pub(crate) fn refuses_without_checking(state: &AccountState) -> bool {
    state.lock.is_in_force()
        || matches!(
            state.status,
            AccountStatus::Disabled
                | AccountStatus::NotNow
                | AccountStatus::Expired
                | AccountStatus::Unsure(UnknownStatus::Idle)
        )
}

/// Returns true if a lockout may still have been in effect when the bind arrived. An expired lockout stays in the entry
/// until the directory checks a bind, or a little longer on a consumer.
fn has_lock_just_ended(state: &AccountState) -> bool {
    let lock_time = state.policy.limits().and_then(|policy| policy.lockout);
    let is_recent = |(last, lock)| state.read_at.since(last) < lock + 2 * TIMESTAMP_ROUNDING;
    state.lock == Lock::Over && state.last_failure.zip(lock_time).is_none_or(is_recent)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::account::kind::Kind;
    use crate::account::lockout::{AccountPolicy, Lockout, LockoutPolicy};
    use crate::account::state::{AccountId, PasswordChange};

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
            last_write: None,
            failures: Some(failures),
            policy: AccountPolicy::Own(Lockout::After(policy)),
            gap: None,
            stored_lock_time: None,
            early_lockout: None,
            last_failure: (failures > 0).then(|| at(NOW - 100 + i64::from(failures))),
            doubtful_failures: 0,
            failures_began: None,
            is_edited_since_failure: false,
            passes_through: false,
            expired_password: None,
            lock_end: crate::account::LockEnd::Known,
            lock,
            status: AccountStatus::Usable,
            directory,
            server: None,
            read_at: at(NOW),
        }
    }

    #[test]
    fn a_known_bad_password_is_rejected_until_the_account_changes() {
        use RetryDecision::{NewChance, Refuse, Retry, StillWrong};
        let state = |changed| account(Kind::OpenLdap, changed, 1, Lock::Open);
        let read = |changed| CurrentVersion::of(&state(changed), false);
        let (known, never) = (state(5).password_version, state(0).password_version);
        let remembered = |password_version, expired: bool, hours: u64| RememberedFailure {
            password_version,
            is_live: !expired,
            age: Duration::from_secs(hours * 3600),
        };
        let (unseen, nobody) = (CurrentVersion::of(&state(5), true), for_ttl(PasswordVersion::NO_ACCOUNT));
        let edited = CurrentVersion::of(&AccountState { is_edited_since_failure: true, ..state(5) }, false);
        for (why, remembered, current_version, decision) in [
            ("same state", remembered(known, true, 23), read(5), StillWrong),
            ("same state, once a day", remembered(known, false, 24), read(5), NewChance),
            ("changed", remembered(known, false, 0), read(6), NewChance),
            ("no change shows", remembered(never, false, 0), read(0), Refuse),
            ("no change shows, TTL over", remembered(never, true, 0), read(0), Retry),
            ("the first change", remembered(never, false, 0), read(6), NewChance),
            ("changes are unseen, TTL over", remembered(known, true, 0), unseen, Retry),
            ("edited", remembered(known, false, 0), edited, Refuse),
            ("edited, TTL over", remembered(known, true, 0), edited, Retry),
            ("not counted, TTL over", remembered(for_ttl(known), true, 0), read(5), Retry),
            ("not counted, changed", remembered(for_ttl(known), false, 0), read(6), NewChance),
            ("no account", remembered(nobody, false, 0), CurrentVersion::NOBODY, Refuse),
            ("hidden at this server", remembered(known, false, 0), CurrentVersion::NOBODY, Refuse),
            ("hidden, TTL over", remembered(known, true, 0), CurrentVersion::NOBODY, Retry),
            ("a new account", remembered(nobody, false, 0), read(0), NewChance),
        ] {
            assert_eq!(repeated(&remembered, current_version), decision, "{why}");
        }
    }

    #[test]
    fn the_account_state_determines_how_long_invalid_credentials_without_a_stated_reason_are_cached() {
        use Retention::{Briefly, ForTtl, Nothing, PlainTtl, UntilChange};
        use WasRight::{No, Yes};
        let openldap = |changed, failures, lock| account(Kind::OpenLdap, changed, failures, lock);
        let server_389 = |changed, failures| account(Kind::DirectoryServer389, changed, failures, Lock::Open);
        let active = |failures| account(Kind::ActiveDirectory, 5, failures, Lock::Open);
        let (open, locked) = (Lock::Open, Lock::Permanent);
        let version = |changed| openldap(changed, 0, open).password_version;
        let just_failed = AccountState { last_failure: Some(at(NOW)), ..openldap(5, 1, open) };
        let not_yet = AccountState { status: AccountStatus::NotNow, ..openldap(5, 0, open) };
        for (why, before, after, was_right, retention) in [
            ("locked before", Some(openldap(5, 3, locked)), openldap(5, 3, locked), No, Nothing),
            ("not valid yet", Some(not_yet.clone()), not_yet, No, Nothing),
            ("last good, locked now", None, openldap(5, 3, locked), Yes(None), Nothing),
            ("last good, the lock ended just now", None, openldap(5, 3, Lock::Over), Yes(None), Nothing),
            ("the former password", None, just_failed.clone(), Yes(Some(version(4))), UntilChange(version(5))),
            ("right under the same state", None, just_failed, Yes(Some(version(5))), PlainTtl),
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
            ("not read before", None, server_389(5, 1), No, PlainTtl),
        ] {
            let refused = Refused {
                before: before.as_ref(),
                after: &after,
                elapsed: Duration::ZERO,
                was_right,
                is_change_settled: false,
            };
            assert_eq!(refused.retention(), retention, "{why}");
        }
    }
}
