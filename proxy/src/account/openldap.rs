//! OpenLDAP with the ppolicy overlay (slapo-ppolicy(5)).

use std::time::Duration;

use super::directory::Directory;
use super::expiry;
use super::lockout::{Lockout, LockoutPolicy, some_unless_zero};
use super::state::{Change, Facts, Lock, Standing, Unreadable};
use super::time::DirectoryTime;
use crate::codec::search::Entry;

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
];
pub(super) const POLICY: &[&str] = &["pwdLockout", "pwdMaxFailure", "pwdFailureCountInterval", "pwdLockoutDuration"];

/// The lock of an administrator.
const LOCKED_FOR_GOOD: &str = "000001010000Z";

pub(super) fn facts<'e>(entry: &'e Entry, directory: &Directory, now: DirectoryTime) -> Result<Facts<'e>, Unreadable> {
    let id = entry.values("entryUUID").first().ok_or(Unreadable::Hidden("entryUUID"))?;
    let change = match entry.text("pwdChangedTime").and_then(DirectoryTime::from_generalized) {
        Some(time) => Change::Password(time),
        None if directory.readable.is_ok() => Change::Never,
        None => return Err(Unreadable::Hidden("pwdChangedTime")),
    };
    let failures = entry
        .values("pwdFailureTime")
        .iter()
        .filter_map(|value| std::str::from_utf8(value).ok().and_then(DirectoryTime::from_generalized));
    let counting =
        failures.clone().filter(|failed| directory.policy().is_none_or(|policy| policy.counts(*failed, now)));
    let lock = match entry.text("pwdAccountLockedTime") {
        None => Lock::Open,
        Some(LOCKED_FOR_GOOD) => Lock::ForGood,
        Some(since) => {
            let since = DirectoryTime::from_generalized(since);
            match (since, directory.policy().and_then(|policy| policy.lockout)) {
                (Some(since), Some(lockout)) if since.after(lockout) <= now => Lock::Over,
                (Some(since), Some(lockout)) => Lock::Until(since.after(lockout)),
                (None, _) | (_, None) => Lock::ForGood,
            }
        }
    };
    Ok(Facts {
        id,
        change,
        failures: u32::try_from(counting.count()).unwrap_or(u32::MAX),
        last_failure: failures.clone().max(),
        failures_began: failures.min(),
        lock,
        standing: standing(entry, directory, now),
    })
}

fn standing(entry: &Entry, directory: &Directory, now: DirectoryTime) -> Standing {
    // A time that cannot be parsed, such as that of `LOCKED_FOR_GOOD`, counts against the account.
    let is = |name: &str, holds: fn(&DirectoryTime, &DirectoryTime) -> bool| {
        entry.text(name).is_some_and(|text| DirectoryTime::from_generalized(text).is_none_or(|time| holds(&time, &now)))
    };
    if entry.has_value("pwdAccountLockedTime", LOCKED_FOR_GOOD) {
        Standing::Disabled
    } else if is("pwdEndTime", DirectoryTime::le) {
        Standing::Expired
    } else if is("pwdStartTime", DirectoryTime::gt) || is("pwdAccountTmpLockoutEnd", DirectoryTime::gt) {
        Standing::NotNow
    } else if entry.has_value("pwdReset", "TRUE") {
        Standing::MustChangePassword
    } else {
        expiry::standing(entry, &directory.expiry, now)
    }
}

/// Returns the strictest policy, because the one that applies to an account by default stands in `cn=config` only.
pub(super) fn lockout(policies: &[Entry]) -> Option<Lockout> {
    policies.iter().map(of_policy).reduce(Lockout::strictest)
}

fn of_policy(entry: &Entry) -> Lockout {
    let number = |name: &str| entry.text(name).and_then(|text| text.parse::<u32>().ok()).unwrap_or(0);
    let duration = |name: &str| some_unless_zero(Duration::from_secs(number(name).into()));
    match number("pwdMaxFailure") {
        max_failures @ 1.. if entry.has_value("pwdLockout", "TRUE") => Lockout::After(LockoutPolicy {
            max_failures,
            window: duration("pwdFailureCountInterval"),
            lockout: duration("pwdLockoutDuration"),
        }),
        _ => Lockout::Never,
    }
}
