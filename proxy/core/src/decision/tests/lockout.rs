//! What an attacker can learn from the steps of a bind.

use super::site::Site;
use crate::account::Kind::{ActiveDirectory, DirectoryServer389, OpenLdap};
use crate::account::{AccountStatus, Lock};
use crate::decision::Found;
use crate::decision::step::Protection;

/// Returns a site with a former, a cached, and a known-good password, none of which the directory accepts now.
fn locked_or_disabled(mut site: Site, bar: fn(&mut Site)) -> Site {
    assert!(site.sends(1, "right"));
    site.change("new");
    assert!(site.sends(1, "new") && site.sends(1, "right") && site.sends(2, "old"));
    bar(&mut site);
    (site.right, site.counts) = ("nothing", false);
    site.bind("a", "the guess that shows the lockout");
    site
}

fn lock(site: &mut Site) {
    site.state.lock = Lock::Permanent;
}

#[test]
fn binds_to_a_locked_or_expired_account_are_handled_alike_whatever_their_password() {
    let expire: fn(&mut Site) = |site| site.state.status = AccountStatus::Expired;
    for site in [Site::reading, Site::soft] {
        for bar in [lock, expire] {
            let mut site = locked_or_disabled(site(OpenLdap, 5), bar);
            for password in ["new", "right", "old", "guess"].repeat(2) {
                assert_eq!((site.bind("a", password).as_str(), site.last.reads_after.len()), ("budget read send", 1));
            }
        }
    }
}

#[test]
fn shadow_mode_reads_the_account_even_before_a_known_good_password() {
    let mut site = Site::reading(OpenLdap, 5);
    site.protection.is_shadow = true;
    let mut site = locked_or_disabled(site, lock);
    assert_eq!(["new", "guess"].map(|password| site.bind("a", password)), ["read send"; 2]);
}

#[test]
fn binds_for_other_names_cannot_evict_the_record_of_a_lockout() {
    let mut site = locked_or_disabled(Site::reading(OpenLdap, 5), lock);
    site.found = Some(Found::Nobody);
    for number in 0..50_000 {
        site.accounts.note(
            &site.cache,
            site.cache.hasher().name_key(&u32::to_be_bytes(number)),
            &site.read(),
            site.now,
        );
    }
    site.found = None;
    assert_eq!(site.bind("a", "new"), "budget read send");
}

#[test]
fn an_old_password_is_rejected_again_as_soon_as_a_read_shows_no_lockout() {
    for found in [None, Some(Found::Late), Some(Found::Unreadable)] {
        let mut site = locked_or_disabled(Site::reading(OpenLdap, 5), lock);
        (site.state.lock, site.found) = (Lock::Open, found);
        assert_eq!(site.bind("a", "old"), "budget read wrong");
        assert!(!site.sends(1, "right"));
    }
}

#[test]
fn a_password_that_the_directory_checks_despite_the_lockout_is_cached_again() {
    // Only the proxy's clock makes the lockout look as if it were still in force.
    for kind in [DirectoryServer389, ActiveDirectory] {
        let mut site = locked_or_disabled(Site::reading(kind, 5), lock);
        assert_eq!([(); 4].map(|()| site.sends(1, "old")), [true, false, false, false]);
    }
}

#[test]
fn without_account_state_all_passwords_are_treated_alike_after_five_failures() {
    let mut site = Site::reading(OpenLdap, 5);
    site.protection = Protection::default();
    assert!(site.sends(1, "right"));
    assert_eq!(site.guesses(1), 10);
    site.right = "nothing";
    let candidates = ["one", "two", "right", "three"];
    for (pause, is_sent) in [(0.0, true), (0.0, false), (11.0, true), (11.0, false), (900.0, true)] {
        site.wait(pause);
        assert_eq!(candidates.map(|password| site.sends(1, password)), [is_sent; 4], "after {pause} s");
    }
}

#[test]
fn a_name_without_an_account_is_read_as_often_as_one_with_an_account() {
    let mut site = Site::reading(OpenLdap, 5);
    site.found = Some(Found::Nobody);
    assert_eq!((site.bind("a", "guess").as_str(), site.last.reads_after.len()), ("read send", 1));
}

#[test]
fn a_successful_login_stops_the_account_being_treated_as_locked_if_the_directory_ignores_the_lockout() {
    let mut site = locked_or_disabled(Site::reading(OpenLdap, 5), lock);
    site.right = "new";
    assert_eq!(["new", "new"].map(|password| site.bind("a", password)), ["budget read send", "send"]);
    site.wait(60.0);
    assert_eq!(["new", "new"].map(|password| site.bind("a", password)), ["budget read send", "send"]);
}

#[test]
fn without_account_state_failures_before_the_last_login_are_no_sign_of_a_lockout() {
    let mut site = Site::reading(OpenLdap, 5);
    site.protection = Protection::default();
    assert_eq!(site.guesses(1), 10);
    site.wait(1.0);
    assert!(site.sends(1, "right") && site.sends(1, "new"));
    site.change("new");
    assert!(site.sends(1, "right") && site.sends(1, "new"));
}

#[test]
fn a_cached_password_is_not_forwarded_to_a_locked_account_whose_lockout_policy_is_unknown() {
    let mut site = Site::reading(DirectoryServer389, 5);
    site.state.policy = crate::account::AccountPolicy::Unknown;
    assert!(site.sends(1, "old"));
    lock(&mut site);
    site.wait(5.0);
    assert_eq!([(); 2].map(|()| site.sends(1, "old")), [false; 2]);
}
