//! A network partition between the pods, while clients and the directory still reach all of them.

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::{login, storm};
use bindproxy_tests::lab::pod::Pod;
use bindproxy_tests::wait::{self, Stopwatch};

use crate::fixture::{PATIENT, SOON, plan, slapd};

const LEFT: [usize; 2] = [0, 1];
const RIGHT: [usize; 3] = [2, 3, 4];

/// Returns whether the pod has closed all connections except those to the given number of members. Of the two
/// connections to a member, one is lost before the other.
fn is_with(pod: &Pod, others: f64) -> bool {
    pod.peers("alive") == others && pod.links("in") == others && pod.links("out") == others
}

fn coordinate(lab: &mut Lab, coordination: &str) {
    for number in 0..lab.pods().len() {
        lab.pod_mut(number).set_coordination(coordination);
        lab.pod(number).reload();
    }
}

#[test]
fn both_sides_of_a_partition_serve_and_converge_when_it_heals() {
    let mut lab = Lab::start(&plan(5).section("upstreamPolicy", PATIENT));
    let watch = Stopwatch::start();
    lab.part(&LEFT, &RIGHT);
    // Before any member has noticed the partition, binds must not hang.
    let dn = slapd().add_user("parted-at-once", "right");
    for pod in lab.pods() {
        assert_eq!(login(pod, &dn, "right").0, 0);
    }
    for pod in lab.some(&LEFT) {
        wait::until_true("the left to see itself alone", SOON, || is_with(pod, 1.0));
    }
    for pod in lab.some(&RIGHT) {
        wait::until_true("the right to see itself alone", SOON, || is_with(pod, 2.0));
    }
    watch.report("the partition was noticed");

    let dn = slapd().add_user("parted", "right");
    // `Strict` coordination keeps a slow coordinating member from causing an extra forwarded bind.
    coordinate(&mut lab, "Strict");
    std::thread::scope(|scope| {
        let left = scope.spawn(|| storm(&lab.some(&LEFT), &dn, "stale").expect(49));
        let right = storm(&lab.some(&RIGHT), &dn, "stale").expect(49);
        let left = left.join().expect("the left side's thread");
        println!("the slowest bind: {:?} on the left, {:?} on the right", left.slowest, right.slowest);
    });
    coordinate(&mut lab, "Lease");
    let asked = slapd().binds(&dn);
    assert!(asked <= 2, "{asked} attempts with two sides; leases: {}", lab.leases());
    assert_eq!(slapd().failures(&dn), asked);

    // Each side of the partition caches failures that the other side does not know.
    for number in 0..20 {
        let dn = slapd().add_user(&format!("parted-{number}"), "right");
        let pod = if number % 2 == 0 { lab.pod(0) } else { lab.pod(4) };
        assert_eq!(login(pod, &dn, "stale").0, 49);
    }
    lab.network().heal();
    let watch = Stopwatch::start();
    let entries = lab.wait_until_equal(21.0, SOON);
    watch.report(&format!("converged on {entries} entries after the heal"));
    lab.wait_until_whole(SOON);
    for number in 0..20 {
        let dn = bindproxy_tests::slapd::Slapd::dn(&format!("parted-{number}"));
        for pod in lab.pods() {
            assert_eq!(login(pod, &dn, "stale").0, 49);
        }
        assert_eq!(slapd().binds(&dn), 1, "{dn}");
    }

    loss_in_one_direction(&lab);
}

/// One pod receives from all others, but none receives from it. Then the direction is reversed.
fn loss_in_one_direction(lab: &Lab) {
    const OTHERS: [usize; 4] = [1, 2, 3, 4];
    for (case, (from, to)) in [(&[0][..], &OTHERS[..]), (&OTHERS[..], &[0][..])].into_iter().enumerate() {
        let before = lab.wait_until_equal(0.0, SOON);
        lab.network().cut(from, to);
        for number in 0..6 {
            let dn = slapd().add_user(&format!("one-way-{case}-{number}"), "right");
            for pod in [lab.pod(0), lab.pod(1), lab.pod(0)] {
                assert_eq!(login(pod, &dn, "stale").0, 49);
            }
            let asked = slapd().binds(&dn);
            assert!((1..=2).contains(&asked), "{asked} attempts for {dn}");
            assert_eq!(login(lab.pod(0), &dn, "right").0, 0);
        }
        // Connections need both directions, so after a while all members notice the loss.
        wait::until_true("the pod to see itself alone", SOON, || is_with(lab.pod(0), 0.0));
        for pod in lab.some(&OTHERS) {
            wait::until_true("the others to see themselves alone", SOON, || is_with(pod, 3.0));
        }
        let (dn, leases) = (slapd().add_user(&format!("one-way-late-{case}"), "right"), lab.pod(0).leases());
        assert_eq!(login(lab.pod(0), &dn, "stale").0, 49);
        assert_eq!(lab.pod(0).leases(), leases, "it still asks members that it has given up");
        lab.network().heal();
        let watch = Stopwatch::start();
        lab.wait_until_equal(before + 7.0, SOON);
        lab.wait_until_whole(SOON);
        watch.report("converged after the loss of one direction");
    }
}
