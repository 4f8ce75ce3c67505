//! Runs the example of `docs/access-log.md`, and compares the page with the event and with what `jq` prints.

use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use bindproxy_tests::crowd::{self, log_in};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::{packages, process};
use regex::Regex;
use serde_json::Value;

use super::fixture::{ALL, Log, logging_to};

fn page() -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/access-log.md")).unwrap()
}

/// Runs the command below a heading in the folder of the log. Returns the output that the page shows, and the real
/// output.
fn shown_and_printed<'a>(page: &'a str, heading: &str, log: &Log) -> (&'a str, String) {
    let section = page.split_once(heading).expect(heading).1;
    let (command, shown) = block(section, "console").strip_prefix("$ ").unwrap().split_once('\n').unwrap();
    (shown, process::run(Command::new("sh").args(["-c", command]).current_dir(log.file.parent().unwrap())))
}

fn block<'a>(page: &'a str, language: &str) -> &'a str {
    page.split_once(&format!("```{language}\n")).unwrap().1.split_once("```").unwrap().0
}

/// Removes what differs from run to run.
fn masked(mut event: Value) -> Value {
    let own = ["/bindproxy/connection", "/observer/name"];
    for field in ["/@timestamp", "/event/duration", "/source/port"].iter().chain(&own) {
        event.pointer_mut(field).expect(field).take();
    }
    event
}

#[test]
fn the_access_log_documentation_shows_real_output() {
    packages::require(&["/usr/bin/jq"]);
    let slapd = Slapd::start(&Settings::default());
    let page = page();
    let (alice, bob, log) = (slapd.add_user("alice", "right"), slapd.add_user("bob", "right"), Log::new());
    let configuration = Configuration::default().upstream("ldap1", &slapd.endpoint(), "").argument("--workers=1");
    let proxy = logging_to(&configuration, &log.file, "ECS", ALL).start();
    let mail = |dn| request::modify(dn, &[(Change::Replace, "mail", &[b"new@example.org"])]);
    let mut admin = log_in(&proxy.endpoint(), ADMIN, ADMIN_PASSWORD);
    assert_eq!([&alice, &bob].map(|dn| admin.ask(&mail(dn)).code()), [0, 0]);
    let mut user = log_in(&proxy.endpoint(), &alice, "right");
    assert_eq!(crowd::search(&mut user, &alice), 0);
    assert_eq!(user.ask(&request::replace_password(&alice, "better")).code(), 0);
    assert_eq!(log_in(&proxy.endpoint(), &bob, "right").ask(&request::delete(&alice)).code(), 50);
    let event = log.after_end_of(proxy).remove(1).0;

    let (shown, printed) = shown_and_printed(&page, "## Who changed this entry?", &log);
    println!("{}{printed}", log.text());
    assert_eq!(masked(serde_json::from_str(block(&page, "json")).unwrap()), masked(event));
    let time = Regex::new(r"(?m)^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z").unwrap();
    assert_eq!(time.replace_all(shown, ""), time.replace_all(&printed, ""));
}

#[test]
fn the_documented_commands_find_clients_without_tls_and_the_clients_of_an_account() {
    packages::require(&["/usr/bin/jq"]);
    let slapd = Slapd::start(&Settings::default());
    let ([alice, wiki], log) = (["alice", "wiki"].map(|user| slapd.add_user(user, "right")), Log::new());
    let proxy = logging_to(&Configuration::in_front_of(&slapd.endpoint()), &log.file, "OCSF", "Logins").start();
    for (host, dn, password, code) in
        [(2, &wiki, "right", 0), (2, &wiki, "right", 0), (3, &alice, "right", 0), (4, &wiki, "old", 49)]
    {
        assert_eq!(proxy.endpoint().connect_from(Ipv4Addr::new(127, 0, 0, host)).bind(dn, password), code);
    }
    for front in [proxy.ldaps(), proxy.start_tls(), proxy.unix()] {
        assert_eq!(front.connect().bind(&wiki, "right"), 0);
    }
    log.after_end_of(proxy);
    let page = page();
    for heading in ["## Which applications log in without TLS?", "## Who still binds as this account?"] {
        let (shown, printed) = shown_and_printed(&page, heading, &log);
        assert_eq!(shown, printed, "{}", log.text());
    }
}

#[test]
fn the_log_shows_a_connection_as_encrypted_from_the_first_operation_after_start_tls() {
    let slapd = Slapd::shared();
    for format in ["OCSF", "ECS"] {
        let log = Log::new();
        let proxy = logging_to(&Configuration::in_front_of(&slapd.endpoint()), &log.file, format, ALL).start();
        let mut client = proxy.endpoint().connect();
        assert_eq!(client.bind("", ""), 0);
        assert_eq!(client.ask(&request::extended(request::START_TLS, None)).code(), 0);
        assert_eq!(client.upgrade(&proxy.start_tls()).unwrap().bind("", ""), 0);
        let events = log.after_end_of(proxy);
        assert_eq!(
            events.iter().map(|event| event.own("tls").as_bool()).collect::<Vec<_>>(),
            [Some(false), Some(true)]
        );
        assert_eq!(events[0].connection(), events[1].connection());
    }
}
