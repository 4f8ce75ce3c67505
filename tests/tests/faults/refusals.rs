//! Whenever the proxy rejects something by its own rules, it logs a line at the default level.

use std::net::TcpStream;
use std::process::Command;

use bindproxy_directory::script::ScriptedResult;
use bindproxy_directory::{Behaviour, Match};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::odd_certificates::REQUEST_VERSION_1;
use bindproxy_tests::proxy::{Proxy, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ports, process, request};

use crate::fixture::{ALICE, ALICE_PASSWORD, fixture, fixture_with};

const HEADER: &[u8] = b"PROXY TCP4 192.0.2.1 127.0.0.1 40000 389\r\n";

/// Waits for the only log line that contains `words`.
#[track_caller]
fn line(proxy: &Proxy, words: &str) -> String {
    wait::until_true(words, PATIENCE, || proxy.log().contains(words));
    let log = proxy.log();
    let lines: Vec<_> = log.lines().filter(|line| line.contains(words) && !line.contains("DEBUG")).collect();
    assert_eq!(lines.len(), 1, "{log}");
    lines[0].to_owned()
}

fn send_until_closed(front: &Endpoint, octets: &[u8]) {
    let mut client = Endpoint::tcp(front.socket_address()).connect();
    client.send(octets);
    while let Ok(Some(_)) = client.try_frame() {}
}

fn shell(script: &str, folder: &Scratch) {
    process::run(Command::new("sh").args(["-ec", script]).current_dir(folder.path()));
}

#[test]
fn each_cause_for_refusing_a_client_is_logged_once_with_the_address_and_the_fix() {
    let [second, untrusted, strict] = [(); 3].map(|()| ports::free_address());
    let (_directory, proxy) = fixture_with(|c| {
        let balanced = |name, address, cidr| {
            format!("name: {name}, address: '{address}', proxyProtocol: {{mode: V2, trustedCIDRs: [{cidr}]}}")
        };
        c.listener(&balanced("second", second, "127.0.0.0/8"))
            .listener(&balanced("untrusted", untrusted, "10.0.0.0/8"))
            .listener(&format!("name: strict, address: '{strict}', tls: StartTLS, requireTLS: true"))
    });
    let bind = request::message(1, &request::bind(ALICE, ALICE_PASSWORD));
    for _ in 0..3 {
        send_until_closed(&Endpoint::tcp(second), HEADER);
        send_until_closed(&Endpoint::tcp(untrusted), HEADER);
        send_until_closed(&proxy.endpoint(), HEADER);
        send_until_closed(&proxy.endpoint(), b"GET / HTTP/1.1\r\n\r\n");
        send_until_closed(&proxy.endpoint(), &[0x16, 3, 1, 0, 5, 1, 0, 0, 1, 0]);
        assert_eq!(Endpoint::tcp(strict).connect().bind(ALICE, ALICE_PASSWORD), 13);
        let mut client = Endpoint::tcp(proxy.ldaps().socket_address()).connect();
        client.send(&bind);
        assert!(!matches!(client.try_frame(), Ok(Some(_))));
    }
    for words in [
        "it sent the header of mode V1",
        "add the load balancer there",
        "set proxyProtocol, or disable the header",
        "check that it uses the correct port",
        "configure the client to use ldap:// with StartTLS",
        "enable StartTLS in the client",
        "configure the client to use ldaps://",
    ] {
        assert!(line(&proxy, words).contains("127.0.0.1"), "{words}");
    }
}

#[test]
fn the_status_page_and_the_api_log_the_requests_that_they_refuse() {
    let page = ports::free_address();
    let (_directory, proxy) = fixture_with(|c| c.section("statusPage", &format!("address: '{page}'")));
    for (url, words) in [
        (format!("http://{page}/status"), "configure the client to use https://"),
        (format!("https://{page}/status"), "not allowed to view the status page"),
        (format!("{}/api/v1/status", proxy.admin_url()), "not allowed to use the API"),
        (proxy.admin_url().replace("http:", "https:"), "it is not HTTP"),
    ] {
        let mut curl = Command::new("curl");
        curl.arg("--cacert").arg(&proxy.authority().ca_file).args(["--header", "Host: other.example", &url, &url]);
        process::outcome(&mut curl);
        assert!(line(&proxy, words).contains("127.0.0.1"), "{words}");
    }
}

#[test]
fn a_probe_that_connects_and_leaves_is_not_logged() {
    let trusted = ports::free_address();
    let (_directory, proxy) = fixture_with(|c| {
        c.listener(&format!("name: a, address: '{trusted}', proxyProtocol: {{mode: V1, trustedCIDRs: [127.0.0.0/8]}}"))
    });
    for address in [trusted, proxy.endpoint().socket_address(), proxy.ldaps().socket_address()] {
        drop(TcpStream::connect(address).unwrap());
    }
    proxy.wait_for_metric("bindproxy_connections_closed_total", &[], 3.0);
    assert!(!proxy.log().contains("disconnected"), "{}", proxy.log());
}

#[test]
fn a_client_with_old_tls_is_logged() {
    for options in [
        "-tls1 -cipher DEFAULT@SECLEVEL=0",
        "-tls1_2 -cipher ECDHE-ECDSA-AES128-SHA",
        "-tls1_2 -cipher AES128-GCM-SHA256",
    ] {
        let (_directory, proxy) = fixture();
        let address = proxy.ldaps().socket_address().to_string();
        let (status, output) =
            process::outcome(Command::new("openssl").args(["s_client", "-connect", &address]).args(options.split(' ')));
        assert!(!status.success(), "{options}: {output}");
        line(&proxy, "no TLS version or cipher suite in common");
    }
}

#[test]
fn an_x509_version_1_certificate_is_reported_as_such_wherever_it_is_used() {
    let files = Scratch::new("version-1");
    shell(
        &format!(
            "key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
             openssl req -x509 $key -subj /CN=authority -keyout ca.key -out ca.crt
             {REQUEST_VERSION_1} $key -subj /CN=printer -CA ca.crt -CAkey ca.key -keyout old.key -out old.crt"
        ),
        &files,
    );
    let fields = format!("clientCertificate: Required, clientCAFile: {}", files.join("ca.crt").display());
    let (_directory, proxy) = fixture_with(|c| c.server_tls(&fields));
    let address = proxy.ldaps().socket_address();
    shell(
        &format!("openssl s_client -tls1_2 -connect {address} -cert old.crt -key old.key </dev/null || true"),
        &files,
    );
    assert!(line(&proxy, "X.509 version 1").contains("-extfile"));

    let pair = "certificateFile: old.crt, keyFile: old.key";
    let file = files.write(
        "bindproxy.yaml",
        format!(
            "listeners: [{{name: a, address: '127.0.0.1:3636', tls: LDAPS}}]\nserverTLS: {{{pair}}}\n\
             upstreams: [{{name: b, host: localhost, tls: {{mode: LDAPS, caFile: ca.crt, {pair}}}}}]\n\
             cluster: {{name: c, address: '127.0.0.1:7946', discovery: {{static: ['127.0.0.1:7947']}}, caFile: ca.crt, {pair}}}\n"
        ),
    );
    let (_, output) = process::outcome(Command::new(binary()).args(["check", "--config"]).arg(file));
    for role in ["serverTLS", "upstreams[0].tls", "cluster"] {
        let is_told = |line: &str| line.starts_with(&format!("{role}.certificateFile")) && line.contains("version 1");
        assert!(output.lines().any(|line| is_told(line) && line.contains("-extfile")), "{role}: {output}");
    }
}

#[test]
fn an_unrecognized_bind_rejection_is_logged_with_a_suggested_config_rule_for_caching_it() {
    for text in ["Wrong credentials", &format!("Bind failed: cannot authenticate user {ALICE}")] {
        let (directory, proxy) = fixture();
        directory.script(|script| {
            script.when(Match::bind().named(ALICE), Behaviour::Result(ScriptedResult::code(49).with_diagnostic(text)));
        });
        (0..2).for_each(|_| assert_eq!(proxy.endpoint().connect().bind(ALICE, "stale"), 49));
        assert_eq!(directory.binds(ALICE), 2);
        let said = line(&proxy, "matches no rule");
        assert!(said.contains("WARN") && !said.contains("alice"), "{said}");
        let (rule, _) = said.split_once("cache.verdicts.rules: ").unwrap().1.split_once('}').unwrap();
        let with_rule =
            crate::fixture::in_front_of(&directory, "").section("cache", &format!("verdicts: {{rules: [{rule}}}]}}"));
        let proxy = with_rule.start();
        (0..3).for_each(|_| assert_eq!(proxy.endpoint().connect().bind(ALICE, "stale"), 49));
        assert_eq!(directory.binds(ALICE), 3, "{rule}");
    }
}

/// The tests in this module need Python.
mod slow {
    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_client_that_hangs_up_at_any_step_of_tls_is_logged_once() {
        let (_directory, proxy) = fixture();
        let closed = |count| proxy.wait_for_metric("bindproxy_connections_closed_total", &[], count);
        let port = proxy.ldaps().socket_address().port();
        let hang_up = |steps: &str| {
            let script = format!(
                "import socket, ssl
tcp = socket.create_connection(('127.0.0.1', {port}))
received, sent = ssl.MemoryBIO(), ssl.MemoryBIO()
tls = ssl._create_unverified_context().wrap_bio(received, sent)
def step():
    try: tls.do_handshake()
    except ssl.SSLWantReadError: tcp.sendall(sent.read()); received.write(tcp.recv(65536)); return False
    tcp.sendall(sent.read()); return True
def finish():
    while not step(): pass
{steps}"
            );
            process::run(Command::new("python3").args(["-c", &script]));
        };
        assert_eq!(proxy.ldaps().connect().bind(ALICE, ALICE_PASSWORD), 0);
        closed(1.0);
        assert!(!proxy.log().contains("disconnected"), "{}", proxy.log());

        let reset = "tcp.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, bytes([1, 0, 0, 0, 0, 0, 0, 0])); tcp.close()";
        for steps in ["step()", "finish()", "finish(); tcp.recv(65536)"] {
            hang_up(&format!("{steps}; {reset}"));
        }
        closed(4.0);
        assert!(!proxy.log().contains("disconnected"), "a reset is a probe: {}", proxy.log());

        (0..2).for_each(|_| hang_up("step()"));
        closed(6.0);
        assert!(line(&proxy, "because the client ended it").contains("127.0.0.1"));
        (0..2).for_each(|_| hang_up("finish(); tcp.shutdown(socket.SHUT_WR)\nwhile tcp.recv(65536): pass"));
        closed(8.0);
        assert!(line(&proxy, "hung up right after the TLS handshake").contains("127.0.0.1"));
    }
}
