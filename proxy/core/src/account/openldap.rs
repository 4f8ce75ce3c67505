//! OpenLDAP with the ppolicy overlay (slapo-ppolicy(5)).

use std::time::Duration;

use bindproxy_codec::search::Entry;

use super::directory::Directory;
use super::early_lockout::FailureLock;
use super::lockout::{Lockout, LockoutPolicy, some_unless_zero};
use super::policy::{AppliedPolicy, PasswordPolicy, Policies, PolicyChange};
use super::state::{AccountStatus, EntryFacts, Lock, LockEnd, Unreadable};
use super::time::DirectoryTime;
use super::visible_entry::VisibleEntry;
use super::{expiry, ppolicy};

pub(super) const STATE_ATTRIBUTES: &[&str] = &[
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
pub(super) const POLICY_ATTRIBUTES: &[&str] =
    &["pwdLockout", "pwdMaxFailure", "pwdFailureCountInterval", "pwdLockoutDuration"];

pub(super) const POLICY_REFERENCE: &str = "pwdPolicySubentry";
pub(super) const OPTIONAL_ATTRIBUTES: &[&str] =
    &["pwdChangedTime", "pwdFailureTime", "pwdAccountLockedTime", POLICY_REFERENCE];

/// The value with which an administrator locks an account permanently.
const PERMANENT_LOCK_TIME: &str = "000001010000Z";

pub(super) fn facts<'e>(
    visible: VisibleEntry<'e>,
    policy: AppliedPolicy,
    directory: &Directory,
    now: DirectoryTime,
) -> Result<EntryFacts<'e>, Unreadable> {
    let facts = ppolicy::facts_of_open_account(visible, policy, now)?;
    // Without `pwdLockout`, slapd still writes locks, but ignores them.
    let honours_locks = policy.in_force().is_none_or(|policy| policy.honours_locks)
        || is_locked_by_hidden_default(visible.entry, &directory.policies)
        || may_have_policy_of_early_lockout(visible.entry, directory);
    let lock_time = policy.in_force().and_then(|policy| policy.lock_time);
    let last_failure = facts.last_failure;
    Ok(EntryFacts {
        // slapd updates `modifyTimestamp` with each failure, and when it clears the failures. So a timestamp later than
        // the last failure means that someone edited the entry.
        is_edited_since_failure: last_failure.is_some() && visible.time("modifyTimestamp") > last_failure,
        lock: if honours_locks { lock(visible, lock_time, now) } else { Lock::Open },
        status: status(visible.entry, honours_locks, directory, now),
        ..facts
    })
}

/// Returns true if the presumed default policy cannot have written the account's lock.
fn is_locked_by_hidden_default(entry: &Entry, policies: &Policies) -> bool {
    policies.is_default_presumed
        && entry.text(POLICY_REFERENCE).is_none()
        && FailureLock::of(entry).is_some_and(|lock| lock.contradicts_lax_policies(policies))
}

/// Returns true if the hidden policy that has locked an account early may apply to this entry too.
///
/// The entry's lock must then count as enforced. Otherwise, the proxy would cache a correct password that slapd has
/// rejected unchecked, and would still reject it after the unlock.
fn may_have_policy_of_early_lockout(entry: &Entry, directory: &Directory) -> bool {
    directory.has_early_lockout()
        && !has_no_policy(entry, directory)
        && entry.text(POLICY_REFERENCE).is_none_or(|dn| directory.policies.get(dn).is_none())
}

/// Returns true if the server applies no policy to the account, because of a `no_policy` rule or because the account has
/// no local password. Another directory may still lock it.
pub(super) fn has_no_policy(entry: &Entry, directory: &Directory) -> bool {
    directory.policies.generates_references
        && !directory.passes_through
        && [POLICY_REFERENCE, "pwdFailureTime"].iter().all(|attribute| entry.values(attribute).is_empty())
}

fn lock(visible: VisibleEntry<'_>, lock_time: Option<Duration>, now: DirectoryTime) -> Lock {
    /// A lock may have been set after `now` was taken, or by a clock that is ahead.
    const MAX_TIME_AHEAD: Duration = Duration::from_secs(300);
    let Some(since) = visible.entry.text("pwdAccountLockedTime") else {
        return if visible.hides("pwdAccountLockedTime") { Lock::Hidden } else { Lock::Open };
    };
    match (DirectoryTime::from_generalized(since), lock_time) {
        (Some(since), _) if since.since(now) > MAX_TIME_AHEAD => Lock::Open,
        (Some(since), Some(lock_time)) if since.after(lock_time) <= now => Lock::Over,
        (Some(since), Some(lock_time)) => Lock::Until(since.after(lock_time)),
        (None, _) | (_, None) => Lock::Permanent,
    }
}

/// slapd stores only the start of a lockout, and an entry does not name the default policy.
pub(super) fn lock_end(
    visible: VisibleEntry<'_>,
    policy: AppliedPolicy,
    directory: &Directory,
    now: DirectoryTime,
) -> LockEnd {
    let policies = &directory.policies;
    if may_have_policy_of_early_lockout(visible.entry, directory) || policy.read.is_some_and(|read| !read.honours_locks)
    {
        return LockEnd::Unknown;
    }
    let is_ambiguous = policy.read.is_none() && policies.configured.is_none();
    let Some(since) = visible.time("pwdAccountLockedTime").filter(|_| is_ambiguous) else { return LockEnd::Known };
    let locking = policies.named.values().flatten().filter(|it| it.lockout != Lockout::Never);
    let durations: Vec<Option<Duration>> = locking.map(|it| it.lock_time).collect();
    if durations.windows(2).all(|pair| pair[0] == pair[1]) {
        LockEnd::Known
    } else if durations.iter().flatten().any(|duration| since.after(*duration) <= now) {
        LockEnd::MayBeOver
    } else {
        LockEnd::Unknown
    }
}

fn status(entry: &Entry, honours_locks: bool, directory: &Directory, now: DirectoryTime) -> AccountStatus {
    // A time that cannot be parsed, such as that of `PERMANENT_LOCK_TIME`, makes the account unusable.
    let is = |name: &str, holds: fn(&DirectoryTime, &DirectoryTime) -> bool| {
        entry.text(name).is_some_and(|text| DirectoryTime::from_generalized(text).is_none_or(|time| holds(&time, &now)))
    };
    if honours_locks && entry.has_value("pwdAccountLockedTime", PERMANENT_LOCK_TIME) {
        AccountStatus::Disabled
    } else if is("pwdEndTime", DirectoryTime::le) {
        AccountStatus::Expired
    } else if is("pwdStartTime", DirectoryTime::gt)
        || (honours_locks && is("pwdAccountTmpLockoutEnd", DirectoryTime::gt))
    {
        AccountStatus::NotNow
    } else if entry.has_value("pwdReset", "TRUE") {
        AccountStatus::MustChangePassword
    } else if has_no_policy(entry, directory) {
        AccountStatus::Usable
    } else {
        expiry::status(entry, &directory.expiry, now)
    }
}

/// Records what a policy entry implies about the locks that slapd has written.
pub(super) fn note_policy(policies: &mut Policies, entry: &Entry) {
    let changed = entry.text("modifyTimestamp").and_then(DirectoryTime::from_generalized);
    policies.last_change = policies.last_change.max(changed.map_or(PolicyChange::Hidden, PolicyChange::At));
    let threshold = entry.text("pwdMaxFailure").and_then(|text| text.parse::<u32>().ok());
    let ignored = threshold.filter(|threshold| *threshold > 0 && !policy(entry).honours_locks);
    policies.lowest_ignored_threshold = policies.lowest_ignored_threshold.into_iter().chain(ignored).min();
}

pub(super) fn policy(entry: &Entry) -> PasswordPolicy {
    let number = |name: &str| entry.text(name).and_then(|text| text.parse::<u32>().ok()).unwrap_or(0);
    let duration = |name: &str| some_unless_zero(Duration::from_secs(number(name).into()));
    let (honours_locks, lock_time) = (entry.has_value("pwdLockout", "TRUE"), duration("pwdLockoutDuration"));
    let lockout = match number("pwdMaxFailure") {
        max_failures @ 1.. if honours_locks => Lockout::After(LockoutPolicy {
            max_failures,
            window: duration("pwdFailureCountInterval"),
            lockout: lock_time,
        }),
        _ => Lockout::Never,
    };
    PasswordPolicy { lockout, honours_locks, lock_time, tracks_passwords: true }
}
