//! At the debug level, each bind that the proxy rejects leaves one line with the reason.

use bindproxy::codec::code::SUCCESS;
use bindproxy_tests::guessing::{ATTACKER, RIGHT, Site, guess, login_from, start};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::ports;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::slapd::{Settings, Slapd};
use serde_json::Value;

use super::GUESSES;

fn rejections(proxy: &Proxy) -> Vec<Value> {
    let log = proxy.log();
    let lines = log.lines().filter(|line| line.contains("bind rejected by the proxy"));
    lines.map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Sends two binds, because the lines at the info level are limited to one per minute.
#[track_caller]
fn assert_logged(proxy: &Proxy, front: &Endpoint, name: &str, passwords: [&str; 2], reason: &str) {
    let before = rejections(proxy).len();
    for password in passwords {
        assert_ne!(login_from(ATTACKER, front, name, password), SUCCESS);
    }
    let lines = &rejections(proxy)[before..];
    assert_eq!(lines.len(), 2, "{reason}: {lines:?}");
    for line in lines {
        assert!(line["reason"].as_str().unwrap().contains(reason), "{line}");
        assert!(line["name"].as_str().unwrap().starts_with('~'), "{line}");
        assert_eq!((&line["level"], &line["source"]), (&"DEBUG".into(), &ATTACKER.to_string().into()));
    }
}

#[test]
fn each_rejected_password_is_logged_once_with_and_without_a_delay() {
    let site = Site::start(&Settings::default());
    for delay in [0, 1] {
        let configuration = site.soft_lockout("unresolvedNames: Refuse").section("logging", "level: debug");
        let proxy = start(&configuration.section("cache", &format!("answerDelayMilliseconds: {delay}")));
        let front = proxy.endpoint();
        let dn = site.add_known_account(&format!("alice{delay}"), &front);
        guess(&front, &dn, 0..4);
        assert_logged(&proxy, &front, &dn, ["guess-0"; 2], "cached as incorrect");
        assert_logged(&proxy, &front, &dn, ["guess-4", "guess-5"], "throttled");
        assert_logged(&proxy, &front, &Slapd::dn("nobody"), ["guess-0"; 2], "no account has this name");
        guess(&front, &dn, 6..GUESSES);

        let lines = rejections(&proxy);
        let forwarded = site.slapd.refused_binds(&dn);
        assert_eq!(lines.len(), GUESSES + 4 - forwarded);
        for decision in ["cache_rejected", "lockout_refused", "source_stopped"] {
            let logged = lines.iter().filter(|line| line["decision"] == decision).count();
            assert_eq!(logged as f64, proxy.metric("bindproxy_binds_total", &[("decision", decision)]), "{decision}");
        }
        assert!(lines.last().unwrap()["reason"].as_str().unwrap().contains("the source is blocked"));
        assert!(!proxy.log().contains("guess-") && !proxy.log().contains(&dn));
    }
}

#[test]
fn each_bind_that_gets_an_error_from_the_proxy_is_logged_once() {
    let strict = ports::free_address();
    let proxy = Configuration::in_front_of(&Endpoint::tcp(ports::free_address()))
        .listener(&format!("name: strict, address: '{strict}', tls: StartTLS, requireTLS: true, whenDown: Answer"))
        .answering_when_down()
        .section("cache", "rejectUnauthenticated: true")
        .section("upstreamPolicy", "connectTimeoutSeconds: 1, requestTimeoutSeconds: 1")
        .section("logging", "level: debug")
        .start();
    let dn = Slapd::dn("alice");
    assert_logged(&proxy, &Endpoint::tcp(strict), &dn, [RIGHT; 2], "requireTLS");
    assert_logged(&proxy, &proxy.endpoint(), &dn, [""; 2], "rejectUnauthenticated");
    assert_logged(&proxy, &proxy.endpoint(), &dn, [RIGHT; 2], "directory");
}
