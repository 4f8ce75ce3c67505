//! FreeIPA (`ipa_lockout.c`). Its plugin updates `modifyTimestamp` with every failure, so that attribute does not
//! indicate a password change.

use std::time::Duration;

use bindproxy_codec::search::Entry;

use super::lockout::{AccountPolicy, Lockout, LockoutPolicy, some_unless_zero};
use super::policy::{self, AppliedPolicy, PasswordPolicy};
use super::state::{AccountStatus, EntryFacts, ExpiredPassword, Lock, PasswordChange, UnknownStatus, Unreadable};
use super::time::DirectoryTime;
use super::visible_entry::VisibleEntry;

/// The plugin counts only for entries of this class.
pub(super) const PRINCIPAL: &str = "krbPrincipalAux";
pub(super) const STATE_ATTRIBUTES: &[&str] = &[
    "ipaUniqueID",
    "krbLastPwdChange",
    "krbLoginFailedCount",
    "krbLastFailedAuth",
    "krbLastAdminUnlock",
    "krbPasswordExpiration",
    "krbPrincipalExpiration",
    POLICY_REFERENCE,
];
pub(super) const POLICY_ATTRIBUTES: &[&str] =
    &["krbPwdMaxFailure", "krbPwdFailureCountInterval", "krbPwdLockoutDuration"];
pub(super) const POLICY_REFERENCE: &str = "krbPwdPolicyReference";
pub(super) const GRACE_LIMIT: &str = "passwordGraceLimit";
pub(super) const OPTIONAL_ATTRIBUTES: &[&str] =
    &["krbLastPwdChange", "krbLoginFailedCount", "krbLastFailedAuth", "krbLastAdminUnlock", POLICY_REFERENCE];

pub(super) fn facts(
    visible: VisibleEntry<'_>,
    policy: AppliedPolicy,
    expired_password: Option<ExpiredPassword>,
    now: DirectoryTime,
) -> Result<EntryFacts<'_>, Unreadable> {
    let id = ["ipaUniqueID", "nsUniqueId"].into_iter().find_map(|name| visible.entry.values(name).first());
    let change = match visible.time("krbLastPwdChange") {
        Some(time) => PasswordChange::Password(time),
        None if visible.hides("krbLastPwdChange") => PasswordChange::Hidden,
        None => PasswordChange::Never,
    };
    let is_hidden = visible.hides("krbLoginFailedCount") || visible.hides("krbLastFailedAuth");
    let count = (!is_hidden).then(|| visible.count("krbLoginFailedCount").unwrap_or(0));
    let last_failure = visible.time("krbLastFailedAuth");
    let last_under = policy.enforced.limits().zip(last_failure);
    let counting = last_under.is_none_or(|(enforced, last)| enforced.counts(last, now));
    let lock = match count.map(|count| lock(visible, policy, count, now)) {
        // An expired lockout no longer matters once its failures have left the observation window.
        Some(Lock::Over) if !counting => Lock::Open,
        lock => lock.unwrap_or(Lock::Hidden),
    };
    Ok(EntryFacts {
        id: id.ok_or(Unreadable::Hidden("ipaUniqueID"))?,
        change,
        last_write: None,
        key_version: None,
        failures: count.map(|count| if counting || lock.is_in_force() { count } else { 0 }),
        last_failure,
        failures_began: last_under.and_then(|(enforced, last)| enforced.earliest_start(count?, last)),
        aged_failures: 0,
        is_edited_since_failure: false,
        lock,
        status: status(visible, expired_password, now),
        expired_password,
    })
}

/// FreeIPA has no lock attribute. The lockout is derived from the failure count and the policy.
fn lock(visible: VisibleEntry<'_>, policy: AppliedPolicy, count: u32, now: DirectoryTime) -> Lock {
    let is_own = matches!(policy.enforced, AccountPolicy::Own(_) | AccountPolicy::Exempt(_));
    let limits = policy.in_force().and_then(|policy| policy.lockout.policy());
    let Some(last) = visible.time("krbLastFailedAuth").filter(|_| count > 0) else { return Lock::Open };
    let limits = match limits {
        Some(limits) if count < limits.max_failures => return Lock::Open,
        None if is_own => return Lock::Open,
        Some(limits) if is_own && !visible.hides("krbLastAdminUnlock") => limits,
        Some(_) | None => return Lock::Hidden,
    };
    let was_unlocked = visible.time("krbLastAdminUnlock").is_some_and(|unlocked| last <= unlocked);
    match limits.lockout.map(|lockout| last.after(lockout)) {
        None if !was_unlocked => Lock::Permanent,
        Some(end) if !was_unlocked && now < end => Lock::Until(end),
        // The threshold comes from the configuration, and may be lower than the real one. In that case the account was
        // never locked and the next failure counts, so that failure must not be treated as harmless.
        Some(_) | None if policy.read.is_none() => Lock::Open,
        Some(_) | None => Lock::Over,
    }
}

fn status(visible: VisibleEntry<'_>, expired_password: Option<ExpiredPassword>, now: DirectoryTime) -> AccountStatus {
    if visible.entry.has_value("nsAccountLock", "true") {
        AccountStatus::Disabled
    } else if visible.time("krbPrincipalExpiration").is_some_and(|end| end <= now) {
        AccountStatus::Expired
    } else if expired_password.is_none() {
        AccountStatus::Usable
    } else if expired_password.is_some_and(|expired| expired.grace_limit.is_none()) {
        AccountStatus::Unsure(UnknownStatus::Hidden(GRACE_LIMIT))
    } else if visible.time("krbPasswordExpiration") == visible.time("krbLastPwdChange") {
        // A password that an administrator has set expires at once.
        AccountStatus::MustChangePassword
    } else {
        AccountStatus::PasswordExpired
    }
}

pub(super) fn policy(entry: &Entry) -> PasswordPolicy {
    let number = |name: &str| entry.text(name).and_then(|text| text.parse::<u32>().ok()).unwrap_or(0);
    let seconds = |name: &str| Duration::from_secs(number(name).into());
    PasswordPolicy::from(match number("krbPwdMaxFailure") {
        0 => Lockout::Never,
        max_failures => Lockout::After(LockoutPolicy {
            max_failures,
            // For LDAP binds, an interval of 0 resets the failure count after the current second. Only the KDC
            // interprets 0 as "never".
            window: Some(seconds("krbPwdFailureCountInterval").max(Duration::from_secs(1))),
            lockout: some_unless_zero(seconds("krbPwdLockoutDuration")),
        }),
    })
}

/// Returns true for the folded DN of the global policy, which applies to all accounts without a group policy.
pub(super) fn is_global_policy(folded: &[u8]) -> bool {
    folded.starts_with(b"cn=global_policy,")
}

/// Maps the DN of a user in the compat tree, or in one of its views, to the DN of the real account.
pub(super) fn real_dn(dn: &str) -> Option<String> {
    let folded = String::from_utf8(policy::folded(dn)).ok()?;
    let (user, rest) = folded.split_once(",cn=users,")?;
    let (view, suffix) = rest.split_once("cn=compat,")?;
    (view.is_empty() || view.ends_with(",cn=views,")).then(|| format!("{user},cn=users,cn=accounts,{suffix}"))
}
