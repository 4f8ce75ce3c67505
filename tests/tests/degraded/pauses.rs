//! A server that pauses, is slow, or restarts fails no login that it would serve without the proxy.

use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::forwarder::State;
use bindproxy_tests::lab::names::Names;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::stale_device::try_login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{crowd, ports};

use crate::server::{PERSONS, RIGHT, Server, slapd};
use crate::site::{BRISK, Site};

/// A long request timeout, which a busy machine cannot exceed. `connectTimeoutSeconds` keeps its default.
const LONG_WAIT: &str = "requestTimeoutSeconds: 60";

/// Begins `count` logins, one every `gap`, then calls `meanwhile`, and returns their results, or `None` for
/// those that got no answer.
fn logins(front: &Endpoint, count: usize, gap: Duration, meanwhile: impl FnOnce()) -> Vec<Option<u32>> {
    thread::scope(|scope| {
        let begin = |number| {
            let login =
                scope.spawn(move || try_login(front, &Slapd::dn(&format!("person-{}", number % PERSONS)), RIGHT));
            sleep(gap);
            login
        };
        let begun: Vec<_> = (0..count).map(begin).collect();
        meanwhile();
        begun.into_iter().map(|login| login.join().unwrap()).collect()
    })
}

/// Freezes a server for 8 s, and returns the results of the logins that began meanwhile.
fn logins_during_pause(front: &Endpoint, server: &Server) -> Vec<Option<u32>> {
    server.process().freeze();
    logins(front, 16, Duration::from_millis(500), || server.process().thaw())
}

#[test]
fn logins_wait_for_the_only_server_while_it_pauses() {
    let mut servers = [Server::slapd()];
    let site = Site::new(&mut servers, true);
    let proxy = site.by_upstreams().section("upstreamPolicy", LONG_WAIT).start();
    assert_eq!(logins_during_pause(&proxy.endpoint(), &site.servers[0]), [Some(0); 16]);
    assert_eq!(site.servers[0].binds().iter().sum::<usize>(), 16, "no bind is sent twice");
}

#[test]
fn writing_clients_do_not_move_to_a_read_only_standby_while_the_primary_stalls() {
    stall_beside_standby(|site| (site.by_upstreams(), None));
}

#[test]
fn writing_clients_do_not_move_to_the_standby_while_a_primary_from_an_srv_record_stalls() {
    stall_beside_standby(|site| {
        let (configuration, names) = site.by_srv();
        (configuration, Some(names))
    });
}

fn stall_beside_standby(configure: fn(&Site<'_>) -> (Configuration, Option<Names>)) {
    let read_only = Settings { global: "restrict write", ..Settings::default() };
    let primary = Server::slapd();
    let standby = slapd(read_only);
    let mut servers = [primary, Server::Slapd(standby)];
    let site = Site::new(&mut servers, true);
    // The proxy tries the standby one second after `connectTimeoutSeconds`, so that timeout is set too long for a busy
    // machine to reach.
    let policy = format!("{LONG_WAIT}, connectTimeoutSeconds: 30, healthCheck: {{intervalSeconds: 300}}");
    let (configuration, _names) = configure(&site);
    let proxy = configuration.section("upstreamPolicy", &policy).start();
    wait::until_true("the first checks", PATIENCE, || {
        site.servers.iter().all(|it| it.log().contains("SRCH attr=supportedControl"))
    });
    let write = request::modify(&Slapd::dn("service"), &[(Change::Replace, "sn", &[b"written"])]);
    let write_once = || crowd::log_in(&proxy.endpoint(), ADMIN, ADMIN_PASSWORD).ask(&write).code();
    site.servers[0].process().freeze();
    thread::scope(|scope| {
        let writer = scope.spawn(write_once);
        let results = logins(&proxy.endpoint(), 3, Duration::ZERO, || {
            sleep(Duration::from_secs(4));
            site.servers[0].process().thaw();
        });
        assert_eq!((results, writer.join().unwrap(), write_once()), (vec![Some(0); 3], 0, 0));
    });
    assert_eq!(site.servers[1].binds().iter().sum::<usize>(), 0, "logins at the standby");
}

/// The request timeout is so long that waiting for even a fraction of it would exceed the test's timeout.
#[test]
fn a_login_fails_over_from_a_frozen_primary_without_waiting_for_a_long_request_timeout() {
    let primary = Server::slapd();
    let standby = Server::slapd();
    let mut servers = [primary, standby];
    let site = Site::new(&mut servers, true);
    let policy = "requestTimeoutSeconds: 300, healthCheck: {enabled: false}";
    let proxy = site.by_upstreams().section("upstreamPolicy", policy).start();
    site.servers[0].process().freeze();
    assert_eq!(logins(&proxy.endpoint(), 1, Duration::ZERO, || {}), [Some(0)]);
    assert_eq!(site.servers[1].binds().iter().sum::<usize>(), 1);
}

#[test]
fn a_burst_of_logins_succeeds_at_a_server_that_takes_longer_than_the_connect_timeout() {
    let mut servers = [Server::slapd()];
    let site = Site::new(&mut servers, true);
    let proxy = site.by_upstreams().section("upstreamPolicy", LONG_WAIT).start();
    site.forwarders[0].set(State::Slow);
    let results = logins(&proxy.endpoint(), 100, Duration::ZERO, || {
        sleep(Duration::from_secs(3));
        site.forwarders[0].set(State::Open);
    });
    assert_eq!(results, [Some(0); 100]);
    assert!(!proxy.log().contains("upstream is down"), "{}", proxy.log());
}

#[test]
fn logins_work_during_a_rolling_restart_of_the_servers_that_is_faster_than_the_health_checks() {
    let first = Server::slapd();
    let second = Server::slapd();
    let mut servers = [first, second];
    let site = Site::new(&mut servers, true);
    let proxy = site.by_upstreams().section("upstreamPolicy", "connectTimeoutSeconds: 60").start();
    site.forwarders[0].set(State::Refused);
    wait::until_true("the first server to count as down", PATIENCE, || {
        assert_eq!(logins(&proxy.endpoint(), 1, Duration::ZERO, || {}), [Some(0)]);
        proxy.metric("bindproxy_upstream_up", &[("upstream", "ldap0")]) == 0.0
    });
    site.forwarders[0].set(State::Open);
    site.forwarders[1].set(State::Refused);
    assert_eq!(logins(&proxy.endpoint(), 8, Duration::from_millis(50), || {}), [Some(0); 8]);
}

#[test]
fn logins_wait_for_a_primary_that_pauses_rather_than_fail_at_an_empty_standby() {
    let first = Server::slapd();
    let mut second = Server::slapd();
    second.empty();
    let mut servers = [first, second];
    let site = Site::new(&mut servers, true);
    let proxy = site.by_upstreams().section("upstreamPolicy", &format!("{LONG_WAIT}, {BRISK}")).start();
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[("upstream", "ldap1")], 1.0);
    assert_eq!(logins_during_pause(&proxy.endpoint(), &site.servers[0]), [Some(0); 16]);
}

#[test]
fn after_a_long_server_hang_logins_fail_without_connection_attempts_until_the_server_is_back() {
    let mut servers = [Server::slapd()];
    let site = Site::new(&mut servers, true);
    let address = ports::free_address();
    let listener = format!("name: answering, address: '{address}', whenDown: Answer");
    let proxy = site.by_upstreams().listener(&listener).section("upstreamPolicy", BRISK).start();
    let answering = Endpoint::tcp(address);
    let (front, attempts) = (proxy.endpoint(), || site.forwarders[0].connections());
    assert_eq!(logins(&front, 1, Duration::ZERO, || {}), [Some(0)]);
    site.servers[0].process().freeze();
    let frozen = wait::Stopwatch::start();

    proxy.wait_for_gauge("bindproxy_upstream_up", &[], 0.0);
    let before = attempts();
    assert_eq!(logins(&front, 200, Duration::ZERO, || {}), [None; 200]);
    assert!(attempts() - before < 100, "{} attempts at a server that is down", attempts() - before);

    sleep(Duration::from_secs(27).saturating_sub(frozen.elapsed()));
    wait::until_true("the port to close", PATIENCE, || front.try_connect().is_err());
    let failures = || proxy.metric("bindproxy_upstream_connect_failures_total", &[]);
    let before = failures();
    assert_eq!((logins(&answering, 20, Duration::ZERO, || {}), failures()), (vec![Some(52); 20], before));

    site.servers[0].process().thaw();
    wait::until_true("a login", PATIENCE, || logins(&front, 1, Duration::ZERO, || {}) == [Some(0)]);
}
