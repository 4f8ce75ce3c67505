//! sssd at its default timeouts, while the directory or only the database of its primary is down.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

use bindproxy::codec::op;
use bindproxy_tests::front::{self, Front, Request, Script};
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::page::{Page, SERVICE_PASSWORD};
use crate::sssd::{self, Sssd};

const USER: &str = "unixuser";
const RIGHT: &str = "right";

/// Starts sssd with the settings of its page, except those that contain one of `omitted`, and waits for a login.
fn start(proxy: &Proxy, omitted: &[&str], more: &str) -> Sssd {
    sssd::require_packages();
    let page = Page::read("sssd.md").settings(sssd::INTRODUCTION, &proxy.ldaps());
    let kept = page.lines().filter(|line| !omitted.iter().any(|word| line.contains(word)));
    let sssd = Sssd::configured(&kept.chain([more]).collect::<Vec<_>>().join("\n"));
    wait::until_true("the first login", PATIENCE, || sssd.login(USER, RIGHT));
    sssd
}

fn logs_in_offline_after(fault: impl FnOnce(&mut Slapd)) {
    let mut server = Slapd::start(&Settings::default());
    server.add_user("sssd", SERVICE_PASSWORD);
    sssd::add_unix_user(&server);
    let proxy = Configuration::in_front_of(&server.endpoint()).start();
    let sssd = start(&proxy, &["timeout"], "cache_credentials = true");
    fault(&mut server);
    let logins = [(); 8].map(|()| {
        let watch = Stopwatch::start();
        let is_in = sssd.login(USER, RIGHT);
        watch.report("an offline login");
        is_in
    });
    assert_eq!(logins, [true; 8]);
    assert!(!sssd.login(USER, "wrong"));
}

#[test]
fn cached_credentials_work_from_the_moment_that_the_only_server_stops() {
    logs_in_offline_after(Slapd::stop);
}

#[test]
fn cached_credentials_work_from_the_moment_that_the_only_server_hangs() {
    logs_in_offline_after(|server| server.process().freeze());
}

/// Once it is set, only the rootDSE and anonymous binds are answered.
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

/// The standby was loaded from LDIF, so it lacks the `contextCSN` of the primary.
fn anonymous_sssd_reaches_the_standby_after(fault: impl FnOnce(&mut Slapd, &HangingDatabase)) {
    let mut primary = Slapd::start(&Settings { provides_sync: true, ..Settings::default() });
    let standby = Slapd::start(&Settings::default());
    let [_, dn] = [&primary, &standby].map(sssd::add_unix_user);
    let database = Arc::new(HangingDatabase::default());
    let front = Front::before(primary.endpoint(), database.clone());
    let proxy =
        Configuration::in_front_of(&front.endpoint()).upstream("standby", &standby.endpoint(), "priority: 1").start();
    let sssd = start(&proxy, &["ldap_default_"], "");
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[("reason", "entries_missing")], 1.0);
    // For `pam_id_timeout` after a search, sssd would send only the bind, which can test the standby by itself.
    sleep(Duration::from_secs(6));

    fault(&mut primary, &database);
    let watch = Stopwatch::start();
    wait::until_true("a login at the standby", 4 * PATIENCE, || {
        sleep(Duration::from_secs(1));
        sssd.login(USER, RIGHT)
    });
    watch.report("the first login at the standby");
    assert_eq!([(); 5].map(|()| sssd.login(USER, RIGHT)), [true; 5]);
    assert_eq!(standby.binds(&dn), 6);
}

#[test]
fn anonymous_searches_move_to_a_standby_from_ldif_when_the_database_of_the_primary_is_gone() {
    anonymous_sssd_reaches_the_standby_after(|primary, _| primary.lose_link(""));
}

#[test]
fn anonymous_searches_move_to_a_standby_from_ldif_when_the_database_of_the_primary_hangs() {
    anonymous_sssd_reaches_the_standby_after(|_, database| database.0.store(true, Ordering::SeqCst));
}
