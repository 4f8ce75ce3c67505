//! A rebuilt replica rejects correct passwords while it is empty. Those rejections must end once it is filled, and must
//! not give an old password extra attempts.

use std::time::Duration;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::directory_server_389::DirectoryServer389;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::reading::ask;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};
use serde_json::Value;

use crate::server::{RIGHT, Server, slapd};
use crate::site::{BRISK, with_service_account};

const MISSING: [(&str, &str); 1] = [("reason", "entries_missing")];

fn empty() -> Slapd {
    slapd(Settings { is_empty: true, ..Settings::default() })
}

fn wait_for_check(server: &Slapd) {
    let checks = server.logged("SRCH attr=supportedControl");
    wait::until_true("two checks", PATIENCE, || server.logged("SRCH attr=supportedControl") >= checks + 2);
}

fn two(first: &Slapd, second: &Slapd) -> Configuration {
    let both = Configuration::default().upstream("first", &first.endpoint(), "priority: 0");
    both.upstream("second", &second.endpoint(), "priority: 1")
}

#[test]
fn correct_passwords_work_once_the_only_server_has_its_entries_again() {
    for reads in [None, Some(""), Some("softLockout")] {
        let mut server = slapd(Settings::default());
        let scratch = Scratch::new("empty");
        let configuration = Configuration::in_front_of(&server.endpoint()).section("upstreamPolicy", BRISK);
        let proxy = match reads {
            None => configuration.start(),
            Some("") => with_service_account(configuration, &scratch).start(),
            Some(section) => with_service_account(configuration, &scratch).section(section, "").start(),
        };
        let (front, [known, unknown, phone]) = (proxy.endpoint(), ["person-0", "person-1", "phone-0"].map(Slapd::dn));
        assert_eq!((login(&front, &known, RIGHT), login(&front, &phone, "old")), (0, 49));
        server.rebuild();
        wait_for_check(&server);
        assert_eq!([&known, &unknown, &phone].map(|dn| login(&front, dn, RIGHT)), [49; 3]);

        server.fill();
        let all_log_in = || [&known, &unknown, &phone].iter().all(|dn| try_login(&front, dn, RIGHT) == Some(0));
        wait::until_true("the right passwords to work", Duration::from_secs(8), all_log_in);
        if reads.is_none() {
            let asked = server.binds(&phone);
            assert_eq!((login(&front, &phone, "old"), server.binds(&phone)), (49, asked));
        }
    }
}

#[test]
fn an_old_password_reaches_the_directory_once_after_an_empty_server_has_its_entries_again() {
    let server = empty();
    let proxy = Configuration::in_front_of(&server.endpoint()).section("upstreamPolicy", BRISK).start();
    let (front, phone) = (proxy.endpoint(), Slapd::dn("phone-0"));
    wait_for_check(&server);
    assert_eq!([(); 3].map(|()| login(&front, &phone, "old")), [49; 3]);
    server.fill();
    wait::until_true("the second attempt", PATIENCE, || {
        try_login(&front, &phone, "old") == Some(49) && server.binds(&phone) == 2
    });
    for _ in 0..2 {
        wait_for_check(&server);
        assert_eq!(login(&front, &phone, "old"), 49);
    }
    assert_eq!((server.binds(&phone), server.failures(&phone)), (2, 1));
}

#[test]
fn failures_cached_from_an_empty_server_are_cleared_at_all_members_when_the_server_is_skipped() {
    let first = empty();
    let mut second = slapd(Settings::default());
    let scratch = Scratch::new("members");
    let cluster = Cluster::new(scratch.path(), "sick", 2);
    let start = |configuration: Configuration, number| {
        configuration.member(&cluster.member(number).with_seeds(&[cluster.address(1)]), "").start()
    };
    // This member uses only the server that has entries, so any failure in its cache has come by gossip.
    let other = start(Configuration::in_front_of(&second.endpoint()), 1);
    second.process().freeze();
    // The servers have the same priority. Without a service account, an empty primary would keep its clients.
    let equals = Configuration::in_front_of(&first.endpoint()).upstream("second", &second.endpoint(), "");
    let proxy = start(equals.section("upstreamPolicy", BRISK), 0);
    let dn = Slapd::dn("person-0");
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 49);
    other.wait_for_gauge("bindproxy_cache_entries", &[], 1.0);
    second.process().thaw();

    proxy.wait_for_gauge("bindproxy_upstream_sick", &MISSING, 1.0);
    other.wait_for_gauge("bindproxy_cache_entries", &[], 0.0);
    assert_eq!([&proxy, &other].map(|member| login(&member.endpoint(), &dn, RIGHT)), [0, 0]);
    let status: Value = serde_json::from_str(&proxy.get("/statusz").unwrap().1).unwrap();
    assert_eq!(
        (&status["upstreams"][0]["reason"], &status["upstreams"][0]["up"]),
        (&"EntriesMissing".into(), &true.into())
    );

    first.fill();
    proxy.wait_for_gauge("bindproxy_upstream_sick", &MISSING, 0.0);
    second.stop();
    proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "second")], 0.0);
    assert_eq!((login(&proxy.endpoint(), &dn, RIGHT), first.binds(&dn)), (0, 2));
}

#[test]
fn a_replica_halfway_through_its_initial_replication_is_skipped() {
    let whole = slapd(Settings { provides_sync: true, ..Settings::default() });
    let half = Slapd::start(&Settings::default());
    // The first write gives a provider its contextCSN.
    let dn = whole.add_user("late", RIGHT);
    let proxy = two(&half, &whole).section("upstreamPolicy", BRISK).start();
    wait::until_true("the login", PATIENCE, || try_login(&proxy.endpoint(), &dn, RIGHT) == Some(0));
    assert!(proxy.log().contains("lacks the contextCSN"), "{}", proxy.log());
}

#[test]
fn the_service_account_detects_an_empty_server_where_anonymous_clients_see_nothing() {
    let closed = || Settings { access: vec!["to * by users read by * none".to_owned()], ..Settings::default() };
    let first = slapd(Settings { is_empty: true, ..closed() });
    let second = slapd(closed());
    let scratch = Scratch::new("closed");
    let proxy = with_service_account(two(&first, &second).section("upstreamPolicy", BRISK), &scratch).start();
    wait::until_true("the login", PATIENCE, || try_login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT) == Some(0));
    assert_eq!(proxy.metric("bindproxy_upstream_sick", &MISSING), 1.0);
}

#[test]
fn correct_passwords_work_again_once_the_only_server_that_is_not_empty_has_restarted() {
    let first = empty();
    let mut second = slapd(Settings::default());
    let slow_return = "healthCheck: {intervalSeconds: 1, successThreshold: 6}";
    let scratch = Scratch::new("restart");
    let proxy = with_service_account(two(&first, &second), &scratch).section("upstreamPolicy", slow_return).start();
    let log_in = || try_login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT);
    proxy.wait_for_gauge("bindproxy_upstream_sick", &MISSING, 1.0);
    second.stop();
    proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "second")], 0.0);
    assert_eq!(log_in(), Some(49));
    second.start_again();
    wait::until_true("the login", PATIENCE, || log_in() == Some(0));
}

#[test]
fn the_explain_command_reads_the_account_from_a_server_that_is_not_empty() {
    let first = empty();
    let second = slapd(Settings::default());
    let scratch = Scratch::new("explain");
    let proxy = with_service_account(two(&first, &second), &scratch).section("upstreamPolicy", BRISK).start();
    proxy.wait_for_gauge("bindproxy_upstream_sick", &MISSING, 1.0);
    let (_, explained) = ask(&proxy, "person-0");
    assert_eq!(explained["person"]["dn"], Slapd::dn("person-0"), "{explained}");
}

#[test]
fn the_service_account_detects_that_389_ds_has_only_its_base_entry() {
    let new = DirectoryServer389::start_without_tls();
    let filled = Server::server_389();
    let both = Configuration::default().upstream("new", &new.endpoint(), "priority: 0");
    let both = both.upstream("filled", &filled.endpoint(), "priority: 1").section("upstreamPolicy", BRISK);
    let scratch = Scratch::new("new");
    let proxy = with_service_account(both, &scratch).start();
    wait::until_true("the login", PATIENCE, || try_login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT) == Some(0));
}

#[test]
fn a_server_whose_database_is_unavailable_is_detected_even_if_only_binds_reveal_the_failure() {
    let mut first = slapd(Settings::default());
    let second = slapd(Settings::default());
    first.lose_link("require authc");
    let proxy = two(&first, &second).section("upstreamPolicy", BRISK).start();
    let dn = Slapd::dn("person-0");
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 52);
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[("reason", "database_unavailable")], 1.0);
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0);

    first.reconfigure(&Settings::default());
    wait::until_true("the return", PATIENCE, || {
        try_login(&proxy.endpoint(), &dn, RIGHT) == Some(0) && first.binds(&dn) > 1
    });
}

#[test]
fn searches_cached_from_an_empty_server_are_cleared_once_it_has_its_entries_again() {
    let server = empty();
    let dn = Slapd::dn("person-0");
    let rules = format!("rules: [{{name: people, base: '{dn}', ttlSeconds: 600, negativeTTLSeconds: 600}}]");
    let configuration = Configuration::in_front_of(&server.endpoint()).section("searchCache", &rules);
    let proxy = configuration.section("upstreamPolicy", BRISK).start();
    let search = request::search(&dn, Scope::Base, &request::present("sn"), &["sn"], 0);
    let result = || proxy.endpoint().connect().call(&search).last().unwrap().code();
    wait_for_check(&server);
    assert_eq!(([result(), result()], server.logged("(sn=*)")), ([32, 32], 1));
    server.fill();
    wait::until_true("the entry", PATIENCE, || result() == 0);
}
