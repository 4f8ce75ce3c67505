//! A directory that answers binds, but not the searches by which the proxy reads accounts.

use std::time::Duration;

use bindproxy::codec::op;
use bindproxy_directory::{Behaviour, Match, RunningDirectory};
use bindproxy_tests::request;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::fixture::{
    ALICE, ALICE_PASSWORD, BOB, BOB_PASSWORD, HASTY, PATIENT, assert_closed_silently, directory, in_front_of,
};

/// The directory is silent before the proxy starts, because the proxy inspects the directory immediately and caches the
/// result.
fn silent_directory() -> RunningDirectory {
    let directory = directory();
    directory.script(|script| {
        script.when(Match::search(), Behaviour::Silence { evaluated: false });
    });
    directory
}

#[test]
fn only_the_first_login_waits_for_the_state_of_its_account() {
    let directory = silent_directory();
    let configuration = in_front_of(&directory, PATIENT).section("directory", "").keep_read_limit();
    let proxy = configuration.section("cache", "requestPasswordPolicy: Always").start();
    let searches = || directory.log(|log| log.requests(op::SEARCH_REQUEST));
    wait::until_true("the proxy's own survey", PATIENCE, || searches() == 1);
    let watch = Stopwatch::start();
    assert_eq!(login(&proxy.endpoint(), ALICE, ALICE_PASSWORD), 0);
    assert!(watch.elapsed() > Duration::from_millis(300), "otherwise this test shows nothing: {:?}", watch.elapsed());
    wait::until_true("the search for the first login", PATIENCE, || searches() == 2);
    for (name, password, code) in [(BOB, BOB_PASSWORD, 0), (BOB, "wrong", 49), (ALICE, "wrong", 49), (BOB, "wrong", 49)]
    {
        assert_eq!(login(&proxy.endpoint(), name, password), code, "{name}");
    }
    assert!(searches() == 2 || watch.has_reached(Duration::from_secs(10)), "asked again within ten seconds");
    assert!(proxy.metric("bindproxy_account_reads_total", &[("result", "failed")]) >= 1.0);
}

/// If unknown passwords were forwarded without the account's state, an attacker who keeps the directory busy could lock
/// accounts.
#[test]
fn with_soft_lockout_no_unknown_password_is_forwarded_while_the_account_state_cannot_be_read() {
    let policy = "maxFailures: 3, windowSeconds: 0, lockoutSeconds: 0";
    let directory = silent_directory();
    let configuration = in_front_of(&directory, HASTY).section("directory", "");
    let proxy = configuration.section("softLockout", "").section("lockoutPolicy", policy).start();
    for password in ["guess 1", "guess 2"] {
        // The bind stops waiting after the request timeout, because its client has hung up.
        let mut client = proxy.endpoint().connect();
        client.send(&request::message(1, &request::bind(ALICE, password)));
        client.half_close();
        assert_closed_silently(&mut client);
    }
    assert_eq!(directory.binds(ALICE), 0);
}
