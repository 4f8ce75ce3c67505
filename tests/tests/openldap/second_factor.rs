//! An MFA gateway stands between the proxy and slapd. No such product can run here, so it is imitated with the defaults
//! of Duo: the first bind of a connection is exempt, the second prompts the user's phone, and a third closes the
//! connection.

use std::io::Write as _;
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use bindproxy::codec::bind_request::Authentication;
use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy::codec::{bind_request, frame, op};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{SUFFIX, Settings, Slapd};
use bindproxy_tests::socket;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{crowd, guessing};
use parking_lot::Mutex;

struct Gateway {
    endpoint: Endpoint,
    /// The users whose phones the gateway has prompted for a second factor.
    asked: Arc<Mutex<Vec<String>>>,
}

#[derive(Clone, Copy)]
enum Counts {
    AllBinds,
    /// Exempts every bind until one has one of these passwords, and prompts for all later ones.
    BindsWith(&'static [&'static [u8]]),
}

impl Gateway {
    fn before(slapd: &Slapd) -> Self {
        Self::start(slapd, Counts::AllBinds)
    }

    fn start(slapd: &Slapd, counts: Counts) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let gateway = Self { endpoint: Endpoint::tcp(listener.local_addr().unwrap()), asked: Arc::default() };
        let (server, asked) = (slapd.endpoint().socket_address(), gateway.asked.clone());
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let asked = asked.clone();
                thread::spawn(move || serve(client, server, counts, &asked));
            }
        });
        gateway
    }

    fn take_asked(&self) -> Vec<String> {
        std::mem::take(&mut self.asked.lock())
    }

    fn proxy(&self, more: impl FnOnce(Configuration) -> Configuration) -> Proxy {
        more(Configuration::in_front_of(&self.endpoint).section("upstreamPolicy", "reuseConnections: false")).start()
    }
}

fn serve(mut client: TcpStream, server: SocketAddr, counts: Counts, asked: &Mutex<Vec<String>>) {
    let mut server = TcpStream::connect(server).unwrap();
    let (mut answers, mut back) = (server.try_clone().unwrap(), client.try_clone().unwrap());
    thread::spawn(move || std::io::copy(&mut answers, &mut back));
    let (mut unread, mut chunk, mut binds) = (Vec::new(), [0; 4096], 0);
    'connection: while let Ok(length @ 1..) = socket::read(&mut client, &mut chunk) {
        unread.extend_from_slice(&chunk[..length]);
        while let Some(peek) = frame::peek(&unread, 1 << 20).unwrap().filter(|peek| peek.total <= unread.len()) {
            let request: Vec<u8> = unread.drain(..peek.total).collect();
            if peek.op == op::BIND_REQUEST {
                let bind = bind_request::parse(&request, &peek).unwrap();
                binds += match (counts, bind.authentication) {
                    (Counts::BindsWith(accepted), Authentication::Simple(password)) => {
                        u32::from(accepted.contains(&password))
                    }
                    _ => 1,
                };
                match (binds, counts) {
                    (0 | 1, _) => {}
                    (2, _) | (_, Counts::BindsWith(_)) => {
                        asked.lock().push(String::from_utf8_lossy(bind.name).into_owned());
                    }
                    (_, Counts::AllBinds) => break 'connection,
                }
            }
            server.write_all(&request).unwrap();
        }
    }
    let _ = (client.shutdown(Shutdown::Both), server.shutdown(Shutdown::Both));
}

/// All applications log in and search before the first person does, so that there are pooled connections that the proxy
/// could mix up.
fn log_in(front: &Endpoint, service: &str, people: &[String]) -> Vec<u32> {
    let search = |person: &String| {
        let mut connection = front.connect();
        assert_eq!(connection.bind(service, "service"), 0);
        assert_eq!(connection.values(person, "uid").len(), 1);
        connection
    };
    let connections: Vec<_> = people.iter().map(search).collect();
    connections.into_iter().zip(people).map(|(mut connection, person)| connection.bind(person, "right")).collect()
}

#[test]
fn every_person_is_asked_for_the_second_factor_as_without_the_proxy() {
    let slapd = Slapd::shared();
    let gateway = Gateway::before(slapd);
    let service = slapd.add_user("gateway-service", "service");
    let people: Vec<_> = (0..12).map(|number| slapd.add_user(&format!("gateway-{number}"), "right")).collect();
    let plain = gateway.proxy(|configuration| configuration);
    let reading = gateway.proxy(|configuration| configuration.section("directory", "").section("softLockout", ""));
    for front in [gateway.endpoint.clone(), plain.endpoint(), reading.endpoint()] {
        for _ in 0..2 {
            assert_eq!(log_in(&front, &service, &people), [0; 12]);
            assert_eq!(gateway.take_asked(), people);
        }
    }
}

/// If a client's later bind went to a connection that has carried no bind yet, it would be exempt from the second
/// factor.
#[test]
fn reusing_connections_does_not_let_a_clients_second_bind_skip_the_second_factor() {
    let slapd = Slapd::shared();
    let gateway = Gateway::before(slapd);
    let service = slapd.add_user("reusing-service", "service");
    let people: Vec<_> = (0..12).map(|number| slapd.add_user(&format!("reusing-{number}"), "right")).collect();
    let plain = Configuration::in_front_of(&gateway.endpoint);
    for configuration in [plain.clone(), plain.section("directory", "")] {
        let proxy = configuration.start();
        assert_eq!(proxy.endpoint().connect().bind(&service, "old"), 49);
        let mut admitted = Vec::new();
        let mut connections = Vec::new();
        for (person, first) in people.iter().zip(["service", "old"].into_iter().cycle()) {
            let connection = connections.push_mut(proxy.endpoint().connect());
            connection.try_bind(&service, first);
            admitted.extend((connection.try_bind(person, "right") == Some(0)).then_some(person));
        }
        let asked = gateway.take_asked();
        assert!(admitted.iter().all(|person| asked.contains(person)), "{admitted:?} logged in, {asked:?} were asked");
        assert!(!asked.is_empty());
    }
}

/// Starts a proxy with a service account whose password file holds `password`.
fn with_service_account(slapd: &Slapd, gateway: &Gateway, uid: &str, password: &str) -> (Proxy, String, Scratch) {
    let (dn, files) = (slapd.add_user(uid, "service"), Scratch::new("second-factor"));
    let directory = format!("bindDN: '{dn}', passwordFile: {}", files.write("password", password).display());
    let configuration = Configuration::in_front_of(&gateway.endpoint)
        .section("directory", &directory)
        .section("upstreamPolicy", "sharing: {mode: SameCredentials, connections: 1, afterMilliseconds: 0}")
        .argument("--workers=1");
    (guessing::start(&configuration), dn, files)
}

/// Logs the people in as an application does that has already logged in. Its connections are shared by then, and each
/// person keeps one, so their binds need new connections. Known-good passwords need no account read.
fn log_in_after_sharing(proxy: &Proxy, service: &str, people: &[String]) {
    let mut clients = crowd::sharing(proxy, service, "service", people.len());
    for (client, person) in clients.iter_mut().zip(people) {
        assert_eq!(client.bind(person, "right"), SUCCESS, "{person}");
    }
}

#[test]
fn the_service_account_is_the_first_bind_if_the_directory_rejects_anonymous_binds() {
    let slapd = Slapd::start(&Settings { global: "disallow bind_anon", ..Settings::default() });
    let gateway = Gateway::start(&slapd, Counts::BindsWith(&[b"service", b"right"]));
    let service = slapd.add_user("application", "service");
    let people: Vec<_> = (0..12).map(|number| slapd.add_user(&format!("person-{number}"), "right")).collect();

    let (proxy, _, _files) = with_service_account(&slapd, &gateway, "reader", "service");
    let known: Vec<_> = people.iter().map(|person| crowd::log_in(&proxy.endpoint(), person, "right")).collect();
    gateway.take_asked();
    log_in_after_sharing(&proxy, &service, &people);
    let asked = gateway.take_asked();
    assert!(people.iter().all(|person| asked.contains(person)), "only {asked:?} were asked");
    assert!(!proxy.log().contains("MFA gateway"), "{}", proxy.log());
    drop(known);

    // A rejected service account is not tried again, and users still log in.
    let (proxy, reader, _files) = with_service_account(&slapd, &gateway, "rejected-reader", "outdated");
    log_in_after_sharing(&proxy, &service, &people);
    wait::until_true("the warning", PATIENCE, || proxy.log().contains("MFA gateway"));
    assert_eq!((proxy.log().matches("MFA gateway").count(), slapd.binds(&reader)), (1, 1));
}

/// A pooled connection may have carried nothing but another client's typo.
#[test]
fn a_rejected_bind_does_not_stand_for_the_applications_login() {
    let slapd = Slapd::shared();
    let gateway = Gateway::start(slapd, Counts::BindsWith(&[b"", b"service", b"right"]));
    let service = slapd.add_user("after-typo-service", "service");
    let person = slapd.add_user("after-typo", "right");
    let proxy = crowd::eager_proxy(&gateway.endpoint, 1);
    let mut clients = crowd::sharing(&proxy, &service, "service", 2);
    // This client occupies the connection that the sharing has freed.
    let _staying = crowd::log_in(&proxy.endpoint(), &slapd.add_user("before-typo", "right"), "right");
    assert_eq!(proxy.endpoint().connect().bind(&person, "typo"), INVALID_CREDENTIALS);
    gateway.take_asked();
    assert_eq!(clients[0].bind(&person, "right"), SUCCESS);
    assert_eq!(gateway.take_asked(), [person]);
}

#[test]
fn a_cached_rejection_ends_the_login_and_does_not_exempt_a_later_bind_from_mfa() {
    let slapd = Slapd::shared();
    let gateway = Gateway::before(slapd);
    let proxy = gateway.proxy(|configuration| configuration);
    let [stale, person] = ["gateway-stale", "gateway-after-stale"].map(|user| slapd.add_user(user, "right"));
    for _ in 0..3 {
        let mut connection = proxy.endpoint().connect();
        assert_eq!([connection.bind(&stale, "old"), connection.bind(&person, "right")], [49, 0]);
        assert_eq!(gateway.take_asked(), [person.as_str()]);
    }
    let mut connection = proxy.endpoint().connect();
    assert_eq!([connection.bind(&person, "right"), connection.bind(&stale, "old")], [0, 49]);
    assert_eq!((connection.who_am_i().as_str(), slapd.failures(&stale)), ("", 1));
}

#[test]
fn a_client_is_not_reconnected_after_the_mfa_gateway_closes_its_upstream_connection() {
    let slapd = Slapd::shared();
    let gateway = Gateway::before(slapd);
    let proxy = gateway.proxy(|configuration| configuration);
    let person = slapd.add_user("gateway-thrice", "right");
    let mut connection = proxy.endpoint().connect();
    assert_eq!([(); 2].map(|()| connection.bind(&person, "right")), [0, 0]);
    assert_eq!((connection.try_bind(&person, "right"), slapd.binds(&person)), (None, 2));
}

#[test]
fn after_an_ldapv2_or_failed_sasl_bind_a_client_searches_anonymously_as_without_the_proxy() {
    let slapd = Slapd::start(&Settings { allows_version_2: true, ..Settings::default() });
    let dn = slapd.add_user("alice", "right");
    let proxy =
        Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", "reuseConnections: false").start();
    let search = request::search(SUFFIX, request::Scope::Base, &request::present("objectClass"), &[], 0);
    let stories = [
        vec![request::bind_version(2, "", "")],
        vec![request::bind_version(2, &dn, "wrong")],
        vec![request::bind_sasl("UNKNOWN", None)],
        vec![request::bind_version(2, &dn, "right"), request::bind("", "")],
        // The proxy answers the second bind from its cache, so the directory connection is still logged in as the user.
        vec![request::bind_version(2, &dn, "right"), request::bind_version(2, &dn, "wrong")],
    ];
    for (number, binds) in stories.iter().enumerate() {
        let [(direct, _), (proxied, mut client)] = [slapd.endpoint(), proxy.endpoint()].map(|server| {
            let mut client = server.connect();
            let codes: Vec<_> = binds.iter().chain([&search]).map(|it| client.call(it).pop().unwrap().code()).collect();
            (codes, client)
        });
        assert_eq!((&proxied, proxied.last()), (&direct, Some(&0)), "story {number}");
        assert_eq!(client.who_am_i(), "", "story {number}");
    }
}
