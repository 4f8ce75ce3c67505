//! Clients that write, and that failed over to a read-only standby, return to the primary.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::crowd;
use bindproxy_tests::forwarder::State;
use bindproxy_tests::front::{self, Front, Request, Script};
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::harmless::{during_checks, two};
use crate::server::{RIGHT, Server, slapd};
use crate::site::{BRISK, Site, with_service_account};

#[test]
fn a_client_of_a_read_only_standby_is_disconnected_after_a_rejected_write_but_not_after_a_read() {
    for (refusal, sharing) in [(10, "mode: Off"), (53, "mode: SameCredentials, connections: 1, afterMilliseconds: 0")] {
        let primary = slapd(Settings::default());
        let read_only = match refusal {
            10 => Settings { follows: Some(primary.endpoint()), refers_writes: true, ..Settings::default() },
            _ => Settings { global: "restrict write", ..Settings::default() },
        };
        let mut servers = [primary, slapd(read_only)].map(Server::Slapd);
        let site = Site::new(&mut servers, false);
        let policy = format!("{BRISK}, connectTimeoutSeconds: 60, sharing: {{{sharing}}}");
        site.forwarders[0].set(State::Refused);
        let proxy = site.by_upstreams().section("upstreamPolicy", &policy).start();
        let log_in = || crowd::log_in(&proxy.endpoint(), ADMIN, ADMIN_PASSWORD);
        let [mut early_writer, mut writer, mut reader] = [(); 3].map(|()| log_in());
        let write = request::modify(&Slapd::dn("service"), &[(Change::Replace, "sn", &[b"written"])]);
        proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "ldap0")], 0.0);
        assert_eq!([(); 2].map(|()| early_writer.ask(&write).code()), [refusal; 2], "no better server is there yet");

        site.forwarders[0].set(State::Open);
        proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "ldap0")], 1.0);
        assert_eq!(writer.ask(&write).code(), refusal);
        for writer in [&mut early_writer, &mut writer] {
            assert!(writer.frames_to_end().is_empty(), "{sharing}");
        }
        assert_eq!(log_in().ask(&write).code(), 0, "{sharing}");
        assert_eq!(reader.who_am_i(), format!("dn:{ADMIN}"), "{sharing}");
    }
}

#[test]
fn a_client_that_keeps_sending_writes_to_a_read_only_standby_is_disconnected_after_5_s() {
    let primary = slapd(Settings::default());
    let standby = standby();
    let mut servers = [primary, standby].map(Server::Slapd);
    let site = Site::new(&mut servers, false);
    site.forwarders[0].set(State::Refused);
    let proxy = site.by_upstreams().section("upstreamPolicy", &format!("{BRISK}, connectTimeoutSeconds: 60")).start();
    proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "ldap0")], 0.0);
    let mut writer = crowd::log_in(&proxy.endpoint(), ADMIN, ADMIN_PASSWORD);
    site.forwarders[0].set(State::Open);
    proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "ldap0")], 1.0);
    let write = request::modify(&Slapd::dn("service"), &[(Change::Replace, "sn", &[b"written"])]);
    let is_refused = |id: &u32| {
        sleep(Duration::from_millis(500));
        writer.try_send(&request::message(*id, &write)).is_ok()
            && matches!(writer.try_frame(), Ok(Some(it)) if it.code() == 53)
    };
    let refusals = (2..40).take_while(is_refused).count();
    assert!((1..30).contains(&refusals), "{refusals} refusals");
    assert_eq!(write_once(&proxy), Ok(0));
}

#[test]
fn a_rejected_write_triggers_an_early_health_check_of_the_primary() {
    let primary = slapd(Settings::default());
    let standby = standby();
    let mut servers = [primary, standby].map(Server::Slapd);
    let site = Site::new(&mut servers, false);
    site.forwarders[0].set(State::Refused);
    let policy = "connectTimeoutSeconds: 60, healthCheck: {intervalSeconds: 300, failureThreshold: 1}";
    let proxy = site.by_upstreams().section("upstreamPolicy", policy).start();
    proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "ldap0")], 0.0);
    site.forwarders[0].set(State::Open);
    assert_eq!(write_once(&proxy), Ok(53));
    proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "ldap0")], 1.0);
    assert_eq!(write_once(&proxy), Ok(0));
}

fn write_once(proxy: &Proxy) -> Result<u32, u32> {
    let mut writer = proxy.endpoint().connect();
    match writer.bind(ADMIN, ADMIN_PASSWORD) {
        0 => Ok(writer.ask(&request::modify(&Slapd::dn("service"), &[(Change::Replace, "sn", &[b"written"])])).code()),
        refusal => Err(refusal),
    }
}

fn standby() -> Slapd {
    slapd(Settings { global: "restrict write", ..Settings::default() })
}

#[test]
fn a_primary_that_looks_empty_to_anonymous_checks_is_used_after_the_standby_rejects_one_write() {
    let strict = Settings { access: vec!["to * by users read by * none".to_owned()], ..Settings::default() };
    let mut primary = slapd(strict);
    let standby = standby();
    let proxy = two(&primary.endpoint(), &standby).start();
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[], 1.0);
    assert_eq!(write_once(&proxy), Ok(53));
    during_checks(&primary, || assert_eq!(write_once(&proxy), Ok(0)));
    assert_eq!(proxy.metric("bindproxy_upstream_sick", &[]), 0.0);

    primary.stop();
    proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "first")], 0.0);
    primary.start_again();
    during_checks(&primary, || {});
    assert_eq!(write_once(&proxy), Ok(0), "after a restart");
}

#[test]
fn clients_whose_writes_the_standby_rejected_all_reconnect_to_a_primary_that_only_looks_empty() {
    let strict =
        Settings { access: vec!["to * by self write by users read by * none".to_owned()], ..Settings::default() };
    let primary = slapd(strict);
    let standby = standby();
    let front = Front::before(primary.endpoint(), Arc::new(LogInTogether::default()));
    let proxy = two(&front.endpoint(), &standby).start();
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[], 1.0);
    let write = |person: usize| {
        let dn = Slapd::dn(&format!("person-{person}"));
        crowd::log_in(&proxy.endpoint(), &dn, RIGHT)
            .ask(&request::modify(&dn, &[(Change::Replace, "sn", &[b"y"])]))
            .code()
    };
    let mut writers = [0, 1, 2].map(|person| {
        let dn = Slapd::dn(&format!("person-{person}"));
        (crowd::log_in(&proxy.endpoint(), &dn, RIGHT), request::modify(&dn, &[(Change::Replace, "sn", &[b"x"])]))
    });
    assert_eq!(writers.each_mut().map(|(writer, write)| writer.ask(write).code()), [53; 3]);
    let codes = thread::scope(|scope| [0, 1, 2].map(|it| scope.spawn(move || write(it))).map(|it| it.join().unwrap()));
    assert_eq!(codes, [0; 3]);
}

/// A server script that answers no user login until three have arrived.
#[derive(Default)]
struct LogInTogether(AtomicUsize);

impl Script for LogInTogether {
    fn answer(&self, request: &Request, server: &mut front::Server) -> io::Result<Vec<u8>> {
        if request.login().is_some_and(|(name, _)| name.contains("person-")) {
            self.0.fetch_add(1, Ordering::Relaxed);
            wait::until_true("three logins at the primary", PATIENCE, || self.0.load(Ordering::Relaxed) >= 3);
        }
        Ok(server.pass(request)?.octets())
    }
}

#[test]
fn a_primary_that_only_looks_empty_is_tried_again_for_writes_after_a_failed_connection_attempt() {
    let strict = Settings { access: vec!["to * by users read by * none".to_owned()], ..Settings::default() };
    let primary = slapd(strict);
    let standby = standby();
    let mut servers = [primary, standby].map(Server::Slapd);
    let site = Site::new(&mut servers, false);
    let proxy = site.by_upstreams().section("upstreamPolicy", "connectTimeoutSeconds: 60").start();
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[], 1.0);
    assert_eq!(write_once(&proxy), Ok(53));
    site.forwarders[0].set(State::Refused);
    assert_eq!(write_once(&proxy), Ok(53));
    site.forwarders[0].set(State::Open);
    wait::until_true("a write", PATIENCE, || write_once(&proxy) == Ok(0));
}

#[test]
fn a_primary_that_lacks_only_the_service_account_is_used_after_the_standby_rejects_one_write() {
    let writable = Settings { access: vec!["to * by self write by * read".to_owned()], ..Settings::default() };
    let primary = slapd(writable);
    let standby = standby();
    let scratch = Scratch::new("reader");
    assert_eq!(primary.admin().ask(&request::delete(&Slapd::dn("reader"))).code(), 0);
    let (proxy, writer) =
        (with_service_account(two(&primary.endpoint(), &standby), &scratch).start(), Slapd::dn("service"));
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[], 1.0);
    let write = request::modify(&writer, &[(Change::Replace, "sn", &[b"written"])]);
    let write_once = || crowd::log_in(&proxy.endpoint(), &writer, RIGHT).ask(&write).code();
    assert_eq!(write_once(), 53);
    during_checks(&primary, || assert_eq!(write_once(), 0));
}

#[test]
fn after_the_standby_rejects_a_write_one_login_tests_the_empty_primary_and_is_dropped_not_rejected() {
    let primary = slapd(Settings { is_empty: true, ..Settings::default() });
    let standby = standby();
    let (proxy, [writer, other]) = (two(&primary.endpoint(), &standby).start(), ["service", "person-0"].map(Slapd::dn));
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[], 1.0);
    let write = request::modify(&writer, &[(Change::Replace, "sn", &[b"written"])]);
    let mut pool = crowd::log_in(&proxy.endpoint(), &writer, RIGHT);
    assert_eq!(pool.ask(&write).code(), 53);
    assert!(pool.frames_to_end().is_empty());

    assert_eq!([&other, &writer, &writer].map(|dn| try_login(&proxy.endpoint(), dn, RIGHT)), [Some(0), None, Some(0)]);
    assert_eq!(crowd::log_in(&proxy.endpoint(), &writer, RIGHT).ask(&write).code(), 53);
    assert_eq!(login(&proxy.endpoint(), &writer, RIGHT), 0);
    assert_eq!([&writer, &other].map(|dn| primary.binds(dn)), [1, 0]);
}

#[test]
fn a_root_dn_login_at_an_empty_primary_does_not_mark_the_primary_as_healthy() {
    let primary = slapd(Settings { is_empty: true, ..Settings::default() });
    let standby = standby();
    let proxy = two(&primary.endpoint(), &standby).start();
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[], 1.0);
    let before = primary.binds(ADMIN);
    assert_eq!((write_once(&proxy), login(&proxy.endpoint(), ADMIN, ADMIN_PASSWORD)), (Ok(53), 0));
    during_checks(&primary, || assert_eq!(login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT), 0));
    assert_eq!(primary.binds(ADMIN), before + 1);
}
