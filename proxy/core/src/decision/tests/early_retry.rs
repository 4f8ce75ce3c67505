//! Correct passwords that the directory has rejected for another reason.

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, OpenLdap};

const TTL: f64 = 900.0;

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
fn retrying_a_failed_password_after_each_edit_of_the_entry_stops_well_below_the_lockout_threshold() {
    for site in [Site::reading, Site::soft] {
        let mut site = site(OpenLdap, 5);
        assert!(site.sends(1, "old"));
        for _ in 0..20 {
            is_sent_after_edit(&mut site, "a", "old");
        }
        assert!((Some(2)..=Some(3)).contains(&site.state.failures), "{:?}", site.state.failures);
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
fn a_password_that_never_succeeded_gets_one_retry_after_its_ttl() {
    assert_eq!(retries(Site::reading(OpenLdap, 5), |_| {}), [false, true, false, false]);
}

#[test]
fn a_failed_password_gets_no_retry_if_a_lockout_is_near_or_the_user_logged_in_or_in_active_directory() {
    assert_eq!(retries(Site::reading(OpenLdap, 5), |site| site.fail_elsewhere(2)), [false; 4]);
    assert_eq!(retries(Site::reading(OpenLdap, 5), |site| assert!(site.sends(1, "right"))), [false; 4]);
    assert_eq!(retries(Site::reading(ActiveDirectory, 5), |_| {}), [false; 4]);
}

#[test]
fn a_failed_password_is_not_retried_if_the_lockout_threshold_is_unknown() {
    let mut site = Site::reading(OpenLdap, 5);
    site.state.policy = crate::account::AccountPolicy::Unknown;
    assert!(site.sends(1, "old"));
    assert!(!is_sent_after_edit(&mut site, "a", "old"));
}
