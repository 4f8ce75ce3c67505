//! The behavior of a relayed connection: closing, flow control, limits, TLS, and the client address that the target
//! sees.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use bindproxy::proxy_protocol::{Ends, header};
use bindproxy_tests::idle;
use bindproxy_tests::ldap::{Endpoint, Security};
use bindproxy_tests::ports;
use bindproxy_tests::wait::PATIENCE;

use crate::fixture::{Greeter, Guest, Relaying, one_relay, read_all, visit};

#[test]
fn relayed_bytes_arrive_complete_and_only_as_fast_as_the_client_reads() {
    let (server, front) = (Greeter::start("server"), ports::free_address());
    let proxy = Relaying::start(&one_relay(front, &[server.address], ""));
    let (guest, _) = Guest::enter(front).unwrap();
    let mut writer = guest.stream.get_ref().try_clone().unwrap();
    let octets: Vec<u8> = (0..20_000_000_u32).map(|at| (at % 251) as u8).collect();
    let sent = octets.clone();
    let writing = std::thread::spawn(move || {
        writer.write_all(&sent).unwrap();
        writer.shutdown(std::net::Shutdown::Write).unwrap();
    });
    // Until the client reads, the echoed data backs up at the proxy, which must not buffer all of it.
    std::thread::sleep(Duration::from_millis(500));
    assert!(proxy.process.resident_bytes() < 60_000_000);
    let mut echoed = Vec::new();
    let mut stream = guest.stream;
    stream.read_to_end(&mut echoed).unwrap();
    writing.join().unwrap();
    assert!(echoed == octets, "{} octets came back", echoed.len());
    let bytes = "bindproxy_relay_bytes_total";
    proxy.wait_for_metric(bytes, &[("direction", "in")], 20_000_000.0);
    proxy.wait_for_metric(bytes, &[("direction", "out")], 20_000_000.0 + "server 127.0.0.1\n".len() as f64);
}

#[test]
fn an_idle_connection_is_closed_and_a_busy_one_is_not() {
    let (server, front) = (Greeter::start("server"), ports::free_address());
    let _proxy = Relaying::start(&one_relay(front, &[server.address], "idleTimeoutSeconds: 2"));
    let enter = || Guest::enter(front).unwrap().0.stream.into_inner();
    idle::assert_closed_only_when_idle(enter, b"still here", Duration::from_secs(2));
}

#[test]
fn the_idle_timeout_for_ldap_clients_does_not_apply_to_relayed_connections() {
    let (server, front) = (Greeter::start("server"), ports::free_address());
    let text =
        one_relay(front, &[server.address], "") + "\nlimits: {idleTimeoutSeconds: 1, maxConnectionAgeSeconds: 1}";
    let _proxy = Relaying::start(&text);
    let (mut guest, _) = Guest::enter(front).unwrap();
    std::thread::sleep(Duration::from_secs(4));
    guest.echo("still here").unwrap();
}

#[test]
fn a_client_over_the_connection_limit_is_closed_without_data() {
    let (server, front) = (Greeter::start("server"), ports::free_address());
    let text = one_relay(front, &[server.address], "") + "\nlimits: {maxConnections: 1}";
    let _proxy = Relaying::start(&text);
    let (mut guest, _) = Guest::enter(front).unwrap();
    assert_eq!(read_all(front), b"");
    guest.echo("the first one is served").unwrap();
}

#[test]
fn a_relay_speaks_tls_on_either_side() {
    let server = Greeter::start("server");
    let (plain, tls) = (ports::free_address(), ports::free_address());
    let proxy = Relaying::start(&format!(
        "listeners:\n\
         - {{name: plain, address: \"{plain}\", relay: encrypts}}\n\
         - {{name: tls, address: \"{tls}\", relay: decrypts, tls: TLS}}\n\
         serverTLS: {{certificateFile: server.crt, keyFile: server.key}}\n\
         relays:\n\
         - name: encrypts\n\
         \x20 targets: [{{name: a, host: 127.0.0.1, port: {}, tls: {{mode: TLS, caFile: ca.crt, serverName: localhost}}}}]\n\
         - name: decrypts\n\
         \x20 targets: [{{name: b, host: 127.0.0.1, port: {}}}]\n",
        tls.port(),
        server.address.port()
    ));
    assert_eq!(visit(plain).unwrap(), "server", "through both");
    let client = Endpoint::tcp(tls).secured(Security::Ldaps, &proxy.authority.ca_file);
    client.try_connect().expect("a handshake with the certificate of the proxy");
    assert_eq!(proxy.metric("bindproxy_relay_connections_total", &[("relay", "encrypts"), ("result", "tls")]), 0.0);
}

#[test]
fn the_target_sees_the_configured_source_address_or_the_clients_address() {
    let (server, header_out) = (Greeter::start("server"), Greeter::behind_proxy("server"));
    let fronts = ports::free_addresses(3);
    let _proxy = Relaying::start(&format!(
        "listeners:\n\
         - {{name: a, address: \"{}\", relay: source}}\n\
         - {{name: b, address: \"{}\", relay: header}}\n\
         - {{name: c, address: \"{}\", relay: header, proxyProtocol: {{mode: V2, trustedCIDRs: [127.0.0.0/8]}}}}\n\
         relays:\n\
         - {{name: source, sourceAddress: 127.0.0.9, targets: [{{name: t, host: localhost, port: {}}}]}}\n\
         - {{name: header, sendProxyProtocol: V2, targets: [{{name: t, host: 127.0.0.1, port: {}}}]}}\n",
        fronts[0],
        fronts[1],
        fronts[2],
        server.address.port(),
        header_out.address.port()
    ));
    assert_eq!(Guest::enter(fronts[0]).unwrap().1, "server 127.0.0.9");
    // The client comes from another address of loopback than the proxy.
    let client = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
    client.bind(&std::net::SocketAddr::from((Ipv4Addr::new(127, 0, 0, 77), 0)).into()).unwrap();
    client.connect(&fronts[1].into()).unwrap();
    assert_eq!(greeting(TcpStream::from(client)), "server 127.0.0.77\n");
    let mut balancer = TcpStream::connect(fronts[2]).unwrap();
    let ends = Ends { client: "192.0.2.7:1234".parse().unwrap(), server: "192.0.2.1:25".parse().unwrap() };
    balancer.write_all(&header(Some(ends))).unwrap();
    assert_eq!(greeting(balancer), "server 192.0.2.7\n");
}

fn greeting(mut stream: TcpStream) -> String {
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream.shutdown(std::net::Shutdown::Write).unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    text
}

#[test]
fn connections_are_distributed_by_weight() {
    let servers = [Greeter::start("heavy"), Greeter::start("light"), Greeter::start("spare")];
    let front = ports::free_address();
    let [heavy, light, spare] = servers.each_ref().map(|server| server.address.port());
    let _proxy = Relaying::start(&format!(
        "listeners: [{{name: front, address: \"{front}\", relay: it}}]\n\
         relays:\n\
         - name: it\n\
         \x20 strategy: RoundRobin\n\
         \x20 targets: [{{name: a, host: 127.0.0.1, port: {heavy}, weight: 2}}, {{name: b, host: 127.0.0.1, port: {light}}},\n\
         \x20   {{name: c, host: 127.0.0.1, port: {spare}, weight: 0}}]\n",
    ));
    let servers: Vec<String> = (0..6).map(|_| visit(front).unwrap()).collect();
    assert_eq!(servers, ["heavy", "heavy", "light", "heavy", "heavy", "light"]);
}

#[test]
fn the_check_command_connects_to_every_relay_target() {
    let server = Greeter::start("server");
    let scratch = bindproxy_tests::scratch::Scratch::new("check");
    let closed = ports::free_address();
    let file = scratch.write("relay.yaml", one_relay(ports::free_address(), &[server.address, closed], ""));
    let mut check = std::process::Command::new(bindproxy_tests::proxy::binary());
    let output = check.args(["check", "--connect", "--config"]).arg(file).output().unwrap();
    let said = String::from_utf8(output.stdout).unwrap();
    assert!(said.contains(&format!("ok    it/t0 ({})\n", server.address)), "{said}");
    assert!(said.contains(&format!("FAIL  it/t1 ({closed}): cannot connect to ")), "{said}");
    assert!(!output.status.success());
}
