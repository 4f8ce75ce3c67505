//! If a directory's answers make logins fail or leave accounts unprotected, the log, `status` and `check --connect` say
//! so, with the remedy, until the cause is gone.

use std::process::Command;

use bindproxy_directory::script::ScriptedResult;
use bindproxy_directory::{Behaviour, Match, RunningDirectory};
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::request::{self, PASSWORD_POLICY};
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{process, reading};

use crate::fixture::{ALICE, ALICE_PASSWORD, BOB, BOB_PASSWORD, PATIENT, directory, fixture, in_front_of};

const INVENTED: &str = "cn=bindproxy-check,dc=example,dc=org";
const USE_TLS: &str = "set tls.mode: LDAPS or StartTLS";

fn answer(directory: &RunningDirectory, binds: Match, result: ScriptedResult) {
    directory.script(|script| {
        script.clear();
        script.when(binds, Behaviour::Result(result));
    });
}

/// Returns the warnings of `bindproxy status`.
fn warnings(proxy: &Proxy) -> String {
    let status = process::run(Command::new(binary()).args(["status", "--admin", &proxy.admin_url()]));
    status.lines().filter(|line| line.starts_with("warning")).collect()
}

#[track_caller]
fn assert_told(proxy: &Proxy, remedy: &str) {
    assert!(warnings(proxy).contains(remedy), "{remedy}: {}", warnings(proxy));
    wait::until_true("the warning in the log", PATIENCE, || proxy.log().contains(remedy));
    let (_, check) = proxy.get("/api/v1/check").unwrap();
    assert!(check.contains(remedy), "{check}");
}

#[track_caller]
fn assert_check(proxy: &Proxy, expected: i32, sign: &str, remedy: &str) {
    let (status, output) = reading::check(proxy);
    let is_told = |line: &str| line.starts_with(&format!("{sign}  logins at ")) && line.contains(remedy);
    assert!(status == Some(expected) && output.lines().any(is_told), "{output}");
}

#[test]
fn a_slapd_that_refuses_clear_text_is_reported_until_the_upstream_has_tls() {
    for global in ["security simple_bind=128", "security ssf=128"] {
        let slapd = Slapd::start(&Settings { global, ..Settings::default() });
        let (name, password) = (bindproxy_tests::slapd::ADMIN, bindproxy_tests::slapd::ADMIN_PASSWORD);
        let proxy = Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", PATIENT).start();
        assert_check(&proxy, 1, "FAIL", USE_TLS);
        assert_eq!(login(&proxy.endpoint(), name, password), 13);
        assert_told(&proxy, USE_TLS);

        proxy.reconfigure(&Configuration::in_front_of(&slapd.ldaps()).section("upstreamPolicy", PATIENT));
        assert!(!warnings(&proxy).contains(USE_TLS));
        // Another warning lasts until the cleartext connections are closed.
        wait::until_true("the end of all warnings", PATIENCE, || warnings(&proxy).is_empty());
        assert_eq!(login(&proxy.endpoint(), name, password), 0);
        let (status, output) = reading::check(&proxy);
        assert!(status == Some(0) && !output.contains("logins at"), "{output}");
    }
}

#[test]
fn a_directorys_demand_for_encryption_is_reported_until_a_login_works() {
    for (code, text) in [(8, "BindSimple: Transport encryption required."), (53, "Minimum SSF not met.")] {
        let (directory, proxy) = fixture();
        assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
        answer(&directory, Match::bind(), ScriptedResult::code(code).with_diagnostic(text));
        (0..3).for_each(|_| assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), code));
        assert_told(&proxy, USE_TLS);
        assert_eq!(proxy.log().matches(USE_TLS).count(), 1);
        assert_check(&proxy, 1, "FAIL", USE_TLS);
        assert_eq!(proxy.get("/api/v1/check").unwrap().0, 503);

        directory.script(|script| script.clear());
        assert_eq!(login(&proxy.endpoint(), BOB, BOB_PASSWORD), 0);
        assert_eq!(warnings(&proxy), "");
    }
}

#[test]
fn an_unrecognized_rejection_is_reported_until_a_configured_rule_matches_it() {
    let (directory, proxy) = fixture();
    let rule = "{code: 49, diagnosticContains: 'No login for', action: Cache}";
    let result = ScriptedResult::code(49).with_diagnostic(&format!("No login for {ALICE}"));
    answer(&directory, Match::bind().with_password("stale"), result.clone());
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    assert_eq!(login(&proxy.endpoint(), "uid=nobody,dc=example,dc=org", "anything"), 49);
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
    assert_told(&proxy, rule);
    assert!(!warnings(&proxy).contains("alice"));

    answer(&directory, Match::bind(), result);
    assert_check(&proxy, 0, "WARN", rule);
    for action in ["Cache", "Ignore"] {
        let rules = format!("verdicts: {{rules: [{}]}}", rule.replace("Cache", action));
        proxy.reconfigure(&in_front_of(&directory, PATIENT).section("cache", &rules));
        assert_eq!(warnings(&proxy), "");
        assert!(!reading::check(&proxy).1.contains("logins at"));
    }
}

#[test]
fn no_caching_rule_is_suggested_when_a_read_only_domain_controller_cannot_reach_its_hub() {
    let (directory, proxy) = fixture();
    for data in ["51f", "54f"] {
        let text =
            format!("80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data {data}, v1db1");
        answer(&directory, Match::bind(), ScriptedResult::code(49).with_diagnostic(&text));
        assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 49);
    }
    assert_eq!((directory.binds(ALICE), warnings(&proxy).as_str()), (2, ""));
    assert!(!proxy.log().contains("cache.verdicts"), "{}", proxy.log());
}

#[test]
fn an_unreadable_password_policy_control_is_reported_until_it_is_no_longer_requested() {
    let remedy = "cache.requestPasswordPolicy: Never";
    for code in [0, 49] {
        let directory = directory();
        let with = |mode| in_front_of(&directory, PATIENT).section("cache", &format!("requestPasswordPolicy: {mode}"));
        let proxy = with("Always").start();
        let control = request::control(PASSWORD_POLICY, false, Some(&[0xFF]));
        answer(&directory, Match::bind(), ScriptedResult::code(code).with_control(control));
        (0..2).for_each(|_| assert_eq!(login(&proxy.endpoint(), ALICE, "any"), code));
        assert_eq!(directory.binds(ALICE), 2);
        assert_told(&proxy, remedy);
        assert_check(&proxy, 0, "WARN", remedy);
        proxy.reconfigure(&with("Never"));
        assert_eq!(warnings(&proxy), "");

        // This server sends the password policy control without being asked.
        assert_eq!(login(&proxy.endpoint(), ALICE, "any"), code);
        assert!(warnings(&proxy).contains("cache.verdicts.rules"), "{}", warnings(&proxy));
    }
}

#[test]
fn the_check_command_sends_one_test_bind_and_accepts_the_usual_rejections_of_an_unknown_name() {
    let (directory, proxy) = fixture();
    for _ in 0..3 {
        assert_eq!(proxy.get("/api/v1/check").unwrap().0, 200);
    }
    assert_eq!(directory.binds(INVENTED), 1);
    for (checks, code) in (2..).zip([49, 32, 34, 48, 50, 53]) {
        answer(&directory, Match::bind(), ScriptedResult::code(code));
        let (status, output) = reading::check(&proxy);
        assert!(status == Some(0) && !output.contains("logins at"), "{code}: {output}");
        assert_eq!(directory.binds(INVENTED), checks);
    }
}
