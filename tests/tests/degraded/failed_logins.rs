//! Rejected logins take a server out of use only if another server accepts the same password.

use std::io;
use std::sync::Arc;
use std::thread;

use bindproxy_tests::crowd;
use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::front::{self, Front, Request, Script};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::harmless::is_degraded;
use crate::server::{RIGHT, Server, slapd};
use crate::site::{BRISK, Site};

const PHONES: [&str; 3] = ["phone-0", "phone-1", "phone-2"];

fn primary_and_standby(access: &str) -> [Server; 2] {
    let primary = Settings { access: vec![access.to_owned()], ..Settings::default() };
    [slapd(primary.clone()), slapd(Settings { is_replica: true, ..primary })].map(Server::Slapd)
}

/// Starts a proxy at which the three phones have logged in.
fn start(configuration: Configuration, policy: &str) -> Proxy {
    let policy = format!("{BRISK}, connectTimeoutSeconds: 60, {policy}");
    let proxy = configuration.section("upstreamPolicy", &policy).section("cache", "firstTTLSeconds: 3").start();
    assert_eq!(phones_log_in(&proxy), [0; 3]);
    proxy
}

fn phones_log_in(proxy: &Proxy) -> [u32; 3] {
    PHONES.map(|uid| login(&proxy.endpoint(), &Slapd::dn(uid), RIGHT))
}

fn binds(server: &Server, uid: &str) -> usize {
    server.log().matches(&format!(" BIND dn=\"{}\" method=128", Slapd::dn(uid))).count()
}

#[test]
fn three_phones_with_old_passwords_cause_no_failover_for_other_users() {
    let mut servers = primary_and_standby("to * by self write by * read");
    let site = Site::new(&mut servers, false);
    let (proxy, writer) = (start(site.by_upstreams(), ""), Slapd::dn("service"));
    for server in site.servers.iter() {
        PHONES.iter().for_each(|uid| server.set_password(&Slapd::dn(uid), "new"));
    }
    assert_eq!(phones_log_in(&proxy), [49; 3]);
    proxy.wait_for_gauge("bindproxy_upstream_distrusted", &[("upstream", "ldap0")], 1.0);

    let write = request::modify(&writer, &[(Change::Replace, "sn", &[b"written"])]);
    wait::until_true("the standby's opinion", PATIENCE, || {
        assert_eq!(crowd::log_in(&proxy.endpoint(), &writer, RIGHT).ask(&write).code(), 0);
        assert_eq!(phones_log_in(&proxy), [49; 3]);
        PHONES.iter().all(|uid| binds(&site.servers[1], uid) > 0)
    });
    assert_eq!(crowd::log_in(&proxy.endpoint(), &writer, RIGHT).ask(&write).code(), 0);
    assert!(PHONES.iter().all(|uid| site.servers.iter().all(|server| !server.locked(&Slapd::dn(uid)))));
    assert!(!is_degraded(&proxy), "{}", proxy.log());
}

#[test]
fn a_server_that_rejects_a_password_that_another_accepts_is_skipped_for_all_users() {
    for way in ["upstreams", "one name", "connections of their own"] {
        let mut servers = primary_and_standby("to * by * read");
        let site = Site::new(&mut servers, false);
        let proxy = match way {
            "one name" => start(site.by_name(), ""),
            "connections of their own" => start(site.by_upstreams(), "reuseConnections: false"),
            _ => start(site.by_upstreams(), ""),
        };
        // Either address of the name may have been chosen, so break the server that is in use.
        let in_use = site.servers.iter().max_by_key(|server| server.binds().iter().sum::<usize>()).unwrap();
        for uid in PHONES.iter().chain(&["person-0"]) {
            in_use.set_password(&Slapd::dn(uid), "{SASL}nobody@answers");
        }
        wait::until_true(way, PATIENCE, || phones_log_in(&proxy) == [0; 3]);
        assert_eq!(proxy.metric("bindproxy_upstream_sick", &[("reason", "logins_fail")]), 1.0, "{way}");
        assert_eq!(login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT), 0, "{way}");
    }
}

#[test]
fn correct_passwords_work_soon_after_the_outage_of_a_password_backend_that_both_servers_share() {
    let mut servers = primary_and_standby("to * by * read");
    let site = Site::new(&mut servers, false);
    let (proxy, people) = (start(site.by_upstreams(), ""), [0, 1, 2, 3, 4, 5].map(|it| format!("person-{it}")));
    let log_in = || people.each_ref().map(|uid| login(&proxy.endpoint(), &Slapd::dn(uid), RIGHT));
    let set_passwords = |password| {
        site.servers
            .iter()
            .for_each(|server| people.iter().for_each(|uid| server.set_password(&Slapd::dn(uid), password)));
    };
    assert_eq!(log_in(), [0; 6]);
    set_passwords("{SASL}nobody@answers");
    wait::until_true("the standby's opinion", PATIENCE, || {
        assert_eq!(log_in(), [49; 6]);
        people.iter().all(|uid| binds(&site.servers[1], uid) > 0)
    });
    set_passwords(RIGHT);
    wait::until_true("the logins", PATIENCE, || log_in() == [0; 6]);
}

#[test]
fn rejected_logins_reveal_that_a_server_is_empty_even_if_it_hides_its_entries_from_health_checks() {
    let mut servers = primary_and_standby("to * by users read by * none");
    let site = Site::new(&mut servers, false);
    let proxy = start(site.by_upstreams(), "");
    site.servers[0].empty();
    assert_eq!(phones_log_in(&proxy), [49; 3]);
    wait::until_true("the logins", PATIENCE, || phones_log_in(&proxy) == [0; 3]);
}

/// A password backend that hangs: the logins of people get no answer, but all other requests do.
struct HangsAtLogins;

impl Script for HangsAtLogins {
    fn answer(&self, request: &Request, server: &mut front::Server) -> io::Result<Vec<u8>> {
        if request.login().is_some_and(|(name, _)| name.starts_with("uid=")) {
            return Ok(Vec::new());
        }
        Ok(server.pass(request)?.octets())
    }
}

#[test]
fn a_server_whose_backend_hangs_is_skipped_when_another_accepts_a_login_that_has_timed_out() {
    let first = slapd(Settings::default());
    let second = slapd(Settings::default());
    let front = Front::before(first.endpoint(), Arc::new(HangsAtLogins));
    let both = Configuration::in_front_of(&front.endpoint()).upstream("second", &second.endpoint(), "priority: 1");
    let proxy = both
        .section("upstreamPolicy", &format!("{BRISK}, connectTimeoutSeconds: 60, requestTimeoutSeconds: 4"))
        .start();
    let log_in = |uid| try_login(&proxy.endpoint(), &Slapd::dn(uid), RIGHT);
    let together =
        thread::scope(|scope| PHONES.map(|uid| scope.spawn(move || log_in(uid))).map(|it| it.join().unwrap()));
    assert_eq!((together, is_degraded(&proxy)), ([None; 3], false));
    assert_eq!([log_in(PHONES[0]), log_in("person-0")], [Some(0); 2]);
    assert_eq!(proxy.metric("bindproxy_upstream_sick", &[("reason", "logins_fail")]), 1.0);
}

/// The forwarder imitates a Kubernetes Service, whose open connections stay with a pod even after the Service has
/// dropped that pod.
#[test]
fn a_password_that_last_worked_is_not_retried_on_pooled_connections_to_an_empty_directory_pod() {
    let full = slapd(Settings::default());
    let empty = slapd(Settings { is_empty: true, ..Settings::default() });
    let service = Forwarder::start(full.endpoint().socket_address());
    let proxy = Configuration::in_front_of(&service.endpoint())
        .section("upstreamPolicy", "connectTimeoutSeconds: 60, healthCheck: {enabled: false}")
        .section("cache", "firstTTLSeconds: 1")
        .argument("--workers=1")
        .start();
    let (front, dn) = (proxy.endpoint(), Slapd::dn("service"));
    let _staying = crowd::log_in(&front, &dn, RIGHT);
    service.point_at(empty.endpoint().socket_address());
    drop([(); 3].map(|()| crowd::log_in(&front, ADMIN, ADMIN_PASSWORD)));
    proxy.wait_for_gauge("bindproxy_upstream_connections", &[("state", "idle")], 3.0);
    assert_eq!(login(&front, &dn, RIGHT), 49);

    service.point_at(full.endpoint().socket_address());
    wait::until_true("the second try", PATIENCE, || login(&front, &dn, RIGHT) == 0 || empty.binds(&dn) > 1);
    assert_eq!(empty.binds(&dn), 1, "refusals by the empty pod");
    assert_eq!(proxy.metric("bindproxy_upstream_connections", &[]), 4.0, "the one that has refused is closed");
}
