//! The attributes of the LDAP password policy (draft-behera-ldap-password-policy) that OpenLDAP and OpenDJ have in
//! common.

use super::policy::AppliedPolicy;
use super::state::{AccountStatus, EntryFacts, Lock, PasswordChange, Unreadable};
use super::time::DirectoryTime;
use super::visible_entry::{self, VisibleEntry};

/// Reads the password change time and the failures. The caller fills in the lock and the status, which differ between
/// OpenLDAP and OpenDJ.
pub(super) fn facts_of_open_account(
    visible: VisibleEntry<'_>,
    policy: AppliedPolicy,
    now: DirectoryTime,
) -> Result<EntryFacts<'_>, Unreadable> {
    let entry = visible.entry;
    let id = entry.values("entryUUID").first().ok_or(Unreadable::Hidden("entryUUID"))?;
    let change = match visible.time("pwdChangedTime") {
        Some(time) => PasswordChange::Password(time),
        None if visible.hides("pwdChangedTime") => PasswordChange::Hidden,
        None => PasswordChange::Never,
    };
    let failures = visible_entry::times(entry, "pwdFailureTime");
    let counting =
        failures.clone().filter(|failed| policy.enforced.limits().is_none_or(|enforced| enforced.counts(*failed, now)));
    let [listed, counting] =
        [failures.clone().count(), counting.count()].map(|it| u32::try_from(it).unwrap_or(u32::MAX));
    Ok(EntryFacts {
        id,
        change,
        last_write: None,
        key_version: None,
        failures: (!visible.hides("pwdFailureTime")).then_some(counting),
        aged_failures: listed - counting,
        last_failure: failures.clone().max(),
        failures_began: failures.min(),
        is_edited_since_failure: false,
        expired_password: None,
        lock: Lock::Open,
        status: AccountStatus::Usable,
    })
}
