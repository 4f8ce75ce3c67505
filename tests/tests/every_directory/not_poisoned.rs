//! A refusal that is not about the password never enters the negative cache. The directory is asked every time, so the
//! right password works as soon as the directory accepts it.

use bindproxy_tests::request::{self, Change};
use bindproxy_tests::stale_device::{cached, login, never_from_the_cache};

use super::setting;
use crate::QUIRKS;

/// A state of an account in which the right password does not log in.
pub(crate) struct State<'a> {
    pub(crate) user: &'a str,
    pub(crate) begin: (Change, &'a str, &'a [&'a [u8]]),
    /// The directory's answer to the correct password: its result code and a part of its text.
    pub(crate) answer: (u32, &'a str),
    /// Whether the directory's answer still identifies an incorrect password in this state.
    pub(crate) tells_wrong: bool,
    pub(crate) end: (Change, &'a str, &'a [&'a [u8]]),
}

pub(crate) fn ends_at_once(state: &State<'_>) {
    let (directory, proxy) = setting();
    let front = proxy.endpoint();
    let (code, text) = state.answer;
    let dn = directory.add_user(state.user, "right");
    directory.modify(&dn, &[state.begin]);
    let direct = directory.endpoint().connect().ask(&request::bind(&dn, "right"));
    assert!(direct.code() == code && direct.diagnostic().contains(text), "the premise: {direct:?}");
    never_from_the_cache(directory, &front, &dn, "right", code);
    if state.tells_wrong {
        cached(directory, &front, &dn, "wrong");
    } else {
        never_from_the_cache(directory, &front, &dn, "wrong", code);
    }
    directory.modify(&dn, &[state.end]);
    assert_eq!(login(&front, &dn, "right"), 0);
}

#[test]
fn the_right_password_works_at_once_after_an_unlock() {
    let (directory, proxy) = setting();
    let (code, text) = QUIRKS.locked;
    let dn = directory.add_user("locked", "right");
    directory.lock(&dn);
    let direct = directory.endpoint().connect().ask(&request::bind(&dn, "right"));
    assert!(direct.code() == code && direct.diagnostic().contains(text), "the premise: {direct:?}");
    never_from_the_cache(directory, &proxy.endpoint(), &dn, "right", code);
    never_from_the_cache(directory, &proxy.endpoint(), &dn, "wrong", code);
    directory.unlock(&dn);
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}

/// An unknown name gets the same answer as an incorrect password. That answer is cached, which is harmless.
#[test]
fn the_rejection_of_an_unknown_name_is_cached() {
    let (directory, proxy) = setting();
    cached(directory, &proxy.endpoint(), QUIRKS.nobody, "guess");
}

#[test]
fn an_empty_name_with_a_password_gets_the_same_answer_as_without_the_proxy() {
    let (directory, proxy) = setting();
    assert_eq!(login(&proxy.endpoint(), "", "guess"), login(&directory.endpoint(), "", "guess"));
}

/// With an unknown critical control the directory must refuse the operation itself, whatever is known about the password.
#[test]
fn the_rejection_of_an_unknown_critical_control_is_not_cached() {
    let (directory, proxy) = setting();
    let dn = directory.add_user("critical", "right");
    assert_eq!(login(&proxy.endpoint(), &dn, "wrong"), 49);
    for password in ["wrong", "right", "wrong"] {
        let bind = request::bind(&dn, password);
        let unknown = [request::control("1.2.3.4.5", true, None)];
        let direct = directory.endpoint().connect().ask_with(&bind, &unknown);
        let answer = proxy.endpoint().connect().ask_with(&bind, &unknown);
        assert_eq!(answer.octets, direct.octets, "{answer:?}");
        assert_eq!(answer.code(), 12, "{answer:?}");
    }
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
    assert_eq!(directory.failures(&dn), 0);
}

/// PHP binds with LDAPv2 unless told otherwise. A stale password must count only once in those binds, as it does with
/// LDAPv3.
#[test]
fn an_ldapv2_bind_does_not_cause_the_correct_password_to_be_rejected() {
    let (directory, proxy) = setting();
    let dn = directory.add_user("version-2", "right");
    let bind = |password| proxy.endpoint().connect().ask(&request::bind_version(2, &dn, password)).code();
    assert_eq!(bind("right"), 0);
    for _ in 0..3 {
        assert_eq!(bind("wrong"), 49);
    }
    directory.assert_failures(&dn, 1);
    assert_eq!(bind("right"), 0);
}
