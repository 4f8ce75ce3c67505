//! Shared connections end, and servers come and go.

use bindproxy_tests::crowd::{self, eager_proxy};
use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};

/// Returns the source port of a bind of `dn` in slapd's log: the last one if `back` is 0, the one before if it is 1.
fn port_of_bind(slapd: &Slapd, dn: &str, back: usize) -> u16 {
    let log = slapd.log();
    let bind = log.lines().filter(|line| line.contains(&format!("BIND dn=\"{dn}\" method"))).nth_back(back).unwrap();
    let connection = bind.split_inclusive(' ').find(|word| word.starts_with("conn=")).unwrap();
    let accept = log.lines().find(|line| line.contains(connection) && line.contains(" ACCEPT ")).unwrap();
    accept.split_once("from IP=127.0.0.1:").unwrap().1.split(' ').next().unwrap().parse().unwrap()
}

fn assert_disconnected(client: &mut Connection) {
    let frames = client.frames_to_end();
    assert!(frames.is_empty(), "{frames:?}");
}

#[test]
fn a_lost_shared_connection_disconnects_only_its_waiting_clients_but_a_directory_restart_disconnects_all() {
    let mut slapd = Slapd::start(&Settings::default());
    let dn = slapd.add_user("mail", "right");
    let network = Forwarder::start(slapd.endpoint().socket_address());
    let policy = "requestTimeoutSeconds: 60, sharing: {mode: SameCredentials, connections: 3, maxInFlight: 10}";
    let proxy = Configuration::in_front_of(&network.endpoint())
        .section("upstreamPolicy", policy)
        .argument("--workers=1")
        .start();
    let mut clients = crowd::sharing(&proxy, &dn, "right", 32);

    slapd.process().freeze();
    let who = request::message(9, &request::extended(request::WHO_AM_I, None));
    // The proxy refuses StartTLS itself while an operation is outstanding, which shows that it has forwarded that
    // operation.
    for client in &mut clients[..30] {
        client.send(&who);
        assert_eq!(client.ask(&request::extended(request::START_TLS, None)).code(), 1);
    }
    network.cut(port_of_bind(&slapd, &dn, 2));
    proxy.wait_for_gauge("bindproxy_upstream_connections", &[("state", "shared")], 2.0);
    slapd.process().thaw();
    let idle = clients.split_off(30);
    clients.retain_mut(|client| client.try_frame().unwrap().inspect(|answer| assert_eq!(answer.code(), 0)).is_some());
    assert_eq!(clients.len(), 20, "the ten clients that waited on that connection are closed without a message");
    clients.extend(idle);
    clients.iter_mut().for_each(|client| assert_eq!(client.who_am_i(), format!("dn:{dn}")));

    // Cut the connection of the client that logged in last. That client must not continue on a connection that was
    // bound before its own login.
    network.cut(port_of_bind(&slapd, &dn, 0));
    assert_disconnected(&mut clients.pop().unwrap());
    clients.iter_mut().for_each(|client| assert_eq!(client.who_am_i(), format!("dn:{dn}")));

    slapd.stop();
    slapd.start_again();
    clients.iter_mut().for_each(assert_disconnected);
}

#[test]
fn a_session_with_the_old_password_does_not_move_to_a_connection_with_the_new_one() {
    let slapd = Slapd::shared();
    let dn = slapd.add_user("shared-changed", "old");
    let network = Forwarder::start(slapd.endpoint().socket_address());
    let proxy = eager_proxy(&network.endpoint(), 1);
    let mut old = crowd::sharing(&proxy, &dn, "old", 2);
    let port = port_of_bind(slapd, &dn, 0);
    assert_eq!(old[0].ask(&request::password_modify(None, Some("old"), "new")).code(), 0);
    let mut new = crowd::sharing(&proxy, &dn, "new", 2);
    network.cut(port);
    old.iter_mut().for_each(assert_disconnected);
    assert_eq!(new[0].who_am_i(), format!("dn:{dn}"));
}

#[test]
fn sessions_leave_a_removed_server_without_clients_noticing() {
    let [mut first, second] = [(); 2].map(|()| Slapd::start(&Settings::default()));
    let [dn, _] = [&first, &second].map(|slapd| slapd.add_user("mail", "right"));
    let proxy = eager_proxy(&first.endpoint(), 2);
    let mut clients = crowd::sharing(&proxy, &dn, "right", 10);
    // The sessions can move only to a connection on which their account has logged in.
    let policy = "sharing: {mode: SameCredentials, connections: 2, afterMilliseconds: 0}";
    let only_second =
        Configuration::default().upstream("second", &second.endpoint(), "").section("upstreamPolicy", policy);
    proxy.reconfigure(&only_second.clone().upstream("directory", &first.endpoint(), ""));
    wait::until_true("a login at the new server", PATIENCE, || {
        clients.extend(crowd::sharing(&proxy, &dn, "right", 1));
        second.binds(&dn) > 0
    });
    proxy.reconfigure(&only_second);
    wait::until_true("the old connections to end", PATIENCE, || first.logged(" ACCEPT ") == first.logged(" closed"));
    first.stop();
    clients.iter_mut().for_each(|client| assert_eq!(crowd::search(client, &dn), 0));
    assert_eq!(second.logged(&format!("SRCH base=\"{dn}\"")), clients.len());
}

#[test]
fn the_shared_connection_of_an_accounts_idle_sessions_is_kept_alive() {
    let slapd = Slapd::start(&Settings::default());
    let dn = slapd.add_user("mail", "right");
    let policy = "idleTimeoutSeconds: 1, sharing: {mode: SameCredentials, connections: 1, afterMilliseconds: 0}";
    let proxy =
        Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", policy).argument("--workers=1").start();
    let mut clients = crowd::sharing(&proxy, &dn, "right", 2);
    wait::until_true("two reads of the rootDSE", PATIENCE, || slapd.logged("SRCH attr=1.1") >= 2);
    assert_eq!(clients[0].who_am_i(), format!("dn:{dn}"));
}
