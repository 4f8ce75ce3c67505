//! One pod loses 30 % of what it sends to the others, and nothing of what they send to it.

use std::time::Duration;

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::login;
use bindproxy_tests::wait::{self, Stopwatch};

use crate::fixture::{SOON, plan, slapd};

const LASTS: Duration = Duration::from_secs(15);

/// No member is considered gone, no client notices, and all members learn each other's failures.
#[test]
fn no_member_is_dropped_on_a_lossy_network() {
    let lab = Lab::start(&plan(3));
    let person = slapd().add_user("lossy-person", "right");
    lab.network().lose(&[0], &[1, 2]);
    let watch = Stopwatch::start();
    let mut learned = Vec::new();
    while watch.elapsed() < LASTS || learned.len() < 30 {
        let name = slapd().add_user(&format!("lossy-{}", learned.len()), "right");
        assert_eq!(login(lab.pod(learned.len() % 3), &name, "stale").0, 49);
        learned.push(name);
        wait::until_true("all pods to hear of the last failure", SOON, || {
            lab.pods().iter().all(|pod| pod.entries() >= learned.len() as f64)
        });
        assert!(lab.pods().iter().all(|pod| login(pod, &person, "right").0 == 0));
        assert!(lab.pods().iter().all(|pod| pod.peers("alive") == 2.0), "a member was taken for gone");
        assert!(lab.pods().iter().all(|pod| pod.peers("left") == 0.0), "nobody said goodbye");
    }
    println!("{} passwords in {:?}", learned.len(), watch.elapsed());

    lab.network().heal();
    lab.wait_until_whole(SOON);
    for name in &learned {
        assert!(lab.pods().iter().all(|pod| login(pod, name, "stale").0 == 49));
        assert_eq!(slapd().binds(name), 1, "{name}: known by all before the next began");
    }
}
