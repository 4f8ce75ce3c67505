//! OpenDJ. It has the attributes of OpenLDAP's ppolicy, but each account names its policy, and the password is checked
//! before the state of the account: an incorrect password also counts for a disabled account.

pub(super) mod policy;
#[cfg(test)]
mod tests;

use super::policy::AppliedPolicy;
use super::ppolicy;
use super::state::{AccountStatus, EntryFacts, Lock, UnknownStatus, Unreadable};
use super::time::DirectoryTime;
use super::visible_entry::VisibleEntry;

const LOCKED_SINCE: &str = "pwdAccountLockedTime";
const DISABLED: &str = "ds-pwp-account-disabled";
const ACCOUNT_EXPIRES: &str = "ds-pwp-account-expiration-time";
const PASSWORD_EXPIRES: &str = "ds-pwp-password-expiration-time";

pub(super) const STATE_ATTRIBUTES: &[&str] = &[
    "objectClass",
    "entryUUID",
    "pwdChangedTime",
    "pwdFailureTime",
    LOCKED_SINCE,
    "pwdReset",
    policy::REFERENCE,
    DISABLED,
    ACCOUNT_EXPIRES,
    PASSWORD_EXPIRES,
];
pub(super) const OPTIONAL_ATTRIBUTES: &[&str] =
    &["pwdChangedTime", "pwdFailureTime", LOCKED_SINCE, DISABLED, ACCOUNT_EXPIRES, PASSWORD_EXPIRES];

pub(super) fn facts(
    visible: VisibleEntry<'_>,
    policy: AppliedPolicy,
    now: DirectoryTime,
) -> Result<EntryFacts<'_>, Unreadable> {
    let facts = ppolicy::facts_of_open_account(visible, policy, now)?;
    Ok(EntryFacts { lock: lock(visible, policy, facts.failures, now), status: status(visible, now), ..facts })
}

fn lock(visible: VisibleEntry<'_>, policy: AppliedPolicy, failures: Option<u32>, now: DirectoryTime) -> Lock {
    if policy.in_force().is_some_and(|policy| !policy.honours_locks) {
        return Lock::Open;
    }
    // Failures at two replicas can reach the threshold without either having written a lock; the lockout then begins
    // with the next bind. A configured threshold cannot be used to detect this: it may be lower than the real one, and
    // soft lockout throttles nothing for an account that it considers locked.
    let threshold = policy.read.and_then(|read| read.lockout.policy()).map(|policy| policy.max_failures);
    let since = match visible.entry.text(LOCKED_SINCE) {
        Some(text) => DirectoryTime::from_any_generalized(text).unwrap_or(now),
        None if visible.hides(LOCKED_SINCE) => return Lock::Hidden,
        None if threshold.is_some() && failures >= threshold => now,
        None => return Lock::Open,
    };
    match policy.in_force().and_then(|policy| policy.lock_time) {
        Some(lock_time) if since.after(lock_time) <= now => Lock::Over,
        Some(lock_time) => Lock::Until(since.after(lock_time)),
        None => Lock::Permanent,
    }
}

/// A value that cannot be parsed makes the account unusable, as it does at the server.
fn status(visible: VisibleEntry<'_>, now: DirectoryTime) -> AccountStatus {
    let entry = visible.entry;
    let is_false = |text: &str| ["false", "no", "off", "0"].iter().any(|word| text.eq_ignore_ascii_case(word));
    let is_set = |name| entry.text(name).is_some_and(|text| !is_false(text));
    let is_past = |name| {
        entry.text(name).is_some_and(|text| DirectoryTime::from_any_generalized(text).is_none_or(|at| at <= now))
    };
    if is_set(DISABLED) {
        AccountStatus::Disabled
    } else if is_past(ACCOUNT_EXPIRES) {
        AccountStatus::Expired
    } else if is_past(PASSWORD_EXPIRES) {
        AccountStatus::PasswordExpired
    } else if is_set("pwdReset") {
        AccountStatus::MustChangePassword
    } else if let Some(hidden) = [DISABLED, ACCOUNT_EXPIRES, PASSWORD_EXPIRES].into_iter().find(|it| visible.hides(it))
    {
        AccountStatus::Unsure(UnknownStatus::Hidden(hidden))
    } else {
        AccountStatus::Usable
    }
}
