//! `entries.ldif` is what OpenDJ 5.0.1 has sent. `uid=hidden` was read with its default ACIs, the other accounts with all
//! rights.

use std::time::Duration;

use bindproxy_codec::search::Entry;
use bindproxy_status::UnprotectedReason;

use super::*;
use crate::account::decide::{Refused, Retention, WasRight};
use crate::account::policy_discovery::{self, Configured, PolicyDiscoveryQuery};
use crate::account::read;
use crate::account::{
    AccountPolicy, AccountState, Directory, Kind, Lockout, LockoutPolicy, PasswordChange, PasswordVersion,
};

fn entries() -> impl Iterator<Item = Entry> {
    include_str!("entries.ldif").split("\n\n").map(|text| {
        let mut lines = text.lines().map(|line| line.split_once(':').unwrap());
        let mut entry = Entry { dn: lines.next().unwrap().1.trim().to_owned(), attributes: Vec::new() };
        for (name, value) in lines {
            match entry.attributes.last_mut() {
                Some((last, values)) if last == name => values.push(value.trim().into()),
                _ => entry.attributes.push((name.to_owned(), vec![value.trim().into()])),
            }
        }
        entry
    })
}

fn entry(rdn: &str) -> Entry {
    entries().find(|entry| entry.dn.split(',').next() == Some(rdn)).unwrap()
}

fn minutes_later(minutes: u64) -> DirectoryTime {
    let then = DirectoryTime::from_generalized(entry("cn=monitor").text("currentTime").unwrap()).unwrap();
    then.after(Duration::from_secs(minutes * 60))
}

fn lockout(max_failures: u32, seconds: Option<u64>) -> Lockout {
    Lockout::After(LockoutPolicy { max_failures, window: None, lockout: seconds.map(Duration::from_secs) })
}

fn with_written(lockout: Option<Lockout>) -> Directory {
    policy_discovery::begin(&entry(""), &Configured { lockout, ..Configured::default() }, minutes_later(0)).unwrap()
}

fn with_config_read() -> Directory {
    let mut directory = with_written(None);
    let found: Vec<_> = entries().filter(|entry| entry.dn.ends_with("cn=config")).collect();
    policy_discovery::learn(&mut directory, PolicyDiscoveryQuery::DefaultPolicy, &found, minutes_later(0));
    crate::account::default_policy::resolve(&mut directory, &[]);
    directory
}

fn reading(entry: &Entry, directory: &Directory) -> crate::account::AccountState {
    read::state(entry, directory, minutes_later(1)).unwrap()
}

#[test]
fn opendj_is_recognized_by_its_version_and_not_by_a_class_shared_with_related_servers() {
    let mut root = entry("");
    assert_eq!(policy_discovery::kind(&root), Some(Kind::OpenDj));
    root.attributes.retain(|(name, _)| name != "vendorVersion");
    assert_eq!(policy_discovery::kind(&root), None);
}

#[test]
fn account_state_is_the_same_whether_the_default_policy_is_configured_or_read_from_opendj() {
    for directory in [with_written(Some(lockout(5, None))), with_config_read()] {
        for (rdn, expected) in [
            ("uid=open", (Some(2), Lock::Open, AccountStatus::Usable)),
            ("uid=locked", (Some(5), Lock::Permanent, AccountStatus::Usable)),
            ("uid=disabled", (Some(0), Lock::Open, AccountStatus::Disabled)),
            ("uid=expired", (Some(0), Lock::Open, AccountStatus::Expired)),
        ] {
            let state = reading(&entry(rdn), &directory);
            assert_eq!((state.failures, state.lock, state.status), expected, "{rdn}");
            assert_eq!((state.policy, state.gap), (AccountPolicy::Own(lockout(5, None)), None), "{rdn}");
            assert!(matches!(state.changed, PasswordChange::Password(_)), "{rdn}");
        }
    }
}

#[test]
fn an_account_without_a_visible_pwd_policy_subentry_attribute_counts_as_unreadable() {
    let state = read::state(&entry("uid=hidden"), &with_config_read(), minutes_later(0));
    assert_eq!(state, Err(Unreadable::Hidden("pwdPolicySubentry")));
}

#[test]
fn the_configured_policy_does_not_substitute_for_a_hidden_non_default_policy() {
    let brief = entry("uid=brief");
    assert_eq!(reading(&brief, &with_written(Some(lockout(5, None)))).gap, Some(UnprotectedReason::HiddenPolicy));
    let state = reading(&brief, &with_config_read());
    assert_eq!((state.policy, state.gap), (AccountPolicy::Own(lockout(2, Some(5_400))), None));
    assert!(matches!((state.lock, state.status), (Lock::Until(_), AccountStatus::PasswordExpired)), "{state:?}");
    assert_eq!(read::state(&brief, &with_config_read(), minutes_later(91)).unwrap().lock, Lock::Over);
}

#[test]
fn a_password_policy_subentry_inherits_from_the_default_policy_if_the_default_is_known() {
    let subentry = entry("cn=subentry");
    assert_eq!(read::policy(&subentry, &with_written(None)), None);
    for mut directory in [with_written(Some(lockout(5, Some(60)))), with_config_read()] {
        directory.policies.add(&subentry.dn, read::policy(&subentry, &directory));
        assert_eq!(reading(&entry("uid=subordinate"), &directory).policy, AccountPolicy::Own(lockout(5, Some(300))));
    }
}

#[test]
fn the_failure_count_implies_a_lockout_only_with_a_threshold_read_from_the_directory() {
    let mut unmarked = entry("uid=locked");
    unmarked.attributes.retain(|(name, _)| name != LOCKED_SINCE);
    assert_eq!(reading(&unmarked, &with_config_read()).lock, Lock::Permanent);
    assert_eq!(reading(&unmarked, &with_written(Some(lockout(3, None)))).lock, Lock::Open);
}

#[test]
fn a_rejection_for_a_disabled_account_is_cached_only_if_the_directory_counted_it() {
    let quiet = reading(&entry("uid=disabled"), &with_config_read());
    let counted = AccountState { failures: Some(1), last_failure: Some(quiet.read_at), ..quiet.clone() };
    let locked = AccountState { lock: Lock::Permanent, ..counted.clone() };
    let version = quiet.password_version;
    let former = WasRight::Yes(PasswordVersion::from_bits(7));
    for (before, after, was_right, expected) in [
        (Some(&quiet), &quiet, WasRight::No, Retention::Nothing),
        (Some(&quiet), &counted, WasRight::No, Retention::UntilChange(version)),
        (None, &quiet, former, Retention::Nothing),
        (None, &counted, former, Retention::UntilChange(version)),
        (None, &counted, WasRight::Yes(None), Retention::PlainTtl),
        (None, &counted, WasRight::Yes(Some(version)), Retention::Nothing),
        (None, &locked, WasRight::Yes(None), Retention::Nothing),
    ] {
        let refused = Refused { before, after, elapsed: Duration::ZERO, was_right, is_change_settled: false };
        assert_eq!(refused.retention(), expected, "{refused:?}");
    }
}

#[test]
fn durations_and_times_are_read_as_administrators_write_them() {
    let seconds = |text| policy::duration(text).map(|duration| duration.as_secs());
    assert_eq!(["0 seconds", "300s", "1.5 Hours", "1w 2d"].map(seconds), [0, 300, 5_400, 777_600].map(Some));
    assert_eq!(["5", "-1 s", "3 fortnights", "unlimited"].map(seconds), [None; 4]);
    for text in ["2030010112Z", "203001011330+0130", "20300101070000.5-05"] {
        assert_eq!(
            DirectoryTime::from_any_generalized(text),
            DirectoryTime::from_generalized("20300101120000Z"),
            "{text}"
        );
    }
    assert_eq!(["", "2030Z", "20300101120000", "2030010112+å"].map(DirectoryTime::from_any_generalized), [None; 4]);
}
