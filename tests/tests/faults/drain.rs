//! On SIGTERM, requests in flight are answered, idle clients are closed, and the process exits with 0.

use bindproxy_directory::{Behaviour, Hold, Match};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::wait::{self, PATIENCE};
use rustix::process::Signal;

use crate::fixture::{
    ALICE, ALICE_PASSWORD, BOB, BOB_PASSWORD, PATIENT, assert_closed_silently, fixture_with, received,
};

fn patient(configuration: Configuration) -> Configuration {
    configuration.section("upstreamPolicy", PATIENT).section("drain", "timeoutSeconds: 60")
}

#[test]
fn a_draining_proxy_finishes_requests_in_flight() {
    for signal in [Signal::TERM, Signal::INT] {
        let (directory, mut proxy) = fixture_with(patient);
        let holds = [Match::bind().named(ALICE), Match::search().named(BOB)].map(|request| directory.hold(request));
        let mut anonymous = proxy.endpoint().connect();
        assert_eq!(anonymous.who_am_i(), "");
        let mut bound = proxy.ldaps().connect();
        assert_eq!(bound.bind(BOB, BOB_PASSWORD), 0);
        let mut searching = proxy.unix().connect();
        assert_eq!(searching.bind(BOB, BOB_PASSWORD), 0);
        searching.send(&request::message(7, &request::search(BOB, Scope::Base, &request::present("uid"), &[], 0)));
        let mut binding = proxy.endpoint().connect();
        binding.send(&request::message(1, &request::bind(ALICE, ALICE_PASSWORD)));
        wait::until_true("both requests", PATIENCE, || holds.iter().all(|hold| hold.requests() == 1));

        proxy.process().signal(signal);
        [&mut anonymous, &mut bound].into_iter().for_each(assert_closed_silently);
        holds.iter().for_each(Hold::release);
        let frames = binding.frames_to_end();
        assert_eq!(frames.len(), 1, "the answer: {frames:?}");
        assert_eq!((frames[0].message_id(), frames[0].code()), (1, 0));
        let frames = searching.frames_to_end();
        assert_eq!(frames.len(), 2, "the entry and the result: {frames:?}");
        assert_eq!(frames[1].code(), 0);
        let status = proxy.wait(PATIENCE);
        assert_eq!(status.code(), Some(0), "{signal:?}");
    }
}

/// Closing a socket with unread bytes resets the connection, which can discard an answer that the client has not read.
#[test]
fn a_request_sent_while_the_proxy_closes_the_connection_causes_no_reset() {
    let (directory, mut proxy) = fixture_with(patient);
    let mut client = proxy.endpoint().connect();
    assert_eq!(client.bind(BOB, BOB_PASSWORD), 0);
    let hold = directory.hold(Match::bind().named(ALICE));
    client.send(&request::message(2, &request::bind(ALICE, ALICE_PASSWORD)));
    received(&directory, ALICE, 1);
    client.send(&request::message(3, &request::bind(BOB, BOB_PASSWORD)));
    proxy.terminate();
    proxy.wait_for_gauge("bindproxy_draining", &[], 1.0);
    hold.release();
    assert_eq!(proxy.wait(PATIENCE).code(), Some(0));
    assert_eq!(client.frame().message_id(), 2);
    while client.try_frame().expect("no reset").is_some() {}
}

#[test]
fn a_draining_proxy_is_not_ready_and_refuses_connections() {
    let (directory, mut proxy) = fixture_with(patient);
    let hold = directory.hold(Match::bind());
    let mut binding = proxy.endpoint().connect();
    binding.send(&request::message(1, &request::bind(ALICE, "stale")));
    received(&directory, ALICE, 1);
    proxy.terminate();
    wait::until_true("readiness to be withdrawn", PATIENCE, || {
        proxy.get("/readyz").is_some_and(|(status, _)| status == 503)
    });
    assert_eq!(proxy.get("/livez").map(|(status, _)| status), Some(200));
    wait::until_true("connections to be refused", PATIENCE, || proxy.endpoint().try_connect().is_err());
    hold.release();
    assert_eq!(binding.frame().code(), 49);
    assert_eq!(proxy.wait(PATIENCE).code(), Some(0));
}

/// A directory that never answers does not keep the process alive.
#[test]
fn a_draining_proxy_exits_at_its_deadline() {
    let (directory, mut proxy) = fixture_with(|c| {
        c.section("upstreamPolicy", "requestTimeoutSeconds: 60").section("drain", "timeoutSeconds: 1")
    });
    directory.script(|script| {
        script.when(Match::bind(), Behaviour::Silence { evaluated: true });
    });
    let mut binding = proxy.endpoint().connect();
    binding.send(&request::message(1, &request::bind(ALICE, ALICE_PASSWORD)));
    received(&directory, ALICE, 1);
    proxy.terminate();
    assert_eq!(proxy.wait(PATIENCE).code(), Some(0));
    assert_closed_silently(&mut binding);
}

/// After the shutdown, a second proxy can listen on the same addresses at once.
#[test]
fn a_stopped_proxy_leaves_no_unix_socket_behind() {
    let (_directory, mut proxy) = fixture_with(|c| c.section("upstreamPolicy", PATIENT));
    let socket = proxy.unix();
    proxy.terminate();
    assert_eq!(proxy.wait(PATIENCE).code(), Some(0));
    assert!(socket.try_connect().is_err());
    let bindproxy_tests::ldap::Address::Unix(path) = socket.address else { panic!("a unix socket") };
    assert!(!path.exists(), "{} is left behind", path.display());
}
