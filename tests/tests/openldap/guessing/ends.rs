//! What unblocks a source that soft lockout has blocked, and what does not. The `every_directory` suite covers the
//! flush, and a password change at the directory.

use std::time::Duration;

use bindproxy_tests::guessing::{
    ATTACKER, GUESSES, RIGHT, Site, USER, assert_blocked, block_ends_with_the_lock_time, guess, login_from, start,
};
use bindproxy_tests::request;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::every_directory::pasted_names::run;

#[test]
fn a_source_is_unblocked_when_the_prevented_lockout_would_have_ended() {
    let site = Site::start(&Settings::default());
    site.set_policy(&[("pwdLockoutDuration", "4")]);
    let proxy = start(&site.soft_lockout(""));
    block_ends_with_the_lock_time(&site.slapd, &proxy.endpoint(), &site.add_account("alice"), Duration::from_secs(4));
}

#[test]
fn a_password_change_through_the_proxy_unblocks_the_source_at_the_next_account_read() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let dn = site.add_known_account("alice", &front);
    guess(&front, &dn, 0..GUESSES);
    assert_blocked(&site.slapd, ATTACKER, &front, &dn);

    let mut user = front.connect_from(USER);
    assert_eq!(user.bind(&dn, RIGHT), 0);
    assert_eq!(user.ask(&request::password_modify(None, Some(RIGHT), "new")).code(), 0);
    wait::until_true("the end of the stop", PATIENCE, || login_from(ATTACKER, &front, &dn, "new") == 0);
}

#[test]
fn a_reload_that_removes_the_guess_limit_unblocks_all_sources() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout("extraGuesses: 0"));
    let front = proxy.endpoint();
    let dn = site.add_known_account("alice", &front);
    guess(&front, &dn, 0..GUESSES);
    assert_blocked(&site.slapd, USER, &front, &dn);

    proxy.reconfigure(&site.soft_lockout("extraGuesses: -1"));
    assert_eq!([USER, ATTACKER].map(|source| login_from(source, &front, &dn, RIGHT)), [0, 0]);
    guess(&front, &dn, GUESSES..2 * GUESSES);
    assert!(!site.slapd.locked(&dn));
    assert_eq!(login_from(ATTACKER, &front, &dn, RIGHT), 0, "after as many guesses again");
}

#[test]
fn flushing_a_name_resets_its_guess_count_but_flushing_all_names_does_not() {
    let site = Site::start(&Settings::default());
    let proxy = start(&site.soft_lockout(""));
    let front = proxy.endpoint();
    let dn = site.add_known_account("alice", &front);
    guess(&front, &dn, 0..GUESSES);
    run(&proxy, &["flush", "--all"]);
    assert_blocked(&site.slapd, ATTACKER, &front, &dn);

    run(&proxy, &["flush", &dn]);
    assert_eq!(login_from(ATTACKER, &front, &dn, RIGHT), 0);
    guess(&front, &dn, GUESSES..2 * GUESSES);
    assert_blocked(&site.slapd, ATTACKER, &front, &dn);
}
