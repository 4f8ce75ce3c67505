//! What the help desk and the security team are told about a source that was blocked after too many guesses. The tests
//! verify each statement with a bind with the correct password.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::process::Command;

use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::{ask, check};
use bindproxy_tests::releases::repository;
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{SUFFIX, Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, ports, process};
use serde_json::{Value, json};

use crate::elsewhere::two_members;
use crate::every_directory::pasted_names::run;

pub(crate) const MAIL: Ipv4Addr = Ipv4Addr::new(127, 20, 4, 17);
const WIKI: Ipv4Addr = Ipv4Addr::new(127, 20, 4, 18);
const SOURCES: &str =
    "[{cidr: 127.20.4.17/32, name: Mail server, hint: \"grep '{login}.*rip=' /var/log/dovecot.log\"}]";
pub(crate) const RIGHT: &str = "right";

/// Starts a directory that locks for 30 minutes after 5 failures within `window_seconds`.
pub(crate) fn directory(window_seconds: &str) -> Slapd {
    let slapd = Slapd::start(&Settings::default());
    let policy = [("pwdMaxFailure", "5"), ("pwdFailureCountInterval", window_seconds), ("pwdLockoutDuration", "1800")];
    front::replace(&mut slapd.admin(), &format!("cn=default,ou=policies,{SUFFIX}"), &policy);
    slapd.add_user_with("alice", RIGHT, &[("displayName", "Alice Moreau")]);
    slapd
}

pub(crate) fn protecting(slapd: &Slapd, soft_lockout: &str) -> Configuration {
    let configuration = Configuration::in_front_of(&slapd.endpoint()).section("directory", "");
    configuration.section("softLockout", soft_lockout).section("sources", SOURCES)
}

fn start(configuration: &Configuration) -> Proxy {
    let proxy = configuration.start();
    proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    assert_eq!(bind(&proxy, WIKI, RIGHT), 0);
    proxy
}

pub(crate) fn bind(proxy: &Proxy, source: Ipv4Addr, password: &str) -> u32 {
    proxy.endpoint().connect_from(source).bind(&Slapd::dn("alice"), password)
}

pub(crate) fn guess(proxy: &Proxy, source: Ipv4Addr, numbers: Range<u32>) {
    numbers.for_each(|number| assert_eq!(bind(proxy, source, &format!("guess {number}")), 49));
}

/// Sends two guesses from each of 30 addresses, so that no address is blocked for its own guesses.
fn guess_from_everywhere(proxy: &Proxy) {
    for host in 1..=30 {
        let first = 1_000 + 2 * u32::from(host);
        guess(proxy, Ipv4Addr::new(127, 30, 0, host), first..first + 2);
    }
}

pub(crate) fn explain(proxy: &Proxy) -> Value {
    let (status, explained) = ask(proxy, "alice");
    assert_eq!(status, 200, "{explained}");
    explained
}

#[test]
fn explain_names_the_blocked_application_and_each_of_its_statements_is_true() {
    let slapd = directory("1800");
    let proxy = start(&protecting(&slapd, ""));
    guess(&proxy, MAIL, 0..25);
    assert!(explain(&proxy)["stop"].is_null());
    guess(&proxy, MAIL, 25..26);

    let said = run(&proxy, &["explain", "alice"]);
    println!("{said}");
    let sentence = said.lines().next().unwrap();
    let beginning = "Alice Moreau cannot log in through Mail server (127.20.4.17) for 30 minutes, until ";
    assert!(
        sentence.starts_with(beginning) && sentence.ends_with("Applications at other addresses still work."),
        "{said}"
    );
    for words in [
        "grep 'alice.*rip='",
        "lets the attacker guess again",
        "Unlocking the account in the directory does not end this block",
    ] {
        assert!(said.contains(words), "{words}: {said}");
    }
    let explained = explain(&proxy);
    let stop = &explained["stop"];
    assert_eq!((&explained["finding"], &explained["canLogIn"]), (&json!("stopped"), &Value::Null));
    assert_eq!((&stop["allSources"], &stop["guesses"]), (&json!(false), &json!(20)), "{stop}");
    assert_eq!(stop["sources"][0]["sourceName"], "Mail server");
    let until = process::run(Command::new("date").args(["+%s", "--date", stop["until"].as_str().unwrap()]));
    let now = process::run(Command::new("date").arg("+%s"));
    let ahead = until.trim().parse::<u64>().unwrap() - now.trim().parse::<u64>().unwrap();
    assert!((1_800 - PATIENCE.as_secs()..=1_801).contains(&ahead), "{stop}");

    assert_eq!([MAIL, WIKI].map(|source| bind(&proxy, source, RIGHT)), [49, 0]);
    slapd.modify(&Slapd::dn("alice"), &[(Change::Replace, "pwdAccountLockedTime", &[])]);
    assert_eq!(explain(&proxy)["finding"], "stopped", "after a login elsewhere and an unlock");
    assert_eq!(bind(&proxy, MAIL, RIGHT), 49);
    assert_eq!(proxy.metric("bindproxy_binds_total", &[("decision", "source_stopped")]), 2.0);
    assert!(run(&proxy, &["status"]).contains("2 blocked after too many guesses"));

    run(&proxy, &["flush", "alice"]);
    assert!(explain(&proxy)["stop"].is_null());
    assert_eq!(bind(&proxy, MAIL, RIGHT), 0);
}

#[test]
fn explain_says_when_all_applications_are_blocked_and_when_a_new_password_has_unblocked_them() {
    let slapd = directory("1800");
    let proxy = start(&protecting(&slapd, ""));
    guess_from_everywhere(&proxy);
    println!("{}", run(&proxy, &["explain", "alice"]));
    let explained = explain(&proxy);
    let sentence = explained["sentence"].as_str().unwrap();
    assert!(sentence.starts_with("Alice Moreau cannot log in to any application that uses bindproxy"), "{sentence}");
    assert_eq!((&explained["canLogIn"], &explained["stop"]["allSources"]), (&json!(false), &json!(true)));
    assert_eq!(bind(&proxy, WIKI, RIGHT), 49);
    assert_eq!(slapd.endpoint().connect().bind(&Slapd::dn("alice"), RIGHT), 0);

    // `pwdChangedTime` has whole seconds, so a change in the second in which the account was added would not show.
    let before = slapd.values(&Slapd::dn("alice"), "pwdChangedTime");
    wait::until_true("a change that shows", PATIENCE, || {
        slapd.modify(&Slapd::dn("alice"), &[(Change::Replace, "userPassword", &[b"new"])]);
        slapd.values(&Slapd::dn("alice"), "pwdChangedTime") != before
    });
    assert!(explain(&proxy)["stop"].is_null());
    wait::until_true("the new password to get in", PATIENCE, || bind(&proxy, WIKI, "new") == 0);
}

#[test]
fn a_blocked_source_is_reported_by_every_cluster_member_but_causes_only_one_audit_event() {
    let slapd = directory("1800");
    let files = Scratch::new("stopped");
    let audit = format!("format: ECS, output: {{file: {}}}", files.join("audit").display());
    let mut members = two_members(&protecting(&slapd, "").section("audit", &audit), &files);
    members.iter().for_each(|member| member.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0));
    let [first, second] = &members;
    assert_eq!(bind(first, WIKI, RIGHT), 0);
    guess(first, MAIL, 0..100);
    let stop = wait::until("the gossip", PATIENCE, || Some(explain(second)["stop"].take()).filter(Value::is_object));
    assert_eq!(stop["sources"][0]["source"], json!("127.20.4.17"));
    // A flush waits until the other member has received all earlier gossip, so that member then knows that the block
    // was reported.
    run(first, &["flush", "nobody"]);
    assert_eq!([MAIL, WIKI].map(|source| bind(second, source, RIGHT)), [49, 0]);

    let events = events_of_blocks(&mut members, &files, "/event/action");
    let [event] = &events[..] else { panic!("{events:#?}") };
    assert_eq!((&event["user"]["name"], &event["source"]["ip"]), (&json!("alice"), &json!("127.20.4.17")));
    assert_eq!(
        (&event["bindproxy"]["source"], &event["bindproxy"]["all_sources"]),
        (&json!("Mail server"), &json!(false))
    );
}

/// Stops the proxies, and returns their audit events whose `action` field names a block.
fn events_of_blocks(proxies: &mut [Proxy], files: &Scratch, action: &str) -> Vec<Value> {
    proxies.iter().for_each(Proxy::terminate);
    proxies.iter_mut().for_each(|proxy| assert!(proxy.wait(PATIENCE).success()));
    events(files).into_iter().filter(|event| event.pointer(action) == Some(&json!("source-stopped"))).collect()
}

fn events(files: &Scratch) -> Vec<Value> {
    let text = std::fs::read_to_string(files.join("audit")).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn blocking_one_source_or_all_sources_causes_an_audit_event_and_the_rejected_binds_are_logged() {
    let slapd = directory("1800");
    let files = Scratch::new("stopped");
    let audit = format!("format: OCSF, operations: [Logins], output: {{file: {}}}", files.join("audit").display());
    let proxy = start(&protecting(&slapd, "").section("audit", &audit));
    guess(&proxy, MAIL, 0..100);
    guess_from_everywhere(&proxy);
    let refused = proxy.metric("bindproxy_binds_total", &[("decision", "source_stopped")]);

    let blocks = events_of_blocks(&mut [proxy], &files, "/unmapped/action");
    println!("{blocks:#?}");
    let [one, all] = &blocks[..] else { panic!("{blocks:#?}") };
    let extent = |event: &Value| (event["unmapped"]["all_sources"].clone(), event["unmapped"]["guesses"].clone());
    assert_eq!([extent(one), extent(all)], [(json!(false), json!(20)), (json!(true), json!(40))]);
    assert_eq!(one["src_endpoint"], json!({"ip": "127.20.4.17", "name": "Mail server"}));
    let lasts = one["unmapped"]["until"].as_u64().unwrap() - one["time"].as_u64().unwrap();
    assert!((1_800 - PATIENCE.as_secs()..=1_801).contains(&(lasts / 1000)), "{one}");
    let is_refusal = |event: &&Value| event["unmapped"]["answered_by"] == "proxy" && event["status_code"] == "49";
    assert_eq!(events(&files).iter().filter(is_refusal).count() as f64, refused);
}

#[test]
fn the_status_page_names_the_blocked_application() {
    let slapd = directory("1800");
    let address = ports::free_address();
    let proxy = start(&protecting(&slapd, "").section("statusPage", &format!("address: \"{address}\"")));
    guess(&proxy, MAIL, 0..30);
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--fail", "--cacert"]).arg(&proxy.authority().ca_file);
    let page = process::run(curl.arg(format!("https://{address}/status?name=alice")));
    for words in [
        "verdict bad",
        "Alice Moreau cannot log in through Mail server (127.20.4.17) for 30 minutes",
        "Applications at other addresses still work.",
        "<code>grep 'alice.*rip=' /var/log/dovecot.log</code>",
        "lets the attacker guess again",
        "Unlocking the account in the directory does not end this block",
    ] {
        assert!(page.contains(words), "{words}: {page}");
    }
    assert!(!page.contains("The account is not locked"), "{page}");
}

#[test]
fn check_prints_the_same_guess_limit_as_the_manual_and_warns_only_if_there_is_no_limit() {
    let slapd = directory("1800");
    let about_guesses = |soft_lockout: &str| {
        let (status, output) = check(&protecting(&slapd, soft_lockout).start());
        assert_eq!(status, Some(0), "{output}");
        let line = output.lines().find(|line| line.contains("  guesses at ")).unwrap_or_else(|| panic!("{output}"));
        let (about, message) = line.split_once(": ").unwrap();
        (about.starts_with("WARN"), message.to_owned())
    };
    for (window, page) in
        [("1800", "docs/soft-lockout.md"), ("1800", "docs/prepare-active-directory.md"), ("600", "docs/production.md")]
    {
        let policy = format!("cn=default,ou=policies,{SUFFIX}");
        front::replace(&mut slapd.admin(), &policy, &[("pwdFailureCountInterval", window)]);
        let (is_warning, message) = about_guesses("");
        let text = std::fs::read_to_string(repository().join(page)).unwrap();
        assert!(!is_warning && text.contains(&message), "{page}: {message}");
    }
    let (is_warning, message) = about_guesses("extraGuesses: -1");
    assert!(is_warning && message.starts_with("no limit"), "{message}");
}

#[test]
fn explain_says_that_a_name_without_an_account_is_refused() {
    let slapd = directory("1800");
    let proxy = start(&protecting(&slapd, "unresolvedNames: Refuse"));
    let name = Slapd::dn("nobody");
    (0..2).for_each(|_| assert_eq!(proxy.endpoint().connect().bind(&name, "any"), 49));
    assert_eq!(slapd.binds(&name), 0);
    let (_, explained) = ask(&proxy, &name);
    assert!(explained["next"].as_str().unwrap().starts_with("every password is rejected because"), "{explained}");
}
