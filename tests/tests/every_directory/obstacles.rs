//! For each account state in which a directory rejects the correct password, `explain` gives advice that lets the user
//! log in.

use std::thread::sleep;

use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::reading::ask;
use bindproxy_tests::request::Change;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::test_directory::TestDirectory;

use super::first_sentence::lock_by_guesses;
use super::settled::{SETTLED, start};

pub(crate) struct Obstacle<'a> {
    pub(crate) user: &'a str,
    pub(crate) put_up: &'a dyn Fn(&str),
    /// Words expected in the first sentence of `explain` and in its next steps, with account state tracking.
    pub(crate) read: [&'a str; 2],
    /// The words expected from `explain` without account state tracking, when the proxy knows only the directory's
    /// answer to the bind.
    pub(crate) answered: [&'a str; 2],
    /// Follows the steps that `explain` advises, and returns the password that is correct afterwards.
    pub(crate) remove: &'a dyn Fn(&str) -> &'static str,
}

pub(crate) fn set(dn: &str, attribute: &str, value: &str) {
    crate::directory().modify(dn, &[(Change::Replace, attribute, &[value.as_bytes()])]);
}

/// Deletes an attribute that keeps the user from logging in.
pub(crate) fn clear(dn: &str, attribute: &str) -> &'static str {
    crate::directory().modify(dn, &[(Change::Replace, attribute, &[])]);
    "right"
}

pub(crate) fn reset(dn: &str) -> &'static str {
    let directory: &dyn TestDirectory = crate::directory();
    let request = (crate::QUIRKS.password_resets)(dn, "Renewed-1").remove(0);
    assert_eq!(directory.admin().ask(&request).code(), 0);
    "Renewed-1"
}

pub(crate) fn assert_advice_works(obstacles: &[Obstacle<'_>]) {
    let (directory, reading) = start(&[]);
    let unreading = Configuration::in_front_of(&directory.endpoint()).start();
    let mut mended = Vec::new();
    for obstacle in obstacles {
        for (proxy, mode, told) in [(&reading.proxy, "read", obstacle.read), (&unreading, "unread", obstacle.answered)]
        {
            let dn = directory.add_user(&format!("{}-{mode}", obstacle.user), "right");
            (obstacle.put_up)(&dn);
            assert_ne!(directory.bind_and_await_counter(&proxy.endpoint(), &dn, "right").code(), 0, "{dn}");
            assert_told(proxy, &dn, told);
            assert!(ask(proxy, &dn).1["lastLoginSecondsAgo"].is_null(), "{dn} has never logged in");
            let password = (obstacle.remove)(&dn);
            mended.push((proxy, dn, password));
        }
    }
    sleep(SETTLED);
    for (proxy, dn, password) in mended {
        assert_eq!(login(&proxy.endpoint(), &dn, password), 0, "{dn}");
        let (_, explained) = ask(proxy, &dn);
        assert!(explained["lastLoginSecondsAgo"].is_u64(), "{explained}");
        assert!(!explained["sentence"].to_string().contains("rejected"), "{explained}");
    }
}

fn assert_told(proxy: &Proxy, dn: &str, [reason, advice]: [&str; 2]) {
    let (_, explained) = ask(proxy, dn);
    let steps = explained["nextSteps"].to_string();
    assert!(explained["sentence"].to_string().contains(reason), "{reason}: {explained}");
    assert!(steps.contains(advice) && !steps.contains("try again"), "{advice}: {explained}");
    assert_eq!(steps.to_lowercase().contains("unlock"), advice.to_lowercase().contains("unlock"), "{explained}");
}

/// In Active Directory, a password reset alone leaves the account locked.
#[test]
fn after_guesses_lock_an_account_the_advice_is_to_unlock_it_even_if_the_password_is_reset() {
    let (directory, reading) = start(&[]);
    let dn = directory.add_user("advised-unlock", "right");
    lock_by_guesses(directory, &reading.proxy, &dn, &dn);
    assert_told(&reading.proxy, &dn, ["by different passwords", "Unlock the account in the directory. If"]);
    directory.unlock(&dn);
    sleep(SETTLED);
    assert_eq!(login(&reading.proxy.endpoint(), &dn, "right"), 0);
}
