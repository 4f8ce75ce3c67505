//! The pod that is forwarding binds for the cluster is killed while the directory is slow, and the other pods are
//! waiting for its answers.

use bindproxy_directory::Match;
use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::begin_login;
use bindproxy_tests::lab::plan::Plan;
use bindproxy_tests::wait;

use crate::fixture::{PATIENT, SOON, dn, scripted_directory};

/// Enough names that every pod is the coordinating member for some of them.
const NAMES: usize = 12;
const CLIENTS_OF_EACH_POD: usize = 2;

/// No member can tell whether the directory counted the killed pod's bind, so the surviving pods repeat it: once in
/// total, not once each.
#[test]
fn a_bind_in_flight_at_a_killed_pod_is_forwarded_again_only_once_by_all_surviving_pods_together() {
    let names: Vec<String> = (0..NAMES).map(dn).collect();
    let directory = scripted_directory(NAMES);
    let mut lab = Lab::start(&Plan::new(3, directory.addr()).coordination("Strict").section("upstreamPolicy", PATIENT));
    let hold = directory.hold(Match::bind());

    let bind = |pod: usize, name: &str| begin_login(lab.pod(pod), name, "stale");
    let mut victims: Vec<_> = names.iter().map(|name| bind(0, name)).collect();
    wait::until_true("the directory to be asked", SOON, || names.iter().all(|name| directory.binds(name) == 1));
    let mut survivors = Vec::new();
    for name in &names {
        for _ in 0..CLIENTS_OF_EACH_POD {
            survivors.extend([1, 2].map(|pod| bind(pod, name)));
        }
        victims.extend((1..CLIENTS_OF_EACH_POD).map(|_| bind(0, name)));
    }
    wait::until_true("two pods to ask the owner of each name", SOON, || lab.lease_messages() >= 4.0 * NAMES as f64);
    lab.pod_mut(0).kill();
    wait::until_true("the survivors to ask again", SOON, || names.iter().all(|name| directory.binds(name) >= 2));
    hold.release();

    for mut connection in survivors {
        assert_eq!(connection.frame().code(), 49, "the answer is the directory's");
    }
    let asked: Vec<u64> = names.iter().map(|name| directory.binds(name)).collect();
    println!("binds of each name at the directory: {asked:?}; leases: {}", lab.leases());
    assert!(asked.iter().all(|&asked| asked == 2), "binds of each name at the directory: {asked:?}");
}
