//! sssd searches anonymously before it binds, and the primary still serves its rootDSE after its database has failed.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

use bindproxy::codec::op;
use bindproxy_tests::front::{self, Front, Request, Script};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::sssd;
use crate::sssd_outages::{RIGHT, USER, start};

/// With its only address failing, sssd would otherwise stay offline for up to 90 s.
const SOON_ONLINE: &str = "offline_timeout = 5\noffline_timeout_random_offset = 0";

/// Simulates a hanging database. Once the flag is set, only the rootDSE and anonymous binds are answered.
#[derive(Default)]
struct HangingDatabase(AtomicBool);

impl Script for HangingDatabase {
    fn answer(&self, request: &Request, server: &mut front::Server) -> io::Result<Vec<u8>> {
        let reads_entry = request.op() == op::SEARCH_REQUEST && !request.parts()[0].is_empty();
        if self.0.load(Ordering::SeqCst) && (reads_entry || request.login().is_some()) {
            return Ok(Vec::new());
        }
        Ok(server.pass(request)?.octets())
    }
}

/// Returns a primary, and a standby that lacks its `contextCSN`, like one that was loaded from LDIF.
fn servers() -> [Slapd; 2] {
    let servers = [true, false].map(|provides_sync| Slapd::start(&Settings { provides_sync, ..Settings::default() }));
    for server in &servers {
        sssd::add_unix_user(server);
    }
    servers
}

fn proxy(primary: &Endpoint, standby: &Slapd) -> Proxy {
    let proxy = Configuration::in_front_of(primary).upstream("standby", &standby.endpoint(), "priority: 1").start();
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[("reason", "entries_missing")], 1.0);
    proxy
}

/// Starts sssd while the primary's database is failing, and asserts that it reaches the standby. For a cached user, a
/// running sssd would sometimes send only the bind, which could test the standby by itself. Each time that sssd comes
/// online, it first searches for sudo rules, of which there are none.
fn assert_reaches(standby: &Slapd, proxy: &Proxy) {
    let sssd = start(proxy, &["ldap_default_", "timeout"], SOON_ONLINE);
    let watch = Stopwatch::start();
    let login = || {
        let is_in = sssd.login(USER, RIGHT);
        sleep(Duration::from_secs(1));
        is_in
    };
    wait::until_true("a login at the standby", 4 * PATIENCE, login);
    watch.report("the first login at the standby");
    assert_eq!([(); 6].map(|()| login()), [true; 6]);
    assert_eq!(standby.binds(&Slapd::dn(USER)), 7);
}

#[test]
fn sssd_reaches_a_standby_loaded_from_ldif_when_the_primary_database_hangs() {
    let ([primary, standby], database) = (servers(), Arc::new(HangingDatabase::default()));
    let front = Front::before(primary.endpoint(), database.clone());
    let proxy = proxy(&front.endpoint(), &standby);
    database.0.store(true, Ordering::SeqCst);
    assert_reaches(&standby, &proxy);
}

#[test]
fn sssd_reaches_a_standby_loaded_from_ldif_when_the_primary_database_is_gone() {
    let [mut primary, standby] = servers();
    let proxy = proxy(&primary.endpoint(), &standby);
    primary.lose_link("");
    assert_reaches(&standby, &proxy);
}
