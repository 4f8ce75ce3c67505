//! The directory closes idle connections in the proxy's pool.

use bindproxy_directory::{Announcement, Behaviour, Match, RunningDirectory};
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request;
use bindproxy_tests::stale_device::login;

use crate::fixture::{
    ALICE, ALICE_PASSWORD, PATIENT, announce, assert_closed_silently, fixture, fixture_with, login_at_open_port,
};

const IDLE: [(&str, &str); 2] = [("upstream", "directory"), ("state", "idle")];
const CLOSINGS: [Announcement; 2] = [Announcement::Close, Announcement::Notice(52)];

/// Only clients cause connections to the directory, and a single worker thread holds all idle connections.
fn quiet_fixture() -> (RunningDirectory, Proxy) {
    fixture_with(|c| {
        c.section("upstreamPolicy", PATIENT).section("cache", "requestPasswordPolicy: Always").argument("--workers=1")
    })
}

fn leave_an_idle_connection(proxy: &Proxy) {
    let answer = proxy.endpoint().connect().ask(&request::bind(ALICE, ALICE_PASSWORD));
    assert_eq!(answer.code(), 0, "{answer:?}");
    proxy.wait_for_gauge("bindproxy_upstream_connections", &IDLE, 1.0);
}

#[test]
fn a_connection_that_was_closed_while_idle_does_not_fail_a_login() {
    let (directory, proxy) = quiet_fixture();
    for announcement in CLOSINGS {
        leave_an_idle_connection(&proxy);
        directory.announce(announcement);
        proxy.wait_for_gauge("bindproxy_upstream_connections", &IDLE, 0.0);
    }
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
    assert_eq!(directory.binds(ALICE), 3);
}

/// The proxy checks its idle connections once a second, so most of these logins find the closed connection still in the
/// pool.
#[test]
fn a_directory_connection_closed_just_before_a_bind_is_sent_does_not_fail_the_login() {
    let (directory, proxy) = quiet_fixture();
    leave_an_idle_connection(&proxy);
    for announcement in CLOSINGS.iter().cycle().take(10) {
        println!("{announcement:?}");
        let before = directory.binds(ALICE);
        announce(&directory, announcement.clone());
        leave_an_idle_connection(&proxy);
        assert_eq!(directory.binds(ALICE), before + 1);
    }
}

/// A bind that was written while the directory closed the connection gets no answer and is not repeated.
#[test]
fn a_directory_connection_closed_just_after_a_bind_is_sent_closes_the_client_without_a_retry() {
    let (directory, proxy) = quiet_fixture();
    leave_an_idle_connection(&proxy);
    directory.script(|script| {
        script.times(1, Match::bind(), Behaviour::Close { evaluated: false });
    });
    assert_eq!(login_at_open_port(&proxy, ALICE, ALICE_PASSWORD), None);
    assert_eq!(directory.binds(ALICE), 2);
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
    assert_eq!(directory.binds(ALICE), 3);
}

#[test]
fn an_idle_bound_client_is_closed_without_a_notice_of_disconnection() {
    let (directory, proxy) = fixture();
    for announcement in [Announcement::Notice(52), Announcement::Close, Announcement::Reset] {
        let mut bound = proxy.endpoint().connect();
        assert_eq!(bound.bind(ALICE, ALICE_PASSWORD), 0);
        let mut anonymous = proxy.endpoint().connect();
        assert_eq!(anonymous.who_am_i(), "");
        announce(&directory, announcement);
        assert_closed_silently(&mut bound);
        // An operation that raced with the closing of the upstream connection would close the client.
        proxy.wait_for_gauge("bindproxy_upstream_connections", &[], 0.0);
        assert_eq!(anonymous.who_am_i(), "");
    }
}
