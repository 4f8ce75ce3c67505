//! A client adds an account and then logs in as it on the same connection. Of two equally preferred servers, only the
//! one that the client is connected to has the account yet.

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::pool::{self, End};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::{crowd, request};

/// Adds an account and then logs in as it. `between` takes the new account's DN and returns the binds to send between
/// these two steps. `codes` are their expected results.
fn finds_its_new_account(between: fn(&str) -> Vec<Vec<u8>>, codes: &[u32]) {
    let [alone, first, second] = [(); 3].map(|()| Slapd::start(&Settings::default()));
    let proxy = Configuration::default()
        .upstream("first", &first.endpoint(), "")
        .upstream("second", &second.endpoint(), "")
        .argument("--workers=2")
        .start();
    let client = |front: Endpoint| {
        let mut ends = Vec::new();
        for (number, connection) in pool::logged_in(&front, ADMIN, ADMIN_PASSWORD, 16).iter_mut().enumerate() {
            let dn = Slapd::dn(&format!("new-{number}"));
            let attributes: [(&str, &[&[u8]]); 2] =
                [("objectClass", &[b"account", b"simpleSecurityObject"]), ("userPassword", &[b"right"])];
            let add = request::add(&dn, &attributes);
            let requests = [vec![add], between(&dn), vec![request::bind(&dn, "right"), crowd::read(&dn, "uid")]];
            ends.extend(requests.iter().flatten().map(|request| pool::ask(connection, request, &[]).end));
        }
        ends
    };
    let ends = pool::assert_same(|| client(alone.endpoint()), || client(proxy.endpoint()));
    assert_eq!(ends, [&[0], codes, &[0, 0]].concat().repeat(16).into_iter().map(End::Result).collect::<Vec<_>>());
    assert!(first.binds(ADMIN) > 0 && second.binds(ADMIN) > 0, "the pool uses both servers");
}

#[test]
fn a_connection_logs_in_as_the_account_that_it_has_added() {
    finds_its_new_account(|_| Vec::new(), &[]);
}

#[test]
fn a_new_account_is_found_after_a_failed_bind() {
    finds_its_new_account(|dn| vec![request::bind(dn, "wrong")], &[49]);
}

#[test]
fn a_new_account_is_found_after_a_bind_that_the_cache_answers() {
    finds_its_new_account(|dn| vec![request::bind(dn, "wrong"); 2], &[49, 49]);
}

#[test]
fn a_new_account_is_found_after_an_anonymous_bind() {
    finds_its_new_account(|_| vec![request::bind("", "")], &[0]);
}
