//! Tests of which passwords count toward the guess limit, and of when the count restarts.

use std::time::Duration;

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, OpenLdap};
use crate::store::Origin;

/// With `extraGuesses: 0`, all sources are blocked as soon as a prevented lockout begins.
fn strict() -> Site {
    let mut site = Site::with_good_password(OpenLdap);
    site.allow(0);
    site
}

fn guess(site: &mut Site, times: u32) {
    for _ in 0..times {
        site.guess(1);
    }
}

fn is_blocked(site: &Site) -> bool {
    site.view(None, |view| view.block()).is_some()
}

#[test]
fn with_no_extra_guesses_a_source_is_blocked_one_failure_after_the_lockout_threshold() {
    for elsewhere in 0..=4 {
        let mut site = strict();
        site.fail_elsewhere(elsewhere);
        assert_eq!(site.guesses_until_blocked(1), 6 - elsewhere as usize);
    }
}

#[test]
fn four_guesses_between_logins_block_no_source_even_if_the_logins_bypass_the_proxy() {
    let logins: [fn(&mut Site); 2] = [|site| assert!(site.sends(1, "right")), Site::unlock];
    for log_in in logins {
        let mut site = strict();
        for _ in 0..10 {
            guess(&mut site, 4);
            assert!(!is_blocked(&site));
            log_in(&mut site);
        }
    }
}

#[test]
fn guesses_that_the_directory_never_counted_still_count_at_the_proxy_after_an_unlock() {
    let mut site = strict();
    site.counts = false;
    guess(&mut site, 4);
    site.unlock();
    guess(&mut site, 4);
    assert!(is_blocked(&site));
}

#[test]
fn a_login_restarts_the_guess_count_even_if_no_account_read_shows_zero_failures() {
    let mut site = strict();
    for _ in 0..5 {
        site.fail_elsewhere(3);
        guess(&mut site, 2);
        assert!(site.sends(1, "right"));
    }
}

#[test]
fn the_directorys_failure_count_is_considered_reset_only_if_all_its_earlier_failures_are_gone() {
    for has_only_newer in [true, false] {
        let mut site = strict();
        site.fail_elsewhere(3);
        site.state.failures_began = site.state.last_failure;
        guess(&mut site, 2);
        site.wait(5.0);
        site.unlock();
        site.fail_elsewhere(3);
        if has_only_newer {
            site.state.failures_began = site.state.last_failure;
        }
        guess(&mut site, 2);
        assert_eq!(is_blocked(&site), !has_only_newer);
    }
}

#[test]
fn guesses_count_only_within_the_observation_window() {
    for (pause, is_over) in [(90.0, false), (110.0, true)] {
        let mut site = strict();
        site.set_policy(|policy| policy.window = Some(Duration::from_secs(100)));
        site.fail_elsewhere(3);
        guess(&mut site, 2);
        site.wait(pause);
        guess(&mut site, 1);
        assert_eq!(is_blocked(&site), !is_over);
    }
}

#[test]
fn the_guess_limit_is_reset_by_a_cache_flush_or_when_the_prevented_lockout_would_have_ended() {
    let ends: [fn(&mut Site); 2] = [Site::flush, |site| site.wait(600.0)];
    for end in ends {
        let mut site = Site::with_good_password(OpenLdap);
        site.guesses_until_blocked(1);
        end(&mut site);
        assert_eq!(site.guesses_until_blocked(1), 4 + 20);
    }
}

#[test]
fn a_cache_flush_restarts_the_guess_count_even_before_the_lockout_threshold_is_reached() {
    let mut site = strict();
    site.fail_elsewhere(4);
    guess(&mut site, 1);
    site.flush();
    assert_eq!(site.guesses_until_blocked(1), 2);
}

#[test]
fn a_password_change_that_keeps_the_failure_count_restarts_the_guess_count_once() {
    let mut site = Site::with_good_password(ActiveDirectory);
    site.allow(0);
    site.fail_elsewhere(4);
    guess(&mut site, 1);
    site.change("new");
    assert_eq!(site.guesses_until_blocked(1), 2);
}

#[test]
fn logins_do_not_reset_the_guess_limit() {
    let mut site = Site::with_good_password(OpenLdap);
    guess(&mut site, 16);
    assert!(site.sends(2, "right"));
    assert_eq!(site.guesses_until_blocked(1), 2 + 10);
}

#[test]
fn the_guess_counts_of_all_members_add_up() {
    let mut site = Site::with_good_password(OpenLdap);
    let guesses = (0..200).take_while(|number| {
        site.cache.set_origin(Origin::new(number % 3));
        !site.guess(1).ends_with("stopped")
    });
    assert_eq!(guesses.count(), 26);
    assert_eq!(site.record().guess_counts().count(), 3);
}

#[test]
fn twenty_devices_that_each_repeat_an_old_token_get_no_source_blocked() {
    let mut site = Site::with_good_password(OpenLdap);
    for _ in 0..30 {
        for token in 0..20 {
            site.sends(1, &format!("token {token}"));
        }
        site.wait(60.0);
        assert!(site.sends(1, "right"));
    }
}

#[test]
fn after_a_password_change_repeated_guesses_count_again() {
    let changes: [fn(&mut Site); 2] = [
        |site| site.change("new"),
        |site| {
            site.right = "new";
            site.wait(0.01);
            let _ = site.cache.password_set(b"a", site.now);
        },
    ];
    for change in changes {
        let mut site = Site::with_good_password(OpenLdap);
        site.allow(-1);
        for number in 0..100 {
            site.sends(1, &format!("guess {number}"));
        }
        site.allow(40);
        change(&mut site);
        assert!(site.sends(2, "new"));
        for number in 0..100 {
            site.sends(1, &format!("guess {number}"));
        }
        assert!(!site.sends(1, "new"));
    }
}

#[test]
fn the_former_password_does_not_count_as_a_guess() {
    let mut site = Site::with_good_password(ActiveDirectory);
    site.allow(0);
    site.change("new");
    site.fail_elsewhere(4);
    assert!(!site.sends(1, "new") && !site.sends(1, "right"));
    assert!(!is_blocked(&site));
}
