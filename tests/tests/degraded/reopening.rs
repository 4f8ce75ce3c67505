//! The only server returns after the proxy has closed its port.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::ldap::Security;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::try_login;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::server::{RIGHT, slapd};

/// The manual promises a login within this time of the server's return.
const PROMISE: Duration = Duration::from_secs(2);

fn logins_resume(fault: impl FnOnce(&mut Slapd), repair: impl FnOnce(&mut Slapd)) {
    let mut server = slapd(Settings::default());
    let proxy = Configuration::in_front_of(&server.ldaps()).start();
    let logs_in = || try_login(&proxy.ldaps(), &Slapd::dn("person-0"), RIGHT) == Some(0);
    assert!(logs_in());
    fault(&mut server);
    proxy.wait_for_gauge("bindproxy_upstream_up", &[], 0.0);
    wait::until_true("the closed port", 2 * PATIENCE, || proxy.endpoint().try_connect().is_err());
    repair(&mut server);
    let watch = Stopwatch::start();
    wait::until_true("a login", PATIENCE, logs_in);
    watch.report("the first login");
    assert!(watch.elapsed() <= PROMISE, "{:?}", watch.elapsed());
}

#[test]
fn a_login_succeeds_within_2_s_of_the_start_of_the_only_server() {
    logins_resume(Slapd::stop, Slapd::start_again);
}

#[test]
fn a_login_succeeds_within_2_s_of_the_end_of_a_long_pause_of_the_only_server() {
    logins_resume(|server| server.process().freeze(), |server| server.process().thaw());
}

/// Each connection would cost the server a TLS handshake when it returns.
#[test]
fn probes_do_not_queue_at_a_server_that_has_paused() {
    let server = slapd(Settings::default());
    let counter = Forwarder::start(server.ldaps().socket_address());
    let upstream = counter.endpoint().secured(Security::Ldaps, &server.authority().ca_file);
    let proxy = Configuration::in_front_of(&upstream).start();
    assert_eq!(try_login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT), Some(0));
    server.process().freeze();
    wait::until_true("the server to count as down", 2 * PATIENCE, || proxy.metric("bindproxy_upstream_up", &[]) == 0.0);
    let before = counter.connections();
    let watch = Stopwatch::start();
    sleep(Duration::from_secs(10));
    let connections = counter.connections() - before;
    let seconds = watch.elapsed().as_secs() as usize;
    server.process().thaw();
    // The proxy sends a health check every 5 s and a probe every 10 s.
    assert!(connections <= 2 + seconds * 3 / 10, "{connections} connections in {seconds} s");
}
