use std::time::Duration;

use bindproxy_codec::search::Entry;

use super::*;
use crate::account::early_lockout::LOCKED_SINCE;
use crate::account::{Kind, default_policy, read};

const CHANGED: &str = "20261217180000Z";
const LOCKED: &str = "20261217190002Z";
const SLOW: [&str; 3] = ["20261217190000.100000Z", "20261217190001.100000Z", "20261217190002.100000Z"];
const BURST: [&str; 3] = ["20261217190002.010000Z", "20261217190002.020000Z", "20261217190002.100000Z"];

fn entry(dn: &str, attributes: &[(&str, &[&str])]) -> Entry {
    let values = |values: &[&str]| values.iter().map(|value| value.as_bytes().to_vec()).collect();
    let attributes = attributes.iter().map(|(name, all)| ((*name).to_owned(), values(all)));
    Entry { dn: dn.to_owned(), attributes: attributes.collect() }
}

fn directory(locks: &str, threshold: &str, changed: &str) -> Directory {
    let mut directory = Directory::new(Kind::OpenLdap, None);
    let settings: [(&str, &[&str]); 3] =
        [("pwdLockout", &[locks]), ("pwdMaxFailure", &[threshold]), ("modifyTimestamp", &[changed])];
    let policy = entry("cn=visible", &settings);
    read::add_policy(&mut directory, &policy.dn, Some(&policy));
    default_policy::resolve(&mut directory, &[]);
    directory
}

fn state(directory: &Directory, failures: &[&str], lock: &[&str], policy: &[&str]) -> AccountState {
    let attributes: [(&str, &[&str]); 4] =
        [("entryUUID", &["a"]), ("pwdFailureTime", failures), (LOCKED_SINCE, lock), ("pwdPolicySubentry", policy)];
    let now = DirectoryTime::from_generalized("20261217190100Z").unwrap();
    let mut state = read::state(&entry("uid=alice", &attributes), directory, now).unwrap();
    state.status = AccountStatus::Usable;
    state
}

fn locked(directory: &Directory, failures: &[&str]) -> AccountState {
    state(directory, failures, &[LOCKED], &[])
}

fn note(lockouts: &mut EarlyLockouts, before: Option<&AccountState>, after: &AccountState) {
    lockouts.note(&Arc::from("server"), after, before.map(BeforeRejection::of), ProcessTick(0));
}

/// Returns the lowered lockout threshold that the proxy assumes after it applies the observed early lockouts to this
/// server's policies.
fn lowered(lockouts: &mut EarlyLockouts, server: &str, mut directory: Directory) -> Option<u32> {
    lockouts.apply(server, &mut directory);
    let assumed = directory.policies.strictest()?.policy()?.max_failures;
    let threshold = state(&directory, &[], &[], &[]).suspected_threshold.unwrap_or(assumed);
    directory.gaps.contains(&UnprotectedReason::EarlyLockout).then_some(threshold)
}

#[test]
fn the_assumed_lockout_threshold_is_lowered_only_if_a_forwarded_bind_alone_caused_an_early_lockout() {
    let lax = directory("TRUE", "9", CHANGED);
    let [exact, ignoring] = ["TRUE", "FALSE"].map(|locks| directory(locks, "3", CHANGED));
    for (why, directory, before, state, expected) in [
        ("early", &lax, Some(2), locked(&lax, &SLOW), Some(3)),
        ("not watched", &lax, None, locked(&lax, &SLOW), None),
        ("replicated meanwhile", &lax, Some(1), locked(&lax, &SLOW), None),
        ("manual, same second", &lax, Some(3), locked(&lax, &SLOW), None),
        ("regular", &exact, Some(2), locked(&exact, &SLOW), None),
        ("ignored", &ignoring, Some(2), locked(&ignoring, &SLOW), None),
        ("names a readable policy", &lax, Some(2), state(&lax, &SLOW, &[LOCKED], &["cn=visible"]), None),
        ("manual, later", &lax, Some(2), state(&lax, &SLOW, &["20261217190009Z"], &[]), None),
        ("manual, permanent", &lax, Some(2), state(&lax, &SLOW, &["000001010000Z"], &[]), None),
    ] {
        let mut lockouts = EarlyLockouts::default();
        let before = before.map(|failures| self::state(directory, &SLOW[..failures], &[], &[]));
        note(&mut lockouts, before.as_ref(), &state);
        assert_eq!(lowered(&mut lockouts, "server", directory.clone()), expected, "{why}");
    }
}

#[test]
fn a_lock_that_the_entry_had_before_the_bind_is_not_an_early_lockout() {
    let ignoring = directory("FALSE", "9", CHANGED);
    for (lock_before, expected) in [(LOCKED, None), ("20261217185000Z", Some(3))] {
        let mut lockouts = EarlyLockouts::default();
        note(&mut lockouts, Some(&state(&ignoring, &SLOW[..2], &[lock_before], &[])), &locked(&ignoring, &SLOW));
        assert_eq!(lowered(&mut lockouts, "server", ignoring.clone()), expected, "{lock_before}");
    }
}

/// Notes that a forwarded bind has locked `dn` with this number of failures.
fn watch(lockouts: &mut EarlyLockouts, directory: &Directory, dn: &str, failures: usize) {
    let failures = &SLOW[SLOW.len() - failures..];
    let before = state(directory, &failures[..failures.len() - 1], &[], &[]);
    note(lockouts, Some(&before), &AccountState { dn: dn.into(), ..locked(directory, failures) });
}

#[test]
fn an_assumed_threshold_is_lowered_to_two_only_after_two_early_lockouts_and_never_to_one() {
    let lax = directory("TRUE", "9", CHANGED);
    for (failures, expected) in [(1, [None, None]), (2, [None, Some(2)]), (3, [Some(3), Some(3)])] {
        let mut lockouts = EarlyLockouts::default();
        let thresholds = ["uid=alice", "uid=bob"].map(|dn| {
            watch(&mut lockouts, &lax, dn, failures);
            lowered(&mut lockouts, "server", lax.clone())
        });
        assert_eq!(thresholds, expected, "{failures} failures");
    }
}

#[test]
fn the_assumed_threshold_is_lowered_only_after_a_second_account_is_locked_earlier_than_expected() {
    let lax = directory("TRUE", "9", CHANGED);
    let thresholds = |lockouts: &mut EarlyLockouts| {
        let mut directory = lax.clone();
        lockouts.apply("server", &mut directory);
        let state = state(&directory, &[], &[], &[]);
        (state.policy.limits().unwrap().max_failures, state.suspected_threshold)
    };
    let mut lockouts = EarlyLockouts::default();
    watch(&mut lockouts, &lax, "uid=alice", 3);
    assert_eq!(thresholds(&mut lockouts), (9, Some(3)));
    note(&mut lockouts, Some(&state(&lax, &BURST[..2], &[], &[])), &locked(&lax, &BURST));
    assert_eq!(thresholds(&mut lockouts), (9, Some(3)), "the same account again");
    watch(&mut lockouts, &lax, "uid=bob", 3);
    assert_eq!(thresholds(&mut lockouts), (3, None));
}

#[test]
fn the_failure_window_is_extended_only_after_a_second_account_is_locked_by_older_failures() {
    let mut hourly = directory("TRUE", "9", CHANGED);
    let settings: [(&str, &[&str]); 4] = [
        ("pwdLockout", &["TRUE"]),
        ("pwdMaxFailure", &["9"]),
        ("pwdFailureCountInterval", &["3600"]),
        ("modifyTimestamp", &[CHANGED]),
    ];
    read::add_policy(&mut hourly, "cn=visible", Some(&entry("cn=visible", &settings)));
    default_policy::resolve(&mut hourly, &[]);
    let failures = ["20261216190000.100000Z", SLOW[1], SLOW[2]];
    let mut lockouts = EarlyLockouts::default();
    let windows = ["uid=alice", "uid=bob"].map(|dn| {
        let before = state(&hourly, &failures[..2], &[], &[]);
        note(&mut lockouts, Some(&before), &AccountState { dn: dn.into(), ..locked(&hourly, &failures) });
        let mut directory = hourly.clone();
        lockouts.apply("server", &mut directory);
        assert!(directory.gaps.contains(&UnprotectedReason::EarlyLockout));
        state(&directory, &[], &[], &[]).policy.limits().unwrap().window
    });
    assert_eq!(windows, [Some(Duration::from_secs(3600)), None]);
}

#[test]
fn an_early_lockout_lowers_the_threshold_at_all_servers_until_a_readable_policy_explains_it() {
    let lax = directory("TRUE", "9", CHANGED);
    let mut lockouts = EarlyLockouts::default();
    note(&mut lockouts, Some(&state(&lax, &["20261217185900.000000Z"], &[], &[])), &locked(&lax, &BURST));
    assert_eq!(lowered(&mut lockouts, "server", lax.clone()), None, "the earlier failure was cleared");
    note(&mut lockouts, Some(&state(&lax, &BURST[..2], &[], &[])), &locked(&lax, &BURST));
    assert_eq!(["server", "replica"].map(|server| lowered(&mut lockouts, server, lax.clone())), [Some(3); 2]);
    assert_eq!(lowered(&mut lockouts, "server", directory("TRUE", "3", CHANGED)), None);
    assert_eq!(lowered(&mut lockouts, "server", lax), None);
}

#[test]
fn a_lockout_that_slapd_may_not_enforce_lowers_the_assumed_threshold_only_if_failures_stop_rising() {
    let ignoring = directory("FALSE", "3", CHANGED);
    let after = locked(&ignoring, &SLOW);
    let late = DirectoryTime::from_generalized("20261217190003Z");
    for (last_failure, expected) in [(after.last_failure, Some(3)), (late, None), (None, None)] {
        let mut lockouts = EarlyLockouts::default();
        note(&mut lockouts, Some(&state(&ignoring, &SLOW[..2], &[], &[])), &after);
        assert!(!lockouts.is_pending("server"));
        note(&mut lockouts, Some(&after), &after);
        assert_eq!(lowered(&mut lockouts, "server", ignoring.clone()), None);
        assert_eq!([9_000, 10_000].map(|now| lockouts.to_read_again("server", ProcessTick(now)).len()), [0, 1]);
        lockouts.note_second_read("server", "uid=alice", last_failure);
        assert_eq!(lowered(&mut lockouts, "server", ignoring.clone()), expected);
    }
}
