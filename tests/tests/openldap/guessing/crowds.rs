//! For an account at which soft lockout never blocks a source, the password that last worked is forwarded without
//! waiting. So a burst of guesses must not be queued, or that password would overtake them.

use bindproxy_tests::guessing::{RIGHT, Site, USER, login_from, start};
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};

use super::overtaking::{guesses_and_the_right_password, send_at_once};
use super::unlockable::WRITTEN_POLICY;

/// Sends `guesses` incorrect passwords and then the correct one, and returns the result of the correct one.
pub(super) fn right_password_after(guesses: usize, proxy: &Proxy, dn: &str) -> u32 {
    let mut clients = send_at_once(proxy, dn, &guesses_and_the_right_password(guesses));
    clients.iter_mut().map(|client| client.frame().code()).last().unwrap()
}

fn site_with_hidden_account() -> (Site, Proxy, String) {
    let hidden = format!("to dn.base={} by anonymous auth by * none", Slapd::dn("hidden"));
    let site = Site::start(&Settings { access: vec![hidden, "to * by * read".to_owned()], ..Settings::default() });
    let proxy = start(&site.soft_lockout("").argument("--workers=1"));
    let dn = site.add_known_account("hidden", &proxy.endpoint());
    (site, proxy, dn)
}

#[test]
fn a_burst_of_300_guesses_locks_an_unreadable_account_so_a_correct_last_guess_fails() {
    let (site, proxy, dn) = site_with_hidden_account();
    assert_eq!((right_password_after(299, &proxy, &dn), site.slapd.locked(&dn)), (49, true));
}

#[test]
fn twenty_incorrect_passwords_at_once_do_not_lock_an_account_that_the_proxy_cannot_read() {
    let (site, proxy, dn) = site_with_hidden_account();
    assert_eq!((right_password_after(20, &proxy, &dn), site.slapd.locked(&dn)), (0, false));
}

#[test]
fn twenty_incorrect_passwords_do_not_lock_an_account_while_the_service_account_fails() {
    let site = Site::start(&Settings::default());
    let files = Scratch::new("reader");
    let service_account =
        format!("bindDN: '{}', passwordFile: {}", Slapd::dn("gone"), files.write("password", "x").display());
    let proxy = Configuration::in_front_of(&site.slapd.endpoint())
        .section("upstreamPolicy", PATIENT)
        .section("softLockout", "")
        .section("directory", &service_account)
        .section("lockoutPolicy", WRITTEN_POLICY)
        .start();
    let dn = site.add_account("alice");
    wait::until_true("a login", PATIENCE, || login_from(USER, &proxy.endpoint(), &dn, RIGHT) == 0);
    assert_eq!((right_password_after(20, &proxy, &dn), site.slapd.locked(&dn)), (0, false));
    assert!(proxy.metric("bindproxy_unprotected_attempts_total", &[("reason", "unreadable")]) > 0.0);
}

/// These tests use slapd's `{SASL}` pass-through authentication, which needs root.
mod slow {
    use bindproxy_tests::request::Change;
    use bindproxy_tests::saslauthd;

    use super::super::unlockable::{exempt, site_with_exemption};
    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_burst_of_300_guesses_locks_the_account_in_its_sasl_backend_so_a_correct_last_guess_fails() {
        let (files, mut failures) = (Scratch::new("saslauthd"), 0);
        saslauthd::start(&files.join("mux"), move |password| {
            let is_accepted = failures < 5 && password == RIGHT.as_bytes();
            failures = if is_accepted { 0 } else { failures + 1 };
            is_accepted
        });
        let settings = Settings { saslauthd: Some(files.join("mux")), ..Settings::default() };
        let (site, policy) = site_with_exemption(&settings);
        let dn = site.add_account("alice");
        exempt(&site, &dn, &policy);
        site.slapd.modify(&dn, &[(Change::Replace, "userPassword", &[b"{SASL}alice"])]);
        let proxy = start(&site.soft_lockout("").section("lockoutPolicy", WRITTEN_POLICY).argument("--workers=1"));
        assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 0);
        assert_eq!(right_password_after(6, &proxy, &dn), 0);
        assert_eq!(login_from(USER, &proxy.endpoint(), &dn, RIGHT), 0, "after six guesses");
        let more: Vec<String> = guesses_and_the_right_password(305).split_off(6);
        let codes: Vec<u32> = send_at_once(&proxy, &dn, &more).iter_mut().map(|it| it.frame().code()).collect();
        assert_eq!(codes, [49; 300]);
    }
}
