//! Dovecot reconnects at once when its connection is closed. While the port or the Unix socket stays open, that must not become a loop.

use std::os::unix::fs::PermissionsExt;
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::ldap::{Endpoint, Security};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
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

#[test]
fn dovecot_does_not_reconnect_in_a_loop_to_a_unix_socket_during_an_outage() {
    dovecot::require_packages();
    let mut server = Slapd::start(&Settings::default());
    server.add_user("dovecot", SERVICE_PASSWORD);
    server.add_user("mailuser", "right");
    let folder = Scratch::new("socket");
    std::fs::set_permissions(folder.path(), PermissionsExt::from_mode(0o755)).unwrap();
    let socket = folder.join("ldapi");
    let listener = format!("name: mail, socket: {}, mode: '0666'", socket.display());
    let proxy = Configuration::in_front_of(&server.endpoint()).listener(&listener).start();
    let page = Page::read("dovecot.md");
    let settings = page.settings(dovecot::INTRODUCTION, &proxy.ldaps());
    let uris = format!("uris = {}", Endpoint::unix(&socket).url());
    let lines = settings.lines().map(|line| if line.starts_with("uris") { &uris } else { line });
    let dovecot = Dovecot::configured(&page, &lines.collect::<Vec<_>>().join("\n"));
    let login = || dovecot.try_login("mailuser", "right").contains("auth succeeded");
    let connections = || proxy.metric("bindproxy_connections_accepted_total", &[("listener", "mail")]) as u64;
    assert!(login());

    let (before, watch) = (connections(), Stopwatch::start());
    server.stop();
    let (connections, seconds) = thread::scope(|scope| {
        for _ in 0..5 {
            scope.spawn(login);
            sleep(Duration::from_secs(1));
        }
        let seen = (connections() - before, watch.elapsed().as_secs());
        server.start_again();
        seen
    });
    assert!((1..=2 * seconds).contains(&connections), "{connections} connections in {seconds} s");
    wait::until_true("a login after the outage", PATIENCE, login);
}
