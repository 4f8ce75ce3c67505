//! Active Directory and Samba.

use std::time::Duration;

use super::directory::Directory;
use super::lockout::{Lockout, LockoutPolicy, some_unless_zero};
use super::state::{Change, Facts, Lock, Standing, Unreadable, Unsure};
use super::time::DirectoryTime;
use crate::codec::search::Entry;

/// The two names are only compared with the name of the bind.
pub(super) const STATE: &[&str] = &[
    "objectGUID",
    "pwdLastSet",
    "badPwdCount",
    "badPasswordTime",
    "lockoutTime",
    "msDS-User-Account-Control-Computed",
    "userAccountControl",
    "accountExpires",
    "logonHours",
    "userWorkstations",
    "userPrincipalName",
    "sAMAccountName",
];
pub(super) const POLICY: &[&str] = &["lockoutThreshold", "lockOutObservationWindow", "lockoutDuration"];

/// UF_LOCKOUT of `msDS-User-Account-Control-Computed` ([MS-ADTS] 3.1.1.4.5.17).
const LOCKED: u32 = 0x10;
/// UF_PASSWORD_EXPIRED, in the same attribute.
const PASSWORD_EXPIRED: u32 = 0x80_0000;
/// ADS_UF_ACCOUNTDISABLE of `userAccountControl` ([MS-ADTS] 2.2.16).
const DISABLED: u32 = 0x2;
/// ADS_UF_SMARTCARD_REQUIRED, in the same attribute.
const SMART_CARD: u32 = 0x4_0000;

pub(super) fn facts<'e>(entry: &'e Entry, directory: &Directory, now: DirectoryTime) -> Result<Facts<'e>, Unreadable> {
    let id = entry.values("objectGUID").first().ok_or(Unreadable::Hidden("objectGUID"))?;
    // Zero: the user must set a new password at the next login.
    let change = match entry.text("pwdLastSet").ok_or(Unreadable::Hidden("pwdLastSet"))? {
        "0" => Change::Never,
        set => Change::Password(DirectoryTime::from_file_time(set).ok_or(Unreadable::Hidden("pwdLastSet"))?),
    };
    const FLAGS: &str = "msDS-User-Account-Control-Computed";
    let flags: u32 = entry.text(FLAGS).and_then(|text| text.parse().ok()).ok_or(Unreadable::Hidden(FLAGS))?;
    let time = |name: &str| entry.text(name).and_then(DirectoryTime::from_file_time);
    let policy = directory.policy();
    // The attribute keeps its value when the window is over.
    let last_failure = time("badPasswordTime");
    let counting = last_failure.is_none_or(|last| policy.is_none_or(|policy| policy.counts(last, now)));
    let failures = entry.text("badPwdCount").and_then(|text| text.parse().ok()).unwrap_or(0);
    let lock = match (time("lockoutTime"), policy.and_then(|policy| policy.lockout)) {
        _ if flags & LOCKED == 0 => Lock::Open,
        (Some(since), Some(lockout)) => Lock::Until(since.after(lockout)),
        (None, _) | (_, None) => Lock::ForGood,
    };
    Ok(Facts {
        id,
        change,
        failures: if counting { failures } else { 0 },
        last_failure,
        failures_began: policy.zip(last_failure).and_then(|(policy, last)| policy.earliest_start(failures, last)),
        lock,
        standing: standing(entry, flags, change, now),
    })
}

fn standing(entry: &Entry, flags: u32, change: Change, now: DirectoryTime) -> Standing {
    let control: Option<u32> = entry.text("userAccountControl").and_then(|text| text.parse().ok());
    let has = |flag: u32| control.is_some_and(|control| control & flag != 0);
    let expires = entry.text("accountExpires");
    if has(DISABLED) {
        Standing::Disabled
    } else if expires.and_then(DirectoryTime::from_file_time).is_some_and(|end| end <= now) {
        Standing::Expired
    } else if flags & PASSWORD_EXPIRED != 0 {
        if change == Change::Never { Standing::MustChangePassword } else { Standing::PasswordExpired }
    } else if entry.values("logonHours").first().is_some_and(|hours| !allows(hours, now)) {
        Standing::NotNow
    } else if control.is_none() {
        Standing::Unsure(Unsure::Hidden("userAccountControl"))
    } else if expires.is_none() {
        Standing::Unsure(Unsure::Hidden("accountExpires"))
    } else if has(SMART_CARD) {
        Standing::Unsure(Unsure::SmartCard)
    } else if entry.text("userWorkstations").is_some() {
        Standing::Unsure(Unsure::Workstations)
    } else {
        Standing::Usable
    }
}

/// `logonHours` has a bit for each hour of the week in UTC, from Sunday on, the lowest bit of a byte first.
fn allows(logon_hours: &[u8], now: DirectoryTime) -> bool {
    /// 1970 began on a Thursday.
    const FIRST_HOUR: i64 = 4 * 24;
    let hour = (now.unix_seconds().div_euclid(3600) + FIRST_HOUR).rem_euclid(7 * 24) as usize;
    logon_hours.get(hour / 8).is_none_or(|byte| byte & (1 << (hour % 8)) != 0)
}

/// Reads the policy of the domain's head.
pub(super) fn lockout(domain: &Entry) -> Option<Lockout> {
    let max_failures: u32 = domain.text("lockoutThreshold")?.parse().ok()?;
    if max_failures == 0 {
        return Some(Lockout::Never);
    }
    Some(Lockout::After(LockoutPolicy {
        max_failures,
        window: interval(domain.text("lockOutObservationWindow")?)?,
        lockout: interval(domain.text("lockoutDuration")?)?,
    }))
}

/// Parses a negative number of 100 ns. The lowest number means "without end".
fn interval(text: &str) -> Option<Option<Duration>> {
    let units: i64 = text.parse().ok()?;
    let finite = (units != i64::MIN).then(|| Duration::from_micros(units.unsigned_abs() / 10));
    Some(finite.and_then(some_unless_zero))
}
