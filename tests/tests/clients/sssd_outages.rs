//! sssd with cached credentials and its default timeouts, while the directory is down.

use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::page::{Page, SERVICE_PASSWORD};
use crate::sssd::{self, Sssd};

pub(crate) const USER: &str = "unixuser";
pub(crate) const RIGHT: &str = "right";

/// Starts sssd with the settings from its page in the manual, except those that contain one of `omitted`.
pub(crate) fn start(proxy: &Proxy, omitted: &[&str], more: &str) -> Sssd {
    sssd::require_packages();
    let page = Page::read("sssd.md").settings(sssd::INTRODUCTION, &proxy.ldaps());
    let kept = page.lines().filter(|line| !omitted.iter().any(|word| line.contains(word)));
    Sssd::configured(&kept.chain([more]).collect::<Vec<_>>().join("\n"))
}

fn logs_in_offline_after(fault: impl FnOnce(&mut Slapd)) {
    let mut server = Slapd::start(&Settings::default());
    server.add_user("sssd", SERVICE_PASSWORD);
    sssd::add_unix_user(&server);
    let proxy = Configuration::in_front_of(&server.endpoint()).start();
    let sssd = start(&proxy, &["timeout"], "cache_credentials = true");
    wait::until_true("the first login", PATIENCE, || sssd.login(USER, RIGHT));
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
