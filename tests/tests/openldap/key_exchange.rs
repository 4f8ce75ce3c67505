//! The size of the first message of TLS to a directory, which some firewalls limit.

use std::io::Read as _;
use std::net::{SocketAddr, TcpListener};

use bindproxy_tests::ports;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::login;

/// What every IPv4 host must take in one segment (RFC 9293 section 3.7.1).
const SMALLEST_SEGMENT: usize = 536;

fn proxy(slapd: &Slapd, server: SocketAddr, fields: &str) -> Proxy {
    let (host, port, ca) = (server.ip(), server.port(), slapd.authority().ca_file.display());
    let tls = format!("mode: LDAPS, serverName: localhost, caFile: {ca}, {fields}");
    Configuration::default()
        .written_upstream(&format!("name: dc1, host: '{host}', port: {port}, tls: {{{tls}}}"))
        .start()
}

#[test]
fn a_classical_key_exchange_fits_into_one_packet_and_logs_in() {
    let Some(slapd) = Slapd::shared() else { return };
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
