//! The key exchange of TLS: the size of the first message to a directory, which some firewalls limit, and the round
//! trips of a client.

use std::io::Read as _;
use std::net::{SocketAddr, TcpListener};
use std::process::Command;

use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::{ports, process};

/// The size in bytes that every IPv4 host must accept in one TCP segment (RFC 9293 section 3.7.1).
const SMALLEST_SEGMENT: usize = 536;

fn proxy(slapd: &Slapd, server: SocketAddr, fields: &str) -> Proxy {
    let (host, port, ca) = (server.ip(), server.port(), slapd.authority().ca_file.display());
    let tls = format!("mode: LDAPS, serverName: localhost, caFile: {ca}, {fields}");
    Configuration::default()
        .written_upstream(&format!("name: dc1, host: '{host}', port: {port}, tls: {{{tls}}}"))
        .start()
}

#[test]
fn a_non_post_quantum_key_exchange_fits_into_one_packet_and_logs_in() {
    let slapd = Slapd::shared();
    let first_record = |fields| {
        let firewall = TcpListener::bind(ports::free_address()).unwrap();
        let _proxy = proxy(slapd, firewall.local_addr().unwrap(), fields);
        let mut header = [0; 5];
        firewall.accept().unwrap().0.read_exact(&mut header).unwrap();
        header.len() + usize::from(u16::from_be_bytes([header[3], header[4]]))
    };
    assert!(first_record("") > SMALLEST_SEGMENT);
    assert!(first_record("keyExchange: Classical") <= SMALLEST_SEGMENT);

    let proxy = proxy(slapd, slapd.ldaps().socket_address(), "keyExchange: Classical");
    assert_eq!(login(&proxy.endpoint(), &slapd.add_user("classical", "right"), "right"), 0);
}

#[test]
fn a_client_gets_its_preferred_key_exchange_group_without_a_second_tls_hello() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let address = proxy.ldaps().socket_address().to_string();
    for (groups, chosen) in [
        ("X25519:P-256:P-384", "X25519"),
        ("P-256:P-384", "prime256v1"),
        ("P-384:X25519", "secp384r1"),
        ("P-384", "secp384r1"),
    ] {
        let mut client = Command::new("openssl");
        let (_, said) = process::outcome(client.args(["s_client", "-msg", "-groups", groups, "-connect", &address]));
        // OpenSSL 3.0 says "Server Temp Key", and 3.5 "Peer Temp Key".
        let key = said.lines().find(|line| line.contains(" Temp Key: ")).expect(&said);
        assert!(key.contains(chosen) && said.matches("ClientHello").count() == 1, "{groups}: {said}");
    }
}
