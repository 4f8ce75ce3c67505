//! A load balancer in front of the proxy, whose health checks begin TLS.

use std::process::Command;

use bindproxy_tests::process::{self, Process};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{packages, ports};

const HAPROXY: &str = "/usr/sbin/haproxy";

#[test]
fn health_checks_are_not_logged_but_a_client_that_rejects_the_certificate_is() {
    packages::require(&[HAPROXY]);
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let (front, files) = (proxy.ldaps(), Scratch::new("haproxy"));
    let server = |version| {
        let address = front.socket_address();
        format!(" server {version} {address} check check-ssl verify none inter 20ms ssl-max-ver {version}\n")
    };
    let text = format!(
        "listen ldaps\n bind {}\n mode tcp\n timeout connect 30s\n timeout check 30s\n{}{}",
        ports::free_address(),
        server("TLSv1.2"),
        server("TLSv1.3")
    );
    let mut command = Command::new(HAPROXY);
    command.args(["-db", "-f"]).arg(files.write("haproxy.cfg", text));
    let _haproxy = Process::start("haproxy", &mut command, &files.join("log"));
    wait::until_true("100 checks", PATIENCE, || proxy.metric("bindproxy_connections_closed_total", &[]) >= 100.0);
    assert!(!proxy.log().contains("configure it with the CA certificate"), "{}", proxy.log());

    let other_authority = slapd.ldaps().ca_file.unwrap();
    wait::until_true("a line about libldap", PATIENCE, || {
        let mut search = Command::new("ldapsearch");
        let (status, _) = process::outcome(search.args(["-xH", &front.url()]).env("LDAPTLS_CACERT", &other_authority));
        assert!(!status.success());
        proxy.log().contains("configure it with the CA certificate")
    });
}
