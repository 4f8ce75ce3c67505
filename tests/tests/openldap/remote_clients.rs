//! slapd runs on the proxy's host, and has access rules for 127.0.0.1. Clients on other hosts must not get them, and
//! local clients must keep them.

use std::process::Command;
use std::thread;

use bindproxy::codec::code::{INSUFFICIENT_ACCESS_RIGHTS, INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::guessing::{self, RIGHT};
use bindproxy_tests::init::{Init, server};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::proxy::{Configuration, PATIENT, Proxy, binary};
use bindproxy_tests::remote::OtherHost;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{SUFFIX, Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{crowd, process, request};
use rustix::process::Signal;

/// Local clients may read and set every password. Accounts with the title `local` can log in only from 127.0.0.1, and
/// the account `shortsighted` can read only from there.
fn slapd() -> &'static Slapd {
    static SLAPD: std::sync::OnceLock<Slapd> = std::sync::OnceLock::new();
    SLAPD.get_or_init(|| {
        let first_access = &[
            "to filter=(title=local) attrs=userPassword by peername.ip=127.0.0.1 write by * none",
            "to attrs=userPassword by peername.ip=127.0.0.1 write by self write by * auth",
        ];
        let access =
            format!("to * by peername.ip=127.0.0.1 read by dn.exact={} none by * read", Slapd::dn("shortsighted"));
        Slapd::start(&Settings { first_access, access: vec![access], ..Settings::default() })
    })
}

/// One worker, so that all clients meet in one pool.
fn configuration(other_host: OtherHost, upstream_fields: &str) -> Configuration {
    Configuration::default()
        .upstream("directory", &slapd().endpoint(), upstream_fields)
        .listener(&other_host.listener())
        .argument("--workers=1")
}

fn logged_in(mut client: Connection, dn: &str) -> Connection {
    assert_eq!(client.bind(dn, RIGHT), SUCCESS, "{dn}");
    client
}

/// Returns whether the client gets the access rule for 127.0.0.1.
fn is_taken_for_local(client: &mut Connection, other_user: &str) -> bool {
    !client.values(other_user, "userPassword").is_empty()
}

#[test]
fn a_remote_user_can_neither_read_nor_set_the_password_of_another_user() {
    let [user, victim] = ["remote-user", "remote-victim"].map(|uid| slapd().add_user(uid, RIGHT));
    let port = slapd().endpoint().socket_address().port();
    for (host, section, fields) in [
        ("127.0.0.1", "directory", ""),
        ("localhost", "upstreamPolicy", "reuseConnections: false"),
        ("'::ffff:127.0.0.1'", "upstreamPolicy", ""),
        ("0.0.0.0", "upstreamPolicy", ""),
    ] {
        let other_host = OtherHost::default();
        let proxy = Configuration::default()
            .written_upstream(&format!("name: directory, host: {host}, port: {port}, insecureAllowCleartext: true"))
            .listener(&other_host.listener())
            .section(section, fields)
            .argument("--workers=1")
            .start();
        // Each client leaves its connection in the pool for the next one.
        for _ in 0..2 {
            let mut local = logged_in(proxy.endpoint().connect(), &user);
            assert!(is_taken_for_local(&mut local, &victim), "{host}");
            assert_eq!(local.bind("", ""), SUCCESS);
            let mut remote = logged_in(other_host.connect(), &user);
            assert!(!is_taken_for_local(&mut remote, &victim), "{host}");
            assert_eq!(remote.ask(&request::replace_password(&victim, "taken")).code(), INSUFFICIENT_ACCESS_RIGHTS);
            assert_eq!(remote.bind("", ""), SUCCESS);
            assert!(is_taken_for_local(&mut proxy.unix().connect(), &victim), "{host}");
        }
    }
}

#[test]
fn local_and_remote_clients_of_one_account_share_no_connection() {
    let [user, victim] = ["remote-sharing", "remote-sharing-victim"].map(|uid| slapd().add_user(uid, RIGHT));
    let other_host = OtherHost::default();
    let sharing = "sharing: {mode: SameCredentials, connections: 1, afterMilliseconds: 0}";
    let proxy = configuration(other_host, "").section("upstreamPolicy", sharing).start();
    let pair = || [proxy.endpoint().connect(), other_host.connect()].map(|client| logged_in(client, &user));
    let mut pairs = [pair(), pair(), pair()];
    proxy.wait_for_metric("bindproxy_shared_sessions", &[], 6.0);
    for pair in &mut pairs {
        assert_eq!(pair.each_mut().map(|client| is_taken_for_local(client, &victim)), [true, false]);
    }
}

#[test]
fn local_and_remote_clients_take_turns_at_a_full_pool() {
    let [user, victim] = ["remote-queued", "remote-queued-victim"].map(|uid| slapd().add_user(uid, RIGHT));
    let other_host = OtherHost::default();
    let policy = format!("{PATIENT}, maxConnections: 2, reservedForBinds: 1");
    let proxy = configuration(other_host, "").section("upstreamPolicy", &policy).start();
    let (front, user) = (&proxy.endpoint(), &user);
    // This client keeps the only connection that is not reserved for binds.
    let mut staying = logged_in(front.connect(), user);
    let only_local = &slapd().add_user_with("remote-queued-local", RIGHT, &[("title", "local")]);
    thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| (0..10).for_each(|_| drop(logged_in(front.connect(), only_local))));
            scope.spawn(|| (0..10).for_each(|_| drop(logged_in(other_host.connect(), user))));
        }
    });
    assert!(is_taken_for_local(&mut staying, &victim));
}

#[test]
fn local_and_remote_clients_share_no_cached_search() {
    let access = ["to attrs=sn by peername.ip=127.0.0.1 read".to_owned(), "to * by * read".to_owned()];
    let slapd = Slapd::start(&Settings { access: access.into(), ..Settings::default() });
    let (user, other_host) = (slapd.add_user("alice", RIGHT), OtherHost::default());
    let proxy = Configuration::in_front_of(&slapd.endpoint())
        .listener(&other_host.listener())
        .section("searchCache", &format!("rules: [{{name: all, base: '{SUFFIX}', ttlSeconds: 600}}]"))
        .start();
    let mut pair = [proxy.endpoint().connect(), other_host.connect()].map(|client| logged_in(client, &user));
    for _ in 0..3 {
        assert_eq!(pair.each_mut().map(|client| client.values(&user, "sn").len()), [1, 0]);
    }
    assert_eq!(slapd.logged("SRCH attr=sn"), 2);
}

#[test]
fn remote_clients_have_local_permissions_only_while_the_upstream_has_insecure_allow_anonymous() {
    let [user, victim] = ["remote-allowed", "remote-allowed-victim"].map(|uid| slapd().add_user(uid, RIGHT));
    let other_host = OtherHost::default();
    let proxy = configuration(other_host, "insecureAllowAnonymous: true").start();
    let mut remote = logged_in(other_host.connect(), &user);
    assert!(is_taken_for_local(&mut remote, &victim));
    proxy.write(&configuration(other_host, ""));
    proxy.reload();
    wait::until_true("the client to be disconnected", PATIENCE, || {
        remote.try_code(&crowd::read(&user, "cn")).is_none()
    });
    assert!(!is_taken_for_local(&mut logged_in(other_host.connect(), &user), &victim));
}

fn add_account(uid: &str, title: &str) -> String {
    slapd().add_user_with(uid, RIGHT, &[("title", title), ("pwdChangedTime", &time_after(-3_600))])
}

/// The cache alone, and soft lockout.
fn both_protections(other_host: OtherHost) -> impl Iterator<Item = (&'static str, Proxy)> {
    ["cache", "soft"].into_iter().map(move |name| {
        let plain = configuration(other_host, "").section("upstreamPolicy", PATIENT);
        let soft = plain.clone().section("directory", "").section("softLockout", "");
        (name, if name == "cache" { plain.start() } else { guessing::start(&soft) })
    })
}

#[test]
fn a_rejection_from_the_remote_address_leaves_a_password_known_good_for_local_clients() {
    let other_host = OtherHost::default();
    for (name, proxy) in both_protections(other_host) {
        let dn = add_account(&format!("only-local-{name}"), "local");
        logged_in(proxy.endpoint().connect(), &dn);
        assert_eq!([(); 5].map(|()| other_host.connect().bind(&dn, RIGHT)), [INVALID_CREDENTIALS; 5]);
        assert_eq!(slapd().refused_binds(&dn), 1, "{name}");
        if name == "soft" {
            // Only a known-good password is forwarded after these.
            guessing::guess(&proxy.endpoint(), &dn, 0..2);
        }
        for _ in 0..4 {
            logged_in(proxy.endpoint().connect(), &dn);
            assert_eq!([(); 3].map(|()| other_host.connect().bind(&dn, RIGHT)), [INVALID_CREDENTIALS; 3]);
            assert_eq!(slapd().failures(&dn), 1, "{name}");
        }
    }
}

#[test]
fn a_password_from_a_local_login_is_known_good_for_remote_clients() {
    let other_host = OtherHost::default();
    let proxy = guessing::start(&configuration(other_host, "").section("directory", "").section("softLockout", ""));
    let dn = add_account("first-local", "any");
    logged_in(proxy.endpoint().connect(), &dn);
    guessing::guess(&proxy.endpoint(), &dn, 0..2);
    logged_in(other_host.connect(), &dn);
}

#[test]
fn a_rejection_from_the_remote_address_does_not_answer_the_local_clients_of_another_member() {
    let (files, hosts) = (Scratch::new("remote-clients"), [OtherHost::default(), OtherHost::default()]);
    let cluster = Cluster::new(files.path(), "corp", 2);
    let members = [0, 1].map(|number| configuration(hosts[number], "").member(&cluster.member(number), "").start());
    for member in &members {
        member.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], 1.0);
    }
    let dn = add_account("only-local-cluster", "local");
    logged_in(members[1].endpoint().connect(), &dn);
    logged_in(members[0].endpoint().connect(), &dn);
    assert_eq!(hosts[0].connect().bind(&dn, RIGHT), INVALID_CREDENTIALS);
    members[1].wait_for_gauge("bindproxy_cache_entries", &[], 1.0);
    for member in members.iter().rev() {
        logged_in(member.endpoint().connect(), &dn);
    }
}

#[test]
fn concurrent_local_logins_succeed_while_a_remote_client_keeps_failing_at_either_member() {
    let (files, hosts) = (Scratch::new("remote-clients"), [OtherHost::default(), OtherHost::default()]);
    let cluster = Cluster::new(files.path(), "corp", 2);
    let first_access = &["to filter=(uid=mail) attrs=userPassword by peername.ip=127.0.0.1 auth"];
    let own = Slapd::start(&Settings { first_access, ..Settings::default() });
    // Several failures may come between two logins, as they would without the proxy.
    own.modify(&format!("cn=default,ou=policies,{SUFFIX}"), &[(request::Change::Replace, "pwdMaxFailure", &[b"20"])]);
    let dn = &own.add_user("mail", RIGHT);
    let members = [0, 1].map(|number| {
        let plain = Configuration::in_front_of(&own.endpoint()).listener(&hosts[number].listener());
        let soft = plain.section("directory", "").section("softLockout", "").section("upstreamPolicy", PATIENT);
        guessing::start(&soft.member(&cluster.member(number), ""))
    });
    for member in &members {
        member.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], 1.0);
    }
    let front = &members[0].endpoint();
    logged_in(front.connect(), dn);
    assert_eq!(hosts[0].connect().bind(dn, RIGHT), INVALID_CREDENTIALS);
    for host in hosts {
        thread::scope(|scope| {
            let local = [(); 3].map(|()| scope.spawn(|| (0..20).for_each(|_| drop(logged_in(front.connect(), dn)))));
            while !local.iter().all(|it| it.is_finished()) {
                assert_eq!(host.connect().bind(dn, RIGHT), INVALID_CREDENTIALS);
            }
        });
    }
}

#[test]
fn a_local_bind_that_waits_for_an_identical_remote_one_does_not_get_its_rejection() {
    let other_host = OtherHost::default();
    let own = Slapd::start(&Settings {
        first_access: &["to filter=(title=local) by peername.ip=127.0.0.1 read"],
        ..Settings::default()
    });
    let dn = own.add_user("alice", RIGHT);
    let proxy = Configuration::in_front_of(&own.endpoint())
        .listener(&other_host.listener())
        .section("upstreamPolicy", PATIENT)
        .argument("--workers=1")
        .start();
    let (mut remote, mut local) = (other_host.connect(), logged_in(proxy.endpoint().connect(), &dn));
    own.modify(&dn, &[(request::Change::Replace, "title", &[b"local"])]);
    let lookups = || proxy.metric("bindproxy_cache_lookups_total", &[]);
    own.process().signal(Signal::STOP);
    for client in [&mut remote, &mut local] {
        let before = lookups();
        let bind = request::message(client.next_id(), &request::bind(&dn, RIGHT));
        client.send(&bind);
        wait::until_true("the lookup", PATIENCE, || lookups() > before);
    }
    own.process().signal(Signal::CONT);
    assert_eq!([remote.frame().code(), local.frame().code()], [INVALID_CREDENTIALS, SUCCESS]);
}

#[test]
fn an_old_password_fails_once_for_both_origins_unless_it_has_never_logged_in_from_the_remote_address() {
    let other_host = OtherHost::default();
    for (name, proxy) in both_protections(other_host) {
        // With the cache alone, a password change then looks like a restriction to local clients.
        for (logins, first, failures) in [(2, 0, 1), (2, 1, 1), (1, 0, 1), (1, 1, if name == "cache" { 2 } else { 1 })]
        {
            let dn = add_account(&format!("old-at-both-{name}-{logins}-{first}"), "any");
            let connect =
                |turn: usize| if turn.is_multiple_of(2) { proxy.endpoint().connect() } else { other_host.connect() };
            (0..logins).for_each(|turn| drop(logged_in(connect(turn), &dn)));
            let changed = time_after(-60);
            slapd().modify(&dn, &[(request::Change::Replace, "userPassword", &[b"new"])]);
            slapd().modify(&dn, &[(request::Change::Replace, "pwdChangedTime", &[changed.as_bytes()])]);
            assert!((first..8).all(|turn| connect(turn).bind(&dn, RIGHT) == INVALID_CREDENTIALS));
            assert_eq!(slapd().refused_binds(&dn), failures, "{dn}");
        }
    }
}

fn check(proxy: &Proxy) -> (bool, String) {
    let (status, output) =
        process::outcome(Command::new(binary()).args(["check", "--connect", "--config"]).arg(proxy.file()));
    (status.success(), output)
}

#[test]
fn check_tries_the_service_account_from_both_addresses() {
    let files = Scratch::new("remote-clients");
    let password = files.write("password", RIGHT);
    for (uid, title, problem) in [
        ("remote-reader", "any", None),
        ("local-reader", "local", Some("works from 127.0.0.1")),
        ("shortsighted", "any", Some("")),
    ] {
        let dn = slapd().add_user_with(uid, RIGHT, &[("title", title)]);
        let directory = format!("bindDN: '{dn}', passwordFile: {}", password.display());
        let proxy = configuration(OtherHost::default(), "").section("directory", &directory).start();
        let (is_good, output) = check(&proxy);
        let line = output.lines().find(|line| line.contains("directory from 127.0.0.2")).expect(&output);
        assert_eq!((is_good, line.starts_with("ok")), (problem.is_none(), problem.is_none()), "{output}");
        assert!(output.contains("their state can be read") && line.contains(problem.unwrap_or_default()), "{output}");
    }
}

#[test]
fn init_tries_the_service_account_from_both_addresses_only_for_a_listener_for_other_hosts() {
    let dn = slapd().add_user_with("local-init-reader", RIGHT, &[("title", "local")]);
    let init = Init::default();
    let account = init.account(&dn, RIGHT);
    let for_other_hosts = vec!["--self-signed=localhost".to_owned(), "--listen=0.0.0.0:3636".to_owned()];
    let error = init.fail(1, &[server(&slapd().ldaps()), account.clone(), for_other_hosts.clone()].concat());
    assert!(error.contains("from 127.0.0.2"), "{error}");
    let error = init.fail(2, &[vec![slapd().unix().url()], account.clone(), for_other_hosts].concat());
    assert!(error.contains("ldap://127.0.0.1"), "{error}");
    init.succeed(&[server(&slapd().ldaps()), account].concat());
    assert_eq!(slapd().refused_binds(&dn), 1);
}

mod slow {
    use std::io;
    use std::net::{TcpListener, TcpStream};

    use bindproxy_tests::lab::names::Names;
    use bindproxy_tests::ports;

    use super::*;

    /// Returns a port on `::1` whose clients slapd takes for local ones.
    fn port_on_ipv6_loopback(slapd: &Slapd) -> u16 {
        let (listener, server) = (TcpListener::bind("[::1]:0").unwrap(), slapd.endpoint().socket_address());
        let port = listener.local_addr().unwrap().port();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let server = TcpStream::connect(server).unwrap();
                for (mut from, mut to) in [(client.try_clone().unwrap(), server.try_clone().unwrap()), (server, client)]
                {
                    thread::spawn(move || io::copy(&mut from, &mut to));
                }
            }
        });
        port
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_server_that_dns_lists_on_loopback_gives_remote_clients_no_local_permissions() {
        let [user, victim] = ["remote-listed", "remote-listed-victim"].map(|uid| slapd().add_user(uid, RIGHT));
        let (name_server, server) = (ports::free_loopback(&[53]), slapd().endpoint().socket_address());
        let names = Names::start(name_server);
        names.set_addresses("ldap.corp.test", vec![server.ip()]);
        names.set_services("_ldap._tcp.corp.test", vec![(server.port(), "ldap.corp.test".to_owned())]);
        let (files, other_host) = (Scratch::new("remote-clients"), OtherHost::default());
        let proxy = Configuration::default()
            .resolv_conf(&files.write("resolv.conf", format!("nameserver {name_server}\n")))
            .written_upstream("name: corp, discover: {srv: _ldap._tcp.corp.test}, insecureAllowCleartext: true")
            .listener(&other_host.listener())
            .start();
        let mut pair = [proxy.endpoint().connect(), other_host.connect()].map(|client| logged_in(client, &user));
        assert_eq!(pair.each_mut().map(|client| is_taken_for_local(client, &victim)), [true, false]);
    }

    /// Needs root, to replace `/etc/hosts`.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn remote_clients_skip_a_name_that_resolves_to_ipv6_loopback_and_use_debians_host_name() {
        let slapd = Slapd::start(&Settings {
            first_access: &["to attrs=userPassword by peername.ip=127.0.0.1 read by * auth"],
            listens_everywhere: true,
            ..Settings::default()
        });
        let [user, victim] = ["alice", "bob"].map(|uid| slapd.add_user(uid, RIGHT));
        let (files, other_host) = (Scratch::new("remote-clients"), OtherHost::default());
        let upstream = |name, port, priority| {
            format!("name: {name}, host: {name}.test, port: {port}, priority: {priority}, insecureAllowCleartext: true")
        };
        let proxy = Configuration::default()
            .hosts(&files.write("hosts", "::1 six.test\n127.0.1.1 debian.test\n"))
            .written_upstream(&upstream("six", port_on_ipv6_loopback(&slapd), 0))
            .written_upstream(&upstream("debian", slapd.endpoint().socket_address().port(), 1))
            .listener(&other_host.listener())
            .start();
        for _ in 0..5 {
            let mut pair = [proxy.endpoint().connect(), other_host.connect()].map(|client| logged_in(client, &user));
            assert_eq!(pair.each_mut().map(|client| is_taken_for_local(client, &victim)), [true, false]);
        }
        assert_eq!(proxy.log().matches("set host: 127.0.0.1").count(), 1, "{}", proxy.log());
        assert_eq!(proxy.metric("bindproxy_upstream_up", &[("upstream", "six")]), 1.0);
    }
}
