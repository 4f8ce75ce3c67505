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
use serde_json::Value;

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

/// Returns the number of old passwords that the proxy says an account tolerates.
fn tolerated(proxy: &Proxy) -> u64 {
    let (_, status) = proxy.get("/statusz").unwrap();
    let status: Value = serde_json::from_str(&status).unwrap();
    status["upstreams"][0]["lockout"]["oldPasswords"].as_u64().unwrap_or(0)
}

#[test]
fn a_job_that_keeps_editing_the_entry_does_not_let_the_tolerated_old_passwords_lock_the_account() {
    let site = Site::start(&Settings::default());
    let proxy = tracking(&site, "");
    let dn = site.add_account("alice");
    wait::until_true("the verdict", PATIENCE, || tolerated(&proxy) > 0);
    for round in 0..4 {
        assert_eq!(login(&proxy.endpoint(), &dn, "old 0"), INVALID_CREDENTIALS);
        sleep(NEXT_SECOND);
        set_title(&site, &dn, &format!("round {round}"));
    }
    for device in 1..tolerated(&proxy) {
        assert_eq!(login(&proxy.endpoint(), &dn, &format!("old {device}")), INVALID_CREDENTIALS);
    }
    assert_eq!((tolerated(&proxy), site.slapd.failures(&dn)), (3, 4));
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), SUCCESS);
}

#[test]
fn each_old_password_from_before_the_installation_adds_one_failure() {
    let site = Site::start(&Settings::default());
    let proxy = tracking(&site, "firstTTLSeconds: 1, ttlSeconds: 1");
    let dn = site.add_account("alice");
    let passwords = ["spring", "summer", "fall", "winter"];
    for devices in 1..=passwords.len() {
        assert_eq!(login(&proxy.endpoint(), &dn, passwords[devices - 1]), INVALID_CREDENTIALS);
        sleep(NEXT_SECOND);
        for password in &passwords[..devices] {
            assert_eq!(login(&proxy.endpoint(), &dn, password), INVALID_CREDENTIALS);
        }
        assert_eq!(site.slapd.failures(&dn), devices);
    }
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), SUCCESS);
}
