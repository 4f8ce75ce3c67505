//! The page names a directory that hangs, long before the health checks do.

use bindproxy_tests::guessing::RIGHT;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::desk::{Desk, LOGIN, fetch, site};

const NO_CHECKS: &str = "healthCheck: {enabled: false}";

#[test]
fn every_page_names_the_cause_also_on_a_phone() {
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
