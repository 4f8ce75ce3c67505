//! 389 Directory Server (`pw_retry.c`, and `check_account_lock` in `pw.c`).

use std::time::Duration;

use bindproxy_codec::search::Entry;

use super::directory::Directory;
use super::lockout::{Lockout, LockoutPolicy, TIMESTAMP_ROUNDING, some_unless_zero};
use super::policy::{AppliedPolicy, PasswordPolicy};
use super::state::{AccountStatus, EntryFacts, Lock, PasswordChange, Unreadable};
use super::time::DirectoryTime;
use super::visible_entry::VisibleEntry;

pub(super) const STATE_ATTRIBUTES: &[&str] = &[
    "nsUniqueId",
    "pwdUpdateTime",
    "modifyTimestamp",
    "passwordRetryCount",
    "retryCountResetTime",
    "accountUnlockTime",
    "nsAccountLock",
    "passwordExpirationTime",
    POLICY_REFERENCE,
];
pub(super) const POLICY_ATTRIBUTES: &[&str] = &[
    "passwordLockout",
    "passwordMaxFailure",
    "passwordResetFailureCount",
    "passwordLockoutDuration",
    "passwordUnlock",
    "passwordTrackUpdateTime",
];
/// In `cn=config`. Without it, the policies that entries name have no effect.
pub(super) const LOCAL_POLICIES: &str = "nsslapd-pwpolicy-local";
/// While this setting is off, the dates in `passwordExpirationTime` stay in the entries, but have no effect.
pub(super) const EXPIRY_SWITCH: &str = "passwordExp";
pub(super) const POLICY_REFERENCE: &str = "pwdPolicySubentry";
pub(super) const OPTIONAL_ATTRIBUTES: &[&str] =
    &["pwdUpdateTime", "passwordRetryCount", "retryCountResetTime", "accountUnlockTime", POLICY_REFERENCE];

pub(super) fn facts<'e>(
    visible: VisibleEntry<'e>,
    policy: AppliedPolicy,
    directory: &Directory,
    now: DirectoryTime,
) -> Result<EntryFacts<'e>, Unreadable> {
    let id = visible.entry.values("nsUniqueId").first().ok_or(Unreadable::Hidden("nsUniqueId"))?;
    let is_hidden = visible.hides("passwordRetryCount") || visible.hides("retryCountResetTime");
    let count = (!is_hidden).then(|| visible.count("passwordRetryCount").unwrap_or(0));
    // The observation window begins with the first failure. If the entry stores no end of the window, the next failure
    // counts as the first.
    let reset = visible.time("retryCountResetTime");
    let counting = reset.is_some_and(|reset| now <= reset.after(TIMESTAMP_ROUNDING));
    let began = |(enforced, reset): (LockoutPolicy, DirectoryTime)| count.and(Some(reset.before(enforced.window?)));
    let status = match visible.time("passwordExpirationTime") {
        _ if visible.entry.has_value("nsAccountLock", "true") => AccountStatus::Disabled,
        // With `passwordMustChange`, an administrator's reset sets the expiration time to 1970.
        Some(DirectoryTime(0)) => AccountStatus::MustChangePassword,
        Some(end) if end <= now && !is_expiry_off(visible.entry, directory) => AccountStatus::PasswordExpired,
        Some(_) | None => AccountStatus::Usable,
    };
    Ok(EntryFacts {
        id,
        change: change(visible, policy, directory),
        last_write: visible.time("modifyTimestamp"),
        key_version: None,
        failures: count.map(|count| if counting { count } else { 0 }),
        last_failure: policy.read.zip(count).and_then(|(read, count)| last_failure(visible, read, count)),
        failures_began: policy.enforced.limits().zip(reset).and_then(began),
        aged_failures: 0,
        is_edited_since_failure: false,
        expired_password: None,
        lock: lock(visible, policy, count, now),
        status,
    })
}

/// Returns the DN of the local policy that applies to an account.
pub(super) fn local_policy<'e>(entry: &'e Entry, directory: &Directory) -> Option<&'e str> {
    entry.text(POLICY_REFERENCE).filter(|_| !directory.policies.ignores_references)
}

/// Returns true if the account is under the global policy, and that is known to let no password expire.
pub(super) fn is_expiry_off(entry: &Entry, directory: &Directory) -> bool {
    directory.has_global_expiry == Some(false) && local_policy(entry, directory).is_none()
}

fn change(visible: VisibleEntry<'_>, policy: AppliedPolicy, directory: &Directory) -> PasswordChange {
    let is_local = local_policy(visible.entry, directory).is_some();
    // `pwdUpdateTime` stays in the entry when `passwordTrackUpdateTime` is turned off. Relying on it would then miss
    // every later change.
    let may_track = policy.read.map_or(!is_local, |read| read.tracks_passwords);
    let tracks = may_track && (is_local || directory.tracks_passwords) && !visible.hides("pwdUpdateTime");
    match (visible.time("pwdUpdateTime").filter(|_| may_track), visible.time("modifyTimestamp")) {
        (Some(changed), _) => PasswordChange::Password(changed),
        (None, _) if tracks => PasswordChange::Never,
        (None, Some(modified)) => PasswordChange::Entry(modified),
        (None, None) => PasswordChange::Hidden,
    }
}

/// A new password clears `passwordRetryCount` but leaves `accountUnlockTime`, so that time alone does not mean a lock.
fn lock(visible: VisibleEntry<'_>, policy: AppliedPolicy, count: Option<u32>, now: DirectoryTime) -> Lock {
    let threshold = policy.in_force().and_then(|policy| policy.lockout.policy()).map_or(1, |it| it.max_failures);
    if policy.read.is_some_and(|read| !read.honours_locks) {
        return Lock::Open;
    }
    let lock = match visible.time("accountUnlockTime") {
        None if visible.hides("accountUnlockTime") => return Lock::Hidden,
        Some(DirectoryTime(0)) => Lock::Permanent,
        Some(end) if end > now => Lock::Until(end),
        Some(_) | None => return Lock::Open,
    };
    count.map_or(Lock::Hidden, |count| if count >= threshold { lock } else { Lock::Open })
}

/// 389 DS stores no failure timestamps. But the first failure sets the end of the observation window, and the failure
/// that locks the account sets the end of the lockout, so those two times can be derived.
fn last_failure(visible: VisibleEntry<'_>, read: PasswordPolicy, count: u32) -> Option<DirectoryTime> {
    let policy = read.lockout.policy()?;
    match count {
        1 => Some(visible.time("retryCountResetTime")?.before(policy.window?)),
        _ if count >= policy.max_failures => Some(visible.time("accountUnlockTime")?.before(policy.lockout?)),
        _ => None,
    }
}

/// Reads the policy of `cn=config`, which has every attribute.
pub(super) fn global_policy(config: &Entry) -> Option<PasswordPolicy> {
    let needed = if is_on(config, "passwordLockout")? { &POLICY_ATTRIBUTES[..4] } else { &[] };
    let tracks_passwords = is_on(config, "passwordTrackUpdateTime").unwrap_or(true);
    needed.iter().all(|name| config.text(name).is_some()).then(|| PasswordPolicy { tracks_passwords, ..policy(config) })
}

/// A local policy inherits nothing: what it leaves out has the defaults of `slap.h`.
pub(super) fn policy(entry: &Entry) -> PasswordPolicy {
    let number = |name: &str, default: u32| entry.text(name).and_then(|text| text.parse().ok()).unwrap_or(default);
    let duration = |name: &str, default| some_unless_zero(Duration::from_secs(number(name, default).into()));
    let unlocks = is_on(entry, "passwordUnlock").unwrap_or(true);
    let limits = LockoutPolicy {
        max_failures: number("passwordMaxFailure", 3),
        window: duration("passwordResetFailureCount", 600),
        lockout: duration("passwordLockoutDuration", 3600).filter(|_| unlocks),
    };
    let lockout = if is_on(entry, "passwordLockout") == Some(true) { Lockout::After(limits) } else { Lockout::Never };
    PasswordPolicy { tracks_passwords: is_on(entry, "passwordTrackUpdateTime") == Some(true), ..lockout.into() }
}

pub(super) fn is_on(entry: &Entry, switch: &str) -> Option<bool> {
    entry.text(switch).map(|value| !["off", "false", "0"].iter().any(|off| value.eq_ignore_ascii_case(off)))
}
