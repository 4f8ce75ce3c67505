//! A server answers its health checks, and no binds.

use std::thread;
use std::time::Duration;

use bindproxy_directory::Match;
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request;
use bindproxy_tests::stale_device::login;

use crate::fixture::{
    ALICE, ALICE_PASSWORD, BOB, BOB_PASSWORD, assert_closed_silently, directory, in_front_of, login_at_open_port,
    received, two,
};

/// With these timeouts, the server answers several health checks while each bind waits.
const POLICY: &str =
    "connectTimeoutSeconds: 60, requestTimeoutSeconds: 2, healthCheck: {intervalSeconds: 1, failureThreshold: 2}";
/// Longer than two request timeouts, after which a server is suspect.
const UNTIL_SUSPECT: Duration = Duration::from_secs(5);

fn begin_login(proxy: &Proxy, password: &str) -> Connection {
    let mut client = proxy.endpoint().connect();
    client.send(&request::message(1, &request::bind(ALICE, password)));
    client
}

#[test]
fn a_server_that_answers_no_binds_is_skipped() {
    let (first, second, proxy) = two(POLICY);
    let _hold = first.hold(Match::bind());
    assert_eq!([(); 3].map(|()| login_at_open_port(&proxy, ALICE, ALICE_PASSWORD)), [None, Some(0), Some(0)]);
    assert_eq!((first.binds(ALICE), second.binds(ALICE)), (1, 2));
    assert_eq!(proxy.log().matches("binds get no answer").count(), 1);
}

#[test]
fn a_server_that_answers_no_binds_keeps_its_clients_if_there_is_no_other() {
    let directory = directory();
    let proxy = in_front_of(&directory, POLICY).start();
    let hold = directory.hold(Match::bind().with_password(ALICE_PASSWORD));
    let mut waiting = begin_login(&proxy, ALICE_PASSWORD);
    thread::sleep(UNTIL_SUSPECT);
    assert_eq!(login(&proxy.endpoint(), BOB, BOB_PASSWORD), 0);
    hold.release();
    assert_eq!((waiting.frame().code(), directory.binds(ALICE)), (0, 1));
}

#[test]
fn binds_that_hang_on_one_users_second_factor_cause_no_failover_for_other_users() {
    let (first, second, proxy) = two(POLICY);
    let _holds = [&first, &second].map(|server| server.hold(Match::bind().with_password(ALICE_PASSWORD)));
    assert_eq!(login_at_open_port(&proxy, ALICE, ALICE_PASSWORD), None);
    let _waiting = begin_login(&proxy, ALICE_PASSWORD);
    received(&second, ALICE, 1);
    thread::sleep(UNTIL_SUSPECT);
    assert_eq!(login(&proxy.endpoint(), BOB, BOB_PASSWORD), 0);
    assert_eq!([&first, &second].map(|server| (server.binds(ALICE), server.binds(BOB))), [(1, 1), (1, 0)]);
    assert!(!proxy.log().contains("binds get no answer"), "{}", proxy.log());
}

#[test]
fn the_oldest_hung_bind_is_closed_when_the_pool_is_full_and_is_not_cached() {
    let directory = directory();
    let policy =
        "maxConnections: 2, connectTimeoutSeconds: 60, requestTimeoutSeconds: 1, healthCheck: {enabled: false}";
    let proxy = in_front_of(&directory, policy).start();
    let hold = directory.hold(Match::bind().named(ALICE));
    let [mut oldest, mut newest] = [ALICE_PASSWORD, "typo"].map(|password| {
        let client = begin_login(&proxy, password);
        thread::sleep(Duration::from_secs(2));
        client
    });
    received(&directory, ALICE, 2);
    assert_eq!(login(&proxy.endpoint(), BOB, BOB_PASSWORD), 0);
    assert_closed_silently(&mut oldest);
    hold.release();
    assert_eq!(newest.frame().code(), 49);
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
}
