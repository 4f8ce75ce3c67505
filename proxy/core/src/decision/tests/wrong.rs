//! Tests of how long a rejected password stays known-bad.

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, DirectoryServer389, FreeIpa, OpenLdap};
use crate::account::{AccountState, Lock, PasswordChange};
use crate::decision::Found;
use crate::decision::step::Protection;
use crate::store::StoreEffect;

const FIRST_TTL: f64 = 10.0;
const TTL: f64 = 900.0;
const DAY: f64 = 86_400.0;

/// Lets a password fail, and returns for each pause whether it is sent after it: under the same name, and under others.
fn sent_after<const N: usize>(site: impl Fn() -> Site, password: &str, pauses: [f64; N]) -> [bool; N] {
    let [same, other] = ["a", "b"].map(|name| {
        pauses.map(|pause| {
            let mut site = site();
            assert!(site.sends(1, password));
            site.wait(pause);
            site.bind(name, password).ends_with("send")
        })
    });
    assert_eq!(same, other, "under the same name, and under another");
    same
}

fn with(edit: fn(&mut Site)) -> impl Fn() -> Site {
    move || {
        let mut site = Site::reading(OpenLdap, 5);
        edit(&mut site);
        site
    }
}

#[test]
fn a_failure_that_the_directory_counted_is_cached_for_a_day() {
    assert_eq!(sent_after(with(|_| {}), "old", [0.0, DAY - 1.0, DAY + 1.0]), [false, false, true]);
}

#[test]
fn a_rejection_during_a_lockout_is_not_cached() {
    assert_eq!(sent_after(with(|site| site.state.lock = Lock::Permanent), "old", [0.0]), [true]);
}

#[test]
fn a_failure_is_cached_only_for_its_ttl_if_the_password_could_become_correct_unnoticed() {
    let edits: [fn(&mut Site); 2] = [|site| site.counts = false, |site| site.state.changed = PasswordChange::Never];
    for edit in edits {
        assert_eq!(sent_after(with(edit), "old", [TTL - 1.0, TTL + 1.0]), [false, true]);
    }
}

#[test]
fn a_failure_is_cached_only_briefly_right_after_a_password_change_or_for_a_known_good_password() {
    assert_eq!(sent_after(with(|site| site.change_just_now("new")), "old", [9.0, 11.0]), [false, true]);
    let outage = with(|site| {
        site.sends(1, "right");
        site.right = "nothing";
    });
    assert_eq!(sent_after(outage, "right", [9.0, 11.0]), [false, true]);
}

#[test]
fn with_soft_lockout_a_failure_right_after_a_password_change_is_cached_until_the_next_change() {
    for kind in [OpenLdap, ActiveDirectory] {
        let mut site = Site::soft(kind, 5);
        site.change_just_now("first");
        site.bind("a", "second");
        site.bind("a", "old");
        site.wait(11.0);
        assert!(!site.sends(1, "old"));
        site.change("second");
        assert!(site.sends(2, "second"));
    }
}

#[test]
fn a_rejection_by_a_lagging_replica_does_not_make_the_proxy_treat_the_new_password_as_an_old_one() {
    for mut site in [Site::reading(OpenLdap, 5), Site::soft(OpenLdap, 5)] {
        let behind = site.state.clone();
        site.change("new");
        assert!(site.sends(1, "new"));
        let (ahead, read_at) = (site.state.clone(), site.state.read_at);
        (site.state, site.right) = (AccountState { read_at, ..behind }, "right");
        assert!(site.sends(1, "new"));
        (site.state, site.right) = (ahead, "new");
        site.fail_elsewhere(3);
        site.wait(3.0);
        assert!(site.sends(1, "new"));
    }
}

#[test]
fn the_former_password_fails_only_once_even_right_after_the_change() {
    let rotated = with(|site| {
        site.sends(1, "right");
        site.change_just_now("new");
    });
    assert_eq!(sent_after(&rotated, "right", [0.0, 11.0, DAY - 1.0]), [false; 3]);
    for logs_in in [true, false] {
        let mut site = rotated();
        site.sends(1, "right");
        site.unlock();
        assert!(!logs_in || site.sends(1, "new"));
        site.wait(11.0);
        assert_eq!(site.sends(1, "right"), !logs_in, "a second change in the same second clears the counter too");
    }
}

#[test]
fn a_password_changed_and_restored_within_one_second_is_forwarded_again_despite_a_later_typo() {
    for site in [Site::reading, Site::soft] {
        for kind in [OpenLdap, DirectoryServer389] {
            for (is_restored, name) in [(true, "a"), (true, "b"), (false, "a"), (false, "b")] {
                let mut site = site(kind, 10);
                assert!(site.sends(1, "right"));
                site.change_just_now("new");
                assert!(site.sends(1, "right"));
                if is_restored {
                    site.right = "right";
                    site.unlock();
                }
                site.wait(4.0);
                assert!(site.sends(2, "typo"));
                site.wait(FIRST_TTL);
                assert_eq!(site.bind(name, "right").ends_with("send"), is_restored, "{kind:?}, name {name}");
            }
        }
    }
}

#[test]
fn an_old_password_stays_cached_when_the_directorys_failure_count_drops_because_a_failure_expired() {
    for site in [Site::reading, Site::soft] {
        for (typo_after, is_sent) in [(4.0, false), (0.1, true)] {
            let mut site = site(OpenLdap, 10);
            assert!(site.sends(1, "right"));
            site.change_just_now("new");
            assert!(site.sends(1, "right"));
            site.wait(typo_after);
            assert!(site.sends(2, "typo"));
            site.wait(FIRST_TTL + 1.0);
            site.state.failures = Some(1);
            assert_eq!(site.sends(1, "right"), is_sent, "a typo after {typo_after} s");
        }
    }
}

#[test]
fn a_password_change_that_no_account_attribute_shows_still_clears_earlier_cached_failures() {
    let mut site = Site::reading(OpenLdap, 10);
    assert!(site.sends(1, "right") && site.sends(1, "early"));
    site.right = "early";
    assert!(site.sends(1, "right") && site.bind("b", "early").ends_with("send") && site.sends(1, "old"));
    site.wait(TTL + 1.0);
    assert!(site.sends(1, "old"));
}

#[test]
fn after_two_changes_in_one_second_a_former_password_is_known_bad_only_for_its_ttl() {
    let mut site = Site::reading(OpenLdap, 10);
    assert!(site.bind("b", "right").ends_with("send"));
    site.change("right");
    assert!(site.sends(1, "right"));
    site.right = "new";
    assert!(site.sends(1, "new") && site.sends(1, "right"));
    for _ in 0..2 {
        site.wait(2.0 * TTL);
        assert!(site.bind("b", "right").ends_with("send"));
        assert!(!site.bind("b", "right").ends_with("send"));
    }
}

#[test]
fn a_known_good_password_rejected_just_as_a_reset_ends_a_lockout_is_cached_only_briefly() {
    let mut site = Site::reading(OpenLdap, 5);
    assert!(site.sends(1, "right"));
    // The read shows an account that is not locked, with a new password version and no failure.
    site.change("not checked");
    site.counts = false;
    assert!(site.sends(1, "right"));
    site.right = "right";
    site.wait(FIRST_TTL - 1.0);
    assert!(!site.sends(1, "right"));
    site.wait(2.0);
    assert!(site.sends(1, "right"));
}

#[test]
fn a_login_under_one_name_does_not_clear_another_names_cached_failure_before_the_next_account_read() {
    let mut site = Site::reading(OpenLdap, 5);
    assert!(site.bind("b", "early").ends_with("send"));
    site.change_just_now("early");
    assert!(site.sends(1, "early"));
    assert_eq!(site.bind("b", "early"), "remembered");
    site.wait(2.0);
    assert!(site.bind("b", "early").ends_with("send"));
}

#[test]
fn a_password_that_failed_and_was_then_set_is_throttled_if_the_account_is_close_to_a_lockout() {
    let mut site = Site::reading(ActiveDirectory, 5);
    assert!(site.bind("b", "early").ends_with("send"));
    site.change("early");
    assert!(site.sends(1, "early"));
    site.fail_elsewhere(3);
    site.change("early");
    assert!(!site.bind("b", "early").ends_with("send"));
    site.unlock();
    site.wait(2.0);
    assert!(site.bind("b", "early").ends_with("send"));
}

#[test]
fn a_failure_applies_to_all_names_until_a_change_or_a_flush() {
    let mut site = Site::soft(OpenLdap, 5);
    assert_eq!([site.bind("a", "old"), site.bind("b", "old")], ["read budget read send", "read wrong"]);
    assert_eq!(site.bind("b", "old"), "remembered");
    site.change("new");
    assert_eq!([site.bind("c", "old"), site.bind("d", "old")], ["read budget read send", "read wrong"]);
    site.flush();
    site.wait(1.0);
    assert_eq!(site.bind("e", "old"), "read budget read send");
}

#[test]
fn a_known_bad_password_causes_one_account_read_per_check_interval() {
    let mut site = Site::reading(OpenLdap, 5);
    site.bind("a", "old");
    let steps = [1.9, 0.1, 1.9].map(|seconds| (site.wait(seconds), site.bind("a", "old")).1);
    assert_eq!(steps, ["remembered", "read wrong", "remembered"]);
    site.found = Some(Found::Late);
    let steps = [3.0, TTL].map(|seconds| (site.wait(seconds), site.bind("a", "old")).1);
    assert_eq!(steps, ["read wrong", "read password read send"]);
}

#[test]
fn retries_of_a_throttled_old_password_do_not_each_cause_an_account_read() {
    let mut site = Site::reading(OpenLdap, 5);
    site.change_just_now("new");
    site.bind("a", "old");
    site.fail_elsewhere(2);
    site.wait(11.0);
    assert_eq!([site.bind("a", "old"), site.bind("a", "old")], ["password read wrong", "remembered"]);
    site.unlock();
    site.wait(2.0);
    assert_eq!(site.bind("a", "old"), "read password read send");
}

#[test]
fn a_previously_failed_password_is_no_longer_throttled_once_it_succeeds_under_another_name() {
    let mut site = Site::reading(OpenLdap, 5);
    site.change_just_now("new");
    site.bind("a", "early");
    site.fail_elsewhere(2);
    site.wait(11.0);
    assert_eq!([site.bind("a", "early"), site.bind("a", "early")], ["password read wrong", "remembered"]);
    site.unlock();
    site.right = "early";
    assert!(site.bind("b", "early").ends_with("send"));
    assert!(site.sends(1, "early"));
}

#[test]
fn a_password_that_has_failed_for_days_is_tried_once_it_is_set_again() {
    let mut site = Site::soft(OpenLdap, 5);
    for _ in 0..10 {
        site.unlock();
        assert!(site.sends(1, "printer"));
        (0..9).for_each(|_| assert!(!site.sends(1, "printer")));
        site.wait(DAY + 1.0);
    }
    assert!(site.sends(1, "printer"));
    site.change("printer");
    assert!(site.sends(1, "printer") && site.state.failures == Some(0));
}

#[test]
fn writes_to_an_entry_do_not_let_a_slowly_retrying_device_lock_the_account() {
    for displaced in [false, true] {
        let mut site = Site::reading(DirectoryServer389, 30);
        site.state.changed = PasswordChange::Entry(site.state.changed.time().unwrap());
        assert!(site.sends(1, "old"));
        (0..16).filter(|_| displaced).for_each(|guess| _ = site.bind("b", &guess.to_string()));
        site.change("right");
        site.fail_elsewhere(28);
        assert!(!site.sends(1, "old"), "{displaced}");
    }
}

#[test]
fn a_failure_evicted_from_the_accounts_history_by_guesses_is_still_known_from_the_negative_cache() {
    for (is_changed, is_sent) in [(true, true), (false, false)] {
        let mut site = Site::reading(OpenLdap, 30);
        site.sends(1, "old");
        (0..16).for_each(|guess| _ = site.bind("b", &guess.to_string()));
        if is_changed {
            site.change("new")
        } else {
            site.wait(DAY + 1.0)
        }
        site.state.failures = Some(28);
        assert_eq!(site.sends(1, "old"), is_sent);
    }
}

#[test]
fn a_rejection_that_active_directory_did_not_count_applies_only_to_its_name() {
    let mut site = Site { counts: false, right: "nothing", ..Site::soft(ActiveDirectory, 5) };
    (0..5).for_each(|_| _ = site.bind("FOREIGN\\a", "right"));
    site.fail_elsewhere(2);
    assert_eq!(site.bind("FOREIGN\\a", "right"), "remembered");
    assert!(site.sends(2, "right"));
}

#[test]
fn failures_of_deleted_accounts_do_not_make_the_proxy_suspect_a_server_outage() {
    let mut site = Site::reading(OpenLdap, 5);
    let names = ["a", "b", "c"];
    names.iter().for_each(|name| _ = site.bind(name, "right"));
    (site.found, site.right) = (Some(Found::Nobody), "nothing");
    site.wait(61.0);
    names.iter().for_each(|name| assert!(site.bind(name, "right").ends_with("send")));
    assert!(!site.cache.suspects("dc"));
    (site.found, site.right) = (None, "right");
    site.wait(2.0);
    assert!(site.sends(1, "right"), "the account is back");
}

#[test]
fn a_rejection_from_the_cache_does_not_prolong_a_ttl() {
    let mut site = Site { counts: false, ..Site::reading(OpenLdap, 5) };
    let sent = [0.0, TTL - 100.0, 101.0].map(|seconds| (site.wait(seconds), site.sends(1, "old")).1);
    assert_eq!(sent, [true, false, true]);
    let (_, failed) = site.record().failures().next().unwrap();
    assert_eq!((failed.level, site.now.until(failed.until).as_secs()), (2, 1_800));
}

#[test]
fn a_password_change_clears_the_cached_failure_at_the_member_that_coordinates_the_name() {
    let mut site = Site::reading(OpenLdap, 5);
    site.bind("foreign", "early");
    site.change("early");
    assert_eq!(site.bind("foreign", "early"), "read owner password read send");
}

#[test]
fn a_previously_failed_password_is_forwarded_as_soon_as_the_account_can_afford_another_failure() {
    let mut site = Site::reading(FreeIpa, 5);
    (0..5).for_each(|_| _ = site.bind("a", "old"));
    site.change("old");
    site.fail_elsewhere(2);
    assert!(!site.sends(1, "old"));
    site.unlock();
    site.wait(2.0);
    assert!(site.sends(1, "old"));
}

#[test]
fn a_name_reassigned_to_another_account_is_judged_by_that_accounts_failures() {
    let mut site = Site::reading(OpenLdap, 5);
    site.bind("a", "first");
    site.state.account.0[0] += 1;
    site.bind("b", "old");
    assert_eq!(site.bind("a", "old"), "password read wrong");
}

#[test]
fn a_password_that_succeeded_before_account_reads_were_enabled_is_cached_only_briefly_if_it_fails() {
    let mut site = Site { protection: Protection::default(), ..Site::soft(OpenLdap, 9) };
    site.bind("a", "right");
    (site.protection, site.right) = (Site::soft(OpenLdap, 9).protection, "nothing");
    site.bind("a", "guess");
    assert_eq!([0.0, 11.0].map(|seconds| (site.wait(seconds), site.sends(1, "right")).1), [true, true]);
}

#[test]
fn a_success_clears_the_failures_under_other_names_if_its_password_is_among_them() {
    for (password, purges) in [("early", 2), ("untried", 0)] {
        let mut site = Site::reading(OpenLdap, 5);
        site.bind("a", "early");
        site.bind("b", "other");
        site.change(password);
        site.bind("b", password);
        let purged = site.last.effects.iter().filter(|effect| matches!(effect, StoreEffect::Purged { .. }));
        assert_eq!(purged.count(), purges, "the name a, and the DN");
    }
}

#[test]
fn the_success_of_a_password_that_failed_earlier_is_taken_as_evidence_of_a_password_change() {
    for (counts, is_shown, is_unseen) in [(true, false, true), (true, true, false), (false, false, false)] {
        let mut site = Site { counts, ..Site::reading(OpenLdap, 5) };
        site.bind("a", "early");
        site.flush();
        if is_shown {
            site.change("early");
        }
        site.right = "early";
        assert!(site.sends(1, "early"));
        assert_eq!(site.record().changed_unseen(site.state.password_version).is_some(), is_unseen);
    }
}

#[test]
fn a_known_good_password_that_fails_after_a_flush_does_not_imply_an_unnoticed_password_change() {
    let mut site = Site::reading(OpenLdap, 5);
    site.bind("a", "right");
    site.flush();
    site.right = "next";
    assert!(site.sends(1, "right"));
    assert_eq!(site.record().changed_unseen(site.state.password_version), None);
}

#[test]
fn the_failure_of_a_superseded_password_leaves_its_successor_known_good() {
    let mut site = Site::soft(OpenLdap, 2);
    site.state.changed = PasswordChange::Hidden;
    assert!(site.sends(1, "right"));
    site.right = "next";
    assert!(site.sends(1, "next"));
    assert!(site.sends(2, "right"));
    assert!(site.record().changed_unseen(site.state.password_version).is_some());
    assert!(site.sends(1, "next"));
}

#[test]
fn a_correct_password_rejected_as_its_account_locks_stays_known_good_and_the_rejection_is_recorded() {
    for (seconds_since_lock, is_noted) in [(0.0, true), (5.0, false)] {
        let mut site = Site::with_good_password(OpenLdap);
        site.fail_elsewhere(5);
        (site.state.lock, site.right) = (Lock::Permanent, "none while it is locked");
        site.wait(seconds_since_lock);
        assert!(site.sends(1, "right"));
        assert_eq!((site.record().refused_at_lock().is_some(), site.record().failures().count()), (is_noted, 0));
    }
}
