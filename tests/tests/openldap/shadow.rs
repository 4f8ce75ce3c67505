//! Shadow mode forwards every bind, and tells what the cache would have done. The tests check the directory's own
//! failure count.

use std::process::Command;

use bindproxy_tests::process;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::{ATTEMPTS, hammer_expecting, login};
use bindproxy_tests::wait::{self, PATIENCE};
use serde_json::{Value, json};

use super::every_directory::settled;

/// A directory that locks after 100 failures, so that it goes on counting.
fn patient_directory() -> Slapd {
    let slapd = Slapd::start(&Settings::default());
    slapd.modify("cn=default,ou=policies,dc=example,dc=org", &[(Change::Replace, "pwdMaxFailure", &[b"100"])]);
    slapd
}

/// Checks the text output of `report`, and returns its data.
fn report(proxy: &Proxy) -> Value {
    let shown = |form| {
        process::run(Command::new(binary()).args(["report", "--days", "1", "--admin", &proxy.admin_url(), "-o", form]))
    };
    println!("{}", shown("text"));
    serde_json::from_str(&shown("json")).expect("JSON")
}

fn counted(proxy: &Proxy, would: &str, result: &str) -> f64 {
    proxy.metric("bindproxy_shadow_binds_total", &[("would", would), ("result", result)])
}

#[test]
fn in_shadow_mode_an_old_password_reaches_the_directory_each_time() {
    let slapd = patient_directory();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("cache", "mode: Shadow").start();
    let front = proxy.endpoint();
    let dn = slapd.add_user("in-shadow", "right");
    assert_eq!(login(&front, &dn, "right"), 0);
    // Send the binds one after the other, because slapd fails to count some concurrent failures.
    (0..20).for_each(|_| assert_eq!(login(&front, &dn, "old"), 49));
    assert_eq!(slapd.failures(&dn), 20);
    assert_eq!([counted(&proxy, "refuse", "invalid_credentials"), counted(&proxy, "refuse", "success")], [19.0, 0.0]);

    let said = report(&proxy)["shadow"].clone();
    let expected =
        json!({"listeners": ["plain", "secure", "local"], "failed": 20, "avoidable": 19, "rightPasswords": 0});
    assert_eq!(said, expected, "the lockouts are unknown");

    // The proxy is not told that this password is now correct.
    slapd.modify(&dn, &[(Change::Replace, "userPassword", &[b"old"])]);
    assert_eq!(login(&front, &dn, "old"), 0);
    assert_eq!(counted(&proxy, "refuse", "success"), 1.0);
    assert_eq!(report(&proxy)["shadow"]["rightPasswords"], 1);
}

/// slapd locks after three failures.
#[test]
fn the_report_says_which_lockouts_would_not_have_happened() {
    let (directory, reading) = settled::start(&[("cache", "mode: Shadow")]);
    let lockouts = || report(&reading.proxy)["shadow"]["lockouts"].clone();
    wait::until_true("the policy to be read", PATIENCE, || lockouts().is_object());
    for (user, passwords, expected) in [
        ("old-in-shadow", ["old"; 3], json!({"total": 1, "preventable": 1})),
        ("guessed-in-shadow", ["a", "b", "c"], json!({"total": 2, "preventable": 1})),
    ] {
        let dn = directory.add_user(user, "right");
        for password in passwords {
            assert!(!directory.locked(&dn));
            assert_eq!(login(&reading.proxy.endpoint(), &dn, password), 49);
        }
        assert!(directory.locked(&dn));
        assert_eq!(lockouts(), expected, "{user}");
    }
}

#[test]
fn prevented_lockouts_are_counted() {
    let slapd = Slapd::shared();
    let policy = "maxFailures: 3, windowSeconds: 0, lockoutSeconds: 0";
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("lockoutPolicy", policy).start();
    let total = || report(&proxy)["total"].clone();
    wait::until_true("the policy to be known", PATIENCE, || total()["lockoutsPrevented"].is_u64());
    let front = proxy.endpoint();
    let [protected, guessed] = ["protected", "guessed-here"].map(|user| slapd.add_user(user, "right"));
    [&protected, &guessed].iter().for_each(|dn| assert_eq!(login(&front, dn, "right"), 0));
    (0..10).for_each(|_| assert_eq!(login(&front, &protected, "old"), 49));
    ["a", "b", "c", "c", "c"].iter().for_each(|guess| assert_eq!(login(&front, &guessed, guess), 49));
    assert_eq!([&protected, &guessed].map(|dn| slapd.locked(dn)), [false, true]);
    assert_eq!(total(), json!({"refused": 9 + 2, "forwarded": 1 + 3, "lockoutsPrevented": 1}));
    assert_eq!(proxy.metric("bindproxy_lockouts_prevented_total", &[]), 1.0);
}

/// The clients of one listener are in shadow mode, while those of the other are protected.
#[test]
fn each_listener_can_have_its_own_cache_mode() {
    let slapd = patient_directory();
    let address = bindproxy_tests::ports::free_address();
    let proxy = Configuration::in_front_of(&slapd.endpoint())
        .listener(&format!("name: trial, address: \"{address}\", cacheMode: Shadow"))
        .start();
    let trial = bindproxy_tests::ldap::Endpoint::tcp(address);
    let dn = slapd.add_user("two-modes", "right");
    hammer_expecting(49, &trial, &dn, "old");
    assert_eq!(slapd.binds(&dn), ATTEMPTS);
    assert_eq!(
        [counted(&proxy, "forward", "invalid_credentials"), counted(&proxy, "refuse", "invalid_credentials")],
        [1.0, 19.0]
    );
    hammer_expecting(49, &proxy.endpoint(), &dn, "old");
    assert_eq!(slapd.binds(&dn), ATTEMPTS, "the other listener knows the password");
    assert_eq!(login(&trial, &dn, "right"), 0);
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}
