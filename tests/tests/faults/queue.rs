//! All connections to the directory are in use: the next client waits, and is closed only after the deadline.

use std::thread;
use std::time::Duration;

use bindproxy_tests::request;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::fixture::{ALICE, ALICE_PASSWORD, BOB, BOB_PASSWORD, assert_unanswered, fixture_with, in_front_of};

const ONE_CONNECTION: &str = "maxConnections: 1, connectTimeoutSeconds: 60, healthCheck: {enabled: false}";

#[test]
fn a_queued_client_waits_for_a_connection_to_become_free() {
    let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", ONE_CONNECTION));
    let mut first = proxy.endpoint().connect();
    assert_eq!(first.bind(ALICE, ALICE_PASSWORD), 0);
    thread::scope(|scope| {
        let second = scope.spawn(|| login(&proxy.endpoint(), BOB, BOB_PASSWORD));
        wait::until_true("the second client to wait", PATIENCE, || {
            proxy.metric("bindproxy_upstream_queue_waiting", &[]) == 1.0
        });
        assert_eq!(directory.binds(BOB), 0);
        first.send(&request::message(2, &request::unbind()));
        assert_eq!(second.join().expect("the second client"), 0);
    });
    assert_eq!(directory.binds(BOB), 1);
}

#[test]
fn a_queued_client_is_closed_only_after_the_deadline() {
    let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", ONE_CONNECTION));
    let mut first = proxy.endpoint().connect();
    assert_eq!(first.bind(ALICE, ALICE_PASSWORD), 0);
    proxy.reconfigure(&in_front_of(&directory, &ONE_CONNECTION.replace("60", "1")));
    let mut clients = [(); 2].map(|()| proxy.endpoint().connect());
    // Let the directory connection age first. Otherwise, the wait below could be caused by the minimum age of a
    // connection rather than by the queue's deadline.
    thread::sleep(Duration::from_secs(1));
    let operations = [request::bind(BOB, BOB_PASSWORD), request::compare(BOB, "uid", "bob")];
    for (client, operation) in clients.iter_mut().zip(&operations) {
        let watch = Stopwatch::start();
        assert_unanswered(client, operation);
        assert!(watch.has_reached(Duration::from_secs(1)), "{:?}", watch.elapsed());
    }
    assert_eq!(directory.binds(BOB), 0);
    assert!(proxy.metric("bindproxy_upstream_queue_timeouts_total", &[]) >= 2.0);
    proxy.reconfigure(&in_front_of(&directory, ONE_CONNECTION));
    first.send(&request::message(2, &request::unbind()));
    assert_eq!(login(&proxy.endpoint(), BOB, BOB_PASSWORD), 0);
}

#[test]
fn a_listener_set_to_answer_during_outages_returns_busy_to_a_bind_that_is_queued_for_too_long() {
    let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", ONE_CONNECTION).answering_when_down());
    let mut first = proxy.endpoint().connect();
    assert_eq!(first.bind(ALICE, ALICE_PASSWORD), 0);
    proxy.reconfigure(&in_front_of(&directory, &ONE_CONNECTION.replace("60", "1")).answering_when_down());
    let mut second = proxy.endpoint().connect();
    assert_eq!((second.bind(BOB, BOB_PASSWORD), directory.binds(BOB)), (51, 0));
    proxy.reconfigure(&in_front_of(&directory, ONE_CONNECTION).answering_when_down());
    first.send(&request::message(2, &request::unbind()));
    assert_eq!(second.bind(BOB, BOB_PASSWORD), 0);
}

/// A bind that is rejected from the cache needs no directory connection.
#[test]
fn cached_failures_are_answered_without_queuing() {
    let (_directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", ONE_CONNECTION));
    assert_eq!(login(&proxy.endpoint(), BOB, "stale"), 49);
    let mut first = proxy.endpoint().connect();
    assert_eq!(first.bind(ALICE, ALICE_PASSWORD), 0);
    for _ in 0..10 {
        assert_eq!(login(&proxy.endpoint(), BOB, "stale"), 49);
    }
}
