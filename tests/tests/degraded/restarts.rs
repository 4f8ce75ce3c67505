//! An application that is idle while the directory or the proxy restarts does not fail its next request.

use std::net::TcpStream;

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::programs::Program;
use crate::server::slapd;

#[test]
fn idle_applications_reconnect_without_an_error_after_a_directory_or_proxy_restart() {
    let mut server = slapd(Settings::default());
    let policy = "connectTimeoutSeconds: 60, requestTimeoutSeconds: 60";
    let mut proxy = Configuration::in_front_of(&server.endpoint()).section("upstreamPolicy", policy).start();
    let mut programs = Program::both(&proxy.endpoint());
    let mut look_up = || programs.each_mut().map(Program::look_up);
    assert_eq!(look_up(), [Ok(()), Ok(())]);

    server.stop();
    server.start_again();
    proxy.wait_for_gauge("bindproxy_connections_active", &[], 0.0);
    // If the proxy has noticed the outage, its LDAP port stays closed until it next probes the directory.
    wait::until_true("the port", PATIENCE, || TcpStream::connect(proxy.endpoint().socket_address()).is_ok());
    assert_eq!(look_up(), [Ok(()), Ok(())], "after a restart of the directory");
    proxy.restart();
    assert_eq!(look_up(), [Ok(()), Ok(())], "after a restart of the proxy");
}
