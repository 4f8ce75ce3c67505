use bindproxy_codec::search::Entry;

use super::*;
use crate::account::early_lockout::LOCKED_SINCE;
use crate::account::{Kind, Lock, LockEnd, default_policy, read};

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

/// Applies the observed early lockouts to this server's policies, and returns true if they end the safe verdict.
fn ends_verdict(lockouts: &mut EarlyLockouts, server: &str, mut directory: Directory) -> bool {
    let policies = directory.policies.clone();
    lockouts.apply(server, &mut directory);
    assert_eq!(directory.policies, policies, "an early lockout changes no policy");
    directory.has_early_lockout()
}

#[test]
fn the_verdict_ends_only_if_a_forwarded_bind_alone_caused_an_early_lockout() {
    let lax = directory("TRUE", "9", CHANGED);
    let [exact, ignoring] = ["TRUE", "FALSE"].map(|locks| directory(locks, "3", CHANGED));
    for (why, directory, before, state, expected) in [
        ("early", &lax, Some(2), locked(&lax, &SLOW), true),
        ("not watched", &lax, None, locked(&lax, &SLOW), false),
        ("replicated meanwhile", &lax, Some(1), locked(&lax, &SLOW), false),
        ("manual, same second", &lax, Some(3), locked(&lax, &SLOW), false),
        ("regular", &exact, Some(2), locked(&exact, &SLOW), false),
        ("ignored", &ignoring, Some(2), locked(&ignoring, &SLOW), false),
        ("names a readable policy", &lax, Some(2), state(&lax, &SLOW, &[LOCKED], &["cn=visible"]), false),
        ("manual, later", &lax, Some(2), state(&lax, &SLOW, &["20261217190009Z"], &[]), false),
        ("manual, permanent", &lax, Some(2), state(&lax, &SLOW, &["000001010000Z"], &[]), false),
    ] {
        let mut lockouts = EarlyLockouts::default();
        let before = before.map(|failures| self::state(directory, &SLOW[..failures], &[], &[]));
        note(&mut lockouts, before.as_ref(), &state);
        assert_eq!(ends_verdict(&mut lockouts, "server", directory.clone()), expected, "{why}");
    }
}

#[test]
fn a_lock_that_the_entry_had_before_the_bind_is_not_an_early_lockout() {
    let ignoring = directory("FALSE", "9", CHANGED);
    for (lock_before, expected) in [(LOCKED, false), ("20261217185000Z", true)] {
        let mut lockouts = EarlyLockouts::default();
        note(&mut lockouts, Some(&state(&ignoring, &SLOW[..2], &[lock_before], &[])), &locked(&ignoring, &SLOW));
        assert_eq!(ends_verdict(&mut lockouts, "server", ignoring.clone()), expected, "{lock_before}");
    }
}

/// Notes that a forwarded bind has locked `dn` with this number of failures.
fn watch(lockouts: &mut EarlyLockouts, directory: &Directory, dn: &str, failures: usize) {
    let failures = &SLOW[SLOW.len() - failures..];
    let before = state(directory, &failures[..failures.len() - 1], &[], &[]);
    note(lockouts, Some(&before), &AccountState { dn: dn.into(), ..locked(directory, failures) });
}

#[test]
fn an_early_lockout_needs_at_least_two_failures_however_many_accounts_are_locked() {
    let lax = directory("TRUE", "9", CHANGED);
    for (failures, expected) in [(1, false), (2, true), (3, true)] {
        let mut lockouts = EarlyLockouts::default();
        for dn in ["uid=alice", "uid=bob"] {
            watch(&mut lockouts, &lax, dn, failures);
            assert_eq!(ends_verdict(&mut lockouts, "server", lax.clone()), expected, "{failures} failures");
        }
    }
}

#[test]
fn a_policy_that_explains_only_one_of_two_early_lockouts_does_not_restore_the_verdict() {
    let lax = directory("TRUE", "9", CHANGED);
    let mut lockouts = EarlyLockouts::default();
    for (dn, failures) in [("uid=alice", 3), ("uid=bob", 2)] {
        watch(&mut lockouts, &lax, dn, failures);
        assert!(ends_verdict(&mut lockouts, "server", lax.clone()));
    }
    assert!(ends_verdict(&mut lockouts, "server", directory("TRUE", "3", CHANGED)));
    assert!(!ends_verdict(&mut lockouts, "server", directory("TRUE", "2", CHANGED)));
}

#[test]
fn a_lockout_by_failures_older_than_the_known_window_ends_the_verdict() {
    let mut hourly = directory("TRUE", "3", CHANGED);
    let settings: [(&str, &[&str]); 4] = [
        ("pwdLockout", &["TRUE"]),
        ("pwdMaxFailure", &["3"]),
        ("pwdFailureCountInterval", &["3600"]),
        ("modifyTimestamp", &[CHANGED]),
    ];
    read::add_policy(&mut hourly, "cn=visible", Some(&entry("cn=visible", &settings)));
    default_policy::resolve(&mut hourly, &[]);
    let failures = ["20261216190000.100000Z", SLOW[1], SLOW[2]];
    let mut lockouts = EarlyLockouts::default();
    note(&mut lockouts, Some(&state(&hourly, &failures[..2], &[], &[])), &locked(&hourly, &failures));
    assert!(ends_verdict(&mut lockouts, "server", hourly));
}

#[test]
fn after_an_early_lockout_a_lock_counts_as_enforced_unless_the_account_names_a_readable_policy() {
    let mut ignoring = directory("FALSE", "3", CHANGED);
    assert_eq!(locked(&ignoring, &SLOW).lock, Lock::Open);
    ignoring.note_gap(UnprotectedReason::EarlyLockout, "uid=bob");
    let unnamed = locked(&ignoring, &SLOW);
    assert_eq!((unnamed.lock, unnamed.lock_end), (Lock::Permanent, LockEnd::Unknown));
    assert_eq!(state(&ignoring, &SLOW, &[LOCKED], &["cn=visible"]).lock, Lock::Open);
}

#[test]
fn an_early_lockout_ends_the_verdict_at_all_servers_until_a_readable_policy_explains_it() {
    let lax = directory("TRUE", "9", CHANGED);
    let mut lockouts = EarlyLockouts::default();
    note(&mut lockouts, Some(&state(&lax, &["20261217185900.000000Z"], &[], &[])), &locked(&lax, &BURST));
    assert!(!ends_verdict(&mut lockouts, "server", lax.clone()), "the earlier failure was cleared");
    note(&mut lockouts, Some(&state(&lax, &BURST[..2], &[], &[])), &locked(&lax, &BURST));
    assert_eq!(["server", "replica"].map(|server| ends_verdict(&mut lockouts, server, lax.clone())), [true; 2]);
    assert!(!ends_verdict(&mut lockouts, "server", directory("TRUE", "3", CHANGED)));
    assert!(!ends_verdict(&mut lockouts, "server", lax));
}

#[test]
fn a_lockout_that_slapd_may_not_enforce_ends_the_verdict_only_if_failures_stop_rising() {
    let ignoring = directory("FALSE", "3", CHANGED);
    let after = locked(&ignoring, &SLOW);
    let late = DirectoryTime::from_generalized("20261217190003Z");
    for (last_failure, expected) in [(after.last_failure, true), (late, false), (None, false)] {
        let mut lockouts = EarlyLockouts::default();
        note(&mut lockouts, Some(&state(&ignoring, &SLOW[..2], &[], &[])), &after);
        assert!(!lockouts.is_pending("server"));
        note(&mut lockouts, Some(&after), &after);
        assert!(!ends_verdict(&mut lockouts, "server", ignoring.clone()));
        assert_eq!([9_000, 10_000].map(|now| lockouts.to_read_again("server", ProcessTick(now)).len()), [0, 1]);
        lockouts.note_second_read("server", "uid=alice", last_failure);
        assert_eq!(ends_verdict(&mut lockouts, "server", ignoring.clone()), expected);
    }
}
