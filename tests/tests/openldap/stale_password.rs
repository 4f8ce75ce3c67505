//! A stale password costs the account one failure, over every kind of transport on both sides.

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::{hammer_expecting, login};

use super::every_directory::setting;
use super::every_directory::stale_password::counts_once;

#[test]
fn a_stale_password_counts_once_over_a_unix_socket_to_the_directory() {
    let (slapd, _) = setting();
    let unix = crate::directory().unix();
    counts_once(slapd, "ldapi", &unix);
}

#[test]
fn a_stale_password_counts_once_however_the_name_is_spelled() {
    let (slapd, proxy) = setting();
    let dn = slapd.add_user("spelled", "right");
    for spelling in [
        "uid=spelled,ou=people,dc=example,dc=org",
        "UID=Spelled,OU=People,DC=Example,DC=Org",
        "uid = spelled , ou = people , dc = example , dc = org",
        "uid=\\73pelled,ou=people,dc=example,dc=org",
    ] {
        assert_eq!(login(&proxy.endpoint(), spelling, "stale"), 49, "{spelling}");
    }
    assert_eq!(slapd.failures(&dn), 1);
    assert_eq!(login(&proxy.endpoint(), "UID=spelled,ou=people, dc=example,dc=org", "right"), 0);
}

#[test]
fn several_stale_passwords_count_once_each() {
    let (slapd, proxy) = setting();
    let dn = slapd.add_user("two-devices", "right");
    for _ in 0..2 {
        hammer_expecting(49, &proxy.endpoint(), &dn, "phone");
        hammer_expecting(49, &proxy.endpoint(), &dn, "tablet");
    }
    assert_eq!(slapd.failures(&dn), 2);
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}

/// Passwords are compared octet by octet. Differences in case, or a trailing space or NUL, must not be ignored.
#[test]
fn passwords_that_differ_in_one_byte_are_different() {
    let (slapd, proxy) = setting();
    let dn = slapd.add_user("exact", "Right");
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 49);
    assert_eq!(login(&proxy.endpoint(), &dn, "Right"), 0);
    assert_eq!(login(&proxy.endpoint(), &dn, "Right "), 49);
    assert_eq!(login(&proxy.endpoint(), &dn, "Right\0"), 49);
    assert_eq!(login(&proxy.endpoint(), &dn, "Right"), 0);
}

/// The device keeps trying after the directory locked the account for other reasons, and after an unlock. Its password
/// stays cached as incorrect, and is not forwarded again.
#[test]
fn a_cached_failure_survives_a_lockout_and_an_unlock_at_the_directory() {
    let (slapd, proxy) = setting();
    let dn = slapd.add_user("locked-elsewhere", "right");
    hammer_expecting(49, &proxy.endpoint(), &dn, "stale");
    for attempt in 0..2 {
        assert_eq!(login(&slapd.endpoint(), &dn, &format!("guess {attempt}")), 49);
    }
    assert!(slapd.locked(&dn));
    hammer_expecting(49, &proxy.endpoint(), &dn, "stale");
    slapd.unlock(&dn);
    let before = slapd.binds(&dn);
    hammer_expecting(49, &proxy.endpoint(), &dn, "stale");
    assert_eq!(slapd.binds(&dn), before);
    assert_eq!(slapd.failures(&dn), 0);
}

#[test]
fn failed_binds_that_the_cache_kept_from_the_directory_are_counted() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("counted", "right");
    hammer_expecting(49, &proxy.endpoint(), &dn, "stale");
    let forwarded =
        proxy.metric("bindproxy_binds_total", &[("decision", "upstream"), ("result", "invalid_credentials")]);
    let from_cache = proxy.metric("bindproxy_binds_total", &[("result", "invalid_credentials")]) - forwarded;
    assert_eq!((forwarded, from_cache), (1.0, 19.0));
    assert_eq!(proxy.metric("bindproxy_lockout_attempts_prevented_total", &[]), 19.0);
    proxy.wait_for_metric("bindproxy_cache_entries", &[], 1.0);
    let to_upstream = [("upstream", "directory"), ("op", "bind"), ("result", "invalid_credentials")];
    assert_eq!(proxy.metric("bindproxy_upstream_requests_total", &to_upstream), 1.0);
}

/// The proxy shows nothing from which the password or, by default, the name could be read.
#[test]
fn no_password_and_no_name_is_logged() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("logging", "level: trace").start();
    let dn = slapd.add_user("discreet", "right-as-rain");
    hammer_expecting(49, &proxy.endpoint(), &dn, "stale-as-bread");
    assert_eq!(login(&proxy.endpoint(), &dn, "right-as-rain"), 0);
    let (_, metrics) = proxy.get("/metrics").expect("metrics");
    for text in [proxy.log(), metrics] {
        for secret in ["right-as-rain", "stale-as-bread", "discreet"] {
            assert!(!text.contains(secret), "{secret} in {text}");
        }
    }
}
