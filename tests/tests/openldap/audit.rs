//! Audit events for the security team, including when their output fails.

use std::io::{BufRead as _, BufReader, Read as _};
use std::net::{IpAddr, TcpListener, TcpStream};
use std::process::Command;

use bindproxy::proxy_protocol::{self, Ends};
use bindproxy_tests::certificates::{Pair, Signer, server};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, process};
use rustls::{ServerConnection, StreamOwned};
use serde_json::Value;

#[test]
fn a_thousand_failed_binds_are_summarized_in_two_lines() {
    let slapd = Slapd::shared();
    let files = Scratch::new("audit");
    let file = files.path().join("audit.json");
    let fields = format!("format: OCSF, output: {{file: {}}}", file.display());
    let mut proxy = Configuration::in_front_of(&slapd.endpoint()).section("audit", &fields).start();
    let dn = slapd.add_user("audited", "right");
    (0..1000).for_each(|_| assert_eq!(login(&proxy.endpoint(), &dn, "old"), 49));
    assert_eq!(slapd.failures(&dn), 1);
    proxy.terminate();
    assert!(proxy.wait(PATIENCE).success());
    let text = std::fs::read_to_string(&file).unwrap();
    let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    println!("{text}");
    assert!(lines.len() <= 2, "{text}");
    assert_eq!(lines.iter().map(|line| line["count"].as_u64().unwrap()).sum::<u64>(), 1000, "{text}");
    assert!(lines.iter().all(|line| line["user"]["name"] == "audited" && line["src_endpoint"]["ip"] == "127.0.0.1"));
}

#[test]
fn two_devices_of_one_ipv6_network_are_told_apart() {
    let slapd = Slapd::shared();
    let files = Scratch::new("audit");
    let (file, address) = (files.path().join("audit.json"), ports::free_address());
    let mut proxy = Configuration::in_front_of(&slapd.endpoint())
        .listener(&format!(
            "name: lb, address: \"{address}\", proxyProtocol: {{mode: V2, trustedCIDRs: [127.0.0.0/8]}}"
        ))
        .section("audit", &format!("format: OCSF, output: {{file: {}}}", file.display()))
        .section("sources", "[{cidr: '2001:db8::6/128', name: Printer}]")
        .start();
    let dn = slapd.add_user("audited-ipv6", "right");
    let devices = ["2001:db8::5", "2001:db8::6"];
    for device in devices {
        let ends = Ends::new((device.parse::<IpAddr>().unwrap(), 40_000).into(), "[2001:db8::1]:389".parse().unwrap());
        let mut client = Endpoint::tcp(address).connect();
        client.send(&proxy_protocol::header(Some(ends)));
        assert_eq!(client.bind(&dn, "old"), 49);
    }
    let (_, offenders) = proxy.get("/api/v1/offenders").unwrap();
    assert!(devices.iter().all(|device| offenders.contains(&format!("\"{device}\""))), "{offenders}");
    assert!(offenders.contains("Printer"), "{offenders}");
    proxy.terminate();
    assert!(proxy.wait(PATIENCE).success());
    let text = std::fs::read_to_string(&file).unwrap();
    let address_in =
        |line| serde_json::from_str::<Value>(line).unwrap()["src_endpoint"]["ip"].as_str().unwrap().to_owned();
    let mut seen: Vec<String> = text.lines().map(address_in).collect();
    seen.sort();
    assert_eq!(seen, devices);
}

#[test]
fn logins_continue_while_audit_events_are_lost() {
    let slapd = Slapd::shared();
    let dn = slapd.add_user("unaudited", "right");
    let syslog = TcpListener::bind("127.0.0.1:0").unwrap();
    let full = "output: {file: /dev/full}".to_owned();
    // The syslog server accepts connections, and reads nothing until the end of the test.
    let port = syslog.local_addr().unwrap().port();
    let silent = format!("format: ECS, output: {{syslog: {{host: 127.0.0.1, port: {port}, tls: {{mode: Disabled}}}}}}");
    for (fields, result) in [(full, "dropped"), (silent, "written")] {
        let proxy = Configuration::in_front_of(&slapd.endpoint()).section("audit", &fields).start();
        assert_eq!(login(&proxy.endpoint(), &dn, "old"), 49);
        wait::until_true("an event", PATIENCE, || {
            proxy.metric("bindproxy_audit_events_total", &[("result", result)]) == 1.0
        });
        assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
        assert_eq!(proxy.log().contains("audit events are lost"), result == "dropped");
    }
    let mut message = Vec::new();
    syslog.accept().unwrap().0.read_to_end(&mut message).unwrap();
    let message = String::from_utf8(message).unwrap();
    let (length, rest) = message.split_once(' ').unwrap();
    assert_eq!(length.parse(), Ok(rest.len()), "{message}");
    let (head, event) = rest.split_once(" audit - ").unwrap();
    let [version, time, host, program, _process] = head.split(' ').collect::<Vec<_>>()[..] else { panic!("{message}") };
    assert_eq!((version, program), ("<85>1", "bindproxy"), "{message}");
    assert!(time.len() == "2030-01-02T03:04:05Z".len() && time.ends_with('Z'), "{message}");
    assert_eq!(host, std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap().trim());
    assert_eq!(serde_json::from_str::<Value>(event).unwrap()["user"]["name"], "unaudited");
}

#[test]
fn a_syslog_server_gets_tls_by_default_and_one_without_it_is_reported_with_the_fix() {
    const TLS_HANDSHAKE: u8 = 0x16;
    let slapd = Slapd::shared();
    let syslog = TcpListener::bind("127.0.0.1:0").unwrap();
    let fields = format!("output: {{syslog: {{host: localhost, port: {}}}}}", syslog.local_addr().unwrap().port());
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("audit", &fields).start();
    assert_eq!(login(&proxy.endpoint(), &slapd.add_user("syslog-default", "right"), "old"), 49);
    let (mut connection, mut first) = (syslog.accept().unwrap().0, [0]);
    connection.read_exact(&mut first).unwrap();
    assert_eq!(first, [TLS_HANDSHAKE]);
    wait::until_true("the fix", 2 * PATIENCE, || proxy.log().contains("set audit.output.syslog.tls.mode: Disabled"));
}

type Connection = BufReader<StreamOwned<ServerConnection, TcpStream>>;

fn accept(syslog: &TcpListener, identity: &Pair) -> Connection {
    syslog.set_nonblocking(true).unwrap();
    let (stream, _) = wait::until("a connection", PATIENCE, || syslog.accept().ok());
    stream.set_nonblocking(false).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    BufReader::new(StreamOwned::new(ServerConnection::new(identity.server_config()).unwrap(), stream))
}

/// Reads one length-prefixed syslog message (RFC 5425), and returns the bind name in it.
fn audited_name(connection: &mut Connection) -> String {
    let mut length = Vec::new();
    connection.read_until(b' ', &mut length).unwrap();
    let length = String::from_utf8(length).unwrap().trim_end().parse().unwrap();
    let mut message = vec![0; length];
    connection.read_exact(&mut message).unwrap();
    let message = String::from_utf8(message).unwrap();
    let (_, event) = message.split_once(" audit - ").unwrap();
    serde_json::from_str::<Value>(event).unwrap()["user"]["name"].as_str().unwrap().to_owned()
}

#[test]
fn a_syslog_server_with_tls_that_restarts_misses_no_event() {
    let slapd = Slapd::shared();
    let (files, signer) = (Scratch::new("siem"), Signer::new("siem"));
    let (ca, identity) = (files.write("ca.pem", signer.pem()), signer.sign(&server(&[])));
    let syslog = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = syslog.local_addr().unwrap().port();
    let tls = format!("tls: {{mode: TLS, caFile: {}}}", ca.display());
    let fields = format!("output: {{syslog: {{host: 127.0.0.1, port: {port}, {tls}}}}}");
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("audit", &fields).start();
    let mut connection = None;
    for name in ["siem-first", "siem-second", "siem-third"] {
        let dn = slapd.add_user(name, "right");
        assert_eq!(login(&proxy.endpoint(), &dn, "old"), 49);
        println!("{name}");
        // The second event arrives on the same connection as the first. When the proxy sends the third, it finds that
        // connection closed.
        let mut current = connection.take().unwrap_or_else(|| accept(&syslog, &identity));
        assert_eq!(audited_name(&mut current), name);
        connection = (name != "siem-second").then_some(current);
    }
}

#[test]
fn status_and_check_say_that_the_audit_file_cannot_be_written() {
    let slapd = Slapd::shared();
    let (files, dn) = (Scratch::new("audit"), slapd.add_user("audit-lost", "right"));
    let file = files.join("missing/audit.json");
    let fields = format!("output: {{file: {}}}, operations: [Logins]", file.display());
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("audit", &fields).start();
    let warnings = |arguments: &[&str]| {
        let said = process::run(Command::new(binary()).args(arguments).arg("--config").arg(proxy.file()));
        said.lines().filter(|line| line.contains("audit.output")).count()
    };
    let all_warnings = || [&["status"][..], &["check"], &["check", "--connect"]].map(warnings);
    assert_eq!(all_warnings(), [1; 3], "without the folder, and before any event");
    // Unlike a missing permission, a folder in place of the file makes writes fail for root too.
    std::fs::create_dir_all(&file).unwrap();
    assert_eq!(all_warnings(), [1; 3], "with a folder in place of the file");
    std::fs::remove_dir(&file).unwrap();
    assert_eq!((all_warnings(), file.exists()), ([0; 3], false));

    std::os::unix::fs::symlink("/dev/full", &file).unwrap();
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
    proxy.wait_for_metric("bindproxy_audit_events_total", &[("result", "dropped")], 1.0);
    assert_eq!(warnings(&["status"]), 1, "at a full disk");
    std::fs::remove_file(&file).unwrap();
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
    proxy.wait_for_metric("bindproxy_audit_events_total", &[("result", "written")], 1.0);
    assert_eq!(warnings(&["status"]), 0);
}

#[test]
fn the_audit_event_for_a_sprayed_password_names_the_application_that_sent_it() {
    let slapd = Slapd::shared();
    let files = Scratch::new("audit");
    let file = files.join("audit.json");
    let mut proxy = Configuration::in_front_of(&slapd.endpoint())
        .section("audit", &format!("output: {{file: {}}}", file.display()))
        .section("spraying", "names: 3")
        .start();
    for number in 0..3 {
        assert_eq!(login(&proxy.endpoint(), &Slapd::dn(&format!("audit-sprayed-{number}")), "Winter"), 49);
    }
    proxy.terminate();
    assert!(proxy.wait(PATIENCE).success());
    let text = std::fs::read_to_string(&file).unwrap();
    let line = text.lines().find(|line| line.contains("password-sprayed")).expect(&text);
    assert_eq!(serde_json::from_str::<Value>(line).unwrap()["service"]["name"], "plain");
}
