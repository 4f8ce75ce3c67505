//! slapd rejects a correct password like an incorrect one, and the reason ends without a password change.

use std::thread::sleep;
use std::time::Duration;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::guessing::{self, RIGHT, Site};
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

/// `modifyTimestamp` has whole seconds.
const NEXT_SECOND: Duration = Duration::from_millis(1_100);

fn tracking(site: &Site, cache: &str) -> Proxy {
    let configuration = Configuration::in_front_of(&site.slapd.endpoint()).section("upstreamPolicy", PATIENT);
    guessing::start(&configuration.section("directory", "checkSeconds: 1").section("cache", cache))
}

fn set_title(site: &Site, dn: &str, title: &str) {
    site.slapd.modify(dn, &[(Change::Replace, "title", &[title.as_bytes()])]);
}

#[test]
fn the_correct_password_works_as_soon_as_an_access_rule_no_longer_disables_the_account() {
    let site = Site::start(&Settings { disabled: Some("(title=disabled)"), ..Settings::default() });
    let proxy = tracking(&site, "firstTTLSeconds: 1");
    let front = proxy.endpoint();
    let users = [site.add_known_account("known", &front), site.add_account("unseen")];
    users.iter().for_each(|dn| set_title(&site, dn, "disabled"));
    for _ in 0..3 {
        assert_eq!(users.each_ref().map(|dn| login(&front, dn, RIGHT)), [INVALID_CREDENTIALS; 2]);
        sleep(NEXT_SECOND);
    }
    sleep(NEXT_SECOND);
    for dn in &users {
        set_title(&site, dn, "back");
        wait::until_true("a login", PATIENCE, || login(&front, dn, RIGHT) == SUCCESS);
    }
}

#[test]
fn a_job_that_keeps_editing_the_entry_does_not_let_old_passwords_lock_the_account() {
    let site = Site::start(&Settings::default());
    let proxy = tracking(&site, "");
    let dn = site.add_account("alice");
    for round in 0..7 {
        assert_eq!(["old", "older"].map(|password| login(&proxy.endpoint(), &dn, password)), [INVALID_CREDENTIALS; 2]);
        sleep(NEXT_SECOND);
        set_title(&site, &dn, &format!("round {round}"));
    }
    assert_eq!(site.slapd.failures(&dn), 3);
}

#[test]
fn a_password_that_never_succeeded_is_retried_once_after_its_ttl() {
    let site = Site::start(&Settings::default());
    let proxy = tracking(&site, "firstTTLSeconds: 1, ttlSeconds: 1");
    let dn = site.add_account("alice");
    for _ in 0..7 {
        assert_eq!(login(&proxy.endpoint(), &dn, "first login"), INVALID_CREDENTIALS);
        sleep(NEXT_SECOND);
    }
    assert_eq!(site.slapd.binds(&dn), 2);
}
