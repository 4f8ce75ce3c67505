//! A rejection because of the account's state has a sub-code other than `52e` ("the password is wrong"), and is never
//! cached.

use bindproxy_tests::request::{self, Change};
use bindproxy_tests::stale_device::{cached, login, never_from_the_cache};

use super::every_directory::not_poisoned::{State, ends_at_once};
use super::every_directory::setting;

#[test]
fn sub_code_52e_is_cached_as_an_incorrect_password() {
    let (samba, proxy) = setting();
    let dn = samba.add_user("wrong", "right");
    let answer = cached(samba, &proxy.endpoint(), &dn, "wrong");
    assert!(answer.diagnostic().contains("data 52e"), "{answer:?}");
    assert_eq!(samba.failures(&dn), 1);
    cached(samba, &proxy.endpoint(), "nobody@example.test", "guess");
}

#[test]
fn sub_code_533_for_a_disabled_account_is_not_cached() {
    ends_at_once(&State {
        user: "disabled",
        begin: (Change::Replace, "userAccountControl", &[b"514"]),
        answer: (49, "data 533"),
        tells_wrong: true,
        end: (Change::Replace, "userAccountControl", &[b"512"]),
    });
}

#[test]
fn sub_code_701_for_an_expired_account_is_not_cached() {
    ends_at_once(&State {
        user: "account-expired",
        // 2020-01-01, in units of 100 ns since 1601.
        begin: (Change::Replace, "accountExpires", &[b"132223104000000000"]),
        answer: (49, "data 701"),
        tells_wrong: true,
        end: (Change::Replace, "accountExpires", &[b"0"]),
    });
}

#[test]
fn sub_code_773_for_a_password_that_must_be_changed_is_not_cached() {
    ends_at_once(&State {
        user: "must-change",
        begin: (Change::Replace, "pwdLastSet", &[b"0"]),
        answer: (49, "data 773"),
        tells_wrong: true,
        end: (Change::Replace, "pwdLastSet", &[b"-1"]),
    });
}

#[test]
fn sub_code_532_for_an_expired_password_is_not_cached() {
    let samba = crate::directory();
    let (_, proxy) = setting();
    let dn = samba.add_user("expired", "right");
    samba.write_past_the_rules(&dn, "pwdLastSet", "132223104000000000");
    let direct = samba.endpoint().connect().ask(&request::bind(&dn, "right"));
    assert!(direct.diagnostic().contains("data 532"), "the premise: {direct:?}");
    never_from_the_cache(samba, &proxy.endpoint(), &dn, "right", 49);
    cached(samba, &proxy.endpoint(), &dn, "wrong");
    // Samba accepts the `pwdLastSet` value for "now" only if the password was first marked as needing a change.
    samba.modify(&dn, &[(Change::Replace, "pwdLastSet", &[b"0"])]);
    samba.modify(&dn, &[(Change::Replace, "pwdLastSet", &[b"-1"])]);
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}

/// Samba counts a bind with an empty password as a failure, while Active Directory treats it as anonymous. Either way,
/// the directory decides.
#[test]
fn an_empty_password_does_not_cause_the_correct_one_to_be_rejected() {
    let (samba, proxy) = setting();
    let dn = samba.add_user("empty", "right");
    for expected in 1..=2 {
        assert_eq!(login(&proxy.endpoint(), &dn, ""), 49);
        assert_eq!(samba.failures(&dn), expected);
    }
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}

/// Samba answers a bind with an unknown critical control with an ExtendedResponse under the bind's message ID.
#[test]
fn the_extended_response_to_a_bind_with_an_unknown_critical_control_is_passed_on() {
    let (_, proxy) = setting();
    let unknown = request::control("1.2.3.4.5", true, None);
    let answer = proxy.endpoint().connect().ask_with(&request::bind(crate::QUIRKS.nobody, "x"), &[unknown]);
    assert_eq!((answer.op(), answer.code()), (0x78, 12), "{answer:?}");
}

/// A domain that requires TLS rejects cleartext binds with result code 8, which says nothing about the password. This
/// Samba has `ldap server require strong auth = no`, so the test uses another rejection that is not about the password:
/// Samba answers SASL PLAIN with result code 1, every time.
#[test]
fn sasl_plain_is_refused_every_time() {
    let (_, proxy) = setting();
    for _ in 0..3 {
        let answer = proxy.endpoint().connect().ask(&request::bind_sasl("PLAIN", Some(b"\0x\0y")));
        assert_eq!(answer.code(), 1, "{answer:?}");
    }
}
