//! A failure stays cached until the account changes, even if the change bypasses the proxy. The tests check the
//! directory's own failure count.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::ldap::Connection;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::Stopwatch;

use super::settled::{SETTLED, account, reset, start};
use crate::QUIRKS;

/// With the default TTLs, the proxy would refuse the new password for 15 minutes.
#[test]
fn a_cached_wrong_password_is_accepted_after_it_is_set_directly_at_the_directory() {
    let (directory, reading) = start(&[]);
    let dn = account("changed-elsewhere");
    let front = reading.proxy.endpoint();
    assert_eq!(login(&front, dn, "new"), 49);
    assert_eq!(login(&front, dn, "new"), 49);
    assert_eq!(directory.binds(dn), 1);
    reset(directory, dn, "new");
    sleep(SETTLED);
    assert_eq!(login(&front, dn, "new"), 0, "at the first try");
    for _ in 0..5 {
        assert_eq!(login(&front, dn, "right"), 49);
    }
    assert_eq!(directory.binds(dn), 3, "the old password is asked about once");
    directory.assert_failures(dn, usize::from(QUIRKS.counts_former_password));
}

/// The proxy reads account state as the service account, on the same connection that carries the client's bind. The
/// client must never act as the service account.
#[test]
fn no_client_inherits_the_login_of_the_service_account() {
    let (_, reading) = start(&[]);
    let dn = account("not-the-reader");
    let mut client = reading.proxy.endpoint().connect();
    for pause in [Duration::ZERO, Duration::ZERO, SETTLED] {
        sleep(pause);
        assert_eq!(client.bind(dn, "stale"), 49);
        assert!(!is_somebody(&mut client, dn), "after a failed bind");
    }
    assert!(!is_somebody(&mut reading.proxy.endpoint().connect(), dn), "a client that never bound");
    assert_eq!(client.bind(dn, "right"), 0);
    assert!(is_somebody(&mut client, dn), "otherwise this test shows nothing");
}

/// Returns whether the directory treats the client as an authenticated user.
fn is_somebody(client: &mut Connection, dn: &str) -> bool {
    let answer = client.ask(&request::extended(request::WHO_AM_I, None));
    if answer.code() == 0 {
        return answer.extended_value().is_some_and(|name| !name.is_empty());
    }
    // Samba does not answer "Who am I?", but shows entries only to authenticated users.
    client.call(&request::search(dn, Scope::Base, &request::present("objectClass"), &["objectClass"], 0)).len() > 1
}

/// For a locked account, OpenLDAP gives the same answer to the correct password as to an incorrect one.
#[test]
fn a_right_password_is_accepted_after_an_administrator_unlocks_the_account() {
    let (directory, reading) = start(&[]);
    let front = reading.proxy.endpoint();
    let accounts = ["unlocked", "unlocked-again"].map(account);
    assert_eq!(login(&front, accounts[1], "right"), 0);
    accounts.iter().for_each(|dn| directory.lock(dn));
    for _ in 0..4 {
        accounts.iter().for_each(|dn| assert_ne!(login(&front, dn, "right"), 0));
        sleep(Duration::from_millis(700));
    }
    accounts.iter().for_each(|dn| directory.unlock(dn));
    sleep(SETTLED);
    accounts.iter().for_each(|dn| assert_eq!(login(&front, dn, "right"), 0, "{dn}: at the first try"));
}

#[test]
fn a_login_with_the_password_that_last_worked_does_not_read_the_account_state() {
    let (directory, reading) = start(&[]);
    let dn = directory.add_user("logs-in-often", "right");
    let front = reading.proxy.endpoint();
    assert_eq!(login(&front, &dn, "right"), 0);
    let reads = || reading.proxy.metric("bindproxy_account_reads_total", &[("result", "ok")]);
    let before = reads();
    (0..10).for_each(|_| assert_eq!(login(&front, &dn, "right"), 0));
    assert!(before >= 1.0 && reads() == before, "{before}, then {}", reads());
}

mod slow {
    use super::*;

    /// All TTLs are a second, so only the state of the account can keep the password refused.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_stale_password_costs_one_failure_and_is_never_retried() {
        let cache = ("cache", "ttlSeconds: 1, maxTTLSeconds: 1, firstTTLSeconds: 1");
        let (directory, reading) = start(&[cache]);
        let dn = account("stale-for-good");
        let front = reading.proxy.endpoint();
        assert_eq!(login(&front, dn, "stale"), 49);
        println!("{}", reading.explain(dn));
        let watch = Stopwatch::start();
        let mut attempts = 1;
        while watch.elapsed() < Duration::from_secs(12) {
            assert_eq!(login(&front, dn, "stale"), 49);
            attempts += 1;
            sleep(Duration::from_millis(300));
        }
        println!("{attempts} attempts");
        assert_eq!(directory.binds(dn), 1, "one bind for {attempts} attempts");
        assert_eq!(directory.failures(dn), 1);
        assert_eq!(login(&front, dn, "right-anew"), 0);
    }
}
