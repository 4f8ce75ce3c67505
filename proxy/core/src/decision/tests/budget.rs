//! Tests of which passwords the failure budget allows to be forwarded.

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, DirectoryServer389, FreeIpa, OpenLdap};
use crate::account::{Lock, PasswordChange};
use crate::decision::Found;
use crate::decision::judge::Ruling;

const ATTACKER: u8 = 1;
const USER: u8 = 2;

/// Sends a password the given number of times, from the user's source.
fn device(site: &mut Site, password: &str, times: u32) {
    (0..times).for_each(|_| _ = site.sends(USER, password));
}

#[test]
fn guesses_from_one_source_never_use_the_last_failure_that_soft_lockout_allows_at_any_threshold() {
    let thresholds = [1, 2, 3, 4, 5, 10];
    let sent =
        thresholds.map(|threshold| Site { counts: threshold > 1, ..Site::soft(OpenLdap, threshold) }.guesses(ATTACKER));
    assert_eq!(sent, [1, 1, 1, 1, 2, 7]);
    assert_eq!([2, 3, 4, 5, 10].map(|threshold| Site::soft(OpenLdap, threshold).scattered_guesses()), [1, 2, 2, 3, 8]);
}

#[test]
fn the_last_attempt_that_soft_lockout_allows_goes_to_a_non_guessing_source_or_a_repeated_password() {
    for threshold in [3, 5] {
        let mut site = Site::soft(OpenLdap, threshold);
        site.guesses(ATTACKER);
        assert!(site.sends(USER, "one") && !site.sends(USER + 1, "two"), "once");

        let mut site = Site::soft(OpenLdap, threshold);
        site.guesses(ATTACKER);
        assert!(!site.sends(ATTACKER, "right") && !site.sends(ATTACKER, "right"), "without a pause");
        site.wait(1.0);
        assert_eq!((site.guesses(ATTACKER), site.sends(ATTACKER, "right")), (0, true));
    }
}

#[test]
fn a_source_counts_as_guessing_until_a_success_and_while_its_guesses_are_throttled() {
    let after = |happen: fn(&mut Site), seconds| {
        let mut site = Site::soft(FreeIpa, 5);
        site.guesses(ATTACKER);
        happen(&mut site);
        site.wait(seconds);
        site.sends(ATTACKER, "next")
    };
    assert!(!after(|_| {}, 11.0));
    let success = |site: &mut Site| {
        assert!(site.sends(USER, "right"));
        site.fail_elsewhere(2);
    };
    assert!(after(|site| site.change_just_now("new"), 9.0), "a change leaves room for any source");
    for happen in [success, Site::flush] {
        assert_eq!([after(happen, 9.0), after(happen, 10.0)], [false, true]);
    }
}

#[test]
fn a_cache_flush_grants_the_user_one_attempt_that_cannot_lock_the_account() {
    let mut site = Site::soft(OpenLdap, 6);
    site.guesses(ATTACKER);
    assert!(site.sends(USER, "one"));
    site.flush();
    site.wait(1.0);
    assert_eq!((site.guesses(ATTACKER), site.scattered_guesses()), (0, 1));
    site.flush();
    site.wait(1.0);
    assert_eq!((site.state.failures, site.scattered_guesses()), (Some(5), 0));
}

#[test]
fn the_attempt_granted_by_a_flush_expires_after_a_success_or_ten_minutes() {
    for (seconds, logs_in, sent) in [(590.0, false, 4), (610.0, false, 3), (1.0, true, 3)] {
        let mut site = Site::soft(OpenLdap, 5);
        site.set_policy(|policy| policy.lockout = None);
        site.sends(USER, "right");
        site.sends(USER, "typing error");
        site.flush();
        site.wait(seconds);
        if logs_in {
            site.sends(USER, "right");
        }
        site.scattered_guesses();
        assert_eq!(site.state.failures, Some(sent), "{seconds}");
    }
}

#[test]
fn a_throttled_password_can_be_retried_without_a_pause_after_a_flush() {
    let mut site = Site::soft(OpenLdap, 5);
    site.guesses(ATTACKER);
    device(&mut site, "typing error", 1);
    (0..9).for_each(|_| assert!(!site.sends(ATTACKER, "right")));
    site.flush();
    assert!(site.sends(ATTACKER, "right"));
}

#[test]
fn a_password_change_grants_one_extra_attempt_until_the_next_login() {
    for kind in [OpenLdap, ActiveDirectory] {
        let mut site = Site::soft(kind, 6);
        site.protection.soft_lockout.as_mut().unwrap().reserve = 3;
        site.scattered_guesses();
        site.change("new");
        site.scattered_guesses();
        assert_eq!(site.state.failures, Some(4));
        site.unlock();
        site.change("newer");
        assert!(site.sends(USER, "newer"));
        assert_eq!(site.scattered_guesses(), 3);
    }
}

#[test]
fn a_password_change_grants_an_attempt_even_after_failures_that_bypassed_the_proxy() {
    let mut site = Site::soft(ActiveDirectory, 5);
    site.fail_elsewhere(3);
    site.change("new");
    assert!(site.sends(USER, "new"));
    let mut site = Site::soft(ActiveDirectory, 5);
    site.change("new");
    site.fail_elsewhere(3);
    assert!(!site.sends(USER, "new"));
}

#[test]
fn throttling_ends_when_a_lockout_would_have_ended() {
    let mut site = Site::soft(OpenLdap, 5);
    site.guesses(ATTACKER);
    assert!(site.sends(USER, "one"));
    site.wait(580.0);
    assert!(!site.sends(ATTACKER, "two"));
    site.wait(21.0);
    assert_eq!((site.sends(ATTACKER, "three"), site.sends(ATTACKER, "four")), (true, false));
    site.wait(6_000.0);
    assert!(!site.sends(USER + 1, "five"), "its failure would lock the account");
}

#[test]
fn if_lockouts_are_permanent_a_guessing_source_gets_only_one_more_attempt_however_long_it_waits() {
    let mut site = Site::soft(OpenLdap, 5);
    site.set_policy(|policy| policy.lockout = None);
    site.guesses(ATTACKER);
    let sent = [890.0, 11.0, 9_000.0].map(|seconds| (site.wait(seconds), site.guesses(ATTACKER)).1);
    assert_eq!(sent, [0, 1, 0]);
}

#[test]
fn a_short_lockout_duration_shortens_how_long_a_source_counts_as_guessing() {
    let mut site = Site::soft(OpenLdap, 5);
    site.set_policy(|policy| policy.lockout = Some(std::time::Duration::from_secs(4)));
    site.guesses(ATTACKER);
    let sent = [1.9, 1.9, 1.9, 2.0].map(|seconds| (site.wait(seconds), site.guesses(ATTACKER)).1);
    assert_eq!(sent, [0, 0, 0, 1]);
}

#[test]
fn the_throttling_period_starts_at_the_last_failure_or_when_throttling_began_if_that_time_is_unknown() {
    for (is_ours, is_dated, left) in [(true, false, 100.0), (false, true, 100.0), (false, false, 600.0)] {
        let mut site = Site::soft(DirectoryServer389, 5);
        assert!(!is_ours || site.sends(ATTACKER, "one"));
        site.state.failures_began = is_dated.then_some(site.state.read_at);
        site.wait(500.0);
        (site.state.failures, site.state.last_failure) = (Some(3), None);
        let sent = [0.0, left - 10.0, 11.0].map(|seconds| (site.wait(seconds), site.guesses(ATTACKER)).1);
        assert_eq!(sent, [0, 0, 1], "{is_ours} {is_dated}");
    }
}

#[test]
fn without_failure_times_the_throttling_period_restarts_when_the_failure_count_rises() {
    let mut site = Site::soft(DirectoryServer389, 8);
    site.protection.soft_lockout.as_mut().unwrap().reserve = 3;
    let sent = [(0.0, 5), (500.0, 6), (590.0, 6), (11.0, 6)].map(|(seconds, failures)| {
        site.wait(seconds);
        (site.state.failures, site.state.last_failure) = (Some(failures), None);
        site.sends(ATTACKER, &format!("guess after {seconds}"))
    });
    assert_eq!(sent, [false, false, false, true]);
}

#[test]
fn passwords_are_not_throttled_during_a_lockout_or_for_one_failure_after_it() {
    let mut site = Site::soft(DirectoryServer389, 5);
    site.fail_elsewhere(5);
    site.state.lock = Lock::Permanent;
    assert_eq!(site.guesses(ATTACKER), 10);
    let mut site = Site { counts: false, ..Site::soft(FreeIpa, 5) };
    site.fail_elsewhere(5);
    site.state.lock = Lock::Over;
    assert_eq!(site.guesses(ATTACKER), 1);
    site.wait(3.0);
    assert_eq!(site.guesses(ATTACKER), 1);
}

#[test]
fn if_the_failure_count_is_unreadable_a_bind_that_may_lock_the_account_needs_a_new_cache_flush() {
    let mut site = Site::soft(OpenLdap, 2);
    site.state.failures = None;
    site.sends(USER, "right");
    site.flush();
    site.wait(1.0);
    assert_eq!((site.sends(USER, "one"), site.sends(ATTACKER, "two")), (true, false));
    site.wait(20.0);
    site.flush();
    assert!(site.sends(USER, "three"));
}

#[test]
fn a_password_already_tried_as_often_as_the_lockout_threshold_is_throttled_after_a_password_change() {
    // If no failures bypassed the proxy, the password fails and is then rejected from the cache; with three such
    // failures, it is throttled.
    for (elsewhere, times, is_sent) in [(0, 4, true), (0, 5, false), (3, 4, true), (3, 5, false)] {
        let mut site = Site::soft(FreeIpa, 5);
        site.fail_elsewhere(elsewhere);
        device(&mut site, "tried", times);
        site.state.failures = Some(3);
        site.change("tried");
        assert_eq!(site.sends(USER, "tried"), is_sent, "{elsewhere} {times}");
    }
}

#[test]
fn a_failed_password_tried_as_often_as_the_lockout_threshold_is_throttled_after_a_cache_flush() {
    for (pause, times, is_sent) in [(0.0, 4, true), (0.0, 5, false), (3.0, 4, true), (3.0, 5, false)] {
        let mut site = Site::soft(OpenLdap, 5);
        (0..times).for_each(|_| (device(&mut site, "tried", 1), site.wait(pause)).1);
        site.fail_elsewhere(2);
        site.flush();
        site.wait(1.0);
        assert_eq!(site.sends(USER, "tried"), is_sent, "{pause} {times}");
    }
}

#[test]
fn stale_passwords_leave_an_attempt_for_an_unknown_password_from_the_same_source() {
    for (kind, threshold, failures) in [(OpenLdap, 3, 1), (OpenLdap, 5, 3), (FreeIpa, 5, 3)] {
        let mut site = Site::soft(kind, threshold);
        let devices = |site: &mut Site| (0..6).for_each(|number| device(site, &format!("device {number}"), threshold));
        devices(&mut site);
        site.change("new");
        devices(&mut site);
        assert_eq!((site.state.failures, site.sends(USER, "new")), (Some(failures), true), "{kind:?} at {threshold}");
    }
}

#[test]
fn the_password_from_before_a_change_is_throttled_as_outdated_unless_it_may_still_be_correct() {
    let entry = |site: &mut Site| site.state.changed = PasswordChange::Entry(site.state.changed.time().unwrap());
    for (is_any_write, logs_in, failures, is_sent) in [
        (false, false, 2, true),
        (false, false, 3, false),
        (true, false, 3, true),
        (true, false, 4, false),
        (false, true, 3, true),
    ] {
        let mut site = Site::soft(DirectoryServer389, 5);
        if is_any_write {
            entry(&mut site);
        }
        site.sends(USER, "right");
        site.change("right");
        if logs_in {
            site.sends(USER, "right");
        }
        site.fail_elsewhere(failures - 1);
        site.sends(ATTACKER, "guess");
        assert_eq!(site.sends(USER, "right"), is_sent, "{is_any_write} {logs_in} {failures}");
    }
}

#[test]
fn without_soft_lockout_only_a_stale_password_that_has_failed_is_throttled() {
    for (times, failures, is_flushed, is_sent) in
        [(5, 2, false, true), (5, 3, false, false), (1, 4, false, true), (5, 4, true, true)]
    {
        let mut site = Site::reading(FreeIpa, 5);
        device(&mut site, "old", times);
        site.fail_elsewhere(failures - 1);
        site.change("new");
        if is_flushed {
            site.flush();
        }
        assert_eq!(site.sends(USER, "old"), is_sent, "{times} {failures} {is_flushed}");
        assert!(site.sends(USER, "untried"));
    }
    let mut site = Site::reading(FreeIpa, 5);
    site.sends(USER, "right");
    site.change("right");
    site.fail_elsewhere(4);
    assert!(site.bind("b", "right").ends_with("send"), "the former password may have been set again");
}

#[test]
fn logins_in_flight_during_a_password_change_do_not_use_up_its_extra_attempt() {
    let mut site = Site::soft(OpenLdap, 10);
    site.protection.soft_lockout.as_mut().unwrap().reserve = 5;
    site.sends(USER, "right");
    site.change("new");
    site.fail_elsewhere(7);
    assert!(site.sends(USER, "right") && site.sends(USER, "new"));
}

#[test]
fn each_flush_grants_an_attempt_that_stale_passwords_do_not_take() {
    let mut site = Site::soft(OpenLdap, 10);
    site.protection.soft_lockout.as_mut().unwrap().reserve = 7;
    device(&mut site, "old", 10);
    site.scattered_guesses();
    for failures in [4, 5] {
        site.flush();
        site.wait(1.0);
        assert!(!site.sends(USER, "old"));
        site.scattered_guesses();
        assert_eq!(site.state.failures, Some(failures));
    }
}

#[test]
fn throttling_is_timed_from_the_last_failure_that_the_directory_shows() {
    let mut site = Site::soft(OpenLdap, 5);
    site.fail_elsewhere(3);
    site.wait(601.0);
    assert_eq!(site.guesses(ATTACKER), 1);
}

#[test]
fn the_failure_of_a_stale_password_does_not_mark_its_source_as_guessing() {
    let mut site = Site::soft(OpenLdap, 5);
    site.fail_elsewhere(3);
    device(&mut site, "old", 5);
    site.change("new");
    site.fail_elsewhere(1);
    assert!(site.sends(USER, "old") && site.sends(USER, "new"));
}

#[test]
fn a_password_that_failed_after_being_throttled_counts_as_outdated_once_its_cached_failure_expires() {
    let mut site = Site::soft(OpenLdap, 5);
    site.fail_elsewhere(4);
    assert!(!site.sends(USER, "old"));
    site.unlock();
    assert!(site.sends(USER, "old"));
    site.wait(86_401.0);
    site.fail_elsewhere(1);
    assert!(!site.sends(USER + 1, "old"));
}

#[test]
fn a_password_change_noticed_only_because_the_known_good_password_fails_grants_an_extra_attempt() {
    let mut site = Site::soft(OpenLdap, 5);
    site.sends(USER, "right");
    site.right = "new";
    site.sends(ATTACKER, "right");
    site.fail_elsewhere(2);
    assert!(site.sends(USER, "new"));
    assert_eq!(site.scattered_guesses(), 3, "until somebody has logged in");
}

#[test]
fn setting_a_password_through_the_proxy_ends_the_old_ones_known_good_status_without_an_account_read() {
    for (is_set, failures, is_sent) in [(true, 3, true), (true, 4, false), (false, 4, true)] {
        let mut site = Site::soft(OpenLdap, 5);
        site.sends(USER, "right");
        site.wait(1.0);
        // `password_changed` stands for an unlock or a rename, which clears the cached failures without setting a
        // password.
        let _ =
            if is_set { site.cache.password_set(b"a", site.now) } else { site.cache.password_changed(b"a", site.now) };
        site.wait(1.0);
        site.sends(ATTACKER, "guess");
        site.fail_elsewhere(failures - 1);
        assert_eq!(site.sends(USER, "right"), is_sent, "{is_set} {failures}");
    }
}

#[test]
fn a_password_from_before_a_change_stays_known_good_only_if_it_logs_in_after_the_replicas_have_the_change() {
    for (seconds, is_sent) in [(30.0, false), (90.0, true)] {
        let mut site = Site::soft(OpenLdap, 5);
        site.sends(ATTACKER, "guess");
        site.found = Some(Found::Unreadable);
        site.wait(3.0);
        assert!(site.sends(USER, "right"));
        site.found = None;
        site.wait(10.0);
        site.change("right");
        site.wait(seconds);
        assert!(site.sends(USER, "right"));
        site.sends(ATTACKER, "another guess");
        site.fail_elsewhere(3);
        site.wait(3.0);
        assert_eq!(site.sends(USER, "right"), is_sent, "{seconds}");
    }
}

#[test]
fn a_known_good_password_superseded_by_another_is_not_sent_if_it_could_lock_the_account() {
    for (kind, is_sent) in [(OpenLdap, false), (ActiveDirectory, true)] {
        let mut site = Site::soft(kind, 5);
        site.sends(USER, "right");
        site.right = "new";
        site.bind("b", "new");
        site.sends(ATTACKER, "guess");
        site.fail_elsewhere(3);
        assert_eq!(site.sends(USER, "right"), is_sent);
    }
}

#[test]
fn a_bind_name_without_an_account_gets_an_extra_attempt_only_from_an_explicit_cache_flush() {
    let mut site = Site { found: Some(Found::Nobody), ..Site::soft(OpenLdap, 5) };
    site.sends(USER, "right");
    site.wait(1.0);
    site.right = "nothing";
    site.sends(USER, "right");
    site.wait(1.0);
    let _ = site.cache.end_failures(&site.cache.hasher().name_key(b"a"), site.now);
    assert!(site.cache.shards().purged_at(&site.cache.hasher().name_key(b"a")).is_some());
    site.unlock();
    assert_eq!(site.scattered_guesses(), 3);
    site.flush();
    site.wait(1.0);
    assert_eq!(site.scattered_guesses(), 1);
}

#[test]
fn a_failed_password_is_retried_after_a_write_to_the_account_only_if_the_failure_count_restarted() {
    for (began_after, is_sent) in [(0, false), (1, true)] {
        let mut site = Site::soft(DirectoryServer389, 3);
        site.state.changed = PasswordChange::Entry(site.state.changed.time().unwrap());
        site.sends(USER, "early");
        site.change("early");
        site.sends(ATTACKER, "guess");
        site.state.failures_began =
            site.state.changed.time().map(|at| at.after(std::time::Duration::from_secs(began_after)));
        assert_eq!(site.sends(USER, "early"), is_sent);
    }
}

#[test]
fn the_explain_command_predicts_when_a_write_to_the_account_gets_its_last_good_password_throttled() {
    for (threshold, guesses, is_written, is_held) in
        [(2, 1, true, true), (2, 1, false, false), (3, 1, true, false), (1, 0, true, false)]
    {
        let mut site = Site::soft(DirectoryServer389, threshold);
        site.state.changed = PasswordChange::Entry(site.state.changed.time().unwrap());
        site.sends(USER, "right");
        if is_written {
            site.change("right");
        }
        (0..guesses).for_each(|_| assert!(site.sends(ATTACKER, "guess")));
        let says = site.forecast().known[0].outlook.now != Ruling::Send;
        assert_eq!((says, !site.sends(USER, "right")), (is_held, is_held), "{threshold} {is_written}");
    }
}
