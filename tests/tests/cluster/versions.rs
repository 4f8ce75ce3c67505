//! LDAPv2 and LDAPv3 clients at different pods. The member that coordinates a name's binds must not confuse the two
//! versions.

use std::sync::Barrier;
use std::thread;

use bindproxy_tests::lab::Lab;
use bindproxy_tests::request;

use crate::fixture::{plan, slapd};

/// slapd answers `protocolError` to version 2. Each round has a user of its own, because a password that was right a
/// moment ago is tried without asking the coordinating member.
#[test]
fn concurrent_binds_at_two_pods_get_the_answer_for_their_own_ldap_version() {
    const ROUNDS: usize = 40;
    let lab = Lab::start(&plan(3));
    let users: Vec<String> =
        (0..ROUNDS).map(|number| slapd().add_user(&format!("versions-{number}"), "right")).collect();
    let barrier = Barrier::new(4);
    let client = |pod: usize, version: i32| {
        let (lab, users, barrier) = (&lab, &users, &barrier);
        move || -> Vec<u32> {
            let login = |dn: &String| {
                let mut connection = lab.pod(pod).endpoint().connect();
                barrier.wait();
                connection.ask(&request::bind_version(version, dn, "right")).code()
            };
            users.iter().map(login).collect()
        }
    };
    let codes = thread::scope(|scope| {
        let clients = [(0, 2), (1, 3), (2, 3), (2, 2)].map(|(pod, version)| scope.spawn(client(pod, version)));
        clients.map(|client| client.join().expect("a client's thread"))
    });
    assert_eq!(codes, [2, 0, 0, 2].map(|code| vec![code; ROUNDS]), "leases: {}", lab.leases());
}
