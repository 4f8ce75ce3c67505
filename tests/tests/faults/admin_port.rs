//! Bursts of connections to the admin port beside the probes of a kubelet. `make bench` sends them with the kubelet's
//! own timeout.

use bindproxy_tests::probes::{self, FAILURE_THRESHOLD};
use bindproxy_tests::wait::PATIENCE;

use crate::fixture::fixture;

#[test]
fn bursts_of_connections_do_not_have_the_pod_restarted() {
    let (_directory, proxy) = fixture();
    let failures = probes::failures_in_a_row(proxy.admin_address(), PATIENCE);
    assert!(failures.len() < FAILURE_THRESHOLD, "{failures:?}");
}
