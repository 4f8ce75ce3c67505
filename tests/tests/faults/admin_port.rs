//! Bursts of connections to the admin port during a kubelet's probes. `make bench` sends the probes with the kubelet's
//! own timeout.

use bindproxy_tests::probes::{self, FAILURE_THRESHOLD};
use bindproxy_tests::wait::PATIENCE;

use crate::fixture::fixture;

#[test]
fn bursts_of_connections_do_not_fail_enough_probes_to_restart_the_pod() {
    let (_directory, proxy) = fixture();
    let failures = probes::failures_in_a_row(proxy.admin_address(), PATIENCE);
    assert!(failures.len() < FAILURE_THRESHOLD, "{failures:?}");
}
