//! Active Directory and Samba.

use std::time::Duration;

use bindproxy_codec::search::Entry;

use super::controller::FAILURE_COUNTER;
use super::directory::Directory;
use super::lockout::{Lockout, LockoutPolicy, some_unless_zero};
use super::policy::{AppliedPolicy, PasswordPolicy};
use super::state::{AccountStatus, EntryFacts, Lock, PasswordChange, UnknownStatus, Unreadable};
use super::time::DirectoryTime;
use super::visible_entry::VisibleEntry;

/// The last two attributes are only used to match the name of the bind.
pub(super) const STATE_ATTRIBUTES: &[&str] = &[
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
    "lastLogoff",
    "msDS-KeyVersionNumber",
    POLICY_REFERENCE,
    "userPrincipalName",
    "sAMAccountName",
];
pub(super) const DOMAIN_POLICY_ATTRIBUTES: [&str; 3] =
    ["lockoutThreshold", "lockOutObservationWindow", "lockoutDuration"];
/// The lockout policy attributes of a password settings object.
pub(super) const POLICY_ATTRIBUTES: [&str; 3] =
    ["msDS-LockoutThreshold", "msDS-LockoutObservationWindow", "msDS-LockoutDuration"];
pub(super) const POLICY_REFERENCE: &str = "msDS-ResultantPSO";

/// UF_LOCKOUT of `msDS-User-Account-Control-Computed` ([MS-ADTS] 3.1.1.4.5.17).
const LOCKED: u32 = 0x10;
/// UF_PASSWORD_EXPIRED, in the same attribute.
const PASSWORD_EXPIRED: u32 = 0x80_0000;
/// ADS_UF_ACCOUNTDISABLE of `userAccountControl` ([MS-ADTS] 2.2.16).
const DISABLED: u32 = 0x2;
/// ADS_UF_SMARTCARD_REQUIRED, in the same attribute.
const SMART_CARD: u32 = 0x4_0000;

pub(super) fn facts<'e>(
    visible: VisibleEntry<'e>,
    policy: AppliedPolicy,
    directory: &Directory,
    now: DirectoryTime,
) -> Result<EntryFacts<'e>, Unreadable> {
    let entry = visible.entry;
    let id = entry.values("objectGUID").first().ok_or(Unreadable::Hidden("objectGUID"))?;
    let time = |name: &str| entry.text(name).and_then(DirectoryTime::from_file_time);
    let change = match entry.text("pwdLastSet") {
        // The user must set a new password at the next login. `pwdLastSet` is 0 after each such reset, so only
        // `msDS-KeyVersionNumber` tells two of them apart.
        Some("0") => PasswordChange::Never,
        _ => time("pwdLastSet").map_or(PasswordChange::Hidden, PasswordChange::Password),
    };
    let flags = visible.count("msDS-User-Account-Control-Computed");
    // `badPwdCount` keeps its value when the observation window is over, although the next failure starts at 1.
    let (count, last_failure) = (count(visible, directory), time("badPasswordTime"));
    let last_under = policy.enforced.limits().zip(last_failure);
    let counting = last_under.is_none_or(|(enforced, last)| enforced.counts(last, now));
    let failures = count.map(|count| if counting { count } else { 0 });
    // A read-only controller forwards the passwords that it has not cached to a writable controller, and its own
    // failure count does not change. If the proxy trusted that 0, guesses would lock the account at the writable
    // controller. The count is trusted only if it includes a failure since the last password change, because a change
    // removes the password from the controller's cache.
    let is_cached = failures > Some(0) && change.time().is_some_and(|changed| Some(changed) < last_failure);
    let lock = match (flags, time("lockoutTime"), policy.in_force().and_then(|policy| policy.lock_time)) {
        (None, _, _) => Lock::Hidden,
        (Some(flags), _, _) if flags & LOCKED == 0 => Lock::Open,
        (_, Some(since), Some(lock_time)) => Lock::Until(since.after(lock_time)),
        (_, None, _) | (_, _, None) => Lock::Permanent,
    };
    Ok(EntryFacts {
        id,
        change,
        last_write: None,
        key_version: visible.count("msDS-KeyVersionNumber").filter(|_| change.time().is_none()),
        failures: failures.filter(|_| is_cached || !directory.is_read_only()),
        last_failure,
        failures_began: last_under.and_then(|(enforced, last)| enforced.earliest_start(count?, last)),
        aged_failures: 0,
        is_edited_since_failure: false,
        expired_password: None,
        lock,
        status: status(entry, flags.unwrap_or(0), change, now),
    })
}

/// Returns `badPwdCount`, or `None` if it is hidden.
///
/// The attribute is not replicated, so it is also absent at a controller where the account was neither created nor
/// used. No filter distinguishes that from a missing permission. It is treated as 0 only if its companion attributes
/// are absent too, and a controller of the domain has shown the failure count of some account.
fn count(visible: VisibleEntry<'_>, directory: &Directory) -> Option<u32> {
    let has = |name: &str| visible.entry.text(name).is_some();
    match visible.count(FAILURE_COUNTER) {
        // A count without its time means that `badPasswordTime` is hidden, so we cannot tell whether the failures still
        // count.
        Some(1..) if !has("badPasswordTime") => None,
        Some(count) => Some(count),
        None if has("badPasswordTime") || has("lastLogoff") || !has("pwdLastSet") => None,
        None => directory.may_show_counter().then_some(0),
    }
}

fn status(entry: &Entry, flags: u32, change: PasswordChange, now: DirectoryTime) -> AccountStatus {
    let control: Option<u32> = entry.text("userAccountControl").and_then(|text| text.parse().ok());
    let has = |flag: u32| control.is_some_and(|control| control & flag != 0);
    let expires = entry.text("accountExpires");
    if has(DISABLED) {
        AccountStatus::Disabled
    } else if expires.and_then(DirectoryTime::from_file_time).is_some_and(|end| end <= now) {
        AccountStatus::Expired
    } else if flags & PASSWORD_EXPIRED != 0 {
        if change == PasswordChange::Never { AccountStatus::MustChangePassword } else { AccountStatus::PasswordExpired }
    } else if entry.values("logonHours").first().is_some_and(|hours| !allows(hours, now)) {
        AccountStatus::NotNow
    } else if control.is_none() {
        AccountStatus::Unsure(UnknownStatus::Hidden("userAccountControl"))
    } else if expires.is_none() {
        AccountStatus::Unsure(UnknownStatus::Hidden("accountExpires"))
    } else if has(SMART_CARD) {
        AccountStatus::Unsure(UnknownStatus::SmartCard)
    } else if entry.text("userWorkstations").is_some() {
        AccountStatus::Unsure(UnknownStatus::Workstations)
    } else {
        AccountStatus::Usable
    }
}

/// `logonHours` has a bit for each hour of the week in UTC, from Sunday on, the lowest bit of a byte first.
fn allows(logon_hours: &[u8], now: DirectoryTime) -> bool {
    /// 1970 began on a Thursday.
    const FIRST_HOUR: i64 = 4 * 24;
    let hour = (now.unix_seconds().div_euclid(3600) + FIRST_HOUR).rem_euclid(7 * 24) as usize;
    logon_hours.get(hour / 8).is_none_or(|byte| byte & (1 << (hour % 8)) != 0)
}

/// Reads [`DOMAIN_POLICY_ATTRIBUTES`] of the domain's head, or [`POLICY_ATTRIBUTES`] of a password settings object.
pub(super) fn policy(entry: &Entry, [threshold, window, duration]: [&str; 3]) -> Option<PasswordPolicy> {
    Some(PasswordPolicy::from(match entry.text(threshold)?.parse().ok()? {
        0 => Lockout::Never,
        max_failures => Lockout::After(LockoutPolicy {
            max_failures,
            window: interval(entry.text(window)?)?,
            lockout: interval(entry.text(duration)?)?,
        }),
    }))
}

/// Parses an interval, stored as a negative number of 100 ns units. The lowest number means "forever".
fn interval(text: &str) -> Option<Option<Duration>> {
    let units: i64 = text.parse().ok()?;
    let finite = (units != i64::MIN).then(|| Duration::from_micros(units.unsigned_abs() / 10));
    Some(finite.and_then(some_unless_zero))
}
