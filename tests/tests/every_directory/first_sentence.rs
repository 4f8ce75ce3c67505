//! The first sentence of `explain` is true. The tests verify it by binding with the correct password without the proxy.

use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::ask;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::test_directory::TestDirectory;
use bindproxy_tests::wait::{self, PATIENCE};

use super::settled::start;

const POLICY: (&str, &str) = ("lockoutPolicy", "maxFailures: 3, windowSeconds: 3600, lockoutSeconds: 0");

pub(crate) fn sentence(proxy: &Proxy, who: &str) -> String {
    let (status, explained) = ask(proxy, who);
    assert_eq!(status, 200, "{who:?}: {explained}");
    explained["sentence"].as_str().unwrap().to_owned()
}

/// Returns the first sentence of `explain` for an account whose correct password the directory rejects.
#[track_caller]
pub(crate) fn about_refused(directory: &dyn TestDirectory, proxy: &Proxy, dn: &str) -> String {
    let said = sentence(proxy, dn);
    assert_ne!(
        directory.bind_and_await_counter(&directory.endpoint(), dn, "right").code(),
        0,
        "the premise of {said:?}"
    );
    assert!(!said.contains("can log in") && !said.contains("not locked"), "{said}");
    said
}

/// Checks the first sentence of `explain` for a new account: before and after `obstacle` prevents its login, and after
/// its user has tried repeatedly. `{}` in `expected` stands for the user.
#[track_caller]
pub(crate) fn tells_obstacle(proxy: &Proxy, user: &str, obstacle: impl FnOnce(&str), expected: &str) {
    let directory: &dyn TestDirectory = crate::directory();
    let dn = directory.add_user(user, "right");
    assert_eq!(login(&directory.endpoint(), &dn, "right"), 0);
    assert_eq!(sentence(proxy, user), format!("{user} can log in. Nothing is wrong here."));
    obstacle(&dn);
    let expected = expected.replace("{}", user);
    assert_eq!(about_refused(directory, proxy, &dn), expected);
    (0..3).for_each(|_| assert_ne!(directory.bind_and_await_counter(&proxy.endpoint(), &dn, "right").code(), 0));
    assert_eq!(about_refused(directory, proxy, &dn), expected);
}

/// Locks an account with three guesses through the proxy.
pub(crate) fn lock_by_guesses(directory: &dyn TestDirectory, proxy: &Proxy, name: &str, dn: &str) {
    for guess in 1..=3 {
        assert_ne!(login(&proxy.endpoint(), name, &format!("guess-{guess}")), 0);
        directory.assert_failures(dn, guess);
    }
    wait::until_true("the lock", PATIENCE, || directory.locked(dn));
}

#[test]
fn explain_says_when_the_correct_password_is_throttled() {
    let (directory, reading) = start(&[("softLockout", "reserve: 2"), POLICY]);
    let (proxy, dn) = (&reading.proxy, directory.add_user("told-held-back", "right"));
    let fails_elsewhere = |failures| {
        assert_eq!(login(&directory.endpoint(), &dn, &format!("guess-{failures}")), 49);
        directory.assert_failures(&dn, failures);
    };
    assert_eq!(login(&proxy.endpoint(), &dn, "typing-error"), 49);
    directory.assert_failures(&dn, 1);
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 49);
    let expected = "told-held-back may need two attempts: after 1 failure, bindproxy throttles a new password";
    assert!(sentence(proxy, &dn).starts_with(expected), "{}", sentence(proxy, &dn));

    fails_elsewhere(2);
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 49);
    let expected = "told-held-back cannot log in for now: after 2 failures, bindproxy throttles every password";
    assert!(sentence(proxy, &dn).starts_with(expected), "{}", sentence(proxy, &dn));
    super::pasted_names::run(proxy, &["flush", "told-held-back"]);
    assert!(sentence(proxy, &dn).starts_with(expected), "the next failure would lock: {}", sentence(proxy, &dn));

    assert_eq!(login(&directory.endpoint(), &dn, "right"), 0);
    assert!(sentence(proxy, &dn).starts_with("told-held-back can log in."), "{}", sentence(proxy, &dn));
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}

#[test]
fn a_proxy_that_started_after_an_account_was_locked_reports_the_cause_as_unknown() {
    let (directory, before) = start(&[POLICY]);
    let dn = directory.add_user("told-restart", "right");
    lock_by_guesses(directory, &before.proxy, &dn, &dn);
    assert!(about_refused(directory, &before.proxy, &dn).ends_with(", by different passwords."));
    let (_, after) = start(&[POLICY]);
    let said = about_refused(directory, &after.proxy, &dn);
    assert!(said.contains("The cause is not known: bindproxy has a full record of only the last"), "{said}");
}

#[test]
fn a_user_who_tries_a_locked_account_is_not_blamed_for_the_lockout() {
    let (directory, reading) = start(&[POLICY]);
    let dn = directory.add_user("told-owner", "right");
    directory.lock(&dn);
    (0..4).for_each(|_| assert_ne!(login(&reading.proxy.endpoint(), &dn, "right"), 0));
    let said = about_refused(directory, &reading.proxy, &dn);
    assert!(said.starts_with("told-owner is locked out") && !said.contains(", by "), "{said}");
}

#[test]
fn without_account_state_explain_reports_the_directorys_last_answer_until_the_next_login() {
    let directory: &dyn TestDirectory = crate::directory();
    let proxy = Configuration::in_front_of(&directory.endpoint()).start();
    let dn = directory.add_user("last-answer", "right");
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
    directory.lock(&dn);
    assert_ne!(login(&proxy.endpoint(), &dn, "right"), 0);
    let (_, explained) = ask(&proxy, "last-answer");
    assert!(explained["sentence"].to_string().contains(" ago, because the account was locked."), "{explained}");
    assert!(!explained["nextSteps"].to_string().contains("try again"), "{explained}");

    directory.unlock(&dn);
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
    assert!(sentence(&proxy, &dn).starts_with("It is not known if"));
}
