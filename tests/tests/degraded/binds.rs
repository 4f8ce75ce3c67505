//! A server that shows its entries, but cannot check any password.

use std::io;
use std::sync::Arc;

use bindproxy_tests::front::{self, Front, Request, Script};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{ber, request};

use crate::harmless::{during_checks, is_degraded, two};
use crate::server::{RIGHT, slapd};
use crate::site::{BRISK, with_service_account};

/// Answers the binds of names with this beginning with a result code, or closes the connection.
struct FailsBinds(&'static str, Option<u8>);

impl Script for FailsBinds {
    fn answer(&self, request: &Request, server: &mut front::Server) -> io::Result<Vec<u8>> {
        if !request.login().is_some_and(|(name, _)| name.starts_with(self.0)) {
            return Ok(server.pass(request)?.octets());
        }
        let code = self.1.ok_or(io::ErrorKind::ConnectionAborted)?;
        let result = ber::constructed(0x61, &[&ber::integer(0x0A, code.into()), &ber::octets(""), &ber::octets("")]);
        Ok(request::message(request.message_id(), &result))
    }
}

#[test]
fn a_server_whose_settings_forbid_binds_is_skipped_until_they_are_fixed() {
    for (global, code) in [("disallow bind_simple", 53), ("security simple_bind=128", 13)] {
        let mut first = slapd(Settings::default());
        let second = slapd(Settings::default());
        first.reconfigure(&Settings { global, ..Settings::default() });
        let (proxy, dn) = (two(&first.endpoint(), &second).start(), Slapd::dn("person-0"));
        assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), code);
        wait::until_true("the login", PATIENCE, || try_login(&proxy.endpoint(), &dn, RIGHT) == Some(0));
        during_checks(&second, || assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0));

        first.reconfigure(&Settings::default());
        let before = first.binds(&dn);
        wait::until_true("the return", PATIENCE, || {
            try_login(&proxy.endpoint(), &dn, RIGHT) == Some(0) && first.binds(&dn) > before
        });
    }
}

#[test]
fn a_server_that_fails_or_drops_every_bind_is_skipped() {
    let first = slapd(Settings::default());
    let second = slapd(Settings::default());
    for (code, has_soft_lockout) in [(Some(1), false), (None, false), (Some(80), true), (None, true)] {
        let (front, scratch) = (Front::before(first.endpoint(), Arc::new(FailsBinds("", code))), Scratch::new("binds"));
        let both = two(&front.endpoint(), &second);
        let proxy =
            if has_soft_lockout { with_service_account(both, &scratch).section("softLockout", "") } else { both }
                .start();
        wait::until_true("the login", PATIENCE, || {
            try_login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT) == Some(0)
        });
    }
}

#[test]
fn a_login_outside_the_base_dns_still_fails_over_from_a_server_that_fails_every_bind() {
    let first = slapd(Settings::default());
    let second = slapd(Settings::default());
    let front = Front::before(first.endpoint(), Arc::new(FailsBinds("", Some(52))));
    let proxy = two(&front.endpoint(), &second).start();
    wait::until_true("the second server", PATIENCE, || {
        try_login(&proxy.endpoint(), "cn=admin,cn=config", "any") == Some(49)
    });
}

#[test]
fn an_error_that_all_servers_give_to_unknown_names_marks_none_as_degraded() {
    let first = slapd(Settings::default());
    let second = slapd(Settings::default());
    let [one, other] = [&first, &second].map(|it| Front::before(it.endpoint(), Arc::new(FailsBinds("cn=", Some(53)))));
    let both = Configuration::in_front_of(&one.endpoint()).upstream("second", &other.endpoint(), "priority: 1");
    let proxy = both.section("upstreamPolicy", BRISK).start();
    during_checks(&first, || assert_eq!(login(&proxy.endpoint(), "cn=nobody,dc=example,dc=org", "any"), 53));
    assert!(!is_degraded(&proxy), "{}", proxy.log());
}
