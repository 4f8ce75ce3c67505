//! Which failures are saved on the disk.

use super::site::Site;
use crate::account::Kind::{OpenDj, OpenLdap};
use crate::account::{AccountStatus, Lock};
use crate::decision::Found;
use crate::store::{BindCache, Fact, LdapVersion, Role, Saved, SavedFile, fixture};

const HOUR: f64 = 3_600.0;

fn sites() -> [Site; 3] {
    [Site::cache_alone(), Site::reading(OpenLdap, 5), Site::soft(OpenLdap, 5)]
}

fn disk(site: &Site) -> Saved {
    site.cache.without_secrets(site.cache.save(Role::Single, || (site.now, site.now)))
}

fn is_on_disk(site: &Site, password: &str) -> bool {
    let login = site.cache.hasher().credential(LdapVersion::V3, b"a", password.as_bytes());
    disk(site).facts.iter().any(|fact| fact.failed_login() == Some((login.name, login.digest)))
}

fn reboot(site: &mut Site, saved: Saved) {
    let from_disk = saved.facts.iter().filter_map(Fact::failed_login).collect();
    let file = SavedFile { saved, more: Vec::new(), from_disk };
    site.cache = BindCache::new(100, fixture::policy());
    let _ = site.cache.restore(file.into_restorable(site.now, site.now), Role::Single, site.now);
}

/// Sends the password once a minute, and returns whether it is on the disk afterward.
fn poll(site: &mut Site, password: &str, minutes: u32) -> bool {
    for _ in 0..minutes {
        site.bind("a", password);
        site.wait(60.0);
        site.cache.sweep(site.now, 100);
    }
    is_on_disk(site, password)
}

#[test]
fn a_failure_is_saved_only_if_it_is_sent_again_after_a_login() {
    for mut site in sites() {
        assert!(!poll(&mut site, "RIGHT", 3));
        assert!(site.sends(1, "right") && !is_on_disk(&site, "RIGHT") && !site.cache.take_disk_changes());
        assert!(poll(&mut site, "RIGHT", 1) && site.cache.take_disk_changes());
    }
}

#[test]
fn a_login_at_another_member_counts_too() {
    let (mut site, mut other) = (Site::cache_alone(), Site::cache_alone());
    site.bind("a", "old");
    other.wait(1.0);
    other.bind("a", "right");
    site.wait(2.0);
    other.cache.export(0, 100, other.now).facts.iter().for_each(|fact| drop(site.cache.merge(fact, site.now)));
    assert!(!is_on_disk(&site, "old") && poll(&mut site, "old", 1));
}

#[test]
fn a_replaced_password_is_saved_at_its_first_failure() {
    let mut site = Site::reading(OpenLdap, 5);
    site.bind("a", "right");
    site.change("new");
    assert!(poll(&mut site, "right", 1));

    let mut site = Site::cache_alone();
    site.bind("a", "right");
    site.change("new");
    site.bind("a", "new");
    assert!(poll(&mut site, "right", 1));
}

#[test]
fn a_counted_failure_is_saved_after_it_has_recurred_for_an_hour() {
    for mut site in [Site::reading(OpenLdap, 5), Site::soft(OpenLdap, 5)] {
        assert_eq!([60, 2].map(|minutes| poll(&mut site, "old", minutes)), [false, true]);
    }
}

#[test]
fn the_current_password_is_not_saved_however_long_it_fails() {
    let causes: [fn(&mut Site); 3] = [
        |site| site.state.lock = Lock::Permanent,
        |site| (site.found, site.counts) = (Some(Found::Nobody), false),
        |site| site.counts = false,
    ];
    for (number, cause) in causes.into_iter().enumerate() {
        for has_logged_in in [false, true] {
            for mut site in sites() {
                assert!(!has_logged_in || site.sends(1, "right"));
                cause(&mut site);
                site.right = "nothing";
                assert!((0..12).all(|_| !poll(&mut site, "right", 15)), "cause {number}, {has_logged_in}");
            }
        }
    }
}

#[test]
fn a_failure_that_is_counted_at_a_disabled_account_is_not_saved() {
    let mut site = Site::reading(OpenDj, 5);
    (site.state.status, site.right) = (AccountStatus::Disabled, "nothing");
    assert!(!poll(&mut site, "right", 180));
}

#[test]
fn the_current_password_with_a_used_one_time_code_is_not_saved() {
    for mut site in sites() {
        for password in ["right111111", "right222222"] {
            site.right = password;
            assert!(site.sends(1, password));
            assert!(!poll(&mut site, "right111111", 3));
        }
    }
}

#[test]
fn an_old_password_that_ends_in_six_digits_is_saved_after_a_login_without_them() {
    for mut site in sites() {
        assert!(!poll(&mut site, "anna010190", 3));
        assert!(site.sends(1, "right") && poll(&mut site, "anna010190", 2));
    }
}

#[test]
fn an_unmarked_failure_from_the_disk_stays_there_for_a_day_despite_reboots_unless_it_qualifies() {
    let mut site = Site::reading(OpenLdap, 5);
    for password in ["marked", "qualifies", "unmarked"] {
        site.bind("a", password);
    }
    site.bind("a", "right");
    site.bind("a", "marked");
    let everything = site.cache.save(Role::Single, || (site.now, site.now));
    reboot(&mut site, everything);
    for password in ["qualifies", "marked"] {
        site.wait(HOUR + 1.0);
        assert!(!site.sends(1, password));
    }
    for (hours, expected) in [(21.0, [true; 3]), (2.0, [true, true, false])] {
        let saved = disk(&site);
        reboot(&mut site, saved);
        site.cache.take_disk_changes();
        site.wait(hours * HOUR);
        site.cache.sweep(site.now, 100);
        assert_eq!(["marked", "qualifies", "unmarked"].map(|password| is_on_disk(&site, password)), expected);
        assert_eq!(site.cache.take_disk_changes(), !expected[2]);
    }
}
