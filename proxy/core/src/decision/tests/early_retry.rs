//! Correct passwords that the directory has rejected for another reason.

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, DirectoryServer389, OpenLdap};
use crate::account::PasswordChange;
use crate::decision::step::Protection;

const TTL: f64 = 900.0;
const DAY: f64 = 86_400.0;

/// Modifies the entry, and returns true if the password is then sent.
fn is_sent_after_edit(site: &mut Site, name: &str, password: &str) -> bool {
    site.wait(3.0);
    site.state.is_edited_since_failure = true;
    let is_sent = site.bind(name, password).ends_with("send");
    site.state.is_edited_since_failure = false;
    is_sent
}

#[test]
fn modifying_the_entry_clears_the_failure_of_a_disabled_account_under_any_name() {
    for (has_logged_in, name) in [(true, "a"), (true, "b"), (false, "a"), (false, "b")] {
        let mut site = Site::reading(OpenLdap, 5);
        assert!(!has_logged_in || site.sends(1, "right"));
        site.right = "nothing";
        for _ in 0..4 {
            site.sends(1, "right");
            site.wait(11.0);
        }
        site.right = "right";
        assert!(!site.sends(1, "right"));
        assert!(is_sent_after_edit(&mut site, name, "right"), "{has_logged_in} {name}");
    }
}

#[test]
fn edits_of_the_entry_add_one_failure_in_total() {
    for site in [Site::reading, Site::soft] {
        let mut site = site(OpenLdap, 5);
        assert!(site.sends(1, "old"));
        for _ in 0..20 {
            is_sent_after_edit(&mut site, "a", "old");
        }
        assert_eq!(site.state.failures, Some(2));
    }
}

#[test]
fn modifying_the_entry_does_not_clear_the_failure_of_a_former_password() {
    let mut site = Site::reading(OpenLdap, 5);
    assert!(site.sends(1, "right"));
    site.change("new");
    assert!(site.sends(1, "right"));
    assert!(!is_sent_after_edit(&mut site, "a", "right"));
}

/// Sends a password that has never succeeded, and returns whether it is sent again before and after each of three TTLs.
fn retries(mut site: Site, meanwhile: fn(&mut Site)) -> [bool; 4] {
    assert!(site.sends(1, "first"));
    meanwhile(&mut site);
    [TTL - 5.0, 10.0, 2.0 * TTL, 4.0 * TTL].map(|pause| {
        site.wait(pause);
        site.sends(1, "first")
    })
}

#[test]
fn a_password_that_never_succeeded_gets_one_retry_after_its_ttl_if_the_failure_count_is_zero() {
    assert_eq!(retries(Site::reading(OpenLdap, 5), Site::unlock), [false, true, false, false]);
    assert_eq!(retries(Site::reading(OpenLdap, 5), |_| {}), [false; 4]);
}

#[test]
fn a_failed_password_gets_no_retry_if_a_lockout_is_near_or_the_user_logged_in_or_in_active_directory() {
    assert_eq!(retries(Site::reading(OpenLdap, 5), |site| site.fail_elsewhere(2)), [false; 4]);
    assert_eq!(retries(Site::reading(OpenLdap, 5), |site| assert!(site.sends(1, "right"))), [false; 4]);
    assert_eq!(retries(Site::reading(ActiveDirectory, 5), Site::unlock), [false; 4]);
}

#[test]
fn a_failed_password_is_not_retried_if_the_lockout_threshold_is_unknown() {
    let mut site = Site::reading(OpenLdap, 5);
    site.state.policy = crate::account::AccountPolicy::Unknown;
    assert!(site.sends(1, "old"));
    assert!(!is_sent_after_edit(&mut site, "a", "old"));
}

#[test]
fn a_first_login_that_a_suspect_server_rejected_is_retried_after_each_ttl() {
    let mut site = Site { protection: Protection::default(), ..Site::reading(OpenLdap, 5) };
    let names = ["x", "y", "z"];
    names.iter().for_each(|name| _ = site.bind(name, "right"));
    site.right = "nothing";
    names.iter().for_each(|name| _ = site.bind(name, "right"));
    assert!(site.cache.suspects("dc"));
    site.unlock();
    site.protection = Site::reading(OpenLdap, 5).protection;
    assert_eq!(retries(site, |_| {}), [false, true, true, false]);
}

#[test]
fn typos_do_not_use_up_the_retry_after_an_account_is_enabled() {
    let mut site = Site { right: "nothing", ..Site::reading(OpenLdap, 10) };
    assert!(["right", "Right", "RIGHT"].iter().all(|password| site.sends(1, password)));
    assert!(is_sent_after_edit(&mut site, "a", "right"));
}

#[test]
fn the_password_of_the_last_login_does_not_depend_on_the_spare_failure() {
    for reads_at_login in [true, false] {
        let mut site = Site::reading(OpenLdap, 3);
        site.set_policy(|policy| policy.window = Some(std::time::Duration::from_secs(600)));
        let protection = site.protection.clone();
        if !reads_at_login {
            site.protection = Protection::default();
        }
        assert!(site.sends(1, "right"));
        site.protection = protection;
        site.right = "nothing";
        assert!(site.sends(1, "right"));
        site.wait(11.0);
        assert!(site.sends(1, "right"), "{reads_at_login}");
    }
}

#[test]
fn a_retry_that_may_use_the_spare_failure_takes_the_mutex_of_the_account() {
    let mut site = Site::reading(OpenLdap, 5);
    assert!(site.sends(1, "old"));
    site.wait(DAY);
    assert_eq!(site.bind("a", "old"), "read password read budget read send");
}

#[test]
fn a_device_adds_two_failures_in_two_weeks_even_if_every_write_looks_like_a_password_change() {
    for (kind, shows_any_write) in [(OpenLdap, false), (DirectoryServer389, true)] {
        for password in ["from before the installation", "right"] {
            let mut site = Site::reading(kind, 10);
            if shows_any_write {
                site.state.changed = PasswordChange::Entry(site.state.changed.time().unwrap());
            }
            assert!(site.sends(1, "right"));
            site.change("new");
            for _ in 0..14 * 4 {
                site.sends(1, password);
                site.wait(DAY / 4.0);
                site.cache.sweep(site.now, 100);
                if shows_any_write {
                    let failures = site.state.failures;
                    site.change("new");
                    site.state.failures = failures;
                }
            }
            assert_eq!(site.state.failures, Some(2), "{kind:?}, {password}");
        }
    }
}

#[test]
fn a_failure_that_bypassed_the_proxy_does_not_use_up_the_retry_after_an_account_is_enabled() {
    let mut site = Site { right: "nothing", ..Site::reading(OpenLdap, 5) };
    assert!(site.sends(1, "right"));
    site.fail_elsewhere(1);
    assert!(is_sent_after_edit(&mut site, "a", "right"));
}

#[test]
fn a_first_login_is_retried_after_a_noticed_outage_that_outlasts_its_ttl() {
    let mut site = Site { protection: Protection::default(), ..Site::reading(OpenLdap, 10) };
    let names = ["x", "y", "z"];
    names.iter().for_each(|name| _ = site.bind(name, "right"));
    site.right = "nothing";
    names.iter().for_each(|name| _ = site.bind(name, "right"));
    site.unlock();
    site.protection = Site::reading(OpenLdap, 10).protection;
    for attempt in 0..4 {
        assert!(site.cache.suspects("dc") && site.sends(1, "right"), "{attempt}");
        site.wait(4.0 * TTL);
    }
}
