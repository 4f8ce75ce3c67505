//! With its default settings the soft lockout stops a guesser, and only at his address. The directory stays unlocked.

use std::thread::sleep;

use bindproxy_tests::guessing::{GUESSER, GUESSES, OWNER, RIGHT, assert_stopped, guess, login_from, try_twice};
use bindproxy_tests::reading::Reading;
use bindproxy_tests::test_directory::TestDirectory;

use super::pasted_names::run;
use super::settled::{self, SETTLED, account, reset};
use crate::QUIRKS;

/// Starts a proxy at which the owner has logged in, and the guesser has then been stopped.
fn after_guesses(user: &str) -> (&'static dyn TestDirectory, Reading, &'static str) {
    let mut sections = vec![("softLockout", "")];
    if !QUIRKS.shows_policy {
        sections.push(("lockoutPolicy", "maxFailures: 3, windowSeconds: 3600, lockoutSeconds: 3600"));
    }
    let (directory, reading) = settled::start(&sections);
    reading.safety();
    let dn = account(user);
    let front = reading.proxy.endpoint();
    assert_eq!(login_from(OWNER, &front, dn, RIGHT), 0);
    guess(&front, dn, 0..GUESSES);
    assert_stopped(directory, GUESSER, &front, dn);
    directory.assert_failures(dn, 1);
    assert_eq!(directory.binds(dn), 2, "the owner's login and one guess");
    (directory, reading, dn)
}

#[test]
fn the_right_password_after_150_wrong_ones_logs_in_only_from_elsewhere_until_a_flush() {
    let (directory, reading, dn) = after_guesses("stopped");
    let front = reading.proxy.endpoint();
    assert_eq!(login_from(OWNER, &front, dn, "typing-error"), 49);
    directory.assert_failures(dn, 2);
    assert_eq!(login_from(OWNER, &front, dn, RIGHT), 0, "the owner, after a typing error");
    assert_eq!(login_from(OWNER, &front, dn, RIGHT), 0, "the owner");
    assert_eq!(login_from(GUESSER, &front, account("stopped-colleague"), RIGHT), 0, "her colleague");
    assert_stopped(directory, GUESSER, &front, dn);

    run(&reading.proxy, &["flush", dn]);
    assert_eq!(login_from(GUESSER, &front, dn, RIGHT), 0, "the owner at the guesser's address, after a flush");
}

#[test]
fn a_change_of_the_password_at_the_directory_ends_the_stop() {
    let (directory, reading, dn) = after_guesses("stopped-changed");
    reset(directory, dn, "new");
    sleep(SETTLED);
    assert_eq!(try_twice(GUESSER, &reading.proxy.endpoint(), dn, "new"), 0);
}
