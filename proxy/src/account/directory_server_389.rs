//! 389 Directory Server and FreeIPA.

use std::time::Duration;

use super::directory::Directory;
use super::lockout::{Lockout, LockoutPolicy, ROUNDING, some_unless_zero};
use super::state::{Change, Facts, Lock, Standing, Unreadable};
use super::time::DirectoryTime;
use crate::codec::search::Entry;

pub(super) const STATE: &[&str] = &[
    "nsUniqueId",
    "pwdUpdateTime",
    "modifyTimestamp",
    "passwordRetryCount",
    "retryCountResetTime",
    "accountUnlockTime",
    "nsAccountLock",
    "passwordExpirationTime",
];
pub(super) const POLICY: &[&str] = &[
    "passwordLockout",
    "passwordMaxFailure",
    "passwordResetFailureCount",
    "passwordLockoutDuration",
    "passwordUnlock",
];

pub(super) fn facts<'e>(entry: &'e Entry, directory: &Directory, now: DirectoryTime) -> Result<Facts<'e>, Unreadable> {
    let id = entry.values("nsUniqueId").first().ok_or(Unreadable::Hidden("nsUniqueId"))?;
    let time = |name: &str| entry.text(name).and_then(DirectoryTime::from_generalized);
    let change = match (time("pwdUpdateTime"), time("modifyTimestamp")) {
        (Some(changed), _) => Change::Password(changed),
        (None, _) if directory.tracks_passwords => Change::Never,
        // Failed binds change this time too.
        (None, Some(modified)) => Change::Entry(modified),
        (None, None) => return Err(Unreadable::Hidden("modifyTimestamp")),
    };
    let failures: u32 = entry.text("passwordRetryCount").and_then(|text| text.parse().ok()).unwrap_or(0);
    let counting = time("retryCountResetTime").is_none_or(|reset| now <= reset.after(ROUNDING));
    let lock = match time("accountUnlockTime") {
        None => Lock::Open,
        Some(DirectoryTime(0)) => Lock::ForGood,
        Some(end) if end <= now => Lock::Open,
        Some(end) => Lock::Until(end),
    };
    let standing = match time("passwordExpirationTime") {
        _ if entry.has_value("nsAccountLock", "true") => Standing::Disabled,
        // With `passwordMustChange`, an administrator's reset sets it to 1970.
        Some(DirectoryTime(0)) => Standing::MustChangePassword,
        Some(end) if end <= now => Standing::PasswordExpired,
        Some(_) | None => Standing::Usable,
    };
    // The counter is reset one window after a failure, so the run of failures ends like one with a further failure then.
    let reset = directory.policy().zip(time("retryCountResetTime"));
    let failures_began = reset.and_then(|(policy, reset)| policy.earliest_start(failures.saturating_add(1), reset));
    let failures = if counting { failures } else { 0 };
    Ok(Facts { id, change, failures, last_failure: None, failures_began, lock, standing })
}

/// Reads the policy of `cn=config`.
pub(super) fn lockout(config: &Entry) -> Option<Lockout> {
    let number = |name: &str| config.text(name)?.parse::<u64>().ok();
    if !config.has_value("passwordLockout", "on") {
        return config.text("passwordLockout").map(|_| Lockout::Never);
    }
    Some(Lockout::After(LockoutPolicy {
        max_failures: u32::try_from(number("passwordMaxFailure")?).ok()?,
        window: some_unless_zero(Duration::from_secs(number("passwordResetFailureCount")?)),
        lockout: if config.has_value("passwordUnlock", "off") {
            None
        } else {
            some_unless_zero(Duration::from_secs(number("passwordLockoutDuration")?))
        },
    }))
}
