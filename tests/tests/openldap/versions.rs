//! Clients of LDAPv2 and LDAPv3 that present the same password never get each other's answer.

use std::sync::Barrier;
use std::thread;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request;
use bindproxy_tests::slapd::{Settings, Slapd};

const ROUNDS: usize = 120;

fn login(front: &Endpoint, version: i32, dn: &str, password: &str) -> u32 {
    front.connect().ask(&request::bind_version(version, dn, password)).code()
}

/// Sends the password with both LDAP versions at the same moment, and returns the result codes for each version.
fn together(front: &Endpoint, dn: &str, password: &str) -> [Vec<u32>; 2] {
    let barrier = Barrier::new(2);
    let client = |version| {
        let barrier = &barrier;
        move || {
            let mut codes: Vec<u32> = (0..ROUNDS)
                .map(|_| {
                    let mut connection = front.connect();
                    barrier.wait();
                    connection.ask(&request::bind_version(version, dn, password)).code()
                })
                .collect();
            codes.sort_unstable();
            codes
        }
    };
    thread::scope(|scope| {
        let clients = [2, 3].map(|version| scope.spawn(client(version)));
        clients.map(|client| client.join().expect("a client's thread"))
    })
}

/// slapd answers `protocolError` to LDAPv2 unless it is told to allow it.
#[test]
fn concurrent_binds_get_the_answer_for_their_own_ldap_version() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("both-versions", "right");
    assert_eq!(together(&proxy.endpoint(), &dn, "right"), [vec![2; ROUNDS], vec![0; ROUNDS]]);
}

#[test]
fn a_cached_failure_answers_only_binds_of_the_same_ldap_version() {
    let slapd = Slapd::shared();
    let front = Configuration::in_front_of(&slapd.endpoint()).start();
    let front = front.endpoint();
    let dn = slapd.add_user("failure-of-version-3", "right");
    assert_eq!([3, 3, 2, 2, 3].map(|version| login(&front, version, &dn, "stale")), [49, 49, 2, 2, 49]);
    assert_eq!(slapd.failures(&dn), 1);
}

/// A correct password counts as the same password in both LDAP versions, so neither client's login looks like a
/// password change that would clear the cached failures.
#[test]
fn a_stale_password_costs_one_failure_for_each_allowed_ldap_version() {
    let slapd = Slapd::start(&Settings { allows_version_2: true, ..Settings::default() });
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let front = proxy.endpoint();
    let dn = slapd.add_user("both-allowed", "right");
    assert_eq!([2, 3].map(|version| login(&front, version, &dn, "stale")), [49, 49]);
    assert_eq!(slapd.failures(&dn), 2, "one for each version");
    assert_eq!(together(&front, &dn, "right"), [vec![0; ROUNDS], vec![0; ROUNDS]]);
    assert_eq!([2, 3].map(|version| login(&front, version, &dn, "stale")), [49, 49]);
    assert_eq!(slapd.failures(&dn), 0, "both are answered from the cache");
}
