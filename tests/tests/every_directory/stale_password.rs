//! A stale password costs the account one failure, and a changed one is accepted at once.

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::stale_device::{hammer_expecting, login, one_stale_password_counts_once};
use bindproxy_tests::test_directory::TestDirectory;

use super::{endpoints, setting};
use crate::QUIRKS;

const OLD: &str = "old-password";
const NEW: &str = "new-password";

/// Sends a stale password many times over every kind of listener of a proxy that reaches the directory at `upstream`.
pub(crate) fn counts_once(directory: &dyn TestDirectory, kind: &str, upstream: &Endpoint) {
    let proxy = Configuration::in_front_of(upstream).start();
    for (listener, front) in
        [("clear", proxy.endpoint()), ("ldaps", proxy.ldaps()), ("starttls", proxy.start_tls()), ("unix", proxy.unix())]
    {
        // The name is short, because Active Directory allows only 20 characters.
        let dn = directory.add_user(&format!("{listener}-{kind}"), "right");
        one_stale_password_counts_once(directory, &front, &dn, "right", "stale");
    }
}

#[test]
fn a_stale_password_counts_once_over_every_client_and_upstream_transport() {
    let (directory, _) = setting();
    for (kind, upstream) in endpoints(directory) {
        counts_once(directory, kind, &upstream);
    }
}

/// Sets up an account whose new password was tried before it was set, and so is cached as incorrect. The old password
/// is the last one that the proxy saw succeed.
pub(crate) fn too_early(directory: &dyn TestDirectory, front: &Endpoint, user: &str) -> String {
    let dn = directory.add_user(user, OLD);
    assert_eq!(login(front, &dn, OLD), 0);
    assert_eq!(login(front, &dn, NEW), 49);
    let before = directory.binds(&dn);
    assert_eq!(login(front, &dn, NEW), 49);
    assert_eq!(directory.binds(&dn), before, "the early attempt is answered from the cache");
    dn
}

fn change_at_the_server(directory: &dyn TestDirectory, dn: &str) {
    let answer = directory.admin().ask(&(QUIRKS.password_resets)(dn, NEW)[0]);
    assert_eq!(answer.code(), 0, "{answer:?}");
}

/// Asserts that the old password fails once, and that the new one is accepted.
fn is_changed(directory: &dyn TestDirectory, front: &Endpoint, dn: &str) {
    assert_eq!(login(front, dn, NEW), 0);
    let before = directory.binds(dn);
    hammer_expecting(49, front, dn, OLD);
    assert_eq!(directory.binds(dn) - before, 1);
    directory.assert_failures(dn, usize::from(QUIRKS.counts_former_password));
    assert_eq!(login(front, dn, NEW), 0);
}

#[test]
fn a_password_changed_at_the_server_is_accepted_at_once() {
    let (directory, proxy) = setting();
    let dn = directory.add_user("changed-at-server", OLD);
    assert_eq!(login(&proxy.endpoint(), &dn, OLD), 0);
    change_at_the_server(directory, &dn);
    is_changed(directory, &proxy.endpoint(), &dn);
}

/// The proxy is not told of the password change. It infers the change when the password that last worked fails.
#[test]
fn a_new_password_tried_before_the_change_is_accepted_once_the_directory_rejects_the_old_password() {
    let (directory, proxy) = setting();
    let dn = too_early(directory, &proxy.endpoint(), "changed-behind");
    change_at_the_server(directory, &dn);
    assert_eq!(login(&proxy.endpoint(), &dn, OLD), 49);
    assert_eq!(login(&proxy.endpoint(), &dn, NEW), 0);
}

/// Uses TLS on both sides of the proxy, because some directories refuse to change a password without it.
#[test]
fn a_password_changed_through_the_proxy_is_accepted_at_once() {
    let (directory, _) = setting();
    let proxy = Configuration::in_front_of(&directory.ldaps()).start();
    let front = proxy.ldaps();
    let own = (QUIRKS.password_changes)("", OLD, NEW).len();
    for way in 0..own + (QUIRKS.password_resets)("", NEW).len() {
        let dn = too_early(directory, &front, &format!("changed-{way}"));
        let (name, password) = if way < own { (dn.as_str(), OLD) } else { QUIRKS.administrator };
        let mut connection = front.connect();
        assert_eq!(connection.bind(name, password), 0);
        let mut requests = (QUIRKS.password_changes)(&dn, OLD, NEW);
        requests.extend((QUIRKS.password_resets)(&dn, NEW));
        let answer = connection.ask(&requests[way]);
        assert_eq!(answer.code(), 0, "{way}: {answer:?}");
        is_changed(directory, &front, &dn);
    }
}
