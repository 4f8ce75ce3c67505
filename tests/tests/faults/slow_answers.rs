//! A directory that sends an answer byte by byte. Nothing may cut the answer off or come between its bytes.

use std::thread;
use std::time::Duration;

use bindproxy_directory::{Behaviour, Match};
use bindproxy_tests::ldap::{Connection, Frame};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::Stopwatch;

use crate::fixture::{ALICE, ALICE_PASSWORD, BOB, BOB_PASSWORD, fixture_with};

const ONE_CONNECTION: &str = "maxConnections: 1, connectTimeoutSeconds: 60, healthCheck: {enabled: false}";

fn search() -> Vec<u8> {
    request::message(1, &request::search(ALICE, Scope::Base, &request::present("objectClass"), &["cn"], 0))
}

fn to_the_end(client: &mut Connection) -> Frame {
    loop {
        let frame = client.frame();
        if frame.is_final() {
            return frame;
        }
    }
}

#[test]
fn a_client_waiting_for_a_directory_connection_does_not_cut_off_another_clients_slow_answer() {
    let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", ONE_CONNECTION));
    directory.script(|script| {
        script.times(1, Match::search().named(ALICE), Behaviour::Trickle(Duration::from_millis(5)));
    });
    let mut client = proxy.endpoint().connect();
    client.send(&search());
    client.frame();
    thread::scope(|scope| {
        let other = scope.spawn(|| login(&proxy.endpoint(), BOB, BOB_PASSWORD));
        assert_eq!(to_the_end(&mut client).code(), 0);
        assert_eq!(other.join().expect("the other client"), 0);
    });
}

#[test]
fn a_pipelined_bind_waits_for_the_end_of_a_slow_answer() {
    let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", ONE_CONNECTION));
    directory.script(|script| {
        script.times(1, Match::search().named(ALICE), Behaviour::Trickle(Duration::from_millis(1)));
    });
    let mut client = proxy.endpoint().connect();
    let watch = Stopwatch::start();
    client.send(&[search(), request::message(2, &request::bind(ALICE, ALICE_PASSWORD))].concat());
    let first = to_the_end(&mut client);
    assert!(first.message_id() == 1 || watch.has_reached(Duration::from_secs(1)), "abandoned too early: {first:?}");
    let bound = if first.message_id() == 1 { client.frame() } else { first };
    assert_eq!((bound.message_id(), bound.code()), (2, 0), "{bound:?}");
}

#[test]
fn a_client_that_reads_late_gets_whole_messages_and_the_answer_to_its_bind() {
    let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", "healthCheck: {enabled: false}"));
    directory.script(|script| {
        let endless = Behaviour::Entries { count: u64::MAX, octets: 1_000, every: Duration::ZERO };
        script.when(Match::search().named(ALICE), endless);
    });
    let mut client = proxy.endpoint().connect();
    client.send(&[search(), request::message(2, &request::bind(ALICE, ALICE_PASSWORD))].concat());
    thread::sleep(Duration::from_secs(3));
    let bound = to_the_end(&mut client);
    assert_eq!((bound.message_id(), bound.code()), (2, 0), "{bound:?}");
}
