//! Operations whose answer never arrives or never reaches their client, and operations that the settings exclude.

use bindproxy::proxy_protocol::{self, Ends};
use bindproxy_tests::crowd::{self, log_in};
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request;
use bindproxy_tests::slapd::{PEOPLE, Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, process, proxy};
use rustix::process::Signal;
use serde_json::json;

use super::fixture::{ALL, Log, briefs, logging_to};
use crate::search_cache::EVERYTHING;

/// With these settings, the proxy keeps using a frozen server for the whole test.
const PATIENT: &str = "requestTimeoutSeconds: 60, healthCheck: {intervalSeconds: 300}";

/// Returns when the proxy has processed everything that the client has sent. It detects this by sending StartTLS, which
/// the proxy itself refuses while requests are outstanding.
fn wait_until_forwarded(client: &mut Connection) {
    client.send(&request::message(99, &request::extended(request::START_TLS, None)));
    assert_eq!(client.frame().code(), 1);
}

#[test]
fn an_operation_without_an_answer_is_logged_as_abandoned_or_cut_off() {
    for sharing in ["Off", "SameCredentials"] {
        let slapd = Slapd::start(&Settings::default());
        let (dn, log) = (slapd.add_user("patient", "right"), Log::new());
        let policy = format!("{PATIENT}, sharing: {{mode: {sharing}, connections: 1, afterMilliseconds: 0}}");
        let configuration = Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", &policy);
        let proxy = logging_to(&configuration.argument("--workers=1"), &log.file, "OCSF", "Writes, Searches").start();
        let mut clients = match sharing {
            "Off" => (0..2).map(|_| log_in(&proxy.endpoint(), &dn, "right")).collect(),
            _ => crowd::sharing(&proxy, &dn, "right", 2),
        };
        let (mut leaving, mut staying) = (clients.remove(0), clients.remove(0));
        slapd.process().freeze();
        leaving.send(&request::message(2, &crowd::read(&dn, "cn")));
        leaving.send(&request::message(3, &request::compare(&dn, "cn", "x")));
        leaving.send(&request::message(4, &request::abandon(2)));
        drop(leaving);
        wait::until_true("two events", PATIENCE, || log.text().lines().count() == 2);
        staying.send(&request::message(2, &request::delete(&dn)));
        wait_until_forwarded(&mut staying);
        slapd.process().signal(Signal::KILL);
        assert_eq!(staying.frames_to_end(), []);
        let events = log.after_end_of(proxy);
        assert_eq!(briefs(&events), ["search abandoned", "compare cut-off", "delete cut-off"], "{sharing}");
        assert!(events.iter().all(|event| event.summary().who.as_ref() == Some(&dn) && event.0["status_id"] == 0));
    }
}

#[test]
fn a_bind_without_an_answer_is_logged_as_cut_off() {
    let slapd = Slapd::start(&Settings::default());
    let (dn, log) = (slapd.add_user("unanswered", "right"), Log::new());
    let configuration = Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", PATIENT);
    let proxy = logging_to(&configuration, &log.file, "ECS", ALL).start();
    slapd.process().freeze();
    let mut client = proxy.endpoint().connect();
    client.send(&request::message(1, &request::bind(&dn, "right")));
    proxy.wait_for_metric("bindproxy_cache_lookups_total", &[], 1.0);
    slapd.process().signal(Signal::KILL);
    assert_eq!(client.frames_to_end(), []);
    assert_eq!(briefs(&log.after_end_of(proxy)), ["bind cut-off"]);
}

#[test]
fn operations_cut_off_by_a_proxy_shutdown_are_logged() {
    let slapd = Slapd::start(&Settings::default());
    let (dn, log) = (slapd.add_user("drained", "right"), Log::new());
    let configuration = Configuration::in_front_of(&slapd.endpoint())
        .section("upstreamPolicy", PATIENT)
        .section("drain", "timeoutSeconds: 1")
        .argument("--workers=1");
    let proxy = logging_to(&configuration, &log.file, "ECS", ALL).start();
    let [mut binding, mut writing] = [(); 2].map(|()| log_in(&proxy.endpoint(), &dn, "right"));
    slapd.process().freeze();
    binding.send(&request::message(2, &request::bind(&dn, "right")));
    writing.send(&request::message(2, &request::delete(&dn)));
    wait_until_forwarded(&mut writing);
    let mut briefs = briefs(&log.after_end_of(proxy));
    slapd.process().thaw();
    briefs.sort();
    assert_eq!(briefs, ["bind 0 directory", "bind 0 directory", "bind cut-off", "delete cut-off"]);
}

#[test]
fn a_search_that_has_waited_for_an_identical_one_is_logged_once() {
    let slapd = Slapd::start(&Settings::default());
    let (dn, log) = (slapd.add_user("waiting", "right"), Log::new());
    let configuration = Configuration::in_front_of(&slapd.endpoint())
        .section("upstreamPolicy", PATIENT)
        .section("searchCache", EVERYTHING)
        .argument("--workers=1");
    let proxy = logging_to(&configuration, &log.file, "ECS", "Searches").start();
    let [mut first, mut second] = [(); 2].map(|()| log_in(&proxy.endpoint(), &dn, "right"));
    slapd.process().freeze();
    let search = request::message(2, &crowd::read(&dn, "cn"));
    first.send(&search);
    wait_until_forwarded(&mut first);
    // The proxy counts the abandon request in the same pass in which it processes the search that follows it, so the
    // count shows that the search has arrived.
    let abandons = || proxy.metric("bindproxy_requests_total", &[("op", "abandon")]);
    second.send(&[request::message(3, &request::abandon(77)), search].concat());
    wait::until_true("the second search", PATIENCE, || abandons() == 1.0);
    slapd.process().thaw();
    for client in [&mut first, &mut second] {
        assert_eq!([client.frame(), client.frame()][1].code(), 0);
    }
    let events = log.after_end_of(proxy);
    let at_directory = slapd.logged(&format!(" SRCH base=\"{dn}\""));
    // On a slow machine, the second search may have stopped waiting for the identical first one and gone to the
    // directory.
    let second = if at_directory == 1 { "search 0 search-cache" } else { "search 0 directory" };
    assert_eq!(briefs(&events), ["search 0 directory", second]);
    assert!(events.iter().all(|event| event.summary().entries == Some(1)));
}

#[test]
fn a_rejection_by_the_proxy_is_logged_with_the_address_from_the_proxy_header() {
    let (log, address) = (Log::new(), ports::free_address());
    let more = "whenDown: Answer, proxyProtocol: {mode: V2, trustedCIDRs: [127.0.0.0/8]}";
    let configuration = Configuration::in_front_of(&Endpoint::tcp(ports::free_address()))
        .listener(&format!("name: lb, address: \"{address}\", tls: StartTLS, requireTLS: true, {more}"))
        .section("cache", "rejectUnauthenticated: true")
        .section("upstreamPolicy", "connectTimeoutSeconds: 1")
        .answering_when_down()
        .argument("--workers=1");
    let proxy = logging_to(&configuration, &log.file, "ECS", ALL).start();
    let mut balanced = Endpoint::tcp(address).connect();
    balanced.send(&proxy_protocol::header(Some(Ends::new("[2001:db8::5]:40123".parse().unwrap(), address))));
    assert_eq!((balanced.bind("cn=a", "secret"), crowd::search(&mut balanced, PEOPLE)), (13, 13));
    let mut local = proxy.unix().connect();
    assert_eq!((local.bind("cn=b", ""), local.bind("cn=b", "secret")), (53, 52));
    assert_eq!(local.try_call(&crowd::read(PEOPLE, "cn")), []);
    let events = log.after_end_of(proxy);
    let expected = ["bind 13 proxy", "search 13 proxy", "bind 53 proxy", "bind 52 proxy", "search cut-off"];
    assert_eq!(briefs(&events), expected);
    assert_eq!(events[1].0["source"], json!({ "ip": "2001:db8::5", "port": 40_123 }));
    assert_eq!((events[1].own("listener"), events[4].0.get("source")), (&json!("lb"), None));
    assert_eq!((events[2].summary().who, events[2].own("unproven_name")), (None, &json!("cn=b")));
}

#[test]
fn a_reload_changes_what_is_logged_for_open_connections() {
    let slapd = Slapd::shared();
    let (dn, log) = (slapd.add_user("access-reloaded", "right"), Log::new());
    let without = Configuration::in_front_of(&slapd.endpoint()).argument("--workers=1");
    let proxy = without.start();
    let mut client = log_in(&proxy.endpoint(), &dn, "right");
    for operations in ["Searches", "", "Writes", "Logins"] {
        proxy.reconfigure(&logging_to(&without, &log.file, "OCSF", operations));
        // Once the worker thread has served a new connection, it has the new settings.
        proxy.endpoint().connect().who_am_i();
        crowd::search(&mut client, &dn);
        client.ask(&request::delete(&Slapd::dn("nobody")));
        assert_eq!(client.bind(&dn, "right"), 0);
    }
    let summaries: Vec<_> = log.after_end_of(proxy).iter().map(|event| event.summary()).collect();
    assert_eq!(summaries.iter().map(|it| &it.action).collect::<Vec<_>>(), ["search", "delete", "bind"]);
    assert!(summaries.iter().all(|it| it.who.as_ref() == Some(&dn)));
}

#[test]
fn repeated_failed_binds_are_only_summarized_even_for_a_locked_account() {
    let slapd = Slapd::shared();
    let (dn, log) = (slapd.add_user("access-looping", "right"), Log::new());
    let proxy = logging_to(&Configuration::in_front_of(&slapd.endpoint()), &log.file, "OCSF", ALL).start();
    let mut device = proxy.endpoint().connect();
    (0..100).for_each(|number| assert_eq!(device.bind(&dn, format!("old-{}", number % 10)), 49));
    assert!(slapd.locked(&dn));
    assert_eq!(log.after_end_of(proxy).len(), 0);
    let count = |line| serde_json::from_str::<serde_json::Value>(line).unwrap()["count"].as_u64().unwrap();
    assert_eq!(log.text().lines().map(count).sum::<u64>(), 100);
}

#[test]
fn the_check_command_lists_the_valid_values_for_an_unknown_entry_in_audit_operations() {
    let log = Log::new();
    let text = "listeners: [{name: a, address: '127.0.0.1:3389'}]\nupstreams: [{name: a, host: 127.0.0.1}]\n\
                audit: {output: {stdout: true}, operations: [Logins, Everything]}\n";
    std::fs::write(&log.file, text).unwrap();
    let mut check = std::process::Command::new(proxy::binary());
    let (status, output) = process::outcome(check.args(["check", "--config"]).arg(&log.file));
    assert!(!status.success());
    for part in ["audit.operations[1]", "Everything", "`Logins`", "`Writes`", "`Searches`"] {
        assert!(output.contains(part), "{output}");
    }
}
