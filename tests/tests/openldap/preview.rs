//! The soft lockout preview, and the report of a lockout that soft lockout has prevented.

use std::process::Command;

use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{SUFFIX, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, ports, process};
use serde_json::{Value, json};

use crate::blocked_source_reports::{MAIL, RIGHT, bind, directory, guess, protecting};
use crate::elsewhere::two_members;
use crate::every_directory::pasted_names::run;

fn tracking(slapd: &Slapd) -> Configuration {
    Configuration::in_front_of(&slapd.endpoint()).section("directory", "")
}

fn preview(proxy: &Proxy) -> Value {
    serde_json::from_str::<Value>(&run(proxy, &["report", "-o", "json"])).unwrap()["softLockoutPreview"].take()
}

/// Returns the preventable lockouts, the rejected logins, and the external lockouts.
fn counts(of: &Value) -> Value {
    json!([of["preventableLockouts"], of["rejectedLogins"], of["externalLockouts"]])
}

fn wait_for_policy(proxy: &Proxy) {
    wait::until_true("the lockout policy", PATIENCE, || preview(proxy)["rejectedLogins"].is_u64());
}

/// Guesses lock Alice out, Bob logs in after two typos, and another system locks Carol out.
fn play(slapd: &Slapd, proxies: &[&Proxy]) {
    let [bob, carol] = ["bob", "carol"].map(|uid| slapd.add_user(uid, RIGHT));
    for (number, proxy) in (0..8).zip(proxies.iter().cycle()) {
        guess(proxy, MAIL, number..number + 1);
    }
    assert_eq!(["typo", "tpyo", RIGHT].map(|password| login(&proxies[0].endpoint(), &bob, password)), [49, 49, 0]);
    (0..5).for_each(|_| assert_eq!(login(&slapd.endpoint(), &carol, "old"), 49));
    proxies.iter().for_each(|proxy| assert_eq!(login(&proxy.endpoint(), &carol, RIGHT), 49));
    assert!(slapd.locked(&Slapd::dn("alice")) && slapd.locked(&carol));
}

fn expect_names(proxy: &Proxy) {
    let preview = preview(proxy);
    let rows = preview["accounts"].as_array().unwrap().iter().map(|it| json!([it["person"]["login"], counts(it)]));
    assert_eq!(rows.collect::<Value>(), json!([["bob", [0, 1, 0]], ["alice", [1, 0, 0]], ["carol", [0, 0, 1]]]));
    assert_eq!(counts(&preview), json!([1, 1, 1]));
}

#[test]
fn the_report_the_page_and_the_metrics_show_the_benefit_and_the_cost_and_a_restart_keeps_the_counts() {
    let (slapd, files, address) = (directory("1800"), Scratch::new("preview"), ports::free_address());
    let cache = format!("keyFile: {:?}, stateFile: {:?}", files.write("key", new_hash_key()), files.join("state"));
    let page = format!("address: \"{address}\"");
    let mut proxy = tracking(&slapd).section("cache", &cache).section("statusPage", &page).start();
    wait_for_policy(&proxy);
    assert_eq!(counts(&preview(&proxy)), json!([0, 0, 0]));
    play(&slapd, &[&proxy]);
    expect_names(&proxy);
    let (days, since) = (preview(&proxy)["byDay"].take(), preview(&proxy)["since"].take());
    assert!(since.is_string());
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--fail", "--cacert"]).arg(&proxy.authority().ca_file);
    for shown in [run(&proxy, &["report"]), process::run(curl.arg(format!("https://{address}/status")))] {
        println!("{shown}");
        let (_, shown) =
            shown.split_once("It would have prevented 1 lockout, and rejected 1 successful login.").unwrap();
        assert!(["alice", "bob", "carol", days[0]["day"].as_str().unwrap()].iter().all(|it| shown.contains(it)));
        assert!(!shown.contains("Raise the lockout threshold"));
    }
    let metric = |outcome| proxy.metric("bindproxy_soft_lockout_preview_total", &[("outcome", outcome)]);
    assert_eq!(
        ["preventable_lockout", "rejected_login", "external_lockout", "unjudged"].map(metric),
        [1.0, 1.0, 1.0, 0.0]
    );

    proxy.restart();
    guess(&proxy, MAIL, 20..21);
    let after = preview(&proxy);
    assert_eq!([&after["byDay"], &after["unnamedAccounts"], &after["since"]], [&days, &json!(2), &since]);
}

#[test]
fn a_lockout_that_two_members_see_counts_once_and_a_rollout_keeps_the_names() {
    let (slapd, files) = (directory("1800"), Scratch::new("preview"));
    let [first, mut second] = two_members(&tracking(&slapd), &files);
    [&first, &second].into_iter().for_each(wait_for_policy);
    play(&slapd, &[&second, &first]);
    expect_names(&first);
    second.terminate();
    assert!(second.wait(PATIENCE).success());
    expect_names(&first);
}

#[test]
fn the_preview_judges_nothing_during_a_bypass_and_advises_against_a_low_threshold() {
    let slapd = directory("1800");
    front::replace(&mut slapd.admin(), &format!("cn=default,ou=policies,{SUFFIX}"), &[("pwdMaxFailure", "4")]);
    let proxy = tracking(&slapd).start();
    wait_for_policy(&proxy);
    run(&proxy, &["bypass", "--for", "1h"]);
    guess(&proxy, MAIL, 0..3);
    assert_eq!(bind(&proxy, MAIL, RIGHT), 0);
    let shown = preview(&proxy);
    assert_eq!((counts(&shown), &shown["unjudgedBinds"]), (json!([0, 0, 0]), &json!(4)));
    (0..4).for_each(|_| assert_eq!(bind(&proxy, MAIL, "old"), 49));
    run(&proxy, &["bypass", "--end"]);
    assert_eq!(bind(&proxy, MAIL, RIGHT), 49);
    assert_eq!(counts(&preview(&proxy)), json!([0, 0, 0]), "the lockout has not bypassed the proxy");
    assert!(run(&proxy, &["report"]).contains("Raise the lockout threshold from 4 to at least 5"));
    for without in [tracking(&slapd).section("cache", "mode: Shadow"), protecting(&slapd, "")] {
        assert_eq!(preview(&without.start()), Value::Null);
    }
}

#[test]
fn twelve_guesses_at_two_members_cause_one_event_with_their_sources_and_an_old_password_causes_none() {
    for (format, fields) in [("OCSF", "unmapped"), ("ECS", "bindproxy")] {
        let (slapd, files) = (directory("1800"), Scratch::new("guessing"));
        let audit = format!("format: {format}, output: {{file: {}}}", files.join("audit").display());
        let mut members = two_members(&protecting(&slapd, "").section("audit", &audit), &files);
        members.iter().for_each(|member| member.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0));
        let bob = slapd.add_user("bob", RIGHT);
        (0..12).for_each(|number| assert_eq!(login(&members[number % 2].endpoint(), &bob, "old"), 49));
        guess(&members[0], [127, 20, 4, 99].into(), 0..1);
        guess(&members[1], MAIL, 1..12);
        let prevented = members.iter().map(|it| it.metric("bindproxy_guessing_lockouts_prevented_total", &[]));
        assert_eq!(prevented.sum::<f64>(), 1.0);
        let events = || {
            let text = std::fs::read_to_string(files.join("audit")).unwrap_or_default();
            let lines = text.lines().filter(|line| line.contains("\"lockout-prevented\""));
            lines.map(|line| serde_json::from_str(line).unwrap()).collect::<Vec<Value>>()
        };
        wait::until_true("the event", PATIENCE, || !events().is_empty());
        members.iter().for_each(Proxy::terminate);
        members.iter_mut().for_each(|member| assert!(member.wait(PATIENCE).success()));
        let [event] = &events()[..] else { panic!("{:#?}", events()) };
        println!("{event:#}");
        let sources = event[fields]["sources"].as_array().unwrap().iter().map(|it| json!([it["address"], it["name"]]));
        assert_eq!(sources.collect::<Value>(), json!([["127.20.4.17", "Mail server"], ["127.20.4.99", null]]));
        assert_eq!(event["user"]["name"], "alice");
    }
}
