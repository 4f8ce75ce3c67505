//! A client that loses its proxy resumes its TLS session at another proxy, if that proxy would have accepted the client
//! in a full handshake.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use bindproxy::tls;
use bindproxy_directory::RunningDirectory;
use bindproxy_tests::certificates::{Authority, Identity};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::{self, PATIENCE};
use rustls::HandshakeKind::{self, Full, Resumed};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ClientConnection, StreamOwned, SupportedProtocolVersion};

use crate::fixture::{ALICE, ALICE_PASSWORD, directory, endpoint};

struct Site {
    directory: RunningDirectory,
    scratch: Scratch,
    authority: Authority,
    server: Identity,
}

impl Site {
    fn new() -> Self {
        let scratch = Scratch::new("resumption");
        let authority = Authority::new(scratch.path());
        Self { directory: directory(), server: authority.server("server", &[]), authority, scratch }
    }

    /// `keys` has the current hashing key and the previous one, each represented by one letter.
    fn proxy(&self, keys: &str) -> Configuration {
        let field = |(field, letter): (&str, char)| {
            let file = self.scratch.write(&format!("{letter}.key"), format!("{letter:.>32}"));
            format!("{field}: {}", file.display())
        };
        let fields: Vec<_> = ["keyFile", "previousKeyFile"].into_iter().zip(keys.chars()).map(field).collect();
        Configuration::in_front_of(&endpoint(&self.directory))
            .certificate(&self.server)
            .section("cache", &fields.join(", "))
    }

    fn asking(&self, rule: &str, authority: &Authority) -> Proxy {
        let fields = format!("clientCertificate: {rule}, clientCAFile: {}", authority.ca_file.display());
        self.proxy("a").server_tls(&fields).start()
    }

    fn client(&self, version: &'static SupportedProtocolVersion, identity: Option<&Identity>) -> Client {
        let read = |file| std::fs::read(file).unwrap();
        let roots = tls::authorities(tls::certificates(&read(&self.authority.ca_file)).unwrap()).unwrap();
        let builder = ClientConfig::builder_with_provider(tls::provider()).with_protocol_versions(&[version]).unwrap();
        let builder = builder.with_root_certificates(roots);
        Client(Arc::new(match identity {
            None => builder.with_no_client_auth(),
            Some(Identity { certificate_file, key_file }) => {
                let chain = tls::certificates(&read(certificate_file)).unwrap();
                builder.with_client_auth_cert(chain, tls::private_key(&read(key_file)).unwrap()).unwrap()
            }
        }))
    }
}

/// A TLS client that keeps its session tickets between connections.
struct Client(Arc<ClientConfig>);

impl Client {
    /// Sends a bind, and returns the kind of the handshake if it is answered.
    fn visit(&self, proxy: &Proxy) -> Option<HandshakeKind> {
        let socket = TcpStream::connect(proxy.ldaps().socket_address()).unwrap();
        socket.set_read_timeout(Some(PATIENCE)).unwrap();
        let connection = ClientConnection::new(self.0.clone(), "localhost".try_into().unwrap()).unwrap();
        let mut stream = StreamOwned::new(connection, socket);
        stream.write_all(&request::message(1, &request::bind(ALICE, ALICE_PASSWORD))).ok()?;
        stream.read_exact(&mut [0; 2]).ok()?;
        stream.conn.handshake_kind()
    }

    fn tour<const N: usize>(&self, proxies: [&Proxy; N]) -> [HandshakeKind; N] {
        proxies.map(|proxy| self.visit(proxy).expect("an answer"))
    }
}

#[test]
fn a_session_resumes_at_a_proxy_with_the_same_current_or_previous_hashing_key() {
    let site = Site::new();
    let [first, second, rotating, rotated] = ["a", "a", "ba", "b"].map(|keys| site.proxy(keys).start());
    let tour = site.client(&TLS13, None).tour([&first, &second, &rotating, &rotated, &first]);
    assert_eq!(tour, [Full, Resumed, Resumed, Resumed, Full]);
}

#[test]
fn a_session_is_not_resumed_at_a_proxy_with_another_certificate() {
    let site = Site::new();
    let other = site.proxy("a").certificate(&site.authority.server("other", &[])).start();
    assert_eq!(site.client(&TLS13, None).tour([&site.proxy("a").start(), &other]), [Full, Full]);
}

#[test]
fn a_tls_session_resumes_only_in_the_same_process_if_it_uses_tls_1_2_or_there_is_no_hashing_key() {
    let site = Site::new();
    for (keys, version) in [("", &TLS13), ("a", &TLS12)] {
        let [first, second] = [keys; 2].map(|keys| site.proxy(keys).start());
        assert_eq!(site.client(version, None).tour([&first, &first, &second]), [Full, Resumed, Full], "{version:?}");
    }
}

#[test]
fn a_tls_session_ticket_does_not_bypass_the_rules_for_client_certificates() {
    let site = Site::new();
    let [first, second, optional] = ["Required", "Required", "Optional"].map(|rule| site.asking(rule, &site.authority));
    let elsewhere = site.asking("Required", &Authority::new(&site.scratch.join("elsewhere")));

    let known = site.client(&TLS13, Some(&site.authority.client("client", "somebody")));
    assert_eq!(known.tour([&first, &second]), [Full, Resumed]);
    assert_eq!(known.visit(&elsewhere), None);

    for lenient in [optional, site.proxy("a").start()] {
        let without_certificate = site.client(&TLS13, None);
        assert_eq!(without_certificate.tour([&lenient, &lenient]), [Full, Resumed]);
        assert_eq!(without_certificate.visit(&first), None);
    }
}

#[test]
fn repeated_tls_resumption_ends_when_the_client_certificate_expires() {
    let site = Site::new();
    let proxy = site.asking("Required", &site.authority);
    let lasting = site.authority.client("lasting", "somebody");
    let brief = site.authority.server_for("brief", &[], Duration::from_secs(3));
    let clients = [&TLS13, &TLS12].map(|version| [&lasting, &brief].map(|shown| site.client(version, Some(shown))));
    for client in clients.iter().flatten() {
        client.visit(&proxy);
    }
    for [lasting, brief] in &clients {
        wait::until_true("the refusal", PATIENCE, || brief.visit(&proxy).is_none());
        assert_eq!(lasting.visit(&proxy), Some(Resumed));
    }
}
