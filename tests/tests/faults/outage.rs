//! During an outage of the directory, clients see a closed connection and never invalidCredentials (49), except that
//! the negative cache still answers. A bind fails over only if it has not been sent to a server yet.

use bindproxy::codec::op;
use bindproxy_directory::{Behaviour, Match, OnAccept};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::ports;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::{hammer_expecting, login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{
    ALICE, ALICE_PASSWORD, BOB, BOB_PASSWORD, PATIENT, assert_closed_silently, assert_unanswered, block_on, endpoint,
    fail, fixture, fixture_with, login_at_open_port, two,
};

#[test]
fn cached_failures_are_answered_while_every_directory_is_down() {
    let (directory, proxy) = fixture();
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    let mut clients = [(); 3].map(|()| proxy.endpoint().connect());
    clients.iter_mut().for_each(|client| assert_eq!(client.bind(ALICE, "stale"), 49));
    let [mut device, mut attacker, mut searcher] = clients;
    fail(&directory);
    assert_eq!(try_login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), None);
    wait::until_true("the proxy's port to close", PATIENCE, || proxy.endpoint().try_connect().is_err());
    (0..20).for_each(|_| assert_eq!(device.bind(ALICE, "stale"), 49));
    assert_eq!(attacker.try_bind(ALICE, "another"), None);
    assert_unanswered(&mut searcher, &request::search("", Scope::Base, &request::present("objectClass"), &[], 0));
    assert_eq!(proxy.get("/readyz").map(|(status, _)| status), Some(200), "readiness is the proxy's own");

    block_on(directory.accept_connections()).expect("listen again");
    wait::until_true("the directory to be used again", PATIENCE, || {
        try_login(&proxy.endpoint(), ALICE, ALICE_PASSWORD) == Some(0)
    });
    assert_eq!(directory.failures(ALICE), 1);
}

#[test]
fn a_refused_connection_fails_over() {
    let (first, second, proxy) = two(PATIENT);
    fail(&first);
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
    assert_eq!(login(&proxy.endpoint(), ALICE, "stale"), 49);
    hammer_expecting(49, &proxy.endpoint(), ALICE, "stale");
    assert_eq!((first.binds(ALICE), second.binds(ALICE)), (0, 2));
    assert!(proxy.metric("bindproxy_upstream_failovers_total", &[("from", "first"), ("to", "second")]) >= 1.0);
}

/// The server with the lower priority number serves again once it is back.
#[test]
fn the_preferred_directory_is_used_again_after_it_recovers() {
    let (first, second, proxy) =
        two("connectTimeoutSeconds: 60, healthCheck: {intervalSeconds: 1, failureThreshold: 1, successThreshold: 1}");
    fail(&first);
    wait::until_true("the health check to notice", PATIENCE, || {
        proxy.metric("bindproxy_upstream_up", &[("upstream", "first")]) == 0.0
    });
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
    assert_eq!((first.binds(ALICE), second.binds(ALICE)), (0, 1));
    block_on(first.accept_connections()).expect("listen again");
    wait::until_true("the health check to notice", PATIENCE, || {
        proxy.metric("bindproxy_upstream_up", &[("upstream", "first")]) == 1.0
    });
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
    assert_eq!((first.binds(ALICE), second.binds(ALICE)), (1, 1));
}

/// Whatever a directory does with a fresh connection, a bind reaches one directory at most, and the client is never
/// told that its password is wrong.
#[test]
fn a_server_that_breaks_new_connections_causes_no_refusal_and_no_repeated_bind() {
    for on_accept in [OnAccept::Close, OnAccept::Reset, OnAccept::Say(b"junk".to_vec()), OnAccept::Hang] {
        let (first, second, proxy) =
            two("connectTimeoutSeconds: 2, requestTimeoutSeconds: 1, healthCheck: {enabled: false}");
        first.script(|script| script.on_accept = on_accept.clone());
        for attempt in 1..=3 {
            let code = login_at_open_port(&proxy, ALICE, ALICE_PASSWORD);
            assert!([Some(0), None].contains(&code), "{on_accept:?}: {code:?}");
            assert!(first.binds(ALICE) + second.binds(ALICE) <= attempt, "{on_accept:?}");
        }
    }
}

/// TLS errors on the connection to the directory are detected before the bind is sent.
#[test]
fn a_failed_tls_handshake_fails_over() {
    let (plain, good) = (crate::fixture::directory(), crate::fixture::directory());
    let scratch = Scratch::new("ca");
    let ca_file = bindproxy_tests::certificates::Authority::new(scratch.path()).ca_file;
    for security in [bindproxy_tests::ldap::Security::Ldaps, bindproxy_tests::ldap::Security::StartTls] {
        let before = good.binds(ALICE);
        let proxy = Configuration::default()
            .upstream("plain", &endpoint(&plain).secured(security, &ca_file), "priority: 0")
            .upstream("good", &endpoint(&good), "priority: 1")
            .section("upstreamPolicy", PATIENT)
            .start();
        assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0, "{security:?}");
        assert_eq!((plain.binds(ALICE), good.binds(ALICE) - before), (0, 1), "{security:?}");
    }
}

fn without_any_server() -> Configuration {
    Configuration::default()
        .upstream("first", &Endpoint::tcp(ports::free_address()), "")
        .upstream("second", &Endpoint::tcp(ports::free_address()), "")
        .upstream("third", &Endpoint::unix("/nonexistent/ldapi".as_ref()), "")
}

#[test]
fn without_any_server_the_proxy_starts_and_closes_every_port() {
    let proxy = without_any_server().start();
    let fronts = [proxy.endpoint(), proxy.ldaps(), proxy.unix()];
    assert_eq!(fronts.each_ref().map(|front| try_login(front, ALICE, ALICE_PASSWORD)), [None; 3]);
    wait::until_true("the ports to close", PATIENCE, || fronts[..2].iter().all(|front| front.try_connect().is_err()));
    assert_eq!(proxy.get("/readyz").map(|(status, _)| status), Some(200));
}

#[test]
fn a_listener_set_to_answer_during_outages_returns_unavailable_to_binds_and_closes_on_other_requests() {
    let closing = Endpoint::tcp(ports::free_address());
    let listener = format!("name: closing, address: '{}'", closing.socket_address());
    let proxy = without_any_server().answering_when_down().listener(&listener).start();
    wait::until_true("the port with the default to close", PATIENCE, || closing.try_connect().is_err());
    for (front, operation) in [
        (proxy.endpoint(), request::search("", Scope::Base, &request::present("objectClass"), &[], 0)),
        (proxy.ldaps(), request::compare(ALICE, "uid", "alice")),
        (proxy.unix(), request::extended(request::WHO_AM_I, None)),
    ] {
        let mut client = front.connect();
        assert_eq!([client.bind(ALICE, ALICE_PASSWORD), client.bind("", "")], [52, 52]);
        assert_unanswered(&mut client, &operation);
    }
}

#[test]
fn a_bound_client_is_closed_without_an_answer_when_its_connection_is_lost() {
    let (directory, proxy) = fixture();
    let mut bound = proxy.endpoint().connect();
    assert_eq!(bound.bind(ALICE, ALICE_PASSWORD), 0);
    directory.script(|script| {
        script.when(Match::operation(op::COMPARE_REQUEST), Behaviour::Silence { evaluated: false });
    });
    let id = bound.next_id();
    bound.send(&request::message(id, &request::compare(ALICE, "uid", "alice")));
    wait::until_true("the request to arrive", PATIENCE, || directory.log(|log| log.requests(op::COMPARE_REQUEST)) == 1);
    block_on(directory.drop_connections());
    assert_closed_silently(&mut bound);
}

/// An anonymous client does not notice that its upstream connection was lost.
#[test]
fn an_anonymous_client_continues_on_another_upstream_connection() {
    let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", PATIENT));
    let mut client = proxy.endpoint().connect();
    assert_eq!(client.who_am_i(), "");
    block_on(directory.drop_connections());
    proxy.wait_for_gauge("bindproxy_upstream_connections", &[], 0.0);
    assert_eq!(client.who_am_i(), "");
    assert_eq!(client.bind(BOB, BOB_PASSWORD), 0);
}
