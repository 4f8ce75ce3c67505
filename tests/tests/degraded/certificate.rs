//! The certificate of a server expires while the proxy runs.

use std::time::Duration;

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::ldap::Security;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::server::{RIGHT, slapd};
use crate::site::BRISK;

#[test]
fn upstream_certificate_expiry_is_logged_and_tls_session_resumption_does_not_hide_it() {
    let server = slapd(Settings::default());
    let scratch = Scratch::new("end");
    let dn = Slapd::dn("person-0");
    let authority = Authority::new(scratch.path());
    let brief = authority.server_for("brief", &[], Duration::from_secs(10));
    // Use a second bindproxy as the upstream, because unlike slapd it resumes TLS sessions.
    let secured = Configuration::in_front_of(&server.endpoint()).certificate(&brief).start();
    let upstream = secured.ldaps().secured(Security::Ldaps, &authority.ca_file);
    let proxy = Configuration::in_front_of(&upstream).section("upstreamPolicy", BRISK).argument("--workers=1").start();
    assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0);
    wait::until_true("the refusal", PATIENCE, || try_login(&proxy.endpoint(), &dn, RIGHT).is_none());
    assert!(proxy.get("/statusz").unwrap().1.contains("TLSVerifyFailed"));
    assert_eq!(proxy.log().matches("the certificate of the directory server expires").count(), 1);
    assert_eq!(
        proxy.metric("bindproxy_upstream_certificate_not_after_timestamp_seconds", &[("upstream", "directory")]),
        secured.metric("bindproxy_certificate_not_after_timestamp_seconds", &[("role", "server")])
    );
}
