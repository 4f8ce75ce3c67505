//! A sign-out ends the session at every member, and only that session.

use std::net::SocketAddr;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::guessing::{ATTACKER, assert_blocked, guess, start};
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::ports;
use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::desk::{Desk, LOGIN, fetch, site};

fn status(member: &Proxy, address: SocketAddr, cookies: &str) -> String {
    fetch(member, &format!("https://{address}/status"), cookies, &[]).split(' ').nth(1).unwrap().to_owned()
}

#[test]
fn every_member_rejects_a_signed_out_cookie_and_an_already_submitted_form() {
    let (site, alice) = site();
    let files = Scratch::new("sign-out");
    let cluster = Cluster::new(&files.join("cluster"), "corp", 2);
    let desk = Desk::open(site.soft_lockout("").member(&cluster.member(0), ""), LOGIN);
    let address = ports::free_address();
    let page = format!("address: '{address}', {LOGIN}");
    let mut other = start(&site.soft_lockout("").member(&cluster.member(1), "").section("statusPage", &page));
    let wait_until_whole = |other: &Proxy| {
        [&desk.proxy, other].map(|it| it.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], 1.0))
    };
    wait_until_whole(&other);
    desk.sign_in();
    let kept = desk.browser.cookies();
    desk.browser.delete_cookies();
    desk.sign_in();
    let ended = desk.browser.cookies();
    assert_eq!(status(&other, address, &ended), "200");

    desk.read("/status/forget?name=alice");
    let (token, form) = (desk.field("token"), desk.field("form"));
    desk.click("Clear failures", "Cleared");
    guess(&other.endpoint(), &alice, 0..40);
    let fields = [("name", "alice"), ("token", &token), ("form", &form)];
    assert!(fetch(&other, &format!("https://{address}/status/forget"), &ended, &fields).contains("receipt="));
    assert_blocked(&site.slapd, ATTACKER, &other.endpoint(), &alice);

    desk.click("Sign out", "Sign in");
    desk.assert_shows(&[], &["not every proxy"]);
    assert_eq!([status(&desk.proxy, desk.address, &ended), status(&other, address, &ended)], ["303"; 2]);
    other.restart();
    assert_eq!([&ended, &kept].map(|cookies| status(&other, address, cookies)), ["303", "200"]);

    wait_until_whole(&other);
    desk.sign_in();
    let missed = desk.browser.cookies();
    other.process().freeze();
    desk.click("Sign out", "Sign in");
    desk.assert_shows(&["not every proxy has confirmed it"], &[]);
    other.process().thaw();
    wait::until_true("the member to catch up", PATIENCE, || status(&other, address, &missed) == "303");
}

#[test]
fn a_restart_with_a_state_file_revives_no_session() {
    let (site, _) = site();
    let files = Scratch::new("sign-out");
    let key = files.write("key", new_hash_key());
    let cache = format!("keyFile: {}, stateFile: {}", key.display(), files.join("state").display());
    let mut desk = Desk::open(site.soft_lockout("").section("cache", &cache), LOGIN);
    desk.sign_in();
    let ended = desk.browser.cookies();
    // Open a result page first. From the search field of the start page, the Tab key would move the focus out of the
    // window.
    desk.read("/status?name=alice");
    desk.click("Sign out", "Sign in");
    desk.sign_in();
    desk.proxy.restart();
    let statuses = [ended, desk.browser.cookies()].map(|cookies| status(&desk.proxy, desk.address, &cookies));
    assert_eq!(statuses, ["303", "200"]);
}
