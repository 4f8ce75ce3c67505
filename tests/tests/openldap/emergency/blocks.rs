//! What `flush` and `check --connect` say about sources that soft lockout has blocked.

use std::process::Command;

use bindproxy::codec::code::SUCCESS;
use bindproxy_tests::guessing::{ATTACKER, RIGHT, Site, WEBMAIL, assert_blocked, guess, login_from, start};
use bindproxy_tests::proxy::{Proxy, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::{process, scrape};
use serde_json::{Value, json};

use super::GUESSES;
use crate::every_directory::pasted_names::run;

fn flush(proxy: &Proxy, request: &Value) -> Value {
    let (status, body) = scrape::ask(proxy.admin_address(), "POST", "/api/v1/flush", request).unwrap();
    assert_eq!(status, 200, "{body}");
    serde_json::from_str(&body).unwrap()
}

#[test]
fn a_flush_reports_as_unblocked_only_the_source_that_it_unblocked() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout("").section("applications", WEBMAIL));
    let front = proxy.endpoint();
    let dave = site.add_known_account("dave", &front);
    guess(&front, &dave, 0..GUESSES);

    let blocks = &flush(&proxy, &json!({ "name": "dav" }))["blocks"];
    assert_eq!((&blocks["ended"], &blocks["moreMayRemain"]), (&json!([]), &json!(false)));
    assert_eq!(blocks["remaining"][0]["person"]["login"], "dave");
    assert_blocked(&site.slapd, ATTACKER, &front, &dave);

    let output = run(&proxy, &["flush", "dave"]);
    assert!(output.contains("Ended the block on logins through Webmail."), "{output}");
    assert!(output.ends_with("No block remains.\n"), "{output}");
    let output = run(&proxy, &["flush", "dave"]);
    assert!(output.ends_with("This flush ended no block.\nNo block remains.\n"), "{output}");
    assert_eq!(login_from(ATTACKER, &front, &dave, RIGHT), SUCCESS);
}

#[test]
fn a_flush_reports_an_unblocked_source_even_if_it_cannot_name_the_user() {
    let mut site = Site::start(&Settings::default());
    let files = Scratch::new("blocks");
    let key = files.write("hash.key", "0123456789abcdef0123456789ABCDEF");
    let cache = format!("keyFile: {}, stateFile: {}", key.display(), files.join("state").display());
    let mut proxy = start(&site.soft_lockout("extraGuesses: 0").section("cache", &cache));
    let dave = site.add_known_account("dave", &proxy.endpoint());
    guess(&proxy.endpoint(), &dave, 0..GUESSES);

    proxy.restart();
    let output = run(&proxy, &["flush", "--all"]);
    assert!(output.contains("Blocks that are not listed here may remain."), "{output}");
    assert_blocked(&site.slapd, ATTACKER, &proxy.endpoint(), &dave);

    site.slapd.stop();
    let blocks = &flush(&proxy, &json!({ "all": true }))["blocks"];
    assert_eq!(blocks, &json!({ "ended": [], "remaining": [], "moreMayRemain": true }));
    let blocks = &flush(&proxy, &json!({ "name": dave }))["blocks"];
    assert_eq!((&blocks["ended"][0]["allSources"], &blocks["moreMayRemain"]), (&json!(true), &json!(false)));
}

#[test]
fn check_mentions_a_long_block_duration_without_a_warning() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    let check = || process::run(Command::new(binary()).args(["check", "--connect", "--config"]).arg(proxy.file()));
    let usual = check();
    assert!(!usual.contains("blocks at"), "{usual}");

    site.set_policy(&[("pwdLockoutDuration", "0")]);
    let permanent = check();
    assert_eq!(permanent.matches("WARN").count(), usual.matches("WARN").count(), "{permanent}");
    let line = permanent.lines().find(|line| line.starts_with("ok    blocks at directory: "));
    assert!(line.is_some_and(|it| it.contains("24 hours") && it.contains("extraGuesses from 40")), "{permanent}");

    proxy.write(&site.soft_lockout("").section("cache", "mode: Shadow"));
    let in_shadow = check();
    assert!(in_shadow.contains("ok    blocks at directory: only without shadow mode: "), "{in_shadow}");
}
