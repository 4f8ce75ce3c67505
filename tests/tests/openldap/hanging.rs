//! The first of two servers without TLS hangs. Its kernel still accepts connections.

use std::thread;
use std::time::Duration;

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

/// Logins keep coming, each without waiting for the one before, until the server counts as down.
fn is_left_while_clients_keep_coming(policy: &str, limit: Duration) {
    let [first, second] = [(); 2].map(|()| Slapd::start(&Settings::default()));
    let [dn, _] = [&first, &second].map(|server| server.add_user("alice", "right"));
    let proxy = Configuration::default()
        .upstream("first", &first.endpoint(), "priority: 0")
        .upstream("second", &second.endpoint(), "priority: 1")
        .section("upstreamPolicy", policy)
        .start();
    let front = proxy.endpoint();
    let is_up = || proxy.metric("bindproxy_upstream_up", &[("upstream", "first")]) == 1.0;
    assert_eq!((login(&front, &dn, "right"), second.binds(&dn)), (0, 0));

    first.process().freeze();
    thread::scope(|scope| {
        let mut person = 0;
        wait::until_true("the server that hangs to count as down", limit, || {
            person += 1;
            let (front, name) = (&front, Slapd::dn(&format!("nobody-{person}")));
            scope.spawn(move || front.connect().try_bind(&name, "any"));
            !is_up()
        });
    });
    assert_eq!([(); 5].map(|()| login(&front, &dn, "right")), [0; 5]);
    assert_eq!((second.binds(&dn), is_up()), (5, false));
    first.process().thaw();
}

#[test]
fn clients_fail_over_from_a_hanging_server_without_health_checks() {
    is_left_while_clients_keep_coming("requestTimeoutSeconds: 2, healthCheck: {enabled: false}", PATIENCE);
}

mod slow {
    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn clients_fail_over_from_a_hanging_server_with_default_settings() {
        is_left_while_clients_keep_coming("", 2 * PATIENCE);
    }
}
