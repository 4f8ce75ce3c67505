//! Clients that stay connected move to the right server, and do not delay a shutdown.

use bindproxy_tests::forwarder::State;
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Change, Scope};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, PEOPLE, Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ber, crowd};

use crate::harmless::during_checks;
use crate::server::{RIGHT, Server, slapd};
use crate::site::{BRISK, Site};

fn codes_to_end(client: &mut Connection) -> Vec<(u32, u32)> {
    client
        .frames_to_end()
        .iter()
        .filter(|frame| frame.is_final())
        .map(|frame| (frame.message_id(), frame.code()))
        .collect()
}

#[test]
fn pooled_clients_are_disconnected_from_a_frozen_server_if_another_server_is_healthy() {
    for sharing in ["mode: Off", "mode: SameCredentials, connections: 1, afterMilliseconds: 0"] {
        let server = slapd(Settings::default());
        let other = slapd(Settings::default());
        let (dn, policy) = (Slapd::dn("service"), format!("{BRISK}, sharing: {{{sharing}}}"));
        let proxy = Configuration::in_front_of(&server.endpoint())
            .upstream("other", &other.endpoint(), "priority: 1")
            .section("upstreamPolicy", &policy)
            .argument("--workers=2")
            .start();
        let mut pool = [(); 8].map(|()| proxy.endpoint().connect());
        assert!(pool.iter_mut().all(|client| client.bind(&dn, RIGHT) == 0));
        let [waiting, idle, ..] = &mut pool;
        if sharing != "mode: Off" {
            proxy.wait_for_metric("bindproxy_shared_sessions", &[], 8.0);
        }
        server.process().freeze();
        waiting.send(&request::message(2, &request::search(&dn, Scope::Base, &request::present("sn"), &[], 0)));
        assert_eq!(codes_to_end(waiting), [], "{sharing}");
        assert_eq!(codes_to_end(idle), [], "{sharing}");
    }
}

#[test]
fn pooled_clients_stay_connected_through_a_long_pause_of_the_only_server() {
    for sharing in ["mode: Off", "mode: SameCredentials, connections: 1, afterMilliseconds: 0"] {
        let server = slapd(Settings::default());
        let clock = slapd(Settings::default());
        let policy = format!("{BRISK}, sharing: {{{sharing}}}");
        let [proxy, _ticking] = [&server, &clock]
            .map(|it| Configuration::in_front_of(&it.endpoint()).section("upstreamPolicy", &policy).start());
        let mut pool = [(); 3].map(|()| crowd::log_in(&proxy.endpoint(), ADMIN, ADMIN_PASSWORD));
        let ([reading, writing, idle], dn) = (&mut pool, Slapd::dn("service"));
        server.process().freeze();
        reading.send(&request::message(2, &request::search(&dn, Scope::Base, &request::present("title"), &[], 0)));
        writing.send(&request::message(2, &request::modify(&dn, &[(Change::Replace, "sn", &[b"written"])])));
        proxy.wait_for_gauge("bindproxy_upstream_up", &[], 0.0);
        during_checks(&clock, || {});
        server.process().thaw();
        assert_eq!([reading.frame().code(), writing.frame().code()], [0; 2], "{sharing}");
        assert_eq!(idle.who_am_i(), format!("dn:{ADMIN}"), "{sharing}");
    }
}

#[test]
fn idle_sessions_stay_at_a_server_that_refuses_new_connections_even_if_another_accepts_them() {
    let first = Server::slapd();
    let second = Server::slapd();
    let mut servers = [first, second];
    let site = Site::new(&mut servers, false);
    let (proxy, dn) = (site.by_upstreams().start(), Slapd::dn("service"));
    let mut pool = [(); 8].map(|()| crowd::log_in(&proxy.endpoint(), &dn, RIGHT));
    let Server::Slapd(first) = &site.servers[0] else { panic!("not a slapd") };
    site.forwarders[0].set(State::Full);
    // The proxy's third test of an existing upstream connection comes after about 20 s, which is 5 s after the clients
    // would have been disconnected.
    wait::until_true("three tests of an open connection", 3 * PATIENCE, || first.logged("SRCH attr=1.1") >= 3);
    assert_eq!(proxy.metric("bindproxy_upstream_up", &[("upstream", "ldap0")]), 0.0);
    assert!(pool.iter_mut().all(|client| client.who_am_i() == format!("dn:{dn}")));
}

#[test]
fn a_tcp_reset_of_all_upstream_connections_fails_at_most_one_login() {
    let first = Server::slapd();
    let second = Server::slapd();
    let mut servers = [first, second];
    let site = Site::new(&mut servers, false);
    let (proxy, dn) = (site.by_upstreams().argument("--workers=1").start(), Slapd::dn("person-0"));
    let mut clients = [(); 6].map(|()| proxy.endpoint().connect());
    assert!(clients.iter_mut().all(|client| client.bind(&dn, RIGHT) == 0));
    site.forwarders[0].set(State::Reset);
    let results = clients.each_mut().map(|client| client.try_bind(&dn, RIGHT));
    assert_eq!(results[1..], [Some(0); 5]);
}

#[test]
fn connected_clients_return_to_the_server_with_the_better_priority() {
    let first = slapd(Settings::default());
    let second = slapd(Settings::default());
    let mut servers = [first, second].map(Server::Slapd);
    let site = Site::new(&mut servers, false);
    let Server::Slapd(first) = &site.servers[0] else { panic!("not a slapd") };
    site.forwarders[0].set(State::Refused);
    let (proxy, dn) = (site.by_upstreams().section("upstreamPolicy", BRISK).start(), Slapd::dn("person-0"));
    let [mut rebinding, mut anonymous, mut logged_in] = [(); 3].map(|()| proxy.endpoint().connect());
    let list = request::search(PEOPLE, Scope::Subtree, &request::present("title"), &[], 0);
    assert_eq!([rebinding.bind(&dn, RIGHT), anonymous.ask(&list).code(), logged_in.bind(&dn, RIGHT)], [0; 3]);

    site.forwarders[0].set(State::Open);
    wait::until_true("both to be back", PATIENCE, || {
        assert_eq!([rebinding.bind(&dn, RIGHT), anonymous.ask(&list).code()], [0; 2]);
        first.binds(&dn) > 0 && first.logged("(title=*)") > 0
    });
    assert_eq!(logged_in.who_am_i(), format!("dn:{dn}"), "a login that works is not ended");
}

#[test]
fn a_persistent_search_is_ended_at_shutdown() {
    const SYNC_REQUEST: &str = "1.3.6.1.4.1.4203.1.9.1.1";
    let server = slapd(Settings { provides_sync: true, ..Settings::default() });
    server.add_user("first-change", RIGHT);
    let mut proxy = Configuration::in_front_of(&server.endpoint()).section("drain", "timeoutSeconds: 120").start();
    let mut consumer = proxy.endpoint().connect();
    let persist = request::control(SYNC_REQUEST, true, Some(&ber::sequence(&[&ber::integer(0x0A, 3)])));
    let search = request::search(PEOPLE, Scope::Base, &request::present("objectClass"), &[], 0);
    consumer.send(&request::message_with(1, &search, &[persist]));
    assert!(!consumer.frame().is_final());
    proxy.terminate();
    assert_eq!(codes_to_end(&mut consumer), []);
    assert_eq!(proxy.wait(PATIENCE).code(), Some(0));
}
