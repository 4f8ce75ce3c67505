//! With its default settings, soft lockout blocks an attacker, and only the attacker's address. The account is not
//! locked.

use std::thread::sleep;

use bindproxy_tests::guessing::{ATTACKER, GUESSES, RIGHT, USER, assert_blocked, guess, login_from, try_twice};
use bindproxy_tests::reading::Reading;
use bindproxy_tests::test_directory::TestDirectory;

use super::pasted_names::run;
use super::settled::{self, SETTLED, account, reset};
use crate::QUIRKS;

/// Starts a proxy at which the user has logged in, and the attacker has then been blocked.
fn after_guesses(user: &str) -> (&'static dyn TestDirectory, Reading, &'static str) {
    let mut sections = vec![("softLockout", "")];
    if !QUIRKS.shows_policy {
        sections.push(("lockoutPolicy", "maxFailures: 3, windowSeconds: 3600, lockoutSeconds: 3600"));
    }
    let (directory, reading) = settled::start(&sections);
    reading.safety();
    let dn = account(user);
    let front = reading.proxy.endpoint();
    assert_eq!(login_from(USER, &front, dn, RIGHT), 0);
    guess(&front, dn, 0..GUESSES);
    assert_blocked(directory, ATTACKER, &front, dn);
    directory.assert_failures(dn, 1);
    assert_eq!(directory.binds(dn), 2, "the owner's login and one guess");
    (directory, reading, dn)
}

#[test]
fn after_150_guesses_the_correct_password_works_only_from_other_sources_until_a_flush() {
    let (directory, reading, dn) = after_guesses("stopped");
    let front = reading.proxy.endpoint();
    assert_eq!(login_from(USER, &front, dn, "typing-error"), 49);
    directory.assert_failures(dn, 2);
    assert_eq!(login_from(USER, &front, dn, RIGHT), 0, "the owner, after a typing error");
    assert_eq!(login_from(USER, &front, dn, RIGHT), 0, "the owner");
    assert_eq!(login_from(ATTACKER, &front, account("stopped-colleague"), RIGHT), 0, "her colleague");
    assert_blocked(directory, ATTACKER, &front, dn);

    run(&reading.proxy, &["flush", dn]);
    assert_eq!(login_from(ATTACKER, &front, dn, RIGHT), 0, "the owner at the guesser's address, after a flush");
}

#[test]
fn a_password_change_at_the_directory_unblocks_the_attackers_address() {
    let (directory, reading, dn) = after_guesses("stopped-changed");
    reset(directory, dn, "new");
    sleep(SETTLED);
    assert_eq!(try_twice(ATTACKER, &reading.proxy.endpoint(), dn, "new"), 0);
}
