//! A refusal that is not about the password never enters the negative cache. The directory is asked every time, so the
//! right password works as soon as the directory accepts it.

use std::time::Duration;

use bindproxy_tests::free_ipa::EXPIRED_CONTROL;
use bindproxy_tests::ldap::Frame;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Change, PASSWORD_POLICY};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::stale_device::{cached, login, never_from_the_cache};
use bindproxy_tests::test_directory::TestDirectory as _;
use bindproxy_tests::wait::{self, PATIENCE};

use super::every_directory::not_poisoned::{State, ends_at_once};

#[test]
fn the_rejection_of_an_account_locked_by_an_administrator_is_not_cached() {
    ends_at_once(&State {
        user: "locked-by-admin",
        begin: (Change::Replace, "pwdAccountLockedTime", &[b"000001010000Z"]),
        answer: (49, ""),
        tells_wrong: false,
        end: (Change::Delete, "pwdAccountLockedTime", &[]),
    });
}

#[test]
fn the_rejection_of_an_expired_account_is_not_cached() {
    ends_at_once(&State {
        user: "ended",
        begin: (Change::Replace, "pwdEndTime", &[b"20200101000000Z"]),
        answer: (49, ""),
        tells_wrong: false,
        end: (Change::Delete, "pwdEndTime", &[]),
    });
}

#[test]
fn the_rejection_of_an_expired_password_is_not_cached() {
    ends_at_once(&State {
        user: "expired",
        begin: (Change::Replace, "pwdChangedTime", &[b"20200101000000Z"]),
        answer: (49, ""),
        tells_wrong: true,
        end: (Change::Replace, "pwdChangedTime", &[b"20990101000000Z"]),
    });
}

/// FreeIPA sends the Netscape password-expired control even for an incorrect password, and even without a diagnostic
/// message.
#[test]
fn the_rejection_of_an_expired_password_with_the_netscape_control_is_not_cached() {
    let slapd = Slapd::start(&Settings { sends_netscape_controls: true, ..Settings::default() });
    for asks in ["Auto", "Never"] {
        let fields = format!("requestPasswordPolicy: {asks}");
        let proxy = Configuration::in_front_of(&slapd.endpoint()).section("cache", &fields).start();
        let dn = slapd.add_user(asks, "right");
        slapd.modify(&dn, &[(Change::Replace, "pwdChangedTime", &[b"20200101000000Z"])]);
        assert!(slapd.endpoint().connect().ask(&request::bind(&dn, "right")).control(EXPIRED_CONTROL).is_some());
        assert_eq!(login(&proxy.endpoint(), &dn, "right"), 49);
        slapd.modify(&dn, &[(Change::Replace, "pwdChangedTime", &[b"20990101000000Z"])]);
        assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0, "{asks}");
    }
}

/// This directory gives the same answer for a lockout as for an incorrect password. After the unlock, the proxy rejects
/// the password that last worked for at most `firstTTLSeconds`.
#[test]
fn if_a_lockout_looks_like_a_wrong_password_logins_work_within_the_first_ttl_of_an_unlock_at_the_server() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("cache", "firstTTLSeconds: 1").start();
    let dn = slapd.add_user("locked-silently", "right");
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
    slapd.lock(&dn);
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 49);
    slapd.unlock(&dn);
    std::thread::sleep(Duration::from_millis(1_100));
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}

/// The proxy notices an unlock request that passes through it.
#[test]
fn after_a_lockout_that_looks_like_a_wrong_password_an_unlock_through_the_proxy_works_at_once() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("unlocked-through", "right");
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
    slapd.lock(&dn);
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 49);
    let mut admin = proxy.endpoint().connect();
    assert_eq!(admin.bind(ADMIN, ADMIN_PASSWORD), 0);
    let answer = admin.ask(&request::modify(&dn, &[(Change::Delete, "pwdAccountLockedTime", &[])]));
    assert_eq!(answer.code(), 0, "{answer:?}");
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}

#[test]
fn a_password_that_must_be_changed_reaches_the_directory_every_time() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("must-change", "right");
    slapd.modify(&dn, &[(Change::Replace, "pwdReset", &[b"TRUE"])]);
    never_from_the_cache(slapd, &proxy.endpoint(), &dn, "right", 0);
    cached(slapd, &proxy.endpoint(), &dn, "wrong");
    let mut user = proxy.endpoint().connect();
    let policy = request::control(PASSWORD_POLICY, false, None);
    let answer = user.ask_with(&request::bind(&dn, "right"), &[policy]);
    assert_eq!(answer.control(PASSWORD_POLICY), Some(vec![0x30, 3, 0x81, 1, 2]), "changeAfterReset: {answer:?}");
    assert_eq!(user.ask(&request::password_modify(None, Some("right"), "next")).code(), 0);
    assert_eq!(login(&proxy.endpoint(), &dn, "next"), 0);
}

#[test]
fn an_empty_password_costs_no_failure() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("empty", "right");
    never_from_the_cache(slapd, &proxy.endpoint(), &dn, "", 53);
    assert_eq!(slapd.failures(&dn), 0);
}

#[test]
fn the_reject_unauthenticated_option_keeps_an_empty_password_from_the_directory() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("cache", "rejectUnauthenticated: true").start();
    let dn = slapd.add_user("empty-refused", "right");
    for _ in 0..3 {
        assert_eq!(login(&proxy.endpoint(), &dn, ""), 53);
    }
    assert_eq!(slapd.binds(&dn), 0);
    assert_eq!(login(&proxy.endpoint(), "", ""), 0, "an anonymous bind is none of these");
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}

#[test]
fn a_malformed_name_reaches_the_directory_every_time() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    for attempt in 1..=3 {
        assert_eq!(login(&proxy.endpoint(), "no-dn-at-all", "right"), 34);
        assert_eq!(slapd.logged("do_bind: invalid dn (no-dn-at-all)"), attempt);
    }
}

/// With an unknown critical control the directory must refuse the operation itself, whatever is
/// known about the password.
#[test]
fn the_rejection_of_an_unknown_critical_control_is_not_cached() {
    let slapd = Slapd::start(&Settings::default());
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("critical", "right");
    assert_eq!(login(&proxy.endpoint(), &dn, "wrong"), 49);
    // Count result lines rather than binds. slapd rejects the control before it logs the bind, and it logs the result
    // only after sending it.
    let refusals = || slapd.logged("RESULT tag=97 err=12");
    let before = refusals();
    for (attempt, password) in ["wrong", "right", "wrong", "right"].into_iter().enumerate() {
        let unknown = request::control("1.2.3.4.5", true, None);
        let answer = proxy.endpoint().connect().ask_with(&request::bind(&dn, password), &[unknown]);
        assert_eq!(answer.code(), 12, "{answer:?}");
        wait::until_true("the refusal in the log", PATIENCE, || refusals() - before == attempt + 1);
    }
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
    assert_eq!(slapd.failures(&dn), 0);
}

/// Only the directory may reject a malformed password policy control. slapd accepts that control only without a value.
#[test]
fn a_malformed_password_policy_control_is_not_answered_from_the_cache() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("pp-with-value", "right");
    assert_eq!(login(&proxy.endpoint(), &dn, "wrong"), 49);
    let malformed = request::control(PASSWORD_POLICY, false, Some(b"x"));
    for _ in 0..2 {
        let answer =
            proxy.endpoint().connect().ask_with(&request::bind(&dn, "wrong"), std::slice::from_ref(&malformed));
        assert_eq!(answer.code(), 2, "{answer:?}");
    }
}

#[test]
fn a_rejected_ldapv2_bind_does_not_cause_the_correct_password_to_be_rejected() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("historical", "right");
    for _ in 0..2 {
        assert_eq!(proxy.endpoint().connect().ask(&request::bind_version(2, &dn, "right")).code(), 2);
    }
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}

/// SASL PLAIN failures have result code 49, but are not simple binds.
#[test]
fn sasl_plain_reaches_the_directory_every_time() {
    let slapd = Slapd::start(&Settings::default());
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    slapd.add_user("plain-sasl", "right");
    let bind = |password: &str| {
        let credentials = format!("\0plain-sasl\0{password}");
        let mut connection = proxy.endpoint().connect();
        let answer = connection.ask(&request::bind_sasl("PLAIN", Some(credentials.as_bytes())));
        (answer.code(), if answer.code() == 0 { connection.who_am_i() } else { String::new() })
    };
    let right = (0, format!("dn:{}", Slapd::dn("plain-sasl")));
    let before = slapd.logged(" method=163");
    for _ in 0..3 {
        assert_eq!(bind("wrong").0, 49);
    }
    assert_eq!(slapd.logged(" method=163") - before, 3);
    assert_eq!(bind("right"), right);
}

/// At the directory's unix socket, EXTERNAL authenticates the user of the connecting process, which is the proxy. A
/// client must not get the proxy's identity.
#[test]
fn sasl_external_never_gives_a_client_the_proxys_identity() {
    let slapd = Slapd::shared();
    let mut direct = slapd.unix().connect();
    assert_eq!(direct.ask(&request::bind_sasl("EXTERNAL", Some(b""))).code(), 0);
    let (group, user) = (rustix::process::getegid().as_raw(), rustix::process::geteuid().as_raw());
    let own = format!("dn:gidNumber={group}+uidNumber={user},cn=peercred,cn=external,cn=auth");
    assert_eq!(direct.who_am_i(), own, "the premise");

    let proxy = Configuration::in_front_of(&slapd.unix()).start();
    for front in [proxy.endpoint(), proxy.ldaps(), proxy.unix()] {
        for credentials in [None, Some(b"".as_slice()), Some(b"dn:cn=admin,dc=example,dc=org")] {
            let mut client = front.connect();
            let answer = client.ask(&request::bind_sasl("EXTERNAL", credentials));
            assert_eq!(answer.code(), 7, "{answer:?}");
            assert_eq!(client.who_am_i(), "");
        }
    }
}

/// The proxy requests the password policy control to get more information. A client that did not request it gets no
/// control, in forwarded and cached answers alike. A client that did gets the directory's own control.
#[test]
fn only_clients_that_requested_the_password_policy_response_get_it() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let policy = request::control(PASSWORD_POLICY, false, None);
    let ask = |dn: &str, password: &str, asks: bool| -> Frame {
        let controls = if asks { std::slice::from_ref(&policy) } else { &[] };
        proxy.endpoint().connect().ask_with(&request::bind(dn, password), controls)
    };
    for (uid, first_asks) in [("asks-first", true), ("asks-later", false)] {
        let dn = slapd.add_user(uid, "right");
        for password in ["right", "wrong"] {
            for asks in [first_asks, !first_asks, first_asks] {
                let answer = ask(&dn, password, asks);
                assert_eq!(answer.code(), if password == "right" { 0 } else { 49 });
                let shown = answer.control(PASSWORD_POLICY);
                assert_eq!(shown, asks.then(|| vec![0x30, 0]), "{uid} {password} asks: {asks} {answer:?}");
            }
        }
        assert_eq!(slapd.failures(&dn), 1, "both kinds of client share one entry");
    }
}
