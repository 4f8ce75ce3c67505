//! A health check must never make a working deployment worse.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bindproxy_tests::ber;
use bindproxy_tests::forwarder::{Forwarder, State};
use bindproxy_tests::front::{self, Front, Request, Script};
use bindproxy_tests::hold::Hold;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Change, Scope};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::server::{RIGHT, slapd};
use crate::site::{BRISK, with_service_account};

pub(crate) fn two(first: &Endpoint, second: &Slapd) -> Configuration {
    let both = Configuration::default().upstream("first", first, "priority: 0");
    both.upstream("second", &second.endpoint(), "priority: 1").section("upstreamPolicy", BRISK)
}

/// Calls `meanwhile` repeatedly, until the server has had enough health checks for the proxy to reach any conclusion
/// about its health.
pub(crate) fn during_checks(server: &Slapd, mut meanwhile: impl FnMut()) {
    let checks = || server.logged("SRCH attr=supportedControl");
    let before = checks();
    wait::until_true("six checks", 2 * PATIENCE, || {
        meanwhile();
        checks() >= before + 6
    });
}

pub(crate) fn is_degraded(proxy: &Proxy) -> bool {
    proxy.log().contains("other servers are preferred")
}

fn with_rule(rule: &str) -> Settings {
    Settings { access: vec![rule.to_owned()], ..Settings::default() }
}

#[test]
fn a_server_that_hides_its_base_entry_is_not_marked_as_degraded() {
    let authc = Settings { global: "require authc", ..Settings::default() };
    for settings in
        [with_rule("to * by users read by * none"), with_rule("to * by users read by anonymous auth"), authc]
    {
        let first = slapd(settings.clone());
        let second = slapd(settings);
        let (proxy, dn) = (two(&first.endpoint(), &second).start(), Slapd::dn("person-0"));
        during_checks(&first, || {});
        assert_eq!((login(&proxy.endpoint(), &dn, RIGHT), first.binds(&dn), is_degraded(&proxy)), (0, 1, false));
    }
}

#[test]
fn tightening_access_rules_one_server_at_a_time_does_not_disturb_clients() {
    // The access rule depends on an attribute's value, so that the test can tighten it while the server runs.
    let rule = with_rule("to filter=(description=closed) by users read by * none\naccess to * by * read");
    let first = slapd(rule.clone());
    let second = slapd(rule);
    let (proxy, dn) = (two(&first.endpoint(), &second).start(), Slapd::dn("service"));
    let mut pool = proxy.endpoint().connect();
    assert_eq!(pool.bind(&dn, RIGHT), 0);
    during_checks(&first, || {});
    for server in [&first, &second] {
        server.modify(SUFFIX, &[(Change::Add, "description", &[b"closed"])]);
        during_checks(server, || {
            assert_eq!((pool.values(&dn, "sn").len(), login(&proxy.endpoint(), &dn, RIGHT)), (1, 0));
        });
    }
    assert_eq!(proxy.metric("bindproxy_upstream_sick", &[]), 0.0);
}

#[test]
fn a_complete_replica_stays_in_use_if_it_hides_its_context_csn_or_keeps_it_in_a_subentry() {
    let provider = slapd(Settings { provides_sync: true, ..Settings::default() });
    // The first write gives a provider its contextCSN.
    let dn = provider.add_user("late", RIGHT);
    let replica = Settings { follows: Some(provider.endpoint()), ..Settings::default() };
    let hides = with_rule("to attrs=contextCSN by * none\naccess to * by * read").access;
    for settings in [Settings { has_sync_subentry: true, ..replica.clone() }, Settings { access: hides, ..replica }] {
        let replica = Slapd::start(&settings);
        wait::until_true("the copy", PATIENCE, || login(&replica.endpoint(), &dn, RIGHT) == 0);
        // The replica writes its contextCSN when its first replication pass is complete, and begins the second pass
        // after that.
        let copies = || provider.logged("SRCH attr=* +");
        let before = copies();
        wait::until_true("the next copy", PATIENCE, || copies() > before);
        let proxy = two(&replica.endpoint(), &provider).start();
        during_checks(&replica, || {});
        assert!(!is_degraded(&proxy), "{}", proxy.log());
    }
}

#[test]
fn a_slow_search_is_not_aborted_while_the_server_answers_health_checks() {
    let first = slapd(Settings::default());
    let second = slapd(Settings::default());
    let search = Hold::new(|request| request.asks_for("jpegPhoto"));
    let front = Front::before(first.endpoint(), search.clone());
    let (proxy, dn) = (two(&front.endpoint(), &second).start(), Slapd::dn("service"));
    let mut slow = proxy.endpoint().connect();
    assert_eq!(slow.bind(&dn, RIGHT), 0);
    slow.send(&request::message(2, &request::search(&dn, Scope::Base, &request::present("sn"), &["jpegPhoto"], 0)));
    during_checks(&second, || {});
    search.release();
    assert_eq!((slow.frame().is_final(), slow.frame().code()), (false, 0));
}

#[test]
fn a_logged_in_client_stays_connected_while_the_only_server_refuses_new_connections() {
    let server = slapd(Settings::default());
    let clock = slapd(Settings::default());
    let forwarder = Forwarder::start(server.endpoint().socket_address());
    let [proxy, _ticking] = [forwarder.endpoint(), clock.endpoint()]
        .map(|server| Configuration::in_front_of(&server).section("upstreamPolicy", BRISK).start());
    let (mut pool, dn) = (proxy.endpoint().connect(), Slapd::dn("service"));
    assert_eq!(pool.bind(&dn, RIGHT), 0);
    forwarder.set(State::Full);
    during_checks(&clock, || {});
    assert_eq!((proxy.metric("bindproxy_upstream_up", &[]), pool.who_am_i()), (0.0, format!("dn:{dn}")));
}

#[test]
fn no_client_can_get_a_server_marked_as_degraded_by_its_choice_of_bind_names() {
    let first = slapd(Settings::default());
    let second = slapd(Settings::default());
    let front = Front::before(first.endpoint(), Arc::new(RefersAbroad));
    let (proxy, mut number) = (two(&front.endpoint(), &second).start(), 0);
    during_checks(&first, || {
        number += 1;
        for name in [format!("uid=x{number},ou=abroad,{SUFFIX}"), format!("uid=x{number},ou=abroad,o=other")] {
            assert_eq!(login(&proxy.endpoint(), &name, "any"), 10);
        }
    });
    assert!(!is_degraded(&proxy), "{}", proxy.log());
}

/// A server script that answers binds with a referral, which slapd itself never does.
struct RefersAbroad;

impl Script for RefersAbroad {
    fn answer(&self, request: &Request, server: &mut front::Server) -> io::Result<Vec<u8>> {
        if request.login().is_some_and(|(name, _)| name.contains("ou=abroad")) {
            let result = ber::constructed(0x61, &[&ber::integer(0x0A, 10), &ber::octets(""), &ber::octets("")]);
            return Ok(request::message(request.message_id(), &result));
        }
        Ok(server.pass(request)?.octets())
    }
}

/// A long health check interval, for tests that count logins exactly. A check that is a whole interval late logs the
/// service account in again.
const STEADY: &str = "healthCheck: {intervalSeconds: 3}";

#[test]
fn the_service_account_does_not_log_in_for_each_health_check() {
    let server = slapd(Settings::default());
    let scratch = Scratch::new("reader");
    let _proxy = with_service_account(
        Configuration::in_front_of(&server.endpoint()).section("upstreamPolicy", STEADY),
        &scratch,
    )
    .start();
    during_checks(&server, || {});
    assert_eq!(server.binds(&Slapd::dn("reader")), 2, "for policy discovery, and for all checks");
}

#[test]
fn the_spare_connection_kept_open_to_a_slow_server_is_closed_once_the_server_is_fast_again() {
    let server = slapd(Settings::default());
    let script = Arc::new(Sluggish(AtomicBool::new(true)));
    let front = Front::before(server.endpoint(), script.clone());
    let _proxy = Configuration::in_front_of(&front.endpoint()).section("upstreamPolicy", BRISK).start();
    wait::until_true("a probe of the kept connection", PATIENCE, || server.logged("SRCH attr=1.1") > 0);
    script.0.store(false, Ordering::Relaxed);
    wait::until_true("its end", PATIENCE, || server.connections().open == 0);
}

#[test]
fn the_restart_of_a_high_latency_server_does_not_make_the_service_account_log_in_repeatedly() {
    let server = slapd(Settings::default());
    let scratch = Scratch::new("reader");
    let front = Front::before(server.endpoint(), Arc::new(Sluggish(AtomicBool::new(true))));
    let forwarder = Forwarder::start(front.endpoint().socket_address());
    let policy = format!("{STEADY}, connectTimeoutSeconds: 60");
    let configuration = Configuration::in_front_of(&forwarder.endpoint()).section("upstreamPolicy", &policy);
    let proxy = with_service_account(configuration.argument("--workers=1"), &scratch).start();
    let wait_for_idle_pool = || proxy.wait_for_gauge("bindproxy_upstream_connections", &[("state", "idle")], 4.0);
    wait_for_idle_pool();
    // The proxy learns nothing about a server's idle timeout from a connection that ends within its first 2 s.
    std::thread::sleep(std::time::Duration::from_secs(3));
    forwarder.set(State::Refused);
    forwarder.set(State::Open);
    // Wait for only three health checks, so that the test ends well before the proxy next reads the lockout policies,
    // for which the service account logs in too.
    let checks = || server.logged("SRCH attr=supportedControl");
    let earlier = checks();
    wait::until_true("three checks", PATIENCE, || checks() >= earlier + 3);
    wait_for_idle_pool();
    let before = server.binds(&Slapd::dn("reader"));
    during_checks(&server, || {});
    assert_eq!(server.binds(&Slapd::dn("reader")), before);
}

#[test]
fn without_health_checks_a_primary_that_has_restarted_is_used_again() {
    let first = slapd(Settings::default());
    let second = slapd(Settings::default());
    let forwarder = Forwarder::start(first.endpoint().socket_address());
    let proxy = Configuration::in_front_of(&forwarder.endpoint())
        .upstream("second", &second.endpoint(), "priority: 1")
        .section("upstreamPolicy", "connectTimeoutSeconds: 60, healthCheck: {enabled: false}")
        .start();
    let dn = Slapd::dn("person-0");
    wait::until_true("the end of the first check", PATIENCE, || first.logged(" UNBIND") > 0);
    forwarder.set(State::Refused);
    assert_eq!([(); 3].map(|()| login(&proxy.endpoint(), &dn, RIGHT)), [0; 3]);
    assert_eq!(proxy.metric("bindproxy_upstream_up", &[("upstream", "directory")]), 0.0);
    forwarder.set(State::Open);
    wait::until_true("a login at the primary", 4 * PATIENCE, || {
        assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0);
        first.binds(&dn) > 0
    });
}

struct Sluggish(AtomicBool);

impl Script for Sluggish {
    fn answer(&self, request: &Request, server: &mut front::Server) -> io::Result<Vec<u8>> {
        if self.0.load(Ordering::Relaxed) {
            std::thread::sleep(std::time::Duration::from_millis(30));
        }
        Ok(server.pass(request)?.octets())
    }
}
