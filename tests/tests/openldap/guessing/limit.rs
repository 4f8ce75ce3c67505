//! How many passwords an attacker can test, which sources are then blocked, and what load a blocked source puts on the
//! directory.

use std::net::Ipv4Addr;
use std::thread;

use bindproxy_tests::guessing::{ATTACKER, GUESSES, RIGHT, Site, USER, assert_blocked, guess, login_from, start};
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::Stopwatch;

/// Of the 26 guesses, two are forwarded, four more would have locked the account, and the other 20 are half of the 40
/// extra guesses.
#[test]
fn one_address_can_test_26_passwords_before_it_is_blocked() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let [in_time, too_late] = ["in-time", "too-late"].map(|user| site.add_known_account(user, &front));
    guess(&front, &in_time, 0..25);
    assert_eq!(login_from(ATTACKER, &front, &in_time, RIGHT), 0);
    guess(&front, &too_late, 0..26);
    assert_blocked(&site.slapd, ATTACKER, &front, &too_late);
}

/// If the user's logins renewed the guess limit, a phone that polls every minute would keep renewing it for the
/// attacker.
#[test]
fn logins_of_the_user_do_not_renew_the_attackers_guess_limit() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let dn = site.add_known_account("alice", &front);
    for first in (0..GUESSES).step_by(10) {
        guess(&front, &dn, first..first + 10);
        assert_eq!(login_from(USER, &front, &dn, RIGHT), 0, "after guess {first}");
    }
    assert_blocked(&site.slapd, ATTACKER, &front, &dn);
}

#[test]
fn guesses_from_many_addresses_block_all_sources_but_do_not_lock_the_account() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let [dn, colleague] = ["alice", "bob"].map(|user| site.add_known_account(user, &front));
    for host in 1..=150 {
        assert_eq!(login_from(Ipv4Addr::new(127, 0, 1, host), &front, &dn, &format!("guess-{host}")), 49);
    }
    for source in [Ipv4Addr::new(127, 0, 1, 1), Ipv4Addr::new(127, 0, 1, 151), USER] {
        assert_blocked(&site.slapd, source, &front, &dn);
    }
    assert_eq!(login(&proxy.unix(), &dn, RIGHT), 49, "at the unix socket");
    assert_eq!(site.slapd.failures(&dn), 3);
    assert_eq!(login_from(USER, &front, &colleague, RIGHT), 0);
    assert_eq!(login(&site.slapd.endpoint(), &dn, RIGHT), 0);
}

#[test]
fn with_extra_guesses_set_to_zero_all_sources_are_blocked_one_guess_past_the_lockout_threshold() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout("extraGuesses: 0"));
    let front = proxy.endpoint();
    let [in_time, too_late] = ["in-time", "too-late"].map(|user| site.add_known_account(user, &front));
    guess(&front, &in_time, 0..5);
    assert_eq!(login_from(ATTACKER, &front, &in_time, RIGHT), 0);
    guess(&front, &too_late, 0..6);
    for source in [ATTACKER, USER] {
        assert_blocked(&site.slapd, source, &front, &too_late);
    }
}

#[test]
fn ten_thousand_binds_of_a_blocked_source_cause_one_account_read_per_check_seconds_interval() {
    const CHECK_SECONDS: u64 = 2;
    const CONNECTIONS: usize = 4;
    const BINDS: usize = 10_000;
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let dn = site.add_known_account("alice", &front);
    guess(&front, &dn, 0..GUESSES);
    assert_blocked(&site.slapd, ATTACKER, &front, &dn);

    let reads = || site.slapd.logged(&format!("SRCH base=\"{dn}\"")) as u64;
    let watch = Stopwatch::start();
    let reads_before = reads();
    assert!(reads_before > 0, "otherwise this test shows nothing");
    let binds_before = site.slapd.binds(&dn);
    thread::scope(|scope| {
        for first in (GUESSES..GUESSES + BINDS).step_by(BINDS / CONNECTIONS) {
            let (front, dn) = (&front, &dn);
            scope.spawn(move || guess(front, dn, first..first + BINDS / CONNECTIONS));
        }
    });
    let caused = reads() - reads_before;
    let elapsed = watch.elapsed();
    println!("{caused} reads in {elapsed:?}");
    assert!(caused <= elapsed.as_secs() / CHECK_SECONDS + 1, "{caused} reads in {elapsed:?}");
    assert_eq!(site.slapd.binds(&dn), binds_before);
}
