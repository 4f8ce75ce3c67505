//! Clients that never bound: which resources of the proxy they can hold, and for how long.

use std::time::Duration;

use bindproxy_directory::{Behaviour, Match};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{ALICE, ALICE_PASSWORD, PATIENT, PEOPLE, assert_notice, fixture, fixture_with};

const CROWD: u64 = 200;
/// Allows for 64 KiB of input from the client, some output to it, and the session's own memory.
const MAX_KIB: u64 = 96;

#[test]
fn an_unauthenticated_client_is_told_when_its_request_is_too_long() {
    let (_directory, proxy) = fixture();
    assert_eq!(proxy.endpoint().connect().ask(&request::compare(ALICE, "uid", &"x".repeat(260_000))).op(), 0x6F);
    let compare = request::compare(ALICE, "uid", &"x".repeat(270_000));
    let told = |client: &mut Connection| {
        let _closed_already = client.try_send(&request::message(7, &compare));
        let frame = client.frame();
        assert_notice(&frame, 2);
        String::from_utf8_lossy(&frame.octets).into_owned()
    };
    let mut client = proxy.endpoint().connect();
    let text = told(&mut client);
    assert!(text.contains("has not bound"), "{text}");
    assert!(proxy.log().contains("more than 256 KiB before it had logged in"));
    let mut client = proxy.endpoint().connect();
    assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
    let answer = client.ask(&compare);
    assert_eq!(answer.op(), 0x6F, "whoever has bound may ask it: {answer:?}");
}

/// One octet now and then keeps a connection from being idle, but not for ever.
#[test]
fn a_request_that_trickles_in_too_slowly_ends_the_connection() {
    let (_directory, proxy) = fixture_with(|c| c.section("limits", "messageTimeoutSeconds: 1"));
    for front in [proxy.endpoint(), proxy.ldaps()] {
        let mut client = front.connect();
        let message = request::message(1, &request::bind(ALICE, "x".repeat(200)));
        let mut octets = message.iter();
        client.set_patience(Duration::from_millis(100));
        let frame = wait::until("the proxy to have enough", PATIENCE, || {
            let octet = octets.next().expect("closed before the last octet");
            let _closed_already = client.try_send(&[*octet]);
            client.try_frame().ok().flatten()
        });
        assert_notice(&frame, 2);
        assert!(String::from_utf8_lossy(&frame.octets).contains("did not arrive in time"), "{frame:?}");
    }
    proxy.wait_for_metric("bindproxy_connections_closed_total", &[("reason", "message_timeout")], 2.0);
}

/// Together, the clients announce more bytes than the process allows for unauthenticated clients, and then send
/// nothing.
#[test]
fn unfinished_large_requests_do_not_block_large_requests_of_other_clients() {
    let (_directory, proxy) =
        fixture_with(|c| c.section("limits", "messageTimeoutSeconds: 2").section("upstreamPolicy", PATIENT));
    let compare = request::compare(ALICE, "uid", &"x".repeat(250_000));
    let mut idlers: Vec<Connection> = (0..20).map(|_| proxy.endpoint().connect()).collect();
    idlers.iter_mut().for_each(|idler| idler.send(&request::message(1, &compare)[..100]));
    let mut bound = proxy.endpoint().connect();
    assert_eq!(bound.bind(ALICE, ALICE_PASSWORD), 0);
    assert_eq!(bound.ask(&compare).op(), 0x6F);
    assert_eq!(proxy.endpoint().connect().ask(&compare).op(), 0x6F);
    wait::until_true("the log to name the limit", PATIENCE, || proxy.log().contains("limits.messageTimeoutSeconds"));
}

/// The proxy itself leaves further requests unread while the maximum number is outstanding, so that wait must not count
/// against the client.
#[test]
fn unauthenticated_clients_do_not_time_out_because_of_a_slow_directory() {
    let (directory, proxy) = fixture_with(|c| {
        // Configure the proxy so that only this test's client causes connections to the directory.
        c.section("limits", "messageTimeoutSeconds: 1, maxPipelinedRequests: 1")
            .section("upstreamPolicy", PATIENT)
            .section("cache", "requestPasswordPolicy: Never")
    });
    let hold = directory.hold(Match::search());
    let search = request::search(ALICE, Scope::Base, &request::present("uid"), &["uid"], 0);
    let (first, second) = (request::message(1, &search), request::message(2, &search));
    let (start, rest) = second.split_at(10);
    let mut client = proxy.endpoint().connect();
    client.send(&[&first, start].concat());
    wait::until_true("the first search to be under way", PATIENCE, || hold.requests() == 1);
    client.send(rest);
    // Wait for the message timeout, plus the second within which the proxy would notice it.
    std::thread::sleep(Duration::from_millis(2_500));
    hold.release();
    let frames: Vec<_> = (0..4).map(|_| client.frame()).collect();
    assert!(frames.iter().all(|frame| frame.message_id() > 0), "{frames:?}");
}

mod slow {
    use super::*;

    /// Returns a request of `octets` octets whose last octet is missing.
    fn unfinished(octets: usize) -> Vec<u8> {
        let mut message =
            request::message(1, &request::search("", Scope::Base, &request::present(&"x".repeat(octets - 40)), &[], 0));
        message.pop();
        message
    }

    /// Returns the proxy's memory growth per client, in KiB, after many clients have each done `act`.
    fn growth(proxy: &bindproxy_tests::proxy::Proxy, act: impl Fn(&mut Connection)) -> u64 {
        let before = proxy.process().resident_bytes();
        let mut crowd: Vec<Connection> = (0..CROWD).map(|_| proxy.endpoint().connect()).collect();
        crowd.iter_mut().for_each(act);
        // Data in the socket buffers is read within a moment, so use the highest of several samples.
        let highest = (0..20).map(|_| {
            std::thread::sleep(Duration::from_millis(50));
            proxy.process().resident_bytes()
        });
        highest.max().unwrap_or(before).saturating_sub(before) / CROWD / 1024
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn unauthenticated_clients_hold_little_memory() {
        for octets in [1_000_000, 250_000, 65_000] {
            let (_directory, proxy) = fixture();
            let message = unfinished(octets);
            let each = growth(&proxy, |client| {
                // The proxy may have closed the connection already.
                let _ = client.try_send(&message);
            });
            println!("a request of {octets} octets that does not end: {each} KiB");
            assert!(each < MAX_KIB, "{each} KiB for each client");
        }
        unread_answers("mode: Off", MAX_KIB);
        // A client that is disconnected for not reading holds up to 32 KiB. In addition, each worker thread may buffer
        // twice `maxBacklogBytes` plus 8 MiB for all its clients together.
        unread_answers("mode: Anonymous, maxBacklogBytes: 262144", MAX_KIB + 32 + (512 + 8 * 1024) / CROWD);
    }

    fn unread_answers(sharing: &str, most_kib: u64) {
        let (directory, proxy) = fixture_with(|c| {
            c.section("upstreamPolicy", &format!("{PATIENT}, sharing: {{{sharing}}}")).argument("--workers=1")
        });
        directory.script(|script| {
            script.when(Match::search(), Behaviour::Entries { count: 10_000, octets: 2_000, every: Duration::ZERO });
        });
        let search = request::search(PEOPLE, Scope::Subtree, &request::present("objectClass"), &[], 0);
        let many: Vec<u8> = (1..=1_000).flat_map(|id| request::message(id, &search)).collect();
        let each = growth(&proxy, |client| client.send(&many[..60_000]));
        println!("searches whose answers are not read: {each} KiB");
        assert!(each < most_kib, "{each} KiB for each client");
    }
}
