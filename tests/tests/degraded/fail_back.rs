//! Clients that write, and that failed over to a read-only standby, return to the primary.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::crowd;
use bindproxy_tests::forwarder::State;
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};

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
fn a_primary_that_hides_more_than_its_standby_keeps_its_clients() {
    let strict = Settings { access: vec!["to * by users read by * none".to_owned()], ..Settings::default() };
    let mut primary = slapd(strict);
    let standby = standby();
    let proxy = two(&primary.endpoint(), &standby).start();
    during_checks(&primary, || assert_eq!(write_once(&proxy), Ok(0)));
    assert_eq!(proxy.metric("bindproxy_upstream_sick", &[]), 0.0);

    primary.stop();
    proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "first")], 0.0);
    primary.start_again();
    during_checks(&primary, || {});
    assert_eq!(write_once(&proxy), Ok(0), "after a restart");
}

#[test]
fn a_write_that_the_standby_rejects_sends_no_login_to_an_empty_primary() {
    let primary = slapd(Settings { is_empty: true, ..Settings::default() });
    let (standby, scratch, writer) = (standby(), Scratch::new("reader"), Slapd::dn("service"));
    let proxy = with_service_account(two(&primary.endpoint(), &standby), &scratch).start();
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[], 1.0);
    let write = request::modify(&writer, &[(Change::Replace, "sn", &[b"written"])]);
    during_checks(&primary, || assert_eq!(crowd::log_in(&proxy.endpoint(), &writer, RIGHT).ask(&write).code(), 53));
    assert_eq!(primary.binds(&writer), 0);
}
