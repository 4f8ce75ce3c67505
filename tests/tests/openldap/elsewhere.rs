//! `explain` reports the failures that bypassed the proxy, and no others. A direct bind represents a Wi-Fi login.

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::ask;
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, ports};
use serde_json::{Value, json};

use crate::every_directory::pasted_names::run;

const PLACES: &str = "[{name: Wi-Fi, hint: 'grep {login} radius.log'}, {name: Windows desktops}]";

/// Starts a directory that locks after `max_failures` failures, and returns it with Alice's DN.
fn directory(max_failures: u32, settings: &Settings) -> (Slapd, String) {
    let slapd = Slapd::start(settings);
    let policy = format!("cn=default,ou=policies,{SUFFIX}");
    front::replace(&mut slapd.admin(), &policy, &[("pwdMaxFailure", &max_failures.to_string())]);
    let alice = slapd.add_user("alice", "right");
    (slapd, alice)
}

fn reading(slapd: &Slapd) -> Configuration {
    Configuration::in_front_of(&slapd.endpoint()).section("directory", "")
}

#[track_caller]
fn fail(at: &Endpoint, name: &str, password: &str, times: usize) {
    (0..times).for_each(|_| assert_eq!(login(at, name, password), 49));
}

#[track_caller]
fn explain(proxy: &Proxy) -> Value {
    let (status, explained) = ask(proxy, "alice");
    assert_eq!(status, 200, "{explained}");
    explained
}

#[track_caller]
fn assert_nothing_is_blamed(proxy: &Proxy, slapd: &Slapd, failures: usize) {
    assert_eq!(slapd.failures(&Slapd::dn("alice")), failures, "the premise");
    let explained = explain(proxy);
    assert!(explained["elsewhere"].is_null() && !explained.to_string().contains("Wi-Fi"), "{explained}");
}

pub(crate) fn two_members(configuration: &Configuration, files: &Scratch) -> [Proxy; 2] {
    let (authority, key) = (Authority::new(files.path()), files.write("hash.key", (1..=32).collect::<Vec<u8>>()));
    let [first, second] = [(); 2].map(|()| ports::free_address());
    let members = [("first", first), ("second", second)].map(|(name, address)| {
        let identity = authority.member(name, "corp");
        let cluster = format!(
            "name: corp, nodeName: {name}, address: '{address}', discovery: {{static: ['{first}']}}, \
             certificateFile: {}, keyFile: {}, caFile: {}",
            identity.certificate_file.display(),
            identity.key_file.display(),
            authority.ca_file.display()
        );
        configuration
            .clone()
            .section("cache", &format!("keyFile: {}", key.display()))
            .section("cluster", &cluster)
            .start()
    });
    let both_answer = |member| explain(member)["answered"].as_array().map(Vec::len) == Some(2);
    wait::until_true("the members to know each other", PATIENCE, || members.iter().all(both_answer));
    members
}

#[test]
fn failures_that_bypass_the_proxy_are_reported_from_the_second_one_on() {
    let (slapd, alice) = directory(10, &Settings::default());
    let proxy = reading(&slapd).start();
    assert_eq!(login(&proxy.endpoint(), &alice, "right"), 0);
    fail(&slapd.endpoint(), &alice, "old", 1);
    assert_eq!(explain(&proxy)["sentence"], "alice can log in. Nothing is wrong here.");

    fail(&slapd.endpoint(), &alice, "old", 3);
    let explained = explain(&proxy);
    let sentence = "alice can log in, but the directory counts 4 failures, and bindproxy knows of none.";
    assert_eq!(explained["sentence"], sentence);
    assert_eq!((&explained["finding"], &explained["canLogIn"]), (&json!("nothingWrong"), &json!(true)));
    assert_eq!(explained["elsewhere"], json!({"directoryFailures": 4, "knownFailures": 0, "places": []}));
    for line in ["RESULT tag=97 err=49", "ACCEPT from"] {
        assert!(explained["nextSteps"][0].as_str().unwrap().contains(line) && slapd.logged(line) > 0, "{explained}");
    }
}

#[test]
fn explain_does_not_claim_that_failures_that_bypassed_the_proxy_came_from_ldap_binds() {
    let (slapd, alice) = directory(3, &Settings::default());
    let proxy = reading(&slapd).start();
    assert_eq!(login(&proxy.endpoint(), &alice, "right"), 0);
    fail(&slapd.endpoint(), &alice, "old", 3);
    let explained = explain(&proxy);
    assert!(!explained.to_string().contains("Something binds"), "{}", explained["nextSteps"]);
    let sentence = explained["sentence"].as_str().unwrap();
    assert!(sentence.contains("The directory counts 3 failures, and bindproxy knows of none."), "{sentence}");
    assert_eq!(explained["finding"], "lockedElsewhere");
    assert!(run(&proxy, &["offenders", "--locked"]).contains(sentence));
}

#[test]
fn after_a_reload_explain_suggests_checking_the_configured_systems_that_bypass_the_proxy() {
    let (slapd, alice) = directory(10, &Settings::default());
    let unsafe_login = slapd.add_user("a$(id)", "right");
    let proxy = reading(&slapd).start();
    for name in [&alice, &unsafe_login] {
        assert_eq!(login(&proxy.endpoint(), name, "right"), 0);
        fail(&slapd.endpoint(), name, "old", 2);
    }
    proxy.reconfigure(&reading(&slapd).section("elsewhere", PLACES));
    let said = run(&proxy, &["explain", "alice"]);
    let expected = "alice can log in, but the directory counts 2 failures, and bindproxy knows of none.\n  \
                    1. Check Wi-Fi: grep alice radius.log\n  2. Check Windows desktops.\n\n";
    assert!(said.starts_with(expected), "{said}");
    let places = json!([{"name": "Wi-Fi", "hint": "grep {login} radius.log"}, {"name": "Windows desktops"}]);
    assert_eq!(ask(&proxy, &unsafe_login).1["elsewhere"]["places"], places);
}

#[test]
fn explain_reports_three_repeated_wrong_passwords_as_three_devices_until_it_also_sees_guessing() {
    let (slapd, alice) = directory(10, &Settings::default());
    let proxy = reading(&slapd).start();
    let tokens = ["phone", "tablet", "laptop"];
    tokens.iter().for_each(|token| fail(&proxy.endpoint(), &alice, token, 5));
    ["typo", "tpyo"].iter().for_each(|typo| fail(&proxy.endpoint(), &alice, typo, 1));
    let explained = explain(&proxy);
    assert_eq!(explained["sentence"], "alice can log in. 3 devices still send an old password.");
    assert_eq!(explained["nextSteps"][0], "Find 3 devices. They connect from 127.0.0.1.");
    assert!(explained["finding"] == "oldPassword" && !explained.to_string().contains("security"), "{explained}");
    fail(&proxy.endpoint(), &alice, "guess", 1);
    assert_eq!(explain(&proxy)["finding"], "guesses");
}

#[test]
fn repeated_wrong_passwords_are_attributed_to_devices_even_if_they_lock_the_account_or_are_throttled() {
    let (slapd, alice) = directory(3, &Settings::default());
    let bob = slapd.add_user("bob", "right");
    let (plain, soft) = (reading(&slapd).start(), reading(&slapd).section("softLockout", "reserve: 2").start());
    for token in ["phone", "tablet", "laptop"] {
        fail(&plain.endpoint(), &alice, token, 6);
        fail(&soft.endpoint(), &bob, token, 6);
    }
    let explained = explain(&plain);
    assert!(explained["sentence"].as_str().unwrap().ends_with(", by 3 devices with an old password."), "{explained}");
    let (_, explained) = ask(&soft, "bob");
    assert_eq!(slapd.failures(&bob), 2, "the third token was not tried, and may be right");
    assert_eq!(explained["nextSteps"][0], "Find 2 devices. They connect from 127.0.0.1.", "{explained}");
}

#[test]
fn without_account_state_the_last_step_in_explain_is_a_flush_that_lets_the_correct_password_in() {
    let (slapd, alice) = directory(3, &Settings::default());
    let bob = slapd.add_user("bob", "right");
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("cache", "firstTTLSeconds: 900").start();
    fail(&slapd.endpoint(), &alice, "old", 3);
    fail(&proxy.endpoint(), &alice, "right", 1);
    slapd.unlock(&alice);
    fail(&proxy.endpoint(), &bob, "new", 1);
    slapd.modify(&bob, &[(Change::Replace, "userPassword", &[b"new"])]);

    for (name, password) in [(&alice, "right"), (&bob, "new")] {
        fail(&proxy.endpoint(), name, password, 2);
        let (_, explained) = ask(&proxy, name);
        let last = explained["nextSteps"].as_array().unwrap().last().unwrap().as_str().unwrap();
        assert!(last.starts_with("If the password is now correct") && last.contains("flush"), "{last}");
        assert!(!explained["sentence"].to_string().contains("old password"), "{explained}");
        run(&proxy, &["flush", name]);
        assert!(!ask(&proxy, name).1["nextSteps"].to_string().contains("flush"));
        assert_eq!(login(&proxy.endpoint(), name, password), 0);
    }
}

#[test]
fn failures_before_a_flush_and_under_other_names_are_not_reported_as_bypassing_the_proxy() {
    let (slapd, alice) = directory(10, &Settings::default());
    let proxy = reading(&slapd).section("elsewhere", PLACES).start();
    for _ in 0..3 {
        fail(&proxy.endpoint(), &alice, "old", 2);
        run(&proxy, &["flush", "--all"]);
    }
    assert_nothing_is_blamed(&proxy, &slapd, 3);
    for attribute in ["userid=", "0.9.2342.19200300.100.1.1="] {
        fail(&proxy.endpoint(), &alice.replace("uid=", attribute), attribute, 1);
    }
    assert_nothing_is_blamed(&proxy, &slapd, 5);
    fail(&slapd.endpoint(), &alice, "typo", 1);
    assert_nothing_is_blamed(&proxy, &slapd, 6);
    fail(&slapd.endpoint(), &alice, "typo", 1);
    assert_eq!(explain(&proxy)["elsewhere"]["knownFailures"], 5);
}

#[test]
fn a_password_that_is_retried_after_each_ttl_is_not_reported_as_bypassing_the_proxy() {
    // Hide the time of the password change, so that cached failures expire by their TTL.
    let access = ["to attrs=pwdChangedTime by * none", "to * by * read"].map(str::to_owned).to_vec();
    let (slapd, alice) = directory(10, &Settings { access, ..Settings::default() });
    let ttls = "firstTTLSeconds: 1, ttlSeconds: 1, maxTTLSeconds: 1";
    let proxy = reading(&slapd).section("cache", ttls).section("elsewhere", PLACES).start();
    wait::until_true("three failures", PATIENCE, || {
        fail(&proxy.endpoint(), &alice, "old", 1);
        slapd.failures(&alice) == 3
    });
    assert_nothing_is_blamed(&proxy, &slapd, 3);
}

#[test]
fn repeated_failures_forwarded_in_shadow_mode_are_not_reported_as_bypassing_the_proxy() {
    let (slapd, alice) = directory(6, &Settings::default());
    let proxy = reading(&slapd).section("cache", "mode: Shadow").section("elsewhere", PLACES).start();
    fail(&proxy.endpoint(), &alice, "old", 4);
    assert_nothing_is_blamed(&proxy, &slapd, 4);
    fail(&proxy.endpoint(), &alice, "old", 4);
    assert_nothing_is_blamed(&proxy, &slapd, 6);
}

#[test]
fn a_typo_before_a_login_does_not_hide_failures_that_bypass_the_proxy() {
    let (slapd, alice) = directory(10, &Settings::default());
    let proxy = reading(&slapd).start();
    fail(&proxy.endpoint(), &alice, "rihgt", 1);
    assert_eq!(login(&proxy.endpoint(), &alice, "right"), 0);
    fail(&slapd.endpoint(), &alice, "old", 2);
    assert_eq!(explain(&proxy)["elsewhere"]["knownFailures"], 0);
    fail(&proxy.endpoint(), &alice, "irght", 1);
    let sentence = "alice can log in, but the directory counts 3 failures, and bindproxy knows of 1.";
    assert_eq!(explain(&proxy)["sentence"], sentence);
}

#[test]
fn after_a_restart_explain_says_that_the_proxys_own_failure_count_may_be_too_low() {
    let (slapd, alice) = directory(10, &Settings::default());
    let before = reading(&slapd).start();
    ["one", "two", "three"].iter().for_each(|guess| fail(&before.endpoint(), &alice, guess, 1));
    let explained = explain(&reading(&slapd).section("elsewhere", PLACES).start());
    assert!(explained["sentence"].as_str().unwrap().ends_with("bindproxy knows of none."), "{explained}");
    let last = explained["nextSteps"][2].as_str().unwrap();
    assert!(last.starts_with("The failures may still have come through bindproxy"), "{last}");
    assert!(explained["elsewhere"]["incomplete"].to_string().contains("a full record of only the last"), "{explained}");
}

#[test]
fn a_hidden_failure_count_is_not_reported_as_a_number() {
    let access = ["to attrs=pwdFailureTime by * none", "to * by * read"].map(str::to_owned).to_vec();
    let (slapd, alice) = directory(3, &Settings { access, ..Settings::default() });
    let proxy = reading(&slapd).section("elsewhere", PLACES).start();
    fail(&slapd.endpoint(), &alice, "old", 2);
    assert_nothing_is_blamed(&proxy, &slapd, 2);
    assert!(explain(&proxy)["sentence"].to_string().contains("hides how many failed binds"));
    fail(&slapd.endpoint(), &alice, "old", 1);
    let explained = explain(&proxy);
    assert!(explained["sentence"].to_string().contains("does not show how many failures it counts"), "{explained}");
    assert!(explained["elsewhere"]["directoryFailures"].is_null(), "{explained}");
    assert_eq!(explained["nextSteps"][1], "Check Windows desktops.");
}

#[test]
fn explain_includes_failures_seen_by_another_member_and_says_if_that_member_does_not_answer() {
    let (slapd, alice) = directory(10, &Settings::default());
    let files = Scratch::new("elsewhere");
    let [first, second] = two_members(&reading(&slapd).section("elsewhere", PLACES), &files);
    for _ in 0..3 {
        fail(&second.endpoint(), &alice, "old", 1);
        run(&second, &["flush", "alice"]);
    }
    assert_nothing_is_blamed(&first, &slapd, 3);
    second.process().freeze();
    let explained = explain(&first);
    assert_eq!(explained["elsewhere"]["incomplete"], "the data from second is missing", "{explained}");
    assert!(explained["nextSteps"].to_string().contains("the data from second is missing"), "{explained}");
}

mod slow {
    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_directory_clock_that_is_ahead_does_not_make_forwarded_failures_seem_to_bypass_the_proxy() {
        let (slapd, alice) = directory(10, &Settings { clock_lead: 600, ..Settings::default() });
        let files = Scratch::new("elsewhere-clock");
        let [first, second] = two_members(&reading(&slapd).section("elsewhere", PLACES), &files);
        ["one", "two", "three"].iter().for_each(|guess| fail(&second.endpoint(), &alice, guess, 1));
        // By the clock of the first member, the directory's failures are still in the future.
        std::thread::sleep(std::time::Duration::from_secs(5));
        [first, second].iter().for_each(|member| assert_nothing_is_blamed(member, &slapd, 3));
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_user_who_tries_a_locked_account_does_not_hide_failures_that_bypass_the_proxy() {
        let (slapd, alice) = directory(3, &Settings::default());
        let proxy = reading(&slapd).section("elsewhere", PLACES).start();
        fail(&proxy.endpoint(), &alice, "typo", 1);
        assert_eq!(login(&proxy.endpoint(), &alice, "right"), 0);
        fail(&slapd.endpoint(), &alice, "old", 3);
        // Wait, because a bind that is closer to the lockout than the precision of the directory's timestamps could be
        // taken for its cause.
        std::thread::sleep(std::time::Duration::from_secs(4));
        fail(&proxy.endpoint(), &alice, "right", 4);
        let explained = explain(&proxy);
        assert_eq!(explained["elsewhere"]["knownFailures"], 0, "{explained}");
        assert_eq!(explained["nextSteps"][0], "Check Wi-Fi: grep alice radius.log");
    }
}
