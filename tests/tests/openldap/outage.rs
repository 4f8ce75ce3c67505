//! A real directory that hangs, and directory certificates that cannot be trusted.

use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, PATIENT};
use bindproxy_tests::request;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::{hammer_expecting, login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};

const HASTY: &str = "connectTimeoutSeconds: 1, requestTimeoutSeconds: 1";

/// The slapd process is frozen with its sockets open: the kernel accepts connections, but nothing is answered.
#[test]
fn a_frozen_directory_locks_no_account() {
    let slapd = Slapd::start(&Settings::default());
    let with = |policy| Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", policy);
    let proxy = with(PATIENT).start();
    let dn = slapd.add_user("frozen", "right");
    assert_eq!(login(&proxy.endpoint(), &dn, "stale"), 49);
    assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0);
    slapd.process().freeze();
    proxy.reconfigure(&with(HASTY));
    hammer_expecting(49, &proxy.endpoint(), &dn, "stale");
    let mut waiting = ["right", "another"].map(|password| {
        let mut client = proxy.endpoint().connect();
        client.send(&request::message(1, &request::bind(&dn, password)));
        client
    });
    // Longer than the request timeout.
    sleep(Duration::from_secs(3));
    proxy.reconfigure(&with(PATIENT));
    slapd.process().thaw();
    assert_eq!(waiting.each_mut().map(|client| client.frame().code()), [0, 49]);
    wait::until_true("the directory to be used again", PATIENCE, || {
        try_login(&proxy.endpoint(), &dn, "right") == Some(0)
    });
    let written = |password: &str| login(&proxy.endpoint(), &dn, password);
    assert_eq!(written("stale"), 49);
    assert!(slapd.failures(&dn) <= 1, "{} failures", slapd.failures(&dn));
    assert!(!slapd.locked(&dn));
}

#[test]
fn no_password_is_sent_to_a_server_with_an_untrusted_certificate() {
    let slapd = Slapd::shared();
    let scratch = Scratch::new("foreign");
    let foreign = Authority::new(scratch.path()).ca_file;
    let dn = slapd.add_user("untrusted", "right");
    let other_name = |endpoint: Endpoint| Endpoint { server_name: "other.example.org".to_owned(), ..endpoint };
    let foreign_authority = |endpoint: Endpoint| Endpoint { ca_file: Some(foreign.clone()), ..endpoint };
    for (kind, upstream) in [
        ("LDAPS, another name", other_name(slapd.ldaps())),
        ("LDAPS, another authority", foreign_authority(slapd.ldaps())),
        ("StartTLS, another name", other_name(slapd.start_tls())),
        ("StartTLS, another authority", foreign_authority(slapd.start_tls())),
    ] {
        let proxy = Configuration::in_front_of(&upstream).section("upstreamPolicy", PATIENT).start();
        assert_eq!(try_login(&proxy.endpoint(), &dn, "right"), None, "{kind}");
        assert_eq!(try_login(&proxy.endpoint(), &dn, "stale"), None, "{kind}");
        let failed = proxy.metric("bindproxy_upstream_connect_failures_total", &[("upstream", "directory")]);
        assert!(failed >= 1.0, "{kind}");
    }
    assert_eq!(slapd.binds(&dn), 0, "no password was sent");
}

/// The proxy presents its own client certificate if the directory asks for one.
#[test]
fn a_directory_that_demands_a_client_certificate_works_only_with_one() {
    let slapd = Slapd::start(&Settings { demands_certificates: true, ..Settings::default() });
    let dn = slapd.add_user("with-certificate", "right");
    let checked = format!("{PATIENT}, healthCheck: {{intervalSeconds: 1}}");
    let without = Configuration::in_front_of(&slapd.ldaps()).section("upstreamPolicy", &checked).start();
    // TLS 1.3 reports a missing certificate only after the handshake, so connections are established but unusable.
    wait::until_true("the directory to be taken for down", PATIENCE, || {
        assert_eq!(try_login(&without.endpoint(), &dn, "right"), None);
        without.metric("bindproxy_upstream_up", &[("upstream", "directory")]) == 0.0
    });
    for _ in 0..20 {
        assert_eq!(try_login(&without.endpoint(), &dn, "right"), None);
        assert_eq!(without.metric("bindproxy_upstream_up", &[("upstream", "directory")]), 0.0);
    }
    let identity = slapd.authority().client("proxy", "bindproxy");
    for endpoint in [slapd.ldaps(), slapd.start_tls()] {
        let upstream = Endpoint { identity: Some(identity.clone()), ..endpoint };
        let with = Configuration::in_front_of(&upstream).section("upstreamPolicy", PATIENT).start();
        assert_eq!(login(&with.endpoint(), &dn, "right"), 0);
        // A client without a certificate must not act with the identity of the proxy's certificate.
        let mut client = with.endpoint().connect();
        let external = bindproxy_tests::request::bind_sasl("EXTERNAL", Some(b""));
        assert_eq!(client.ask(&external).code(), 7);
        assert_eq!(client.who_am_i(), "");
    }
}
