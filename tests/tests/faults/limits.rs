//! Limits on the resources that clients may use.

use std::time::Duration;

use bindproxy_directory::RunningDirectory;
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::fixture::{ALICE, ALICE_PASSWORD, PATIENT, directory, fixture, fixture_with, in_front_of};

/// Whether a fresh connection is served, rather than closed.
fn served(front: &Endpoint) -> Option<Connection> {
    let mut connection = front.try_connect().ok()?;
    connection.try_send(&bindproxy_tests::request::message(1, &bindproxy_tests::request::bind("", ""))).ok()?;
    let answer = connection.try_frame().ok()??;
    (answer.message_id() == 1 && answer.code() == 0).then_some(connection)
}

/// Returns a configuration with these `limits`. Tests apply a short time limit only once their clients are ready for
/// it.
fn limited(directory: &RunningDirectory, limits: &str) -> Configuration {
    in_front_of(directory, PATIENT).section("limits", limits)
}

#[test]
fn a_client_beyond_max_connections_is_refused() {
    let (_directory, proxy) = fixture_with(|c| c.section("limits", "maxConnections: 3"));
    let mut held: Vec<Connection> = (0..3).map(|_| served(&proxy.endpoint()).expect("within the limit")).collect();
    for front in [proxy.endpoint(), proxy.ldaps(), proxy.unix()] {
        assert!(served(&front).is_none(), "a fourth connection is served");
    }
    proxy.wait_for_metric("bindproxy_connections_closed_total", &[("reason", "limit")], 3.0);
    assert_eq!(proxy.log().matches("raise limits.maxConnections").count(), 1);
    drop(held.pop());
    wait::until_true("a place to come free", PATIENCE, || served(&proxy.endpoint()).is_some());
}

#[test]
fn the_connections_of_one_address_are_limited() {
    let (_directory, proxy) = fixture_with(|c| c.section("limits", "maxConnectionsPerClient: 2"));
    let held: Vec<Connection> = (0..2).map(|_| served(&proxy.endpoint()).expect("within the limit")).collect();
    assert!(served(&proxy.endpoint()).is_none(), "a third connection of one address is served");
    drop(held);
    wait::until_true("a place to come free", PATIENCE, || served(&proxy.endpoint()).is_some());
}

#[test]
fn a_client_that_begins_no_tls_handshake_is_closed_after_the_timeout() {
    let directory = directory();
    let patient = limited(&directory, "handshakeTimeoutSeconds: 60");
    let proxy = patient.start();
    let silent = Endpoint::tcp(proxy.ldaps().socket_address());
    let earlier = silent.connect();
    assert!(served(&proxy.ldaps()).is_some());
    proxy.wait_for_metric("bindproxy_connections_accepted_total", &[("listener", "secure")], 2.0);

    proxy.reconfigure(&limited(&directory, "handshakeTimeoutSeconds: 1"));
    let watch = Stopwatch::start();
    assert!(silent.connect().frames_to_end().is_empty());
    assert!(watch.has_reached(Duration::from_secs(1)), "{:?}", watch.elapsed());
    let reason = [("listener", "secure"), ("reason", "handshake_timeout")];
    proxy.wait_for_metric("bindproxy_connections_closed_total", &reason, 1.0);
    assert!(earlier.upgrade(&proxy.ldaps()).is_ok(), "the setting decides, and not a fixed time");

    proxy.reconfigure(&patient);
    assert!(served(&proxy.ldaps()).is_some());
}

/// The client sends cleartext where TLS is required.
#[test]
fn clear_text_on_the_ldaps_port_ends_the_connection() {
    let (_directory, proxy) = fixture_with(|c| c);
    let mut connection = Endpoint::tcp(proxy.ldaps().socket_address()).connect();
    connection.send(&bindproxy_tests::request::message(1, &bindproxy_tests::request::bind("", "")));
    // A TLS alert may precede the end; an LDAP message must not.
    let answer = connection.try_frame();
    assert!(!matches!(answer, Ok(Some(_))), "{answer:?}");
    let reason = [("listener", "secure"), ("reason", "tls_error")];
    proxy.wait_for_metric("bindproxy_connections_closed_total", &reason, 1.0);
}

#[test]
fn an_idle_client_is_disconnected() {
    let (directory, proxy) = fixture();
    let watch = Stopwatch::start();
    let clients = [proxy.endpoint(), proxy.ldaps(), proxy.unix()].map(|front| {
        let [silent, mut bound] = [front.connect(), front.connect()];
        assert_eq!(bound.bind(ALICE, ALICE_PASSWORD), 0);
        [silent, bound]
    });
    proxy.reconfigure(&limited(&directory, "idleTimeoutSeconds: 2"));
    for mut client in clients.into_iter().flatten() {
        crate::fixture::assert_closed_silently(&mut client);
        assert!(watch.has_reached(Duration::from_secs(2)), "{:?}", watch.elapsed());
    }
    proxy.wait_for_metric("bindproxy_connections_closed_total", &[("reason", "idle")], 6.0);
    assert_eq!(proxy.log().matches("idle for limits.idleTimeoutSeconds").count(), 1);
}

#[test]
fn a_connection_ends_at_its_maximum_age() {
    let (directory, proxy) = fixture();
    let mut client = proxy.endpoint().connect();
    assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
    proxy.reconfigure(&limited(&directory, "maxConnectionAgeSeconds: 1"));
    crate::fixture::assert_closed_silently(&mut client);
    proxy.wait_for_metric("bindproxy_connections_closed_total", &[("reason", "max_age")], 1.0);
    assert!(proxy.log().contains("limits.maxConnectionAgeSeconds"));
}

/// One write contains more requests than may be outstanding. The excess is left unread for a while, and all are
/// answered.
#[test]
fn requests_beyond_the_pipelining_limit_are_all_answered() {
    let (_directory, proxy) = fixture_with(|c| c.section("limits", "maxPipelinedRequests: 4"));
    let mut client = proxy.endpoint().connect();
    let who = bindproxy_tests::request::extended(bindproxy_tests::request::WHO_AM_I, None);
    let frames = bindproxy_tests::conversation::pipelined(&mut client, &vec![who; 500]);
    assert_eq!(frames.len(), 500);
    assert!(frames.iter().all(|frame| frame.code() == 0));
}

#[test]
fn a_client_needs_a_certificate_from_the_configured_ca() {
    let (_directory, proxy) = fixture_with(|c| c.server_tls("clientCAFile: {ca}, clientCertificate: Required"));
    assert!(served(&proxy.ldaps()).is_none(), "a client without a certificate is served");
    let identity = proxy.authority().client("client", "somebody");
    let mut with = Endpoint { identity: Some(identity), ..proxy.ldaps() };
    assert!(served(&with).is_some());
    let elsewhere = bindproxy_tests::scratch::Scratch::new("foreign");
    let foreign = bindproxy_tests::certificates::Authority::new(elsewhere.path()).client("client", "somebody");
    with.identity = Some(foreign);
    assert!(served(&with).is_none(), "a client with a foreign certificate is served");
}
