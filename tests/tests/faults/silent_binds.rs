//! A server answers its health checks, and no binds.

use bindproxy_directory::Match;
use bindproxy_tests::stale_device::login;

use crate::fixture::{ALICE, ALICE_PASSWORD, BOB, BOB_PASSWORD, directory, in_front_of, login_at_open_port, two};

/// With these timeouts, the server answers several health checks while each bind waits.
const POLICY: &str =
    "connectTimeoutSeconds: 60, requestTimeoutSeconds: 2, healthCheck: {intervalSeconds: 1, failureThreshold: 2}";

#[test]
fn a_server_that_answers_no_binds_is_skipped() {
    let (first, second, proxy) = two(POLICY);
    let _hold = first.hold(Match::bind());
    assert_eq!([(); 4].map(|()| login_at_open_port(&proxy, ALICE, ALICE_PASSWORD)), [None, None, Some(0), Some(0)]);
    assert_eq!((first.binds(ALICE), second.binds(ALICE)), (2, 2));
    assert_eq!(proxy.log().matches("binds get no answer").count(), 1);
}

#[test]
fn a_server_that_answers_no_binds_stays_in_use_if_there_is_no_other() {
    let directory = directory();
    let proxy = in_front_of(&directory, POLICY).start();
    let _hold = directory.hold(Match::bind().with_password(ALICE_PASSWORD));
    assert_eq!([(); 2].map(|()| login_at_open_port(&proxy, ALICE, ALICE_PASSWORD)), [None; 2]);
    assert_eq!(login(&proxy.endpoint(), BOB, BOB_PASSWORD), 0);
}

#[test]
fn binds_that_hang_on_one_users_second_factor_cause_no_failover_for_other_users() {
    let (first, second, proxy) = two(POLICY);
    let _holds = [&first, &second].map(|server| server.hold(Match::bind().with_password(ALICE_PASSWORD)));
    assert_eq!([(); 3].map(|()| login_at_open_port(&proxy, ALICE, ALICE_PASSWORD)), [None; 3]);
    assert_eq!(login(&proxy.endpoint(), BOB, BOB_PASSWORD), 0);
    assert_eq!([&first, &second].map(|server| (server.binds(ALICE), server.binds(BOB))), [(2, 1), (1, 0)]);
    assert!(!proxy.log().contains("binds get no answer"), "{}", proxy.log());
}
