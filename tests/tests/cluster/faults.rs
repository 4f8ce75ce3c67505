//! Pods that vanish or hang while they are handling binds.

use bindproxy_directory::{Behaviour, Hold, Match};
use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::{begin_login, login};
use bindproxy_tests::lab::plan::Plan;
use bindproxy_tests::stale_device::try_login;
use bindproxy_tests::wait::{self, Stopwatch};

use crate::fixture::{PATIENT, SOON, dn, scripted_directory};

fn wait_until_one_of_three_is_given_up(lab: &Lab) {
    for pod in lab.running() {
        wait::until_true("the pod that hangs to be given up", SOON, || {
            pod.peers("alive") == 1.0 && pod.links("out") == 1.0
        });
    }
}

/// The pod that forwards a bind is killed before the answer. Clients that wait at other pods still get an answer.
#[test]
fn a_pod_killed_during_a_bind_causes_at_most_one_more_forwarded_bind_for_each_surviving_pod() {
    let directory = scripted_directory(12);
    let plan = Plan::new(3, directory.addr()).section("upstreamPolicy", PATIENT);
    let mut lab = Lab::start(&plan);
    // Whether the forwarding pod is also the one that coordinates the name's binds depends on the name, so several
    // names are tried.
    for round in 0..4 {
        let name = dn(round);
        let never_released = Hold::default();
        directory.script(|script| {
            script.times(1, Match::bind().named(&name), Behaviour::Hold(never_released.clone()));
        });
        let _first = begin_login(lab.pod(0), &name, "stale");
        wait::until_true("the directory to be asked", SOON, || never_released.requests() == 1);
        let before = lab.lease_messages();
        let waiting = [1, 2].map(|pod| begin_login(lab.pod(pod), &name, "stale"));
        wait::until_true("the owner to be asked", SOON, || lab.lease_messages() >= before + 2.0);
        lab.pod_mut(0).kill();
        for mut connection in waiting {
            assert_eq!(connection.frame().code(), 49, "the answer is the directory's");
        }
        let asked = directory.binds(&name);
        assert!(asked <= 3, "{asked} attempts: the one that died, and at most one of each survivor");
        lab.pod_mut(0).start();
        lab.wait_until_whole(SOON);
        // The restarted pod knows what the survivors learned.
        assert_eq!(login(lab.pod(0), &name, "stale").0, 49);
        assert_eq!(directory.binds(&name), asked);
    }
}

/// A pod hangs with its sockets open. It is the coordinating member for the binds of a third of all names.
#[test]
fn binds_are_answered_while_the_member_that_coordinates_their_names_hangs() {
    const NAMES: usize = 30;
    let directory = scripted_directory(3 * NAMES);
    let mut lab = Lab::start(&Plan::new(3, directory.addr()));
    let try_all = |lab: &Lab, names: std::ops::Range<usize>| {
        for number in names {
            assert_eq!(login(lab.pod(number % 2), &dn(number), "stale").0, 49);
        }
    };
    lab.pod_mut(2).freeze();
    try_all(&lab, 0..NAMES);
    wait_until_one_of_three_is_given_up(&lab);
    let unleased = || lab.sum("bindproxy_cluster_leases_total", &[("result", "unleased")]);
    let before = unleased();
    try_all(&lab, NAMES..2 * NAMES);
    assert_eq!(unleased(), before, "binds still go without the owner that was given up");
    for number in 0..2 * NAMES {
        assert_eq!(directory.failures(&dn(number)), 1, "{}", dn(number));
    }

    lab.pod_mut(2).thaw();
    let watch = Stopwatch::start();
    lab.wait_until_whole(SOON);
    lab.wait_until_equal(2.0 * NAMES as f64, SOON);
    watch.report("the pod that hung is back");
    for number in 0..2 * NAMES {
        assert_eq!(login(lab.pod(2), &dn(number), "stale").0, 49);
        assert_eq!(login(lab.pod(2), &dn(number), "right").0, 0);
        assert_eq!(directory.binds(&dn(number)), 2, "one failure and one login of {}", dn(number));
    }
    try_all(&lab, 2 * NAMES..3 * NAMES);
}

/// With `coordination: Strict`, no member forwards a bind without permission from the coordinating member. A member
/// that gets none disconnects the client.
#[test]
fn with_strict_coordination_no_bind_is_forwarded_without_permission_from_the_coordinating_member() {
    const NAMES: usize = 60;
    let directory = scripted_directory(NAMES);
    let mut lab = Lab::start(&Plan::new(3, directory.addr()).coordination("Strict"));
    lab.pod_mut(2).freeze();
    let mut disconnected = 0;
    for number in 0..NAMES {
        let code = try_login(&lab.pod(number % 2).endpoint(), &dn(number), "stale");
        let asked = directory.binds(&dn(number));
        match code {
            Some(49) => assert_eq!(asked, 1),
            None => {
                assert_eq!(asked, 0, "the bind got no answer, but it was forwarded");
                disconnected += 1;
            }
            Some(other) => panic!("{other}"),
        }
    }
    assert!(disconnected > 0, "the binds waited until the owner was given up");
    wait_until_one_of_three_is_given_up(&lab);
    for number in 0..NAMES {
        assert_eq!(login(lab.pod(number % 2), &dn(number), "stale").0, 49);
        assert_eq!(directory.binds(&dn(number)), 1, "{}", dn(number));
    }
    lab.pod_mut(2).thaw();
    lab.wait_until_whole(SOON);
}

/// A pod that dies returns as a new member, and copies everything that the others know before it serves.
#[test]
fn a_restarted_pod_gets_all_failures_from_its_peer() {
    let directory = scripted_directory(40);
    let mut lab = Lab::start(&Plan::new(2, directory.addr()));
    for number in 0..40 {
        assert_eq!(login(lab.pod(number % 2), &dn(number), "stale").0, 49);
    }
    lab.wait_until_equal(40.0, SOON);
    lab.pod_mut(1).kill();
    let watch = Stopwatch::start();
    lab.pod_mut(1).start();
    watch.report("a pod came back");
    for number in 0..40 {
        assert_eq!(login(lab.pod(1), &dn(number), "stale").0, 49);
        assert_eq!(directory.binds(&dn(number)), 1, "{}", dn(number));
    }
    lab.wait_until_whole(SOON);
}
