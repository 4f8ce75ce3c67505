//! A member that cannot be found by discovery, as when the DNS record of a new pod reaches some members later than
//! others.

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::storm;

use crate::fixture::{SOON, slapd, strict_plan};

/// A member connects back to any member that connects to it, so each can ask the other for permission to forward a
/// bind.
#[test]
fn a_member_that_discovers_no_peers_joins_those_that_dial_it() {
    let mut lab = Lab::prepare(&strict_plan(2));
    let own = lab.pod(1).cluster_address();
    lab.pod_mut(1).set_discovery(&format!("{{static: [\"{own}\"]}}"));
    lab.launch(&[0, 1]);
    lab.wait_until_whole(SOON);
    // Use several names, so that each pod is the coordinating member for some.
    for number in 0..6 {
        let dn = slapd().add_user(&format!("one-sided-{number}"), "right");
        let _answers = storm(&lab.some(&[0, 1]), &dn, "stale").expect(49);
        assert_eq!((slapd().failures(&dn), slapd().binds(&dn)), (1, 1), "{dn}; leases: {}", lab.leases());
    }
    // The member that discovers no peers can reconnect to the first one only by being dialed.
    lab.pod_mut(0).kill();
    lab.launch(&[0]);
    lab.wait_until_whole(SOON);
}
