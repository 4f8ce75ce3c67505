//! Turns the entry of an account into its state.

use std::sync::Arc;

use bindproxy_codec::search::{Entry, Filter, Search};
use bindproxy_status::UnprotectedReason;

use super::directory::Directory;
use super::early_lockout::{EarlyLockout, LOCKED_SINCE};
use super::kind::Kind;
use super::lockout::AccountPolicy;
use super::policy::{self, AppliedPolicy, PasswordPolicy, PolicyReference};
use super::state::{
    AccountId, AccountState, AccountStatus, EntryFacts, Lock, LockEnd, PasswordChange, PasswordVersion, UnknownStatus,
    Unreadable,
};
use super::time::DirectoryTime;
use super::visible_entry::{self, VisibleEntry};
use super::{active_directory, controller, directory_server_389, free_ipa, opendj, openldap};

/// Returns the attributes to ask for. None of them is a password.
pub fn attributes(kind: Kind) -> Vec<&'static str> {
    match kind {
        Kind::OpenLdap => [&["objectClass"], openldap::STATE_ATTRIBUTES].concat(),
        Kind::DirectoryServer389 => directory_server_389::STATE_ATTRIBUTES.to_vec(),
        Kind::FreeIpa => {
            [&["objectClass"], directory_server_389::STATE_ATTRIBUTES, free_ipa::STATE_ATTRIBUTES].concat()
        }
        Kind::ActiveDirectory => active_directory::STATE_ATTRIBUTES.to_vec(),
        Kind::OpenDj => opendj::STATE_ATTRIBUTES.to_vec(),
    }
}

/// Matches accounts. The service account cannot see which entries have a password, so the filter matches the usual
/// object classes, and any other entry with attributes that result from having a password.
pub fn accounts(kind: Kind) -> Filter {
    let traces: &[&str] = match kind {
        Kind::OpenLdap => &["pwdChangedTime", "pwdFailureTime"],
        Kind::DirectoryServer389 => &["pwdUpdateTime", "passwordRetryCount"],
        Kind::FreeIpa => &["krbLoginFailedCount"],
        Kind::ActiveDirectory => return Filter::equals("objectClass", "user"),
        // OpenDJ omits an entry if any attribute in the filter is hidden, so filtering on a hidden attribute would make
        // the account look nonexistent.
        Kind::OpenDj => return Filter::present("objectClass"),
    };
    Filter::any([usual_accounts(kind)].into_iter().chain(traces.iter().map(|trace| Filter::present(trace))))
}

/// Matches accounts by their class alone, for which directories have an index.
pub(super) fn usual_accounts(kind: Kind) -> Filter {
    let own: &[&str] = match kind {
        Kind::OpenLdap | Kind::ActiveDirectory | Kind::OpenDj => &[],
        Kind::DirectoryServer389 | Kind::FreeIpa => &["nsPerson", "nsAccount"],
    };
    let classes = ["person", "account", "posixAccount", "shadowAccount", "simpleSecurityObject"].iter().chain(own);
    Filter::any(classes.map(|class| Filter::equals("objectClass", class)))
}

/// Returns true for a policy of OpenLDAP, whose entry often has the class `person`.
pub fn is_policy(entry: &Entry) -> bool {
    entry.has_value("objectClass", "pwdPolicy")
}

/// Returns the attributes whose absence means something. Without `pwdFailureTime` an account has no failures, unless
/// the attribute is only hidden, so for these we have to find out which it is.
pub fn watched(directory: &Directory) -> Vec<&'static str> {
    let policies = &directory.policies;
    let matters = |attribute: &&str| match *attribute {
        "pwdUpdateTime" => directory.tracks_passwords || policies.has_named_that_tracks_passwords(),
        // If no policy can be read, it makes no difference whether an entry hides the name of its policy or has none.
        directory_server_389::POLICY_REFERENCE => {
            !policies.ignores_references && (policies.read_default().is_some() || !policies.named.is_empty())
        }
        _ => true,
    };
    match directory.kind {
        Kind::OpenLdap => openldap::OPTIONAL_ATTRIBUTES.to_vec(),
        Kind::DirectoryServer389 => directory_server_389::OPTIONAL_ATTRIBUTES.iter().copied().filter(matters).collect(),
        Kind::FreeIpa => free_ipa::OPTIONAL_ATTRIBUTES.to_vec(),
        Kind::ActiveDirectory => Vec::new(),
        Kind::OpenDj => opendj::OPTIONAL_ATTRIBUTES.to_vec(),
    }
}

/// Narrows `filter` to the entries in which nothing is hidden, so that one search is enough for them. Returns `None` if
/// no filter can detect hidden attributes.
pub fn fully_visible(filter: &Filter, directory: &Directory) -> Option<Filter> {
    let is_visible = |attribute: &&str| {
        if may_be_present(attribute, directory) {
            visible_entry::searchable(attribute)
        } else {
            !Filter::present(attribute)
        }
    };
    let watched = watched(directory);
    (!watched.is_empty()).then(|| Filter::all([filter.clone()].into_iter().chain(watched.iter().map(is_visible))))
}

/// Returns false if the entries that [`fully_visible`] matches store no value of `attribute`.
///
/// At a server that generates `pwdPolicySubentry`, a single search for an ordinary account therefore also shows that
/// its entry does not store that attribute.
pub fn may_be_present(attribute: &str, directory: &Directory) -> bool {
    let is_generated = directory.policies.generates_references && attribute == reference(directory.kind);
    directory.shown.contains(attribute) && !is_generated
}

/// Returns true if the policy of the account depends on whether its entry stores `pwdPolicySubentry` or the server
/// generates it.
pub fn depends_on_origin_of_reference(entry: &Entry, directory: &Directory) -> bool {
    let policies = &directory.policies;
    let may_exempt = |dn| policies.get(dn).is_none_or(|policy| policy.lockout.policy().is_none());
    directory.kind.may_hide_default_policy()
        && policies.configured.is_some()
        && entry.text(reference(directory.kind)).is_some_and(may_exempt)
}

/// Returns the attributes that belong into [`Directory::shown`] now.
pub fn newly_shown_attributes(entry: &Entry, directory: &Directory) -> Vec<&'static str> {
    let all = watched(directory).into_iter().chain([controller::FAILURE_COUNTER]);
    all.filter(|attribute| !directory.shown.contains(attribute) && !entry.values(attribute).is_empty()).collect()
}

/// Returns the DN of the policy that an entry names, if the directory was not asked for it yet.
pub fn unread_policy_dn<'e>(entry: &'e Entry, directory: &Directory) -> Option<&'e str> {
    let policies = &directory.policies;
    entry.text(reference(directory.kind)).filter(|dn| !policies.ignores_references && !policies.has(dn))
}

/// Returns the attribute in which an entry names its policy.
pub fn reference(kind: Kind) -> &'static str {
    match kind {
        Kind::OpenLdap => openldap::POLICY_REFERENCE,
        Kind::DirectoryServer389 => directory_server_389::POLICY_REFERENCE,
        Kind::FreeIpa => free_ipa::POLICY_REFERENCE,
        Kind::ActiveDirectory => active_directory::POLICY_REFERENCE,
        Kind::OpenDj => opendj::policy::REFERENCE,
    }
}

/// Returns the attributes of a policy that an entry can name.
pub fn policy_attributes(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::OpenLdap => openldap::POLICY_ATTRIBUTES,
        Kind::DirectoryServer389 => directory_server_389::POLICY_ATTRIBUTES,
        Kind::FreeIpa => free_ipa::POLICY_ATTRIBUTES,
        Kind::ActiveDirectory => &active_directory::POLICY_ATTRIBUTES,
        Kind::OpenDj => opendj::policy::SUBENTRY_ATTRIBUTES,
    }
}

pub(super) fn requested_policy_attributes(kind: Kind) -> Vec<&'static str> {
    let optional = kind.may_hide_default_policy().then_some("modifyTimestamp");
    policy_attributes(kind).iter().copied().chain(optional).collect()
}

pub fn policy_search(dn: &str, kind: Kind) -> Search {
    Search::of_entry(dn, &requested_policy_attributes(kind))
}

/// Notes the policy with this DN. `entry` is `None` if any of [`policy_attributes`] is hidden.
pub fn add_policy(directory: &mut Directory, dn: &str, entry: Option<&Entry>) {
    let read = entry.and_then(|entry| policy(entry, directory));
    directory.policies.add(dn, read);
    if let Some(entry) = entry.filter(|_| directory.kind.may_hide_default_policy()) {
        openldap::note_policy(&mut directory.policies, entry);
    }
}

/// Reads a policy in which nothing is hidden.
pub fn policy(entry: &Entry, directory: &Directory) -> Option<PasswordPolicy> {
    match directory.kind {
        Kind::OpenLdap => Some(openldap::policy(entry)),
        Kind::DirectoryServer389 => Some(directory_server_389::policy(entry)),
        Kind::FreeIpa => Some(free_ipa::policy(entry)),
        Kind::ActiveDirectory => active_directory::policy(entry, active_directory::POLICY_ATTRIBUTES),
        Kind::OpenDj => opendj::policy::of_subentry(entry, &directory.policies),
    }
}

/// Reads the state of an account from an entry in which nothing is hidden. `now` is the directory's time.
pub fn state(entry: &Entry, directory: &Directory, now: DirectoryTime) -> Result<AccountState, Unreadable> {
    let is_reference_generated = directory.policies.generates_references;
    reading(VisibleEntry { entry, hidden: &[], is_reference_generated }, directory, now)
}

/// Returns the attribute without which nothing else in this entry can be trusted.
///
/// In OpenDJ, an account that names no policy either hides the reference, or has its password checked by another
/// server. That server counts the failures, so trusting an entry that shows none would give an attacker new attempts.
pub fn missing_essential(entry: &Entry, kind: Kind) -> Option<&'static str> {
    match kind {
        Kind::OpenDj => Some(opendj::policy::REFERENCE).filter(|attribute| entry.text(attribute).is_none()),
        Kind::OpenLdap | Kind::DirectoryServer389 | Kind::FreeIpa | Kind::ActiveDirectory => None,
    }
}

/// Reads the visible part of an account's state.
pub fn reading(
    visible: VisibleEntry<'_>,
    directory: &Directory,
    now: DirectoryTime,
) -> Result<AccountState, Unreadable> {
    if let Some(attribute) = missing_essential(visible.entry, directory.kind) {
        return Err(Unreadable::Hidden(attribute));
    }
    let is_exempt =
        directory.kind.has_system_accounts() && !visible.entry.has_value("objectClass", free_ipa::PRINCIPAL);
    let kind = if is_exempt { Kind::DirectoryServer389 } else { directory.kind };
    let (policies, reference) = (&directory.policies, reference_in(visible, directory));
    let policy = if is_exempt { exempt(directory) } else { policies.applied(reference, directory.lockout) };
    let early_lockout =
        kind.may_hide_default_policy().then(|| EarlyLockout::of(visible.entry, reference, policy, policies));
    let EntryFacts {
        id,
        change,
        last_write,
        key_version,
        failures,
        aged_failures,
        last_failure,
        failures_began,
        is_edited_since_failure,
        lock,
        status,
        expired_password,
    } = match kind {
        Kind::OpenLdap => openldap::facts(visible, policy, directory, now),
        Kind::DirectoryServer389 => directory_server_389::facts(visible, policy, directory, now),
        Kind::FreeIpa => free_ipa::facts(visible, policy, directory.grace_limits.expired_password(visible, now), now),
        Kind::ActiveDirectory => active_directory::facts(visible, policy, directory, now),
        Kind::OpenDj => opendj::facts(visible, policy, now),
    }?;
    let gaps = [
        (UnprotectedReason::HiddenCounter, failures.is_none() && !directory.is_read_only()),
        (UnprotectedReason::HiddenPolicy, policy.may_be_stricter),
        (UnprotectedReason::HiddenLock, lock == Lock::Hidden),
        (UnprotectedReason::HiddenChange, change == PasswordChange::Hidden),
        (UnprotectedReason::ReadOnlyController, directory.is_read_only()),
    ];
    let gap = gaps.into_iter().find_map(|(gap, is_there)| is_there.then_some(gap));
    let is_unsure = status == AccountStatus::Usable && (failures.is_none() || lock == Lock::Hidden);
    let account = AccountId::of(id);
    Ok(AccountState {
        account,
        dn: visible.entry.dn.as_str().into(),
        password_version: PasswordVersion::of_version(account, change, key_version),
        changed: change,
        last_write,
        failures,
        doubtful_failures: aged_failures,
        last_failure,
        failures_began,
        is_edited_since_failure,
        passes_through: directory.passes_through,
        lock,
        lock_end: match kind {
            Kind::OpenLdap if lock.is_in_force() => openldap::lock_end(visible, policy, directory, now),
            Kind::OpenLdap | Kind::DirectoryServer389 | Kind::FreeIpa | Kind::ActiveDirectory | Kind::OpenDj => {
                LockEnd::Known
            }
        },
        status: gap.filter(|_| is_unsure).map_or(status, |gap| AccountStatus::Unsure(UnknownStatus::Gap(gap))),
        expired_password,
        policy: policy.enforced,
        gap: gap.filter(|_| !is_exempt && status != AccountStatus::Disabled),
        stored_lock_time: visible.time(LOCKED_SINCE),
        early_lockout: early_lockout.flatten().map(Arc::new),
        directory: kind,
        server: None,
        read_at: now,
    })
}

fn reference_in<'e>(visible: VisibleEntry<'e>, directory: &Directory) -> PolicyReference<'e> {
    let attribute = reference(directory.kind);
    match visible.entry.text(attribute) {
        Some(dn) if visible.is_reference_generated => PolicyReference::Generated(dn),
        Some(dn) if is_default_policy(dn, directory.kind) => {
            directory.policies.get(dn).map_or(PolicyReference::Default, |_| PolicyReference::Named(dn))
        }
        Some(dn) => PolicyReference::Named(dn),
        None if visible.hides(attribute) => match directory.kind {
            Kind::OpenLdap => PolicyReference::OneOfListed,
            Kind::DirectoryServer389 | Kind::FreeIpa | Kind::ActiveDirectory | Kind::OpenDj => PolicyReference::Hidden,
        },
        None if openldap::has_no_policy(visible.entry, directory) => PolicyReference::NoPolicy,
        None => PolicyReference::Default,
    }
}

/// In some directories, an account explicitly names the default policy, for which the configured policy substitutes.
pub fn is_default_policy(dn: &str, kind: Kind) -> bool {
    match kind {
        Kind::FreeIpa => free_ipa::is_global_policy(&policy::folded(dn)),
        Kind::OpenDj => opendj::policy::is_usual_default(dn),
        Kind::OpenLdap | Kind::DirectoryServer389 | Kind::ActiveDirectory => false,
    }
}

/// FreeIPA leaves the lockout of 389 DS off, so nothing locks its system accounts.
fn exempt(directory: &Directory) -> AppliedPolicy {
    let enforced = AccountPolicy::exempt_from(directory.policies.configured);
    AppliedPolicy { enforced, read: None, may_be_stricter: false }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::lockout::{Lockout, LockoutPolicy};

    /// 2026-12-17T19:00:00Z.
    const NOW: i64 = 1_797_534_000;

    fn at(seconds: i64) -> DirectoryTime {
        DirectoryTime::from_unix_seconds(seconds)
    }

    fn directory(kind: Kind) -> Directory {
        let half_an_hour = Some(std::time::Duration::from_secs(1800));
        let policy = LockoutPolicy { max_failures: 3, window: half_an_hour, lockout: half_an_hour };
        Directory::new(kind, Some(Lockout::After(policy)))
    }

    fn entry(attributes: &[(&str, &[&str])]) -> Entry {
        let values = |values: &[&str]| values.iter().map(|value| value.as_bytes().to_vec()).collect();
        let attributes = attributes.iter().map(|(name, all)| ((*name).to_owned(), values(all)));
        Entry { dn: "cn=alice".to_owned(), attributes: attributes.collect() }
    }

    fn read(kind: Kind, attributes: &[(&str, &[&str])]) -> Result<(PasswordChange, u32, Lock), Unreadable> {
        let state = state(&entry(attributes), &directory(kind), at(NOW))?;
        Ok((state.changed, state.failures.unwrap(), state.lock))
    }

    #[test]
    fn the_state_of_an_openldap_entry_is_read() {
        let id: (&str, &[&str]) = ("entryUUID", &["c2f0d0a0-6f9c-103f-8a3c-1f0f6c7b2f11"]);
        let changed: (&str, &[&str]) = ("pwdChangedTime", &["20261217180000Z"]);
        let change = PasswordChange::Password(at(NOW - 3600));
        let failures: (&str, &[&str]) = ("pwdFailureTime", &["20261217182958.400000Z", "20261217185959.123456Z"]);
        let locked = |since: &'static str| ("pwdAccountLockedTime", [since]);
        let (lately, long_ago, for_good) =
            (locked("20261217185959Z"), locked("20261217120000Z"), locked("000001010000Z"));
        let until = Lock::Until(at(NOW - 1 + 1800));
        for (attributes, expected) in [
            (vec![id, changed], Ok((change, 0, Lock::Open))),
            (vec![id], Ok((PasswordChange::Never, 0, Lock::Open))),
            (vec![id, changed, failures], Ok((change, 1, Lock::Open))),
            (vec![id, changed, (lately.0, &lately.1)], Ok((change, 0, until))),
            (vec![id, changed, (long_ago.0, &long_ago.1)], Ok((change, 0, Lock::Over))),
            (vec![id, changed, (for_good.0, &for_good.1)], Ok((change, 0, Lock::Permanent))),
            (vec![changed], Err(Unreadable::Hidden("entryUUID"))),
        ] {
            assert_eq!(read(Kind::OpenLdap, &attributes), expected, "{attributes:?}");
        }
        let unknown = Directory::new(Kind::OpenLdap, None);
        assert_eq!(state(&entry(&[id, changed, failures]), &unknown, at(NOW)).unwrap().failures, Some(2));
    }

    #[test]
    fn the_state_of_a_389_ds_entry_is_read() {
        let id: (&str, &[&str]) = ("nsUniqueId", &["d2e0b001-1dd211b2-80c6f1e5-5a3b0000"]);
        let changed: (&str, &[&str]) = ("pwdUpdateTime", &["20261217180000Z"]);
        let modified: (&str, &[&str]) = ("modifyTimestamp", &["20261217183000Z"]);
        let count: (&str, &[&str]) = ("passwordRetryCount", &["2"]);
        let full: (&str, &[&str]) = ("passwordRetryCount", &["3"]);
        let until = Lock::Until(at(NOW + 1));
        let change = PasswordChange::Password(at(NOW - 3600));
        for (attributes, expected) in [
            (vec![id, changed, modified], Ok((change, 0, Lock::Open))),
            (vec![id, modified], Ok((PasswordChange::Never, 0, Lock::Open))),
            (vec![id, changed, count], Ok((change, 0, Lock::Open))),
            (vec![id, changed, count, ("retryCountResetTime", &["20261217185959Z"])], Ok((change, 2, Lock::Open))),
            (vec![id, changed, count, ("retryCountResetTime", &["20261217185958Z"])], Ok((change, 0, Lock::Open))),
            (vec![id, changed, full, ("accountUnlockTime", &["20261217190001Z"])], Ok((change, 0, until))),
            (vec![id, changed, count, ("accountUnlockTime", &["20261217190001Z"])], Ok((change, 0, Lock::Open))),
            (vec![id, changed, full, ("accountUnlockTime", &["20261217190000Z"])], Ok((change, 0, Lock::Open))),
            (vec![id, changed, full, ("accountUnlockTime", &["19700101000000Z"])], Ok((change, 0, Lock::Permanent))),
        ] {
            assert_eq!(read(Kind::DirectoryServer389, &attributes), expected, "{attributes:?}");
        }
        let tracked = state(&entry(&[id, changed, modified]), &directory(Kind::DirectoryServer389), at(NOW));
        assert_eq!(tracked.unwrap().last_write, Some(at(NOW - 1800)));
        let untracked = Directory { tracks_passwords: false, ..directory(Kind::DirectoryServer389) };
        let changed = |attributes: Vec<_>| state(&entry(&attributes), &untracked, at(NOW)).map(|state| state.changed);
        assert_eq!(changed(vec![id, modified]), Ok(PasswordChange::Entry(at(NOW - 1800))));
        assert_eq!(changed(vec![id]), Ok(PasswordChange::Hidden));
    }

    #[test]
    fn the_state_of_an_active_directory_entry_is_read() {
        let file_time = |seconds: i64| ((seconds + 11_644_473_600) * 10_000_000).to_string();
        let (set, lately, long_ago) = (file_time(NOW - 3600), file_time(NOW - 60), file_time(NOW - 1802));
        let change = PasswordChange::Password(at(NOW - 3600));
        let state = |failed: &str, locked: &str, flags: &str| {
            let attributes: [(&str, &[&str]); 6] = [
                ("objectGUID", &["0123456789abcdef"]),
                ("pwdLastSet", &[&set]),
                ("badPwdCount", &["2"]),
                ("badPasswordTime", &[failed]),
                ("lockoutTime", &[locked]),
                ("msDS-User-Account-Control-Computed", &[flags]),
            ];
            read(Kind::ActiveDirectory, &attributes)
        };
        assert_eq!(state(&lately, "0", "0"), Ok((change, 2, Lock::Open)));
        assert_eq!(state(&long_ago, "0", "8388608"), Ok((change, 0, Lock::Open)));
        assert_eq!(state(&lately, &lately, "16"), Ok((change, 2, Lock::Until(at(NOW - 60 + 1800)))));
        assert_eq!(state(&lately, &lately, "0"), Ok((change, 2, Lock::Open)));
    }

    /// The entries match what Microsoft's schema specifies for a global catalog and for a second controller.
    #[test]
    fn a_missing_failure_count_is_zero_only_if_the_controller_shows_it_for_other_accounts() {
        let mut directory = directory(Kind::ActiveDirectory);
        let catalog = entry(&[("objectGUID", &["a"])]);
        let unused = entry(&[("objectGUID", &["a"]), ("pwdLastSet", &["1"])]);
        assert_eq!(state(&unused, &directory, at(NOW)).unwrap().failures, None);
        directory.shown.insert("badPwdCount");
        assert_eq!(state(&unused, &directory, at(NOW)).unwrap().failures, Some(0));
        let hidden = state(&catalog, &directory, at(NOW)).unwrap();
        assert_eq!((hidden.failures, hidden.lock, hidden.changed), (None, Lock::Hidden, PasswordChange::Hidden));
    }

    #[test]
    fn a_read_only_controllers_failure_count_is_used_only_if_it_shows_a_failure_of_the_current_password() {
        let mut directory = directory(Kind::ActiveDirectory);
        directory.set_read_only();
        let file_time = |ago: i64| ((NOW - ago + 11_644_473_600) * 10_000_000).to_string();
        for (count, changed_ago, failed_ago, failures) in
            [("2", 9_000, 60, Some(2)), ("0", 9_000, 60, None), ("2", 30, 60, None), ("2", 9_000, 1_802, None)]
        {
            let entry = entry(&[
                ("objectGUID", &["a"]),
                ("pwdLastSet", &[&file_time(changed_ago)]),
                ("badPwdCount", &[count]),
                ("badPasswordTime", &[&file_time(failed_ago)]),
                ("msDS-User-Account-Control-Computed", &["0"]),
            ]);
            let read = state(&entry, &directory, at(NOW)).unwrap();
            assert_eq!((read.failures, read.gap), (failures, Some(UnprotectedReason::ReadOnlyController)));
        }
    }

    #[test]
    fn an_active_directory_account_counts_as_usable_only_if_its_status_attributes_confirm_it() {
        let status = |more: &[(&str, &[&str])]| {
            let always: [(&str, &[&str]); 4] = [
                ("objectGUID", &["a"]),
                ("badPwdCount", &["0"]),
                ("pwdLastSet", &["1"]),
                ("msDS-User-Account-Control-Computed", &["0"]),
            ];
            state(&entry(&[more, &always].concat()), &directory(Kind::ActiveDirectory), at(NOW)).unwrap().status
        };
        let normal: (&str, &[&str]) = ("userAccountControl", &["512"]);
        let never: (&str, &[&str]) = ("accountExpires", &["9223372036854775807"]);
        assert_eq!(status(&[normal, never]), AccountStatus::Usable);
        assert_eq!(status(&[normal, ("accountExpires", &["0"])]), AccountStatus::Usable);
        assert_eq!(status(&[normal, ("accountExpires", &["134420075494971210"])]), AccountStatus::Expired);
        assert_eq!(status(&[normal]), AccountStatus::Unsure(UnknownStatus::Hidden("accountExpires")));
        assert_eq!(status(&[never]), AccountStatus::Unsure(UnknownStatus::Hidden("userAccountControl")));
        // Thursday at 19:00 is hour 115 of the week: bit 3 of byte 14.
        let hours = |byte: char| format!("{}{byte}{}", "\0".repeat(14), "\0".repeat(6));
        assert_eq!(status(&[normal, never, ("logonHours", &[&hours('\x08')])]), AccountStatus::Usable);
        assert_eq!(status(&[normal, never, ("logonHours", &[&hours('\x77')])]), AccountStatus::NotNow);
    }

    #[test]
    fn the_password_version_of_an_account_changes_with_a_password_change_but_not_with_a_failed_bind() {
        let mark = |changed: &str, failed: &str| {
            let attributes: [(&str, &[&str]); 3] =
                [("entryUUID", &["a"]), ("pwdChangedTime", &[changed]), ("pwdFailureTime", &[failed])];
            state(&entry(&attributes), &directory(Kind::OpenLdap), at(NOW)).unwrap().password_version
        };
        assert_eq!(mark("20261217180000Z", "20261217182958Z"), mark("20261217180000Z", "20261217182959Z"));
        assert_ne!(mark("20261217180000Z", "20261217182958Z"), mark("20261217180001Z", "20261217182958Z"));
    }
}
