//! Many clients share a few directory connections, and each client keeps its own identity.

use bindproxy_tests::crowd::{self, eager_proxy, log_in};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};

fn patient_proxy(slapd: &Slapd) -> Proxy {
    let policy = "connectTimeoutSeconds: 60, requestTimeoutSeconds: 60, sharing: {mode: SameCredentials}";
    Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", policy).argument("--workers=2").start()
}

/// The clients arrive faster than the delay after which sessions normally start to share connections.
#[test]
fn a_shortage_of_directory_connections_makes_clients_share_them_without_the_usual_delay() {
    let slapd = Slapd::shared();
    let [dn, other] = ["hurried", "unhurried"].map(|uid| slapd.add_user(uid, "right"));
    for mode in ["WhenNeeded", "SameCredentials"] {
        let sharing = format!("mode: {mode}, connections: 2, afterMilliseconds: 3600000");
        let policy = format!("maxConnections: 4, connectTimeoutSeconds: 60, sharing: {{{sharing}}}");
        let configuration = Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", &policy);
        let proxy = configuration.argument("--workers=1").start();
        let mut clients: Vec<_> = (0..20).map(|_| log_in(&proxy.endpoint(), &dn, "right")).collect();
        // A client of another account takes the last directory connection that clients may keep for themselves.
        let mut last = log_in(&proxy.endpoint(), &other, "right");
        clients.extend((0..20).map(|_| log_in(&proxy.endpoint(), &dn, "right")));
        clients.iter_mut().for_each(|client| assert_eq!(client.who_am_i(), format!("dn:{dn}"), "{mode}"));
        assert_eq!(last.who_am_i(), format!("dn:{other}"), "{mode}");
    }
}

/// All clients use the same message IDs, and all accounts the same password.
#[test]
fn every_client_gets_its_own_answers_with_its_own_rights() {
    let access = ["to attrs=mobile by self read by * none", "to * by * read"].map(str::to_owned).into();
    let entry = |number| format!("dn: {}\nobjectClass: account\nuid: {number}\n\n", Slapd::dn(&format!("{number}")));
    let entries = (0..300).map(entry).collect();
    let slapd = Slapd::start(&Settings { access, entries, ..Settings::default() });
    let accounts = ["owner", "other", "service"].map(|uid| slapd.add_user_with(uid, "right", &[("mobile", "123")]));
    let proxy = patient_proxy(&slapd);
    let mut clients: Vec<Connection> = accounts.iter().flat_map(|dn| crowd::sharing(&proxy, dn, "right", 75)).collect();
    clients.extend((0..75).map(|_| proxy.endpoint().connect()));
    for _ in 0..10 {
        for (number, client) in clients.iter_mut().enumerate() {
            client.send(&request::message(7, &crowd::read(&Slapd::dn(&number.to_string()), "uid")));
            client.send(&request::message(8, &crowd::read(&accounts[0], "mobile")));
        }
        for (number, client) in clients.iter_mut().enumerate() {
            let mut frames = [(); 4].map(|()| client.frame());
            frames.sort_by_key(|frame| frame.message_id());
            assert_eq!(frames.each_ref().map(|frame| frame.message_id()), [7, 7, 8, 8]);
            assert_eq!(frames[0].values("uid"), [number.to_string().as_bytes()]);
            assert_eq!(frames[2].values("mobile").len(), usize::from(number < 75), "client {number}");
        }
    }
}

#[test]
fn a_user_who_must_change_the_password_does_not_share_a_connection() {
    let slapd = Slapd::shared();
    let dn = slapd.add_user("shared-reset", "right");
    let proxy = eager_proxy(&slapd.endpoint(), 1);
    let mut earlier = crowd::sharing(&proxy, &dn, "right", 3);
    slapd.modify(&dn, &[(Change::Replace, "pwdReset", &[b"TRUE"])]);
    for endpoint in [slapd.endpoint(), proxy.endpoint()] {
        let mut restricted = log_in(&endpoint, &dn, "right");
        assert_eq!(crowd::search(&mut restricted, &dn), 50);
        assert_eq!(crowd::search(&mut earlier[0], &dn), 0);
    }
    assert_eq!(proxy.metric("bindproxy_own_connection_total", &[("reason", "restricted")]), 1.0);
}

#[test]
fn a_wrong_password_ends_the_login_of_its_client_only() {
    let slapd = Slapd::shared();
    let dn = slapd.add_user("shared-wrong", "right");
    let proxy = eager_proxy(&slapd.endpoint(), 1);
    let mut clients = crowd::sharing(&proxy, &dn, "right", 10);
    // The directory rejects the first client's bind, and the proxy's cache rejects the second's.
    for mut stale in clients.split_off(8) {
        (0..20).for_each(|_| assert_eq!(stale.bind(&dn, "wrong"), 49));
        assert_eq!(stale.who_am_i(), "");
    }
    assert_eq!((slapd.binds(&dn), slapd.failures(&dn)), (11, 1));
    clients.iter_mut().for_each(|client| assert_eq!(client.who_am_i(), format!("dn:{dn}")));
}

#[test]
fn open_sessions_go_on_when_sharing_is_turned_off() {
    let slapd = Slapd::shared();
    let dn = slapd.add_user("shared-off", "right");
    let proxy = eager_proxy(&slapd.endpoint(), 1);
    let mut clients = crowd::sharing(&proxy, &dn, "right", 3);
    let off = "sharing: {mode: Off, connections: 1, afterMilliseconds: 0}";
    proxy.reconfigure(&Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", off));
    clients.extend((0..3).map(|_| log_in(&proxy.endpoint(), &dn, "right")));
    clients.iter_mut().for_each(|client| assert_eq!(client.who_am_i(), format!("dn:{dn}")));
    assert_eq!(proxy.metric("bindproxy_shared_sessions", &[]), 3.0);
}

mod slow {
    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn five_thousand_clients_of_one_account_share_a_few_connections() {
        let slapd = Slapd::start(&Settings::default());
        let dn = slapd.add_user("mail", "right");
        let proxy = patient_proxy(&slapd);
        let mut clients = Vec::new();
        for number in 0..5_000 {
            clients.push(log_in(&proxy.endpoint(), &dn, "right"));
            if number % 2 == 0 {
                assert_eq!(crowd::search(&mut clients[number], &dn), 0);
            }
        }
        wait::until_true("at most 20 open connections", PATIENCE, || {
            let log = slapd.log();
            log.matches(" ACCEPT from ").count() - log.matches(" closed").count() <= 20
        });
        // Send all requests at once, which is far more than the shared connections may have in flight.
        let who = request::message(9, &request::extended(request::WHO_AM_I, None));
        clients.iter_mut().for_each(|client| client.send(&who));
        for client in &mut clients {
            assert_eq!(client.frame().extended_value(), Some(format!("dn:{dn}").as_bytes()));
        }
        assert_eq!(slapd.binds(&dn), 5_000);
        drop(clients);
        proxy.wait_for_gauge("bindproxy_upstream_connections", &[("state", "shared")], 0.0);
        proxy.wait_for_gauge("bindproxy_shared_identities", &[], 0.0);
    }
}
