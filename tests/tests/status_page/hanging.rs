//! The page names a directory that hangs, long before the health checks do.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bindproxy_tests::front::{Front, Request, Script, Server};
use bindproxy_tests::guessing::RIGHT;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD};
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::desk::{Desk, LOGIN, fetch, site};

const NO_CHECKS: &str = "healthCheck: {enabled: false}";

#[test]
fn every_page_names_the_hanging_directory_even_on_a_phone_screen() {
    let (site, _) = site();
    let configuration = Configuration::in_front_of(&site.slapd.endpoint()).section("directory", "");
    let desk = Desk::open(configuration.section("upstreamPolicy", NO_CHECKS), LOGIN);
    desk.sign_in();
    desk.browser.show(390, "light");
    let cookies = desk.browser.cookies();
    site.slapd.process().freeze();
    for path in ["?name=alice", "", "/people", "/locked", "/safety", "/forget?name=alice", "?name=Alice+Moreau"] {
        let (path, watch) = (format!("/status{path}"), Stopwatch::start());
        assert!(fetch(&desk.proxy, &desk.url(&path), &cookies, &[]).contains("No directory is responding"), "{path}");
        println!("{path} took {:?}", watch.elapsed());
        desk.read(&path);
        desk.assert_shows(&["No directory is responding"], &["Too slow", "No one.", "No account has"]);
        assert_eq!(desk.browser.content_width(), 390);
    }
    assert!(desk.run(&["explain", "alice"]).starts_with("The directory is not responding, so alice may not be able"));
    // The last probe gives up meanwhile, and this page sends no search.
    std::thread::sleep(Duration::from_secs(5));
    assert!(fetch(&desk.proxy, &desk.url("/status/people"), &cookies, &[]).contains("No directory is responding"));
    site.slapd.process().thaw();
    wait::until_true("the answer", PATIENCE, || desk.read("/status?name=alice").contains("Alice Moreau can log in."));
}

#[test]
fn another_server_answers_for_one_that_hangs() {
    let [(first, _), (second, _)] = [site(), site()];
    second.slapd.add_user("only-there", RIGHT);
    let configuration = Configuration::default().upstream("first", &first.slapd.endpoint(), "priority: 0").upstream(
        "second",
        &second.slapd.endpoint(),
        "priority: 1",
    );
    let desk = Desk::open(configuration.section("directory", "").section("upstreamPolicy", NO_CHECKS), "");
    wait::until_true("both surveys", PATIENCE, || desk.proxy.log().matches("the state of accounts can").count() > 1);
    first.slapd.process().freeze();
    desk.read("/status?name=only-there");
    desk.assert_shows(&["first did not say if only-there is locked out", "Logins may fail", "is not responding"], &[]);
}

/// A directory with a slow password hash.
struct SlowBinds;

impl Script for SlowBinds {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        if request.login().is_some_and(|(name, _)| !name.is_empty()) {
            std::thread::sleep(Duration::from_millis(2_100));
        }
        Ok(server.pass(request)?.octets())
    }
}

#[test]
fn a_server_with_slow_binds_is_not_reported_as_silent() {
    let (site, _) = site();
    let front = Front::before(site.slapd.endpoint(), Arc::new(SlowBinds));
    let files = Scratch::new("slow-binds");
    let password = files.write("password", ADMIN_PASSWORD);
    let directory = format!("bindDN: '{ADMIN}', passwordFile: {}", password.display());
    let configuration = Configuration::in_front_of(&front.endpoint()).section("directory", &directory);
    let desk = Desk::open(configuration.section("upstreamPolicy", NO_CHECKS), "");
    wait::until_true("the survey", PATIENCE, || desk.proxy.log().contains("the state of accounts can"));
    let explanation = desk.run(&["explain", "alice"]);
    assert!(explanation.contains("can log in") && !explanation.contains("not responding"), "{explanation}");
}

#[test]
fn logins_work_while_only_a_standby_hangs() {
    let [(primary, _), (standby, _)] = [site(), site()];
    let configuration = Configuration::default()
        .upstream("primary", &primary.slapd.endpoint(), "priority: 0")
        .upstream("standby", &standby.slapd.endpoint(), "priority: 1");
    let desk = Desk::open(configuration.section("directory", "").section("upstreamPolicy", NO_CHECKS), "");
    wait::until_true("both surveys", PATIENCE, || desk.proxy.log().matches("the state of accounts can").count() > 1);
    standby.slapd.process().freeze();
    desk.read("/status?name=alice");
    desk.assert_shows(&["Logins work", "is not responding"], &["may fail"]);
}
