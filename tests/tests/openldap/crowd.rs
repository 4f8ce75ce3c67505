//! Many clients that stay connected, with the default pool: a login after them does not wait for one to leave.

use bindproxy_tests::ldap::Connection;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::slapd::{PEOPLE, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::PATIENCE;

/// A client that had to wait for a connection would exceed the test's timeout.
fn patient_proxy(slapd: &Slapd) -> Proxy {
    Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", "connectTimeoutSeconds: 60").start()
}

fn assert_logs_in_between(proxy: &Proxy, dn: &str, clients: &mut [Connection], work: impl Fn(&mut Connection)) {
    for _ in 0..2 {
        for client in &mut *clients {
            // Less than the 30 s after which an idle anonymous client loses its connection anyway.
            client.set_patience(PATIENCE);
            work(client);
        }
        assert_eq!(login(&proxy.endpoint(), dn, "right"), 0);
    }
}

#[test]
fn a_login_works_while_200_bound_clients_stay_connected() {
    let slapd = Slapd::shared();
    let proxy = patient_proxy(slapd);
    let dn = slapd.add_user("crowd", "right");
    let mut clients: Vec<Connection> = (0..200).map(|_| proxy.endpoint().connect()).collect();
    for client in &mut clients {
        assert_eq!(client.bind(&dn, "right"), 0);
    }
    assert_logs_in_between(&proxy, &dn, &mut clients, |client| assert_eq!(client.who_am_i(), format!("dn:{dn}")));
}

#[test]
fn a_login_works_while_300_anonymous_clients_stay_connected() {
    let slapd = Slapd::shared();
    let proxy = patient_proxy(slapd);
    let dn = slapd.add_user("strangers", "right");
    let search = request::search(PEOPLE, Scope::One, &request::equals("uid", "strangers"), &["uid"], 0);
    let mut clients: Vec<Connection> = (0..300).map(|_| proxy.endpoint().connect()).collect();
    assert_logs_in_between(&proxy, &dn, &mut clients, |client| {
        assert_eq!(client.call(&search).last().unwrap().code(), 0)
    });
}
