//! Bursts of connections to the admin port during a kubelet's probes. `make bench` sends the probes with the kubelet's
//! own timeout.

use bindproxy_tests::probes::{self, FAILURE_THRESHOLD};
use bindproxy_tests::wait::PATIENCE;

use crate::fixture::fixture;

#[test]
fn connection_bursts_on_the_admin_port_do_not_fail_enough_health_probes_to_restart_the_pod() {
    let (_directory, proxy) = fixture();
    let failures = probes::failures_in_a_row(proxy.admin_address(), PATIENCE);
    assert!(failures.len() < FAILURE_THRESHOLD, "{failures:?}");
}
