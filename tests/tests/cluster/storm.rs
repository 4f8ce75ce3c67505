//! One stale password at several pods in the same moment.

use std::thread;
use std::time::Duration;

use bindproxy_core::decision::ask_coordinator::LEASE_DEADLINE;
use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::{login, storm};
use bindproxy_tests::lab::plan::Plan;
use bindproxy_tests::lab::pod::Pod;
use bindproxy_tests::request::Change;
use bindproxy_tests::wait;

use crate::fixture::{PATIENT, SOON, own_slapd, plan, slapd, strict_plan};

/// With coordination (one member permits each forwarded bind), the directory is asked only once, whichever pods the
/// device connects to.
#[test]
fn a_stale_password_sent_to_all_pods_at_once_reaches_the_directory_once() {
    let slapd = own_slapd();
    let plan = Plan::new(5, slapd.endpoint().socket_address());
    let lab = Lab::start(&plan.coordination("Strict").section("upstreamPolicy", PATIENT));
    let dn = slapd.add_user("storm-lease", "right");
    // Freeze slapd until all pods have their binds. Otherwise a pod that is scheduled late has the failure cached
    // before its first bind, and never asks the coordinating member.
    slapd.process().freeze();
    thread::scope(|scope| {
        scope.spawn(|| storm(&lab.some(&[0, 1, 2]), &dn, "stale").expect(49));
        wait::until_true("two pods to ask the owner", SOON, || lab.lease_messages() >= 4.0);
        slapd.process().thaw();
    });
    assert_eq!((slapd.failures(&dn), slapd.binds(&dn)), (1, 1), "leases: {}", lab.leases());
    let _answers = storm(&lab.some(&[3, 4]), &dn, "stale").expect(49);
    assert_eq!(slapd.failures(&dn), 1, "and after 320 over the other two");
    assert_eq!(slapd.binds(&dn), 1);

    // A success clears slapd's failure count, so from here on the test counts binds in its log.
    thread::scope(|scope| {
        let user = scope.spawn(|| lab.pods().iter().map(|pod| login(pod, &dn, "right").0).collect::<Vec<_>>());
        let _answers = storm(&lab.some(&[0, 1, 2, 3, 4]), &dn, "stale").expect(49);
        assert_eq!(user.join().expect("the owner's thread"), [0; 5], "the owner logs in meanwhile, everywhere");
    });
    assert_eq!(slapd.binds(&dn), 6, "one failure and five logins");
    let prevented = lab.sum("bindproxy_lockout_attempts_prevented_total", &[]);
    assert_eq!(prevented, 479.0 + 320.0 + 800.0, "attempts prevented, over all pods");
}

/// With `coordination: Lease`, a pod may forward an extra bind only if it has waited for the coordinating member until
/// the deadline.
#[test]
fn a_stale_password_reaches_the_directory_once_while_the_coordinating_member_answers_in_time() {
    let lab = Lab::start(&plan(3));
    for number in 0..6 {
        let dn = slapd().add_user(&format!("storm-in-time-{number}"), "right");
        let answers = storm(&lab.some(&[0, 1, 2]), &dn, "stale").expect(49);
        // Allow 1 ms, because a pod's clock counts whole milliseconds.
        let late = answers.slowest.iter().filter(|took| **took + Duration::from_millis(1) >= LEASE_DEADLINE).count();
        let asked = slapd().binds(&dn);
        assert!((1..=1 + late).contains(&asked), "{asked} attempts, {:?}; leases: {}", answers.slowest, lab.leases());
        // A pod skips a coordinating member that answered late, until it receives another message from that member.
        lab.pods().iter().for_each(Pod::wait_until_heard);
    }
}

/// The user changed the password at the directory, and every pod has the old one cached as known-good. With
/// coordination between members, the old password reaches the directory once, not once through each pod.
#[test]
fn a_replaced_password_that_last_worked_at_every_pod_reaches_the_directory_only_once() {
    let lab = Lab::start(&strict_plan(3));
    let dns: Vec<String> = (0..6).map(|number| slapd().add_user(&format!("storm-changed-{number}"), "old")).collect();
    for dn in &dns {
        for pod in lab.pods() {
            assert_eq!(login(pod, dn, "old").0, 0);
        }
        slapd().modify(dn, &[(Change::Replace, "userPassword", &[b"new"])]);
    }
    // A password that succeeded within the last second is forwarded without coordination, so wait that out.
    std::thread::sleep(Duration::from_millis(1_100));
    for dn in &dns {
        let _answers = storm(&lab.some(&[0, 1, 2]), dn, "old").expect(49);
        assert_eq!((slapd().failures(dn), slapd().binds(dn)), (1, 4), "{dn}; leases: {}", lab.leases());
        assert_eq!(login(lab.pod(0), dn, "new").0, 0);
    }
}

/// Uses many names at once, so that every pod is the coordinating member for some. Each name reaches the directory
/// once.
#[test]
fn a_stale_password_reaches_the_directory_once_for_each_of_many_names() {
    let lab = Lab::start(&strict_plan(3));
    let dns: Vec<String> = (0..12).map(|number| slapd().add_user(&format!("storm-many-{number}"), "right")).collect();
    thread::scope(|scope| {
        for dn in &dns {
            let lab = &lab;
            scope.spawn(move || {
                for pod in lab.pods() {
                    assert_eq!(login(pod, dn, "stale").0, 49);
                }
            });
        }
    });
    for dn in &dns {
        assert_eq!((slapd().failures(dn), slapd().binds(dn)), (1, 1), "{dn}; leases: {}", lab.leases());
    }
}

/// Without coordination between members, each pod forwards a password whose failure it has not learned of yet.
#[test]
fn without_coordination_a_stale_password_reaches_the_directory_once_for_each_pod() {
    let lab = Lab::start(&plan(3).coordination("Local"));
    let dn = slapd().add_user("storm-local", "right");
    // slapd locks at the third failure, so it still checks all three attempts, one from each pod.
    let _answers = storm(&lab.some(&[0, 1, 2]), &dn, "stale");
    let asked = slapd().binds(&dn);
    println!("coordination Local: {asked} attempts of 480 binds over three pods");
    assert!((1..=3).contains(&asked), "{asked} attempts over three pods");
}
