//! A refusal that is not about the password never enters the negative cache.

use bindproxy_tests::request::{self, Change};
use bindproxy_tests::stale_device::{login, never_from_the_cache};

use super::every_directory::not_poisoned::{State, ends_at_once};
use super::every_directory::setting;

#[test]
fn the_rejection_of_a_disabled_account_is_not_cached() {
    ends_at_once(&State {
        user: "disabled",
        begin: (Change::Replace, "nsAccountLock", &[b"true"]),
        answer: (53, ""),
        tells_wrong: false,
        end: (Change::Delete, "nsAccountLock", &[]),
    });
}

/// 389 DS answers with result code 49, and a diagnostic message which says that the password was correct but has
/// expired.
#[test]
fn the_rejection_of_an_expired_password_is_not_cached() {
    ends_at_once(&State {
        user: "expired",
        begin: (Change::Replace, "passwordExpirationTime", &[b"20200101000000Z"]),
        answer: (49, "password expired!"),
        tells_wrong: true,
        end: (Change::Replace, "passwordExpirationTime", &[b"20990101000000Z"]),
    });
}

/// This directory treats `password NUL` as `password`, so the two must not share a cache entry.
#[test]
fn a_password_with_a_trailing_nul_is_cached_separately() {
    let (server, proxy) = setting();
    let dn = server.add_user("nul", "right");
    assert_eq!(login(&proxy.endpoint(), &dn, "wrong"), 49);
    assert_eq!(login(&proxy.endpoint(), &dn, "right\0"), login(&server.endpoint(), &dn, "right\0"));
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
}

#[test]
fn an_empty_password_costs_no_failure() {
    let (server, proxy) = setting();
    let dn = server.add_user("empty", "right");
    never_from_the_cache(server, &proxy.endpoint(), &dn, "", 53);
    assert_eq!(server.failures(&dn), 0);
}

/// 389 DS rejects the controls of a bind that follows an LDAPv2 bind on the same connection.
#[test]
fn an_ldapv3_bind_succeeds_after_an_ldapv2_bind() {
    let (server, proxy) = setting();
    let dn = server.add_user("both-versions", "right");
    let mut client = proxy.endpoint().connect();
    assert_eq!(client.ask(&request::bind_version(2, &dn, "right")).code(), 0);
    assert_eq!(client.bind(&dn, "right"), 0);
}

#[test]
fn a_sasl_plain_bind_reaches_the_directory_every_time() {
    let (server, proxy) = setting();
    let dn = server.add_user("plain-sasl", "right");
    let bind = |password: &str| {
        let credentials = format!("\0dn:{dn}\0{password}");
        proxy.endpoint().connect().ask(&request::bind_sasl("PLAIN", Some(credentials.as_bytes()))).code()
    };
    let log = || crate::directory().log();
    let counted = || log().lines().filter(|line| line.contains(" method=sasl ") && line.contains("mech=PLAIN")).count();
    let before = counted();
    for _ in 0..3 {
        assert_eq!(bind("wrong"), 49);
    }
    // The count may be higher, because the `differential` test may send the same kind of bind concurrently.
    assert!(counted() - before >= 3, "the directory is asked every time");
    assert_eq!(bind("right"), 0);
}
