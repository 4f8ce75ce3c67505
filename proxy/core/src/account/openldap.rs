//! OpenLDAP with the ppolicy overlay (slapo-ppolicy(5)).

use std::time::Duration;

use bindproxy_codec::search::Entry;

use super::directory::Directory;
use super::expiry;
use super::lockout::{Lockout, LockoutPolicy, some_unless_zero};
use super::policy::{AppliedPolicy, PasswordPolicy};
use super::state::{AccountStatus, EntryFacts, Lock, PasswordChange, Unreadable};
use super::time::DirectoryTime;
use super::visible_entry::VisibleEntry;

pub(super) const STATE: &[&str] = &[
    "entryUUID",
    "pwdChangedTime",
    "pwdFailureTime",
    "pwdAccountLockedTime",
    "pwdReset",
    "pwdPolicySubentry",
    "pwdStartTime",
    "pwdEndTime",
    "pwdLastSuccess",
    "pwdAccountTmpLockoutEnd",
    "modifyTimestamp",
];
pub(super) const POLICY: &[&str] = &["pwdLockout", "pwdMaxFailure", "pwdFailureCountInterval", "pwdLockoutDuration"];

pub(super) const REFERENCE: &str = "pwdPolicySubentry";
pub(super) const WATCHED: &[&str] = &["pwdChangedTime", "pwdFailureTime", "pwdAccountLockedTime", REFERENCE];

/// The lock of an administrator.
const LOCKED_FOR_GOOD: &str = "000001010000Z";

pub(super) fn facts<'e>(
    sight: VisibleEntry<'e>,
    policy: AppliedPolicy,
    directory: &Directory,
    now: DirectoryTime,
) -> Result<EntryFacts<'e>, Unreadable> {
    let entry = sight.entry;
    let id = entry.values("entryUUID").first().ok_or(Unreadable::Hidden("entryUUID"))?;
    let change = match sight.time("pwdChangedTime") {
        Some(time) => PasswordChange::Password(time),
        None if sight.hides("pwdChangedTime") => PasswordChange::Hidden,
        None => PasswordChange::Never,
    };
    let failures = entry
        .values("pwdFailureTime")
        .iter()
        .filter_map(|value| std::str::from_utf8(value).ok().and_then(DirectoryTime::from_generalized));
    let counting = failures.clone().filter(|failed| policy.kept.limits().is_none_or(|kept| kept.counts(*failed, now)));
    // Without `pwdLockout`, slapd still writes locks, but ignores them.
    let heeds_locks = policy.in_force().is_none_or(|policy| policy.heeds_locks);
    let lock_time = policy.in_force().and_then(|policy| policy.lock_time);
    let [listed, counting] =
        [failures.clone().count(), counting.count()].map(|it| u32::try_from(it).unwrap_or(u32::MAX));
    let last_failure = failures.clone().max();
    Ok(EntryFacts {
        id,
        change,
        last_write: None,
        key_version: None,
        failures: (!sight.hides("pwdFailureTime")).then_some(counting),
        aged_failures: listed - counting,
        last_failure,
        failures_began: failures.min(),
        // slapd moves `modifyTimestamp` with each failure, and when it clears them.
        is_edited_since_failure: last_failure.is_some() && sight.time("modifyTimestamp") > last_failure,
        lock: if heeds_locks { lock(sight, lock_time, now) } else { Lock::Open },
        status: status(entry, heeds_locks, directory, now),
    })
}

fn lock(sight: VisibleEntry<'_>, lock_time: Option<Duration>, now: DirectoryTime) -> Lock {
    /// A lock may have been set after `now` was taken, or by a clock that is ahead.
    const JUST_NOW: Duration = Duration::from_secs(300);
    let Some(since) = sight.entry.text("pwdAccountLockedTime") else {
        return if sight.hides("pwdAccountLockedTime") { Lock::Hidden } else { Lock::Open };
    };
    match (DirectoryTime::from_generalized(since), lock_time) {
        (Some(since), _) if since.since(now) > JUST_NOW => Lock::Open,
        (Some(since), Some(lock_time)) if since.after(lock_time) <= now => Lock::Over,
        (Some(since), Some(lock_time)) => Lock::Until(since.after(lock_time)),
        (None, _) | (_, None) => Lock::ForGood,
    }
}

fn status(entry: &Entry, heeds_locks: bool, directory: &Directory, now: DirectoryTime) -> AccountStatus {
    // A time that cannot be parsed, such as that of `LOCKED_FOR_GOOD`, counts against the account.
    let is = |name: &str, holds: fn(&DirectoryTime, &DirectoryTime) -> bool| {
        entry.text(name).is_some_and(|text| DirectoryTime::from_generalized(text).is_none_or(|time| holds(&time, &now)))
    };
    if heeds_locks && entry.has_value("pwdAccountLockedTime", LOCKED_FOR_GOOD) {
        AccountStatus::Disabled
    } else if is("pwdEndTime", DirectoryTime::le) {
        AccountStatus::Expired
    } else if is("pwdStartTime", DirectoryTime::gt) || (heeds_locks && is("pwdAccountTmpLockoutEnd", DirectoryTime::gt))
    {
        AccountStatus::NotNow
    } else if entry.has_value("pwdReset", "TRUE") {
        AccountStatus::MustChangePassword
    } else {
        expiry::status(entry, &directory.expiry, now)
    }
}

pub(super) fn policy(entry: &Entry) -> PasswordPolicy {
    let number = |name: &str| entry.text(name).and_then(|text| text.parse::<u32>().ok()).unwrap_or(0);
    let duration = |name: &str| some_unless_zero(Duration::from_secs(number(name).into()));
    let (heeds_locks, lock_time) = (entry.has_value("pwdLockout", "TRUE"), duration("pwdLockoutDuration"));
    let lockout = match number("pwdMaxFailure") {
        max_failures @ 1.. if heeds_locks => Lockout::After(LockoutPolicy {
            max_failures,
            window: duration("pwdFailureCountInterval"),
            lockout: lock_time,
        }),
        _ => Lockout::Never,
    };
    PasswordPolicy { lockout, heeds_locks, lock_time, tracks_passwords: true }
}
