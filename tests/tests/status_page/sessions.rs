//! What ends a session on the page, and what must not.

use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::test_directory::TestDirectory as _;

use crate::Fixture;
use crate::visitor::Visitor;

/// An administrative lock, which is OpenLDAP's way to disable an account.
const DISABLED: (Change, &str, &[&[u8]]) = (Change::Replace, "pwdAccountLockedTime", &[b"000001010000Z"]);

/// Adds a user who may flush. The password was set an hour ago, because slapd dates changes by the second.
fn add_administrator(slapd: &Slapd, name: &str) -> String {
    slapd.add_user_with(name, "right", &[("title", "administrator"), ("pwdChangedTime", &time_after(-3_600))])
}

/// Signs an administrator in, does something to the account, and asserts that the next request flushes nothing.
fn ends_the_session(name: &str, act: impl FnOnce(&Slapd, &str)) {
    let fixture = Fixture::open(name);
    let (dn, alice) = (add_administrator(fixture.slapd, name), format!("alice-{name}"));
    let visitor = Visitor::signed_in(&fixture, name);
    let token = visitor.token(&format!("/status/forget?name={alice}"));
    act(fixture.slapd, &dn);
    let (status, answer) = visitor.ask("/status/forget", &[("name", &alice), ("token", &token), ("form", "1")], &[]);
    assert!([303, 403].contains(&status) && answer.contains("Max-Age=0"), "{answer}");
    assert_eq!(fixture.proxy.endpoint().connect().bind(&fixture.alice, crate::OLD_PASSWORD), 49);
    assert_eq!(fixture.slapd.binds(&fixture.alice), 1, "her old password is still remembered");
    assert_eq!(visitor.ask("/status", &[], &[]).0, 303);
    assert_eq!(visitor.ask("/status/login", &[], &[]).0, 200, "the form, and no circle of redirects");
}

#[test]
fn disabling_the_account_ends_the_session() {
    ends_the_session("disabled", |slapd, dn| slapd.modify(dn, &[DISABLED]));
}

#[test]
fn the_expiry_of_the_account_ends_the_session() {
    ends_the_session("ended", |slapd, dn| slapd.modify(dn, &[(Change::Replace, "pwdEndTime", &[b"20200101000000Z"])]));
}

#[test]
fn a_change_of_the_password_ends_the_session() {
    ends_the_session("changed", |slapd, dn| {
        assert_eq!(slapd.admin().ask(&request::replace_password(dn, "another")).code(), 0);
    });
}

#[test]
fn deleting_the_account_ends_the_session() {
    ends_the_session("deleted", |slapd, dn| assert_eq!(slapd.admin().ask(&request::delete(dn)).code(), 0));
}

#[test]
fn a_new_account_with_the_same_name_does_not_inherit_the_session() {
    ends_the_session("replaced", |slapd, dn| {
        assert_eq!(slapd.admin().ask(&request::delete(dn)).code(), 0);
        add_administrator(slapd, "replaced");
    });
}

#[test]
fn a_session_outlasts_an_account_lockout_an_edit_of_the_entry_and_a_directory_outage() {
    let fixture = Fixture::open("lasting");
    let (slapd, dn) = (fixture.slapd, add_administrator(fixture.slapd, "lasting"));
    let visitor = Visitor::signed_in(&fixture, "lasting");
    let may_flush = || visitor.ask("/status/forget?name=alice-lasting", &[], &[]).0 == 200;
    slapd.lock(&dn);
    assert!(may_flush(), "after a stranger's guesses");
    slapd.unlock(&dn);
    slapd.modify(&dn, &[(Change::Replace, "telephoneNumber", &[b"123"])]);
    assert!(may_flush(), "after an unlock and an edit");
    fixture.lose_directory();
    assert!(may_flush(), "while the directory is down");
}

#[test]
fn a_reverse_proxy_does_not_sign_a_disabled_account_in() {
    let fields = "proxyLogin: {userHeader: X-Forwarded-User, trustedCIDRs: [127.0.0.1/32]}, \
                  login: {viewers: '(title=administrator)'}";
    let fixture = Fixture::with("behind", fields);
    let dn = add_administrator(fixture.slapd, "behind");
    let status = || Visitor::new(&fixture).ask("/status", &[], &["X-Forwarded-User: behind"]).0;
    assert_eq!(status(), 200);
    fixture.slapd.modify(&dn, &[DISABLED]);
    assert_eq!(status(), 403);
}
