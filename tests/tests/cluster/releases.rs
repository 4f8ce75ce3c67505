//! Members of this build beside members of a release.

use bindproxy_tests::lab::Lab;
use bindproxy_tests::proxy::binary;
use bindproxy_tests::releases;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::fixture::{plan, slapd};

/// The records of the first release are shorter than all later ones.
#[test]
#[cfg_attr(lacks = "history", ignore = "needs the history of git")]
fn a_member_that_cannot_be_read_is_named_and_left_alone() {
    let first = releases::all()[0];
    let dn = slapd().add_user("beside-unreadable", "right");
    let mut lab = Lab::prepare(&plan(2));
    (0..2).for_each(|pod| lab.pod_mut(pod).set_program(&first.binary()));
    lab.launch(&[0, 1]);
    lab.wait_until_whole(PATIENCE);
    assert_eq!(login(&lab.pod(0).endpoint(), &dn, "stale"), 49);

    let replace = |lab: &mut Lab, pod| {
        lab.pod_mut(pod).stop();
        lab.pod_mut(pod).set_program(&binary());
        lab.pod_mut(pod).start();
    };
    replace(&mut lab, 1);
    let updated = lab.pod(1);
    assert_eq!(updated.metric("bindproxy_cluster_joined", &[("complete", "false")]), 1.0);
    let log = updated.log();
    let warning = log.lines().find(|line| line.contains("cannot read the messages of a member")).expect(&log);
    for part in ["WARN", "pod-0", "member_version", "own_version", "51 bytes", "run the same release"] {
        assert!(warning.contains(part), "{part}: {warning}");
    }
    // It has waited 10 s for the other one. A member that dials again at once makes hundreds of connections in that time.
    let greetings = updated.metric("bindproxy_cluster_messages_total", &[("direction", "in"), ("kind", "hello")]);
    assert!(greetings <= 10.0, "{greetings}");
    assert_eq!(login(&updated.endpoint(), &dn, "right"), 0);

    replace(&mut lab, 0);
    lab.wait_until_whole(PATIENCE);
    wait::until_true("a complete join", PATIENCE, || {
        lab.pod(0).metric("bindproxy_cluster_joined", &[("complete", "true")]) == 1.0
    });
}
