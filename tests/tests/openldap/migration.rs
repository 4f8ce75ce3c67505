//! What happens to clients, cached failures, and files when the directory servers change.

use std::fs;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::certificates::Authority;
use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::front::Front;
use bindproxy_tests::hold::Hold;
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::ldap::{Connection, Endpoint, Security};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{PEOPLE, Settings, Slapd};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{crowd, ports, reading};

use crate::reload_command::{command, expect_to_wait};

pub(crate) const OFTEN: &str = "healthCheck: {intervalSeconds: 1, successThreshold: 1}";
/// Long enough for a health check and two of the proxy's periodic passes over its connections.
const NOTICED: Duration = Duration::from_secs(4);

pub(crate) fn with_alice(settings: &Settings) -> Slapd {
    let slapd = Slapd::start(settings);
    slapd.add_user("alice", "right");
    slapd
}

pub(crate) fn alice() -> String {
    Slapd::dn("alice")
}

fn in_front_of(server: &Endpoint) -> Configuration {
    Configuration::in_front_of(server).section("upstreamPolicy", OFTEN)
}

pub(crate) fn logged_in(proxy: &Proxy) -> Connection {
    crowd::log_in(&proxy.endpoint(), &alice(), "right")
}

/// Waits until the proxy has noticed that a server can be reached again.
pub(crate) fn await_open_port(front: &Endpoint) {
    wait::until_true("the port to be open", PATIENCE, || front.try_connect().is_ok());
}

pub(crate) fn apply(proxy: &Proxy, configuration: &Configuration) {
    proxy.write(configuration);
    let (status, output) = command(proxy, &["reload"]);
    assert_eq!(status, 0, "{output}");
}

pub(crate) fn expect_to_stay(client: &mut Connection) {
    std::thread::sleep(NOTICED);
    assert_eq!(client.who_am_i(), format!("dn:{}", alice()));
}

pub(crate) fn expect_to_leave(mut client: Connection) {
    client.set_patience(PATIENCE);
    assert!(client.frames_to_end().is_empty());
}

#[test]
fn a_client_finishes_its_paged_search_before_it_is_disconnected_from_a_removed_server() {
    let old = with_alice(&Settings::default());
    old.add_user("bob", "right");
    let proxy = in_front_of(&old.endpoint()).start();
    let (idle, mut paging) = (logged_in(&proxy), logged_in(&proxy));
    let (_, mut cookie) = crowd::page(&mut paging, PEOPLE, b"");
    proxy.reconfigure(&in_front_of(&Endpoint::tcp(ports::free_address())));
    expect_to_leave(idle);
    let warning = format!("connections to {} are still open", old.endpoint().socket_address());
    assert!(command(&proxy, &["status"]).1.contains(&warning));

    assert!(!cookie.is_empty());
    while !cookie.is_empty() {
        let done;
        (done, cookie) = crowd::page(&mut paging, PEOPLE, &cookie);
        assert_eq!(done.code(), SUCCESS);
    }
    expect_to_leave(paging);
    wait::until_true("the end of the warning", PATIENCE, || !command(&proxy, &["status"]).1.contains(&warning));
}

#[test]
fn a_request_to_a_frozen_server_ends_after_that_server_is_removed_from_the_configuration() {
    let old = with_alice(&Settings::default());
    let new = with_alice(&Settings::default());
    let proxy = Configuration::in_front_of(&old.endpoint()).start();
    let mut client = logged_in(&proxy);
    old.process().freeze();
    client.send(&request::message(2, &crowd::read(&alice(), "cn")));
    proxy.reconfigure(&in_front_of(&new.endpoint()));
    expect_to_leave(client);
    old.process().thaw();
}

#[test]
fn clients_on_shared_connections_leave_a_removed_server() {
    let old = with_alice(&Settings::default());
    let new = with_alice(&Settings::default());
    let policy = format!("{OFTEN}, sharing: {{mode: SameCredentials, afterMilliseconds: 0}}");
    let sharing = |slapd: &Slapd| Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", &policy);
    let proxy = sharing(&old).start();
    let mut clients: Vec<Connection> = (0..12).map(|_| logged_in(&proxy)).collect();
    wait::until_true("sharing", PATIENCE, || {
        assert!(clients.iter_mut().all(|client| crowd::search(client, &alice()) == SUCCESS));
        proxy.metric("bindproxy_shared_sessions", &[]) > 0.0
    });
    apply(&proxy, &sharing(&new));
    clients.into_iter().for_each(expect_to_leave);
}

#[test]
fn a_new_upstream_name_or_weight_disconnects_no_client_but_a_change_to_tls_does() {
    let slapd = with_alice(&Settings::default());
    let named = |name, server: &Endpoint, more| {
        Configuration::default().upstream(name, server, more).section("upstreamPolicy", OFTEN)
    };
    let proxy = named("first", &slapd.endpoint(), "").start();
    let mut cleartext = logged_in(&proxy);
    apply(&proxy, &named("renamed", &slapd.endpoint(), "weight: 5"));
    expect_to_stay(&mut cleartext);

    apply(&proxy, &named("renamed", &slapd.start_tls(), "weight: 5"));
    expect_to_leave(cleartext);
    let mut encrypted = logged_in(&proxy);
    apply(&proxy, &named("again", &slapd.start_tls(), "weight: 7"));
    expect_to_stay(&mut encrypted);
}

#[test]
fn removing_a_ca_disconnects_only_the_clients_whose_server_it_signed() {
    let servers = [with_alice(&Settings::default()), with_alice(&Settings::default())];
    let [old_ca, new_ca] = servers.each_ref().map(|slapd| fs::read_to_string(&slapd.authority().ca_file).unwrap());
    let files = Scratch::new("ca");
    let ca_file = files.write("ca.crt", format!("{old_ca}{new_ca}"));
    let address = Forwarder::start(servers[0].ldaps().socket_address());
    let proxy = in_front_of(&address.endpoint().secured(Security::Ldaps, &ca_file)).start();
    let before = logged_in(&proxy);
    address.point_at(servers[1].ldaps().socket_address());
    let mut after = wait::until("a client at the new server", PATIENCE, || {
        let client = logged_in(&proxy);
        // A client that stays connected keeps its connection out of the pool.
        if servers[1].binds(&alice()) > 0 { Some(client) } else { None }
    });

    files.write("ca.crt", new_ca);
    assert_eq!(command(&proxy, &["reload"]).0, 0);
    expect_to_leave(before);
    expect_to_stay(&mut after);
}

#[test]
fn switching_to_a_server_that_can_authenticate_no_user_stays_pending() {
    let mut old = with_alice(&Settings::default());
    let empty = Slapd::start(&Settings { is_empty: true, ..Settings::default() });
    let mut other = Slapd::start(&Settings::default());
    other.change_suffix("dc=partner,dc=org");
    let mut only_tls = with_alice(&Settings::default());
    only_tls.reconfigure(&Settings { global: "security simple_bind=128", ..Settings::default() });
    let proxy = in_front_of(&old.endpoint()).start();
    wait::until_true("a health check", PATIENCE, || old.logged("SRCH base=\"dc=example,dc=org\"") > 1);
    drop(logged_in(&proxy));

    for (server, told) in [(&other, "another directory"), (&only_tls, "result 13"), (&empty, "does not show the entry")]
    {
        proxy.write(&in_front_of(&server.endpoint()));
        expect_to_wait(&proxy, told);
        drop(logged_in(&proxy));
    }
    old.stop();
    proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "directory")], 0.0);
    expect_to_wait(&proxy, "do not restart the proxy");

    let waiting = proxy.configuration_hash();
    empty.fill();
    wait::until_true("the change", PATIENCE, || proxy.configuration_hash() != waiting);
}

#[test]
fn the_proxy_can_be_switched_to_an_unreplicated_copy_of_the_directory() {
    let provider = with_alice(&Settings { provides_sync: true, ..Settings::default() });
    let copy = with_alice(&Settings::default());
    let proxy = in_front_of(&provider.endpoint()).start();
    wait::until_true("a health check", PATIENCE, || provider.logged("SRCH attr=contextCSN") > 1);
    drop(logged_in(&proxy));
    apply(&proxy, &in_front_of(&copy.endpoint()));
}

#[test]
fn the_cached_failures_from_a_removed_server_are_cleared_only_if_it_never_authenticated_a_user() {
    let real = with_alice(&Settings::default());
    let without_alice = Slapd::start(&Settings::default());
    let staging = Slapd::start(&Settings::default());
    staging.add_user("alice", "another password");
    for mistake in [&without_alice, &staging] {
        let proxy = in_front_of(&mistake.endpoint()).start();
        assert_eq!(login(&proxy.endpoint(), &alice(), "right"), INVALID_CREDENTIALS);
        // After this wait, several health checks have found no sign that the server lacks entries.
        std::thread::sleep(NOTICED);
        apply(&proxy, &in_front_of(&real.endpoint()));
        drop(logged_in(&proxy));

        assert_eq!(login(&proxy.endpoint(), &alice(), "old"), INVALID_CREDENTIALS);
        apply(&proxy, &in_front_of(&real.ldaps()));
        assert_eq!(login(&proxy.endpoint(), &alice(), "old"), INVALID_CREDENTIALS);
        assert_eq!(real.failures(&alice()), 1);
    }
}

/// Two servers on which the service account has different passwords.
struct Move {
    old: Slapd,
    new: Slapd,
    files: Scratch,
    proxy: Proxy,
}

impl Move {
    fn start() -> Self {
        let [old, new] = ["old password", "new password"].map(|password| {
            let slapd = with_alice(&Settings::default());
            slapd.add_user("reader", password);
            slapd
        });
        let files = Scratch::new("move");
        files.write("password", "old password");
        let proxy = Self::configuration(&files, &old.endpoint()).start();
        wait::until_true("the survey", PATIENCE, || reading::explain(&proxy, &alice())["account"].is_object());
        Self { old, new, files, proxy }
    }

    fn configuration(files: &Scratch, server: &Endpoint) -> Configuration {
        let service_account = format!("bindDN: '{}', passwordFile: {:?}", Slapd::dn("reader"), files.join("password"));
        in_front_of(server).section("directory", &service_account).section("softLockout", "reserve: 1")
    }

    /// Returns the service account's failures on the old and the new server.
    fn expect_protection(&self) -> [usize; 2] {
        wait::until_true("a read of the new server", PATIENCE, || {
            self.new.binds(&Slapd::dn("reader")) > 0 && reading::explain(&self.proxy, &alice())["account"].is_object()
        });
        for guess in 0..12 {
            assert_eq!(login(&self.proxy.endpoint(), &alice(), &format!("guess {guess}")), INVALID_CREDENTIALS);
        }
        assert!(!self.new.locked(&alice()));
        [&self.old, &self.new].map(|slapd| slapd.refused_binds(&Slapd::dn("reader")))
    }
}

#[test]
fn a_new_service_account_password_is_not_used_while_the_change_of_servers_is_pending() {
    let mut site = Move::start();
    site.new.stop();
    let without_ca = site.new.ldaps().secured(Security::Ldaps, &site.files.join("not-yet-there.crt"));
    site.proxy.write(&Move::configuration(&site.files, &without_ca));
    let file = site.files.write("password", "new password");
    let waits = format!("the new contents of {} wait with this change", file.display());
    assert!(command(&site.proxy, &["reload"]).1.contains(&waits));
    site.proxy.write(&Move::configuration(&site.files, &site.new.endpoint()));
    expect_to_wait(&site.proxy, &waits);
    assert!(reading::explain(&site.proxy, &alice())["account"].is_object());

    site.new.start_again();
    assert_eq!(site.expect_protection(), [0, 0]);
}

#[test]
fn a_new_service_account_password_that_the_old_server_rejected_is_tried_again_at_the_new_server() {
    let site = Move::start();
    site.files.write("password", "new password");
    wait::until_true("the failure", PATIENCE, || site.old.refused_binds(&Slapd::dn("reader")) == 1);
    apply(&site.proxy, &Move::configuration(&site.files, &site.new.endpoint()));
    assert_eq!(site.expect_protection(), [1, 0]);
}

#[test]
fn a_bind_that_fails_during_a_server_change_does_not_send_the_new_service_password_to_the_old_server() {
    let mut site = Move::start();
    let typo = Hold::new(|request| request.login().is_some_and(|(_, password)| password == "typo"));
    let front = Front::before(site.old.endpoint(), typo.clone());
    site.proxy = Move::configuration(&site.files, &front.endpoint()).start();
    wait::until_true("the survey", PATIENCE, || reading::explain(&site.proxy, &alice())["account"].is_object());
    site.new.stop();
    site.proxy.write(&Move::configuration(&site.files, &site.new.endpoint()));
    site.files.write("password", "new password");
    expect_to_wait(&site.proxy, "wait with this change");

    let endpoint = site.proxy.endpoint();
    let waiting = site.proxy.configuration_hash();
    let bind = std::thread::spawn(move || endpoint.connect().try_bind(&alice(), "typo"));
    typo.wait_for(1);
    site.new.start_again();
    wait::until_true("the change", PATIENCE, || site.proxy.configuration_hash() != waiting);
    typo.release();
    // The proxy gives up on a removed server that stays silent, which a busy machine can cause here.
    assert!(matches!(bind.join().unwrap(), Some(INVALID_CREDENTIALS) | None));
    assert_eq!(site.expect_protection(), [0, 0]);
}

#[test]
fn members_that_switch_servers_one_by_one_send_an_outdated_service_account_password_only_once() {
    let Move { old, new, files, .. } = Move::start();
    let cluster = Cluster::new(files.path(), "corp", 3);
    let configuration =
        |number, slapd: &Slapd| Move::configuration(&files, &slapd.endpoint()).member(&cluster.member(number), "");
    let members = [0, 1, 2].map(|number| configuration(number, &old).start());
    let reads_accounts = |member: &Proxy| reading::explain(member, &alice())["account"].is_object();
    wait::until_true("the surveys", PATIENCE, || members.iter().all(reads_accounts));
    wait::until_true("the cluster", PATIENCE, || {
        members.iter().all(|member| member.metric("bindproxy_cluster_peers", &[("state", "alive")]) == 2.0)
    });

    for (number, member) in members.iter().enumerate() {
        // A first login makes the service account log in at the old server.
        assert_eq!(login(&member.endpoint(), &old.add_user(&format!("user{number}"), "right"), "right"), SUCCESS);
        assert!(reads_accounts(member), "member {number}");
        apply(member, &configuration(number, &new));
        wait::until_true("the rejection", PATIENCE, || {
            member.get("/statusz").unwrap().1.contains("CredentialsRefused")
        });
    }
    assert_eq!([&old, &new].map(|slapd| slapd.refused_binds(&Slapd::dn("reader"))), [0, 1]);

    files.write("password", "new password");
    wait::until_true("reads of the new server", PATIENCE, || members.iter().all(reads_accounts));
}

#[test]
fn sighup_with_a_rejected_configuration_file_does_not_load_the_new_ca() {
    let slapd = with_alice(&Settings::default());
    let files = Scratch::new("ca");
    let ca_file = files.write("directory-ca.crt", fs::read(&slapd.authority().ca_file).unwrap());
    let proxy = in_front_of(&slapd.ldaps().secured(Security::Ldaps, &ca_file)).start();
    drop(logged_in(&proxy));
    proxy.write_text(&(fs::read_to_string(proxy.file()).unwrap() + "cahce: {}\n"));
    fs::copy(Authority::new(files.path()).ca_file, &ca_file).unwrap();
    assert_eq!(command(&proxy, &["reload", "--force"]).0, 1);
    assert_eq!(proxy.get("/api/v1/check").unwrap().0, 200, "a new connection to the server");
}

#[test]
fn the_system_trust_store_is_watched_for_changes_like_a_configured_ca_file() {
    let mut slapd = with_alice(&Settings::default());
    let files = Scratch::new("store");
    let old_root = fs::read_to_string(&slapd.authority().ca_file).unwrap();
    let store = files.write("store.crt", &old_root);
    let server = Endpoint { ca_file: None, ..slapd.ldaps() };
    let proxy = in_front_of(&server).variable("SSL_CERT_FILE", &store).start();
    drop(logged_in(&proxy));

    let next = Authority::new(files.path());
    fs::copy(&next.ca_file, &store).unwrap();
    expect_to_wait(&proxy, "tls.caFile");
    assert_eq!(proxy.get("/api/v1/check").unwrap().0, 200, "a new connection to the server");

    files.write("store.crt", old_root + &fs::read_to_string(&next.ca_file).unwrap());
    proxy.wait_for_metric("bindproxy_config_reloads_total", &[("result", "success")], 1.0);
    let identity = next.server("server", &[]);
    let script = format!("cp {:?} server.crt; cp {:?} server.key", identity.certificate_file, identity.key_file);
    bindproxy_tests::odd_certificates::with_certificate(&mut slapd, &script);
    wait::until_true("a login", PATIENCE, || try_login(&proxy.endpoint(), &alice(), "right") == Some(SUCCESS));
}

#[test]
fn a_reload_warns_if_it_loses_the_hashing_key() {
    const WARNING: &str = "the hashing key was replaced without keeping the previous one";
    let files = Scratch::new("keys");
    let [first, second, third] = ["1", "2", "3"].map(|name| files.write(name, new_hash_key()));
    let with_keys = |keys: String| in_front_of(&Slapd::shared().endpoint()).section("cache", &keys);
    let proxy = with_keys(format!("keyFile: {first:?}")).start();
    apply(&proxy, &with_keys(format!("keyFile: {second:?}, previousKeyFile: {first:?}")));
    apply(&proxy, &with_keys(format!("keyFile: {second:?}")));
    assert!(!proxy.log().contains(WARNING));
    apply(&proxy, &with_keys(format!("keyFile: {third:?}")));
    wait::until_true("the warning", PATIENCE, || proxy.log().contains(WARNING));
}

#[test]
fn a_proxy_does_not_take_over_the_reload_socket_of_another_proxy() {
    let files = Scratch::new("socket");
    let socket = files.join("reload.sock");
    let configuration = in_front_of(&Slapd::shared().endpoint()).variable("BINDPROXY_RELOAD_SOCKET", &socket);
    let _first = configuration.start();
    wait::until_true("the socket", PATIENCE, || socket.exists());
    let second = configuration.start();
    wait::until_true("the warning", PATIENCE, || second.log().contains("another proxy serves it"));
    drop(second);
    let mut reload = std::process::Command::new(bindproxy_tests::proxy::binary());
    let (status, output) =
        bindproxy_tests::process::outcome(reload.arg("reload").env("BINDPROXY_RELOAD_SOCKET", &socket));
    assert!(status.success(), "{output}");
}

#[test]
fn status_points_out_a_member_that_cluster_discovery_does_not_list() {
    let files = Scratch::new("cluster");
    let cluster = Cluster::new(files.path(), "corp", 2);
    let configuration = in_front_of(&Slapd::shared().endpoint());
    let alone = configuration.clone().member(&cluster.member(0).with_seeds(&[cluster.address(0)]), "").start();
    let listing = configuration.member(&cluster.member(1), "").start();
    wait::until_true("the mark", PATIENCE, || {
        command(&alone, &["status"]).1.contains("Not listed by cluster.discovery: member-1")
    });
    let status = command(&listing, &["status"]).1;
    assert!(status.contains("member-0") && !status.contains("Not listed"), "{status}");
}

/// Stands in for systemd's notification socket.
struct Notifications(UnixDatagram);

impl Notifications {
    fn at(path: &std::path::Path) -> Self {
        let socket = UnixDatagram::bind(path).unwrap();
        socket.set_read_timeout(Some(PATIENCE * 2)).unwrap();
        Self(socket)
    }

    fn next(&self) -> String {
        let mut message = [0; 4096];
        let length = self.0.recv(&mut message).unwrap();
        String::from_utf8_lossy(&message[..length]).trim().to_owned()
    }
}

fn is_throttled(proxy: &Proxy) -> bool {
    proxy.get("/readyz?requireDirectory=true").is_some_and(|(_, text)| text.starts_with("held back"))
}

#[test]
fn a_member_that_alone_cannot_reach_the_directory_tells_systemd_why_instead_of_becoming_ready() {
    let mut slapd = with_alice(&Settings::default());
    let files = Scratch::new("cluster");
    let cluster = Cluster::new(files.path(), "corp", 2);
    let first = cluster.member(0).with_seeds(&[cluster.address(0)]);
    let working = in_front_of(&slapd.endpoint()).member(&first, "").start();
    wait::until_true("the admission", PATIENCE, || working.get("/readyz?requireDirectory=true").unwrap().0 == 200);
    let systemd = Notifications::at(&files.join("notify"));
    let member = |server: &Endpoint| {
        in_front_of(server).member(&cluster.member(1), "").variable("NOTIFY_SOCKET", &files.join("notify"))
    };
    let faulty = member(&Endpoint::tcp(ports::free_address())).start();
    let status = systemd.next();
    assert!(status.starts_with("STATUS=only other members reach") && status.contains("cannot connect"), "{status}");

    std::thread::sleep(NOTICED);
    slapd.stop();
    working.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "directory")], 0.0);
    std::thread::sleep(NOTICED);
    assert!(is_throttled(&faulty), "an outage does not admit a member that was shown to be faulty");

    slapd.start_again();
    apply(&faulty, &member(&slapd.endpoint()));
    assert_eq!([systemd.next(), systemd.next()], ["STATUS=", "READY=1"]);
}

#[test]
fn a_member_that_starts_early_in_an_outage_becomes_ready_once_the_others_report_the_outage() {
    let mut slapd = with_alice(&Settings::default());
    let files = Scratch::new("cluster");
    let cluster = Cluster::new(files.path(), "corp", 2);
    let slow_to_notice = Configuration::in_front_of(&slapd.endpoint())
        .section("upstreamPolicy", "healthCheck: {intervalSeconds: 1, failureThreshold: 10}");
    let first = slow_to_notice.clone().member(&cluster.member(0).with_seeds(&[cluster.address(0)]), "").start();
    wait::until_true("the admission", PATIENCE, || first.get("/readyz?requireDirectory=true").unwrap().0 == 200);
    slapd.stop();
    let systemd = Notifications::at(&files.join("notify"));
    let late = slow_to_notice.member(&cluster.member(1), "").variable("NOTIFY_SOCKET", &files.join("notify")).start();
    wait::until_true("the first verdict", PATIENCE, || is_throttled(&late));
    while systemd.next() != "READY=1" {}
    assert!(!is_throttled(&late));
}
