//! Cases in which a misleading answer would make the help desk or an administrator do the wrong thing.

use std::net::SocketAddr;
use std::process::Command;

use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::{Reading, ask, check};
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, process};
use serde_json::{Value, json};

use crate::blocked_source_reports::{MAIL, RIGHT, bind, directory, explain, guess, protecting};
use crate::elsewhere::two_members;

fn get(proxy: &Proxy, route: &str) -> Value {
    serde_json::from_str(&proxy.get(&format!("/api/v1/{route}")).unwrap().1).unwrap()
}

#[test]
fn every_member_lists_a_blocked_source_and_shows_that_the_guesses_continue() {
    let slapd = directory("1800");
    let files = Scratch::new("stops");
    let [attacked, other] = two_members(&protecting(&slapd, ""), &files);
    attacked.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    guess(&attacked, MAIL, 0..24);
    assert!(explain(&attacked)["sentence"].to_string().contains("Someone is guessing"));
    guess(&attacked, MAIL, 24..40);
    wait::until_true("the stop", PATIENCE, || explain(&other)["stop"].is_object());
    let locked = get(&other, "locked");
    assert_eq!(locked["accounts"], json!([]));
    assert!(locked["stopped"][0]["sentence"].to_string().contains("Alice Moreau cannot log in through Mail server"));

    let attacker = || explain(&other)["devices"][0].take();
    let age = |device: &Value, field: &str| device[field].as_u64().unwrap();
    let before = wait::until("a pause", PATIENCE, || Some(attacker()).filter(|it| age(it, "lastSeenSecondsAgo") >= 3));
    assert_eq!(bind(&other, MAIL, RIGHT), 49);
    let span = |device: &Value| age(device, "firstSeenSecondsAgo") - age(device, "lastSeenSecondsAgo");
    let after = attacker();
    assert!(span(&after) >= span(&before) + 2, "{before} {after}");
    assert_eq!(after["suppressed"], before["suppressed"], "a stopped bind is in no sum");

    slapd.modify(&Slapd::dn("alice"), &[(Change::Replace, "userPassword", &[b"new"])]);
    assert!(get(&other, "locked")["stopped"].is_null());
}

/// Signs in to the status page, and returns the HTTP status.
fn sign_in(proxy: &Proxy, page: SocketAddr, name: &str) -> String {
    let curl = |arguments: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--cacert"]).arg(&proxy.authority().ca_file);
        process::run(curl.args(arguments).arg(format!("https://{page}/status/login")))
    };
    let form = curl(&[]);
    let token = format!("token={}", form.split_once("name=\"token\" value=\"").unwrap().1.split('"').next().unwrap());
    let fields = format!("name={name}&password={RIGHT}");
    curl(&["--data", &fields, "--data-urlencode", &token, "--output", "/dev/null", "--write-out", "%{http_code}"])
}

#[test]
fn the_access_rule_that_check_prints_is_enough_for_user_searches_and_status_page_logins() {
    let closed = "to * by anonymous auth by * none".to_owned();
    let mut slapd = Slapd::start(&Settings { access: vec![closed.clone()], ..Settings::default() });
    let service_account = slapd.add_user("reader", RIGHT);
    let alice = slapd.add_user_with("alice", RIGHT, &[("displayName", "Alice Moreau")]);
    slapd.add_user_with("dave", RIGHT, &[("title", "help desk")]);
    let page = ports::free_address();
    let fields = format!("address: '{page}', login: {{viewers: '(title=help desk)'}}");
    let mut reading = Reading::with(&slapd, &service_account, RIGHT, &[("statusPage", &fields)]);
    let (_, output) = check(&reading.proxy);
    let rule = output.split_once("(olcAccess): ").unwrap().1.lines().next().unwrap();

    slapd.reconfigure(&Settings { access: vec![rule.to_owned(), closed], ..Settings::default() });
    reading.proxy.restart();
    assert_eq!(reading.access()["reason"], "Readable");
    (0..3).for_each(|_| assert_eq!(login(&slapd.endpoint(), &alice, "wrong"), 49));
    for name in ["alice", "Alice Moreau"] {
        let (_, explained) = ask(&reading.proxy, name);
        assert!(explained["sentence"].to_string().contains("Alice Moreau is locked out"), "{explained}");
    }
    assert_eq!(sign_in(&reading.proxy, page, "dave"), "303");
}

#[test]
fn status_warns_while_accounts_cannot_be_read() {
    let closed = vec!["to * by anonymous auth by * none".to_owned()];
    let slapd = Slapd::start(&Settings { access: closed, ..Settings::default() });
    let service_account = slapd.add_user("reader", RIGHT);
    for (password, remedy) in [("wrong", "the contents of directory.passwordFile"), (RIGHT, "(olcAccess): to attrs=")] {
        let reading = Reading::start(&slapd, &service_account, password);
        assert_ne!(reading.access()["reason"], "Readable");
        let warnings = get(&reading.proxy, "status")["warnings"].to_string();
        assert!(warnings.contains(remedy), "{warnings}");
    }
}

#[test]
fn explain_does_not_claim_a_lockout_that_the_directory_does_not_report() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("silently-locked", RIGHT);
    (0..3).for_each(|_| assert_eq!(login(&slapd.endpoint(), &dn, "wrong"), 49));
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 49);
    assert!(ask(&proxy, &dn).1["sentence"].as_str().unwrap().starts_with("It is not known if"));
}
