//! Dovecot reconnects at once when its connection is closed. While the port stays open, that must not become a loop.

use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::ldap::Security;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::dovecot::{self, Dovecot};
use crate::listings::{SMALL_POOL, fill_pool};
use crate::page::{Page, SERVICE_PASSWORD};

/// One login begins every second, for this many seconds.
const LOGINS: usize = 15;

struct Site {
    proxy: Proxy,
    /// Counts the connections of Dovecot.
    counter: Forwarder,
    dovecot: Dovecot,
}

impl Site {
    fn start(server: &Slapd, policy: &str) -> Self {
        dovecot::require_packages();
        server.add_user("dovecot", SERVICE_PASSWORD);
        server.add_user("mailuser", "right");
        let proxy = Configuration::in_front_of(&server.endpoint()).section("upstreamPolicy", policy).start();
        let counter = Forwarder::start(proxy.ldaps().socket_address());
        let front = counter.endpoint().secured(Security::Ldaps, &proxy.authority().ca_file);
        let page = Page::read("dovecot.md");
        let dovecot = Dovecot::configured(&page, &page.settings(dovecot::INTRODUCTION, &front));
        Self { proxy, counter, dovecot }
    }

    fn login(&self) -> bool {
        self.dovecot.try_login("mailuser", "right").contains("auth succeeded")
    }

    /// Lets users log in during a fault, and then calls `repair`.
    fn assert_no_loop(&self, repair: impl FnOnce()) {
        let (before, watch) = (self.counter.connections(), Stopwatch::start());
        let (connections, seconds, is_open) = thread::scope(|scope| {
            for _ in 0..LOGINS {
                scope.spawn(|| self.login());
                sleep(Duration::from_secs(1));
            }
            let connections = self.counter.connections() - before;
            let seen = (connections, watch.elapsed().as_secs() as usize, self.proxy.ldaps().try_connect().is_ok());
            repair();
            seen
        });
        println!("{connections} connections in {seconds} s");
        assert!(is_open, "the port is closed");
        assert!(connections <= 2 * seconds, "{connections} connections in {seconds} s");
        wait::until_true("a login after the repair", PATIENCE, || self.login());
    }
}

#[test]
fn dovecot_does_not_reconnect_in_a_loop_while_the_upstream_connection_pool_is_full() {
    let server = Slapd::start(&Settings::default());
    let site = Site::start(&server, SMALL_POOL);
    let holders = fill_pool(&site.proxy, &server);
    site.assert_no_loop(|| {
        assert_eq!(server.binds(&Slapd::dn("mailuser")), 0, "logins in spite of the full pool");
        drop(holders);
    });
}

#[test]
fn dovecot_does_not_reconnect_in_a_loop_while_the_only_server_is_degraded() {
    let mut server = Slapd::start(&Settings::default());
    let site = Site::start(&server, "");
    assert!(site.login());
    server.lose_link("");
    wait::until_true("the open port", PATIENCE, || site.proxy.ldaps().try_connect().is_ok());
    site.assert_no_loop(|| server.reconfigure(&Settings::default()));
}
