//! There are more clients than directory connections, and none of them disconnects. All of them must still be able to
//! log in.

use std::thread;
use std::time::Duration;

use bindproxy_directory::Match;
use bindproxy_tests::active_directory::{Account, ActiveDirectory};
use bindproxy_tests::ber;
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::fixture::{
    ALICE, ALICE_PASSWORD, BOB, BOB_PASSWORD, PATIENT, PEOPLE, assert_closed_silently, assert_unanswered, fixture_with,
    received, two,
};

/// Allows 48 directory connections for clients that stay connected, and 16 for binds. Connection sharing is disabled,
/// so the clients of one account can stand in for those of many. A client that had to wait for a connection would
/// exceed the test's timeout.
const SMALL: &str =
    "maxConnections: 64, connectTimeoutSeconds: 60, sharing: {mode: Off}, healthCheck: {enabled: false}";
const HELD: usize = 48;
const BUSY: [(&str, &str); 1] = [("state", "busy")];
const CAUSE: &str = "a client was disconnected: clients that stay connected hold all connections to the directory";

/// Returns clients that have bound as Alice and stay connected.
fn bound(front: &Endpoint, count: usize) -> Vec<Connection> {
    (0..count)
        .map(|client| {
            let mut connection = front.connect();
            assert_eq!(connection.bind(ALICE, ALICE_PASSWORD), 0, "client {client} of {count}");
            connection
        })
        .collect()
}

fn search() -> Vec<u8> {
    request::search(PEOPLE, Scope::One, &request::equals("uid", "bob"), &["uid"], 0)
}

/// Whether `/statusz` says that the first upstream has all its connections held by clients that stay connected.
fn is_exhausted(proxy: &Proxy) -> bool {
    proxy.get("/statusz").is_some_and(|(_, body)| body.contains("\"reason\":\"HeldByClients\""))
}

#[test]
fn every_login_works_while_200_bound_clients_stay_connected() {
    let (_directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", SMALL));
    assert!(!is_exhausted(&proxy));
    let mut clients = bound(&proxy.endpoint(), 200);
    assert_eq!(login(&proxy.endpoint(), BOB, BOB_PASSWORD), 0);

    let who = request::extended(request::WHO_AM_I, None);
    let mut last = clients.pop().unwrap();
    let answers: Vec<_> = clients.iter_mut().flat_map(|client| client.try_call(&who)).collect();
    assert!(answers.iter().all(|answer| answer.extended_value() == Some(format!("dn:{ALICE}").as_bytes())));
    assert_eq!(answers.len(), HELD, "the others are closed without a message");
    wait::until_true("the cause in the log", PATIENCE, || proxy.log().contains(CAUSE));
    assert!(is_exhausted(&proxy));
    assert_eq!(proxy.metric("bindproxy_upstream_exhausted", &[("upstream", "directory")]), 1.0);
    assert_eq!(proxy.log().matches("every connection to directory is held by clients that stay").count(), 1);

    // Free the directory connections. A client that has lost its directory connection must bind again, and can then
    // keep one.
    clients.drain(..HELD);
    wait::until_true("the connections to come back", PATIENCE, || !is_exhausted(&proxy));
    assert_unanswered(&mut last, &who);
    assert_eq!(bound(&proxy.endpoint(), 1)[0].who_am_i(), format!("dn:{ALICE}"));
}

/// A client that could not keep its directory connection can still log in again, and is anonymous after a failed bind.
#[test]
fn a_client_that_lost_its_upstream_connection_can_bind_again() {
    let (_directory, proxy) = fixture_with(|c| {
        c.section("upstreamPolicy", "maxConnections: 4, sharing: {mode: Off}, healthCheck: {enabled: false}")
    });
    let stays = bound(&proxy.endpoint(), 3);
    let mut client = proxy.endpoint().connect();
    assert_eq!(client.bind(BOB, BOB_PASSWORD), 0);
    proxy.wait_for_gauge("bindproxy_upstream_connections", &BUSY, 3.0);
    drop(stays);
    wait::until_true("the connection to come back", PATIENCE, || !is_exhausted(&proxy));
    assert_eq!(client.bind(BOB, BOB_PASSWORD), 0);
    assert_eq!(client.who_am_i(), format!("dn:{BOB}"));
    assert_eq!(client.bind(BOB, "stale"), 49);
    assert_eq!(client.who_am_i(), "");
}

#[test]
fn every_search_of_300_anonymous_clients_works() {
    let (_directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", SMALL));
    let mut clients: Vec<Connection> = (0..300).map(|_| proxy.endpoint().connect()).collect();
    for round in 0..3 {
        for client in &mut clients {
            // Less than the 30 s after which an idle anonymous client loses its connection anyway.
            client.set_patience(PATIENCE);
            assert_eq!(client.call(&search()).last().unwrap().code(), 0, "round {round}");
        }
    }
    assert_eq!(login(&proxy.endpoint(), BOB, BOB_PASSWORD), 0);
}

/// The anonymous clients search concurrently. Each has to wait for others, but none times out.
#[test]
fn many_anonymous_clients_use_a_small_pool_without_a_queue_timeout() {
    let (_directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", SMALL));
    let mut clients: Vec<Connection> = (0..300).map(|_| proxy.endpoint().connect()).collect();
    thread::scope(|scope| {
        for some in clients.chunks_mut(20) {
            scope.spawn(move || {
                for _ in 0..3 {
                    for client in &mut *some {
                        client.send(&request::message(7, &search()));
                    }
                    for client in &mut *some {
                        while !client.frame().is_final() {}
                    }
                }
            });
        }
    });
    assert_eq!(proxy.metric("bindproxy_upstream_queue_timeouts_total", &[]), 0.0);
}

#[test]
fn a_second_server_with_free_connections_is_used() {
    let (_first, second, proxy) = two(&format!("{PATIENT}, maxConnections: 8, sharing: {{mode: Off}}"));
    let mut clients = bound(&proxy.endpoint(), 12);
    for client in &mut clients {
        assert_eq!(client.who_am_i(), format!("dn:{ALICE}"));
    }
    let mut anonymous_clients: Vec<Connection> = (0..4).map(|_| proxy.endpoint().connect()).collect();
    drop(clients.split_off(8));
    proxy.wait_for_gauge("bindproxy_upstream_connections", &BUSY, 8.0);
    for anonymous_client in &mut anonymous_clients {
        assert_eq!(anonymous_client.who_am_i(), "");
    }
    assert!(second.binds(ALICE) >= 6, "{}", second.binds(ALICE));
}

/// A slow bind occupies a directory connection, so the next login goes to the server that has a free one.
#[test]
fn a_second_server_takes_logins_while_slow_binds_occupy_all_connections_to_the_first() {
    let (first, second, proxy) = two(&format!("{PATIENT}, maxConnections: 1"));
    let hold = first.hold(Match::bind().named(ALICE));
    thread::scope(|scope| {
        let slow = scope.spawn(|| login(&proxy.endpoint(), ALICE, ALICE_PASSWORD));
        received(&first, ALICE, 1);
        assert_eq!(login(&proxy.endpoint(), BOB, BOB_PASSWORD), 0);
        hold.release();
        assert_eq!(slow.join().unwrap(), 0);
    });
    assert_eq!((first.binds(BOB), second.binds(BOB)), (0, 1));
}

/// If the login waited for the unanswered binds, it would occupy one of the connections that are reserved for logins,
/// and under heavy load the logins behind it would fail.
#[test]
fn a_login_keeps_its_connection_while_unanswered_binds_occupy_all_other_connections() {
    let (directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", &format!("{PATIENT}, maxConnections: 4")));
    let hold = directory.hold(Match::bind().named(ALICE));
    let front = &proxy.endpoint();
    thread::scope(|scope| {
        let guesses = ["one", "two", "three"].map(|guess| scope.spawn(move || login(front, ALICE, guess)));
        received(&directory, ALICE, 3);
        let mut client = front.connect();
        let codes = [client.bind(BOB, BOB_PASSWORD), client.ask(&request::extended(request::WHO_AM_I, None)).code()];
        hold.release();
        assert_eq!(codes, [0, 0]);
        assert_eq!(guesses.map(|guess| guess.join().unwrap()), [49; 3]);
    });
}

mod slow {
    use super::*;

    /// Starting a multi-step login needs no account, so unfinished logins must not keep real users out. With one worker
    /// thread, the oldest unfinished login is among those that the proxy ends to make room.
    fn half_done_logins(proxy: &Proxy, first_step: &[u8], answer: u32, user: &str, password: &str) {
        let watch = Stopwatch::start();
        let mut silent: Vec<Connection> = (0..64).map(|_| proxy.endpoint().connect()).collect();
        let begun: Vec<_> = silent.iter_mut().map(|client| client.try_code(first_step)).collect();
        assert_eq!(begun.iter().filter(|&&code| code == Some(answer)).count(), HELD, "{begun:?}");
        assert_eq!(begun.iter().filter(|code| code.is_none()).count(), 64 - HELD, "{begun:?}");
        assert_eq!(login(&proxy.endpoint(), user, password), 0);
        let busy = proxy.metric("bindproxy_upstream_connections", &BUSY);
        assert!(busy >= HELD as f64, "the login waited for the end of an exchange: {busy} are left");

        let first = &mut silent[0];
        first.set_patience(PATIENCE);
        assert_closed_silently(first);
        assert!(watch.has_reached(Duration::from_secs(10)), "{:?}", watch.elapsed());
        wait::until_true("a tenth of the connections to be free", PATIENCE, || {
            proxy.metric("bindproxy_upstream_connections", &BUSY) < (HELD - HELD / 10) as f64
        });
        let mut client = proxy.endpoint().connect();
        assert_eq!(client.bind(user, password), 0);
        assert_ne!(client.who_am_i(), "");
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn logins_work_while_others_leave_their_sasl_exchange_half_done() {
        let (_directory, proxy) = fixture_with(|c| c.section("upstreamPolicy", SMALL).argument("--workers=1"));
        half_done_logins(&proxy, &request::bind_sasl("X-TWO-STEP", None), 14, BOB, BOB_PASSWORD);
    }

    /// Active Directory answers the first steps of NTLM with success.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn logins_work_while_others_leave_their_ntlm_login_half_done() {
        let user = "CORP\\administrator";
        let directory = ActiveDirectory::start(&[Account::new("administrator", "right")]);
        let proxy = Configuration::in_front_of(&directory.endpoint())
            .section("upstreamPolicy", SMALL)
            .argument("--workers=1")
            .start();
        let negotiate =
            ber::constructed(0x60, &[&ber::integer(2, 3), &ber::octets("NTLM"), &ber::element(0x8A, b"NTLMSSP\0")]);
        half_done_logins(&proxy, &negotiate, 0, user, "right");
    }
}
