//! OpenLDAP 2.5 rejects an expired password with 49, but leaves the connection logged in. sssd then changes the password
//! on that connection.

use std::io;
use std::sync::Arc;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::crowd;
use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::guessing::{self, RIGHT, Site};
use bindproxy_tests::hold::Hold;
use bindproxy_tests::proxy::{Configuration, PATIENT};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;

fn add_expired(slapd: &Slapd, user: &str) -> String {
    let dn = slapd.add_user(user, RIGHT);
    slapd.modify(&dn, &[(Change::Replace, "pwdChangedTime", &[b"20200101000000Z"])]);
    dn
}

#[test]
fn a_client_can_change_its_expired_password_and_the_change_clears_cached_failures() {
    let site = Site::start(&Settings::default());
    let configuration = |policy: &str| {
        Configuration::in_front_of(&site.slapd.endpoint()).section("upstreamPolicy", &format!("{PATIENT}, {policy}"))
    };
    let proxies = [
        ("plain", configuration("").section("cache", "firstTTLSeconds: 300").start()),
        ("dedicated", configuration("reuseConnections: false").start()),
        ("reading", guessing::start(&configuration("").section("directory", "").section("softLockout", ""))),
    ];
    for (user, proxy) in proxies {
        let dn = add_expired(&site.slapd, user);
        assert_eq!(login(&proxy.endpoint(), &dn, "the new one"), INVALID_CREDENTIALS);
        let mut client = proxy.endpoint().connect();
        for _ in 0..6 {
            assert_eq!(client.bind(&dn, RIGHT), INVALID_CREDENTIALS);
            assert_eq!(client.who_am_i(), format!("dn:{dn}"));
        }
        assert_eq!(client.ask(&request::password_modify(None, Some(RIGHT), "the new one")).code(), SUCCESS, "{user}");
        assert_eq!(login(&proxy.endpoint(), &dn, "the new one"), SUCCESS, "{user}");
    }
}

#[test]
fn the_login_of_an_expired_password_reaches_no_other_client_and_ends_with_the_next_bind() {
    let slapd = Slapd::start(&Settings { access: vec!["to * by users read by * auth".into()], ..Settings::default() });
    let dn = add_expired(&slapd, "expired");
    let proxy = Configuration::in_front_of(&slapd.endpoint())
        .section("upstreamPolicy", PATIENT)
        .argument("--workers=1")
        .section("searchCache", &format!("rules: [{{name: all, base: '{SUFFIX}', ttlSeconds: 600}}]"))
        .start();
    let hidden = crowd::search(&mut slapd.endpoint().connect(), &dn);
    assert_ne!(hidden, SUCCESS);
    // The second incorrect password is rejected from the cache.
    for next_password in [None, Some("incorrect"), Some("incorrect")] {
        let mut client = proxy.endpoint().connect();
        assert_eq!((client.bind(&dn, RIGHT), crowd::search(&mut client, &dn)), (INVALID_CREDENTIALS, SUCCESS));
        if let Some(password) = next_password {
            assert_eq!((client.bind(&dn, password), client.who_am_i()), (INVALID_CREDENTIALS, String::new()));
        }
        drop(client);
        proxy.wait_for_gauge("bindproxy_connections_active", &[("listener", "plain")], 0.0);
        let mut other = proxy.endpoint().connect();
        assert_eq!((other.who_am_i(), crowd::search(&mut other, &dn)), (String::new(), hidden));
    }
}

#[test]
fn a_bind_that_waited_for_an_identical_one_can_change_the_expired_password_too() {
    let slapd = Slapd::shared();
    let dn = add_expired(slapd, "expired-twice");
    let hold = Hold::new(|request| request.login().is_some_and(|(_, password)| password == RIGHT));
    let front = Front::before(slapd.endpoint(), hold.clone());
    let proxy =
        Configuration::in_front_of(&front.endpoint()).section("upstreamPolicy", PATIENT).argument("--workers=1");
    let proxy = proxy.start();
    let mut clients = [(); 3].map(|()| proxy.endpoint().connect());
    clients.iter_mut().for_each(|client| client.send(&request::message(9, &request::bind(&dn, RIGHT))));
    hold.wait_for(1);
    // The only worker has read the other binds by the time that it has served a later client.
    proxy.endpoint().connect().who_am_i();
    assert_eq!(hold.arrived(), 1);
    hold.release();
    for client in &mut clients {
        assert_eq!((client.frame().code(), client.who_am_i()), (INVALID_CREDENTIALS, format!("dn:{dn}")));
    }
    assert_eq!(clients[2].ask(&request::password_modify(None, Some(RIGHT), "the new one")).code(), SUCCESS);
}

/// A directory that is left with another login after a failed bind, as Samba is.
struct KeepsOtherLogin;

impl Script for KeepsOtherLogin {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        let answers = server.pass(request)?;
        if request.login().is_some() && answers.result().code() == INVALID_CREDENTIALS {
            server.pass(&request.bind_as(ADMIN, ADMIN_PASSWORD))?;
        }
        Ok(answers.octets())
    }
}

#[test]
fn an_expired_password_does_not_give_a_client_another_login_that_the_connection_has() {
    let slapd = Slapd::shared();
    let dn = add_expired(slapd, "expired-after-another");
    let front = Front::before(slapd.endpoint(), Arc::new(KeepsOtherLogin));
    let proxy = Configuration::in_front_of(&front.endpoint()).section("upstreamPolicy", PATIENT).start();
    for (endpoint, identity) in [(front.endpoint(), format!("dn:{ADMIN}")), (proxy.endpoint(), String::new())] {
        let mut client = endpoint.connect();
        assert_eq!((client.bind(&dn, RIGHT), client.who_am_i()), (INVALID_CREDENTIALS, identity));
    }
}

#[test]
fn idle_clients_with_an_expired_password_leave_connections_for_other_clients() {
    let slapd = Slapd::shared();
    let [expired, other] = [add_expired(slapd, "expired-and-idle"), slapd.add_user("beside-expired", RIGHT)];
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", "maxConnections: 12").start();
    let mut idle = [(); 12].map(|()| proxy.endpoint().connect());
    assert!(idle.iter_mut().all(|client| client.bind(&expired, RIGHT) == INVALID_CREDENTIALS));
    let mut client = proxy.endpoint().connect();
    assert_eq!((client.bind(&other, RIGHT), crowd::search(&mut client, &other)), (SUCCESS, SUCCESS));
    assert_eq!(idle.iter_mut().map(|client| client.who_am_i()).filter(|identity| !identity.is_empty()).count(), 3);
}
