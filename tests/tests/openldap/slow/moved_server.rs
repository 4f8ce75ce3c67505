//! The only server gets another address, as a container does.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use bindproxy_tests::forwarder::{Forwarder, State};
use bindproxy_tests::lab::names::{Manner, Names};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::{crowd, ports, wait};
use socket2::{Domain, Socket, Type};

const HOST: &str = "ldap.corp.test";
const PORT: u16 = 10_389;
/// The manual guarantees that the new address is found within this time.
const FOUND_WITHIN: Duration = Duration::from_secs(10);

struct Site {
    names: Names,
    proxy: Proxy,
    server: Forwarder,
    user: String,
    _files: Scratch,
}

/// Moves the directory to a new address, and updates DNS immediately.
fn move_server(names: &Names) -> Forwarder {
    move_to(names, Slapd::shared().endpoint().socket_address())
}

fn move_to(names: &Names, server: SocketAddr) -> Forwarder {
    let address = SocketAddr::from((ports::free_loopback(&[PORT]), PORT));
    let server = Forwarder::start_at(address, server);
    names.set_addresses(HOST, vec![address.ip()]);
    server
}

/// The kernel drops further connections to a listener whose queue is full.
fn swallow_connections(address: SocketAddr) -> (Socket, Option<TcpStream>) {
    let listener = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    listener.set_reuse_address(true).unwrap();
    listener.set_reuse_port(true).unwrap();
    listener.bind(&address.into()).unwrap();
    listener.listen(0).unwrap();
    (listener, TcpStream::connect_timeout(&address, Duration::from_secs(1)).ok())
}

impl Site {
    fn start(user: &str) -> Self {
        let name_server = ports::free_loopback(&[53]);
        let names = Names::start(name_server);
        names.set_ttl(600);
        let server = move_server(&names);
        let files = Scratch::new("moved");
        let user = Slapd::shared().add_user(user, "right");
        let proxy = Configuration::default()
            .resolv_conf(&files.write("resolv.conf", format!("nameserver {name_server}\n")))
            .written_upstream(&format!("name: only, host: {HOST}, port: {PORT}, insecureAllowCleartext: true"))
            .start();
        assert_eq!(login(&proxy.endpoint(), &user, "right"), 0);
        Self { names, proxy, server, user, _files: files }
    }

    fn logs_in(&self) -> bool {
        try_login(&self.proxy.endpoint(), &self.user, "right") == Some(0)
    }
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn logins_follow_a_moved_server_long_before_the_cached_dns_answer_expires() {
    for (user, swallows) in [("moved-refusing", false), ("moved-swallowing", true)] {
        let site = Site::start(user);
        site.server.set(State::Refused);
        let _black_hole = swallows.then(|| swallow_connections(site.server.address()));
        let _moved = move_server(&site.names);
        wait::until_true("a login", FOUND_WITHIN, || site.logs_in());
        assert!((0..10).all(|_| site.logs_in()));
    }
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn a_restart_while_the_name_server_is_silent_keeps_the_cached_dns_answer() {
    let site = Site::start("restarted-in-silence");
    site.names.set_manner(Manner::Silent);
    site.server.set(State::Refused);
    assert!(!site.logs_in());
    site.server.set(State::Open);
    wait::until_true("a login", FOUND_WITHIN, || site.logs_in());
    assert!(!site.proxy.log().contains("the DNS lookup failed"), "{}", site.proxy.log());
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn logins_follow_the_server_if_the_former_address_accepts_connections_and_closes_them() {
    let name_server = ports::free_loopback(&[53]);
    let names = Names::start(name_server);
    names.set_ttl(600);
    let slapd = Slapd::start(&Settings { names: vec![HOST.to_owned()], ..Settings::default() });
    let user = slapd.add_user("moved-closing", "right");
    let files = Scratch::new("moved");
    let tls = format!("tls: {{mode: LDAPS, caFile: {:?}}}", slapd.authority().ca_file);
    for (server, fields) in [(slapd.ldaps(), tls.as_str()), (slapd.endpoint(), "insecureAllowCleartext: true")] {
        let former = move_to(&names, server.socket_address());
        let proxy = Configuration::default()
            .resolv_conf(&files.write("resolv.conf", format!("nameserver {name_server}\n")))
            .written_upstream(&format!("name: only, host: {HOST}, port: {PORT}, {fields}"))
            .start();
        assert_eq!(login(&proxy.endpoint(), &user, "right"), 0);
        former.set(State::Reset);
        let _moved = move_to(&names, server.socket_address());
        wait::until_true("a login", FOUND_WITHIN, || try_login(&proxy.endpoint(), &user, "right") == Some(0));
    }
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn status_reports_the_clients_of_a_server_that_leaves_the_srv_record() {
    const SERVICE: &str = "_ldap._tcp.corp.test";
    let name_server = ports::free_loopback(&[53]);
    let names = Names::start(name_server);
    let servers = [Slapd::start(&Settings::default()), Slapd::start(&Settings::default())];
    let list = |slapd: &Slapd| {
        slapd.add_user("alice", "right");
        names.set_addresses(HOST, vec![slapd.endpoint().socket_address().ip()]);
        names.set_services(SERVICE, vec![(slapd.endpoint().socket_address().port(), HOST.to_owned())]);
    };
    list(&servers[0]);
    let files = Scratch::new("srv");
    let proxy = Configuration::default()
        .resolv_conf(&files.write("resolv.conf", format!("nameserver {name_server}\n")))
        .written_upstream(&format!("name: site, discover: {{srv: {SERVICE}}}, insecureAllowCleartext: true"))
        .start();
    let mut client = crowd::log_in(&proxy.endpoint(), &Slapd::dn("alice"), "right");
    list(&servers[1]);
    let warns = || crate::reload_command::command(&proxy, &["status"]).1.contains("DNS no longer lists that server");
    wait::until_true("the warning", wait::PATIENCE * 3, warns);
    assert_eq!(client.bind(&Slapd::dn("alice"), "right"), 0);
    wait::until_true("the end of the warning", wait::PATIENCE, || !warns());
    assert_eq!(servers[1].binds(&Slapd::dn("alice")), 1);
}
