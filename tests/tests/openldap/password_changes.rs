//! A password that was changed, at the server or through the proxy, is accepted at once.

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, SUFFIX, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};
use bindproxy_tests::{ber, crowd};

use super::every_directory::setting;
use super::every_directory::stale_password::too_early;

/// When the password that last worked fails, the proxy clears the name's other cached failures, but at most once per
/// `ttlSeconds`. A password that becomes correct again sooner is rejected for no longer than `firstTTLSeconds`.
#[test]
fn a_password_changed_back_and_forth_at_the_server_is_accepted_each_time() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("cache", "firstTTLSeconds: 1").start();
    let front = proxy.endpoint();
    let dn = slapd.add_user("back-and-forth", "a");
    for (now, before) in [("b", "a"), ("a", "b"), ("b", "a")] {
        wait::until_true("the right password", PATIENCE, || login(&front, &dn, before) == 0);
        slapd.modify(&dn, &[(Change::Replace, "userPassword", &[now.as_bytes()])]);
        assert_eq!(login(&front, &dn, before), 49);
        let watch = Stopwatch::start();
        wait::until_true("the right password", PATIENCE, || login(&front, &dn, now) == 0);
        watch.report(&format!("{now} after {before}"));
    }
}

#[test]
fn a_reset_under_another_spelling_of_the_dn_works_at_once() {
    let (slapd, proxy) = setting();
    let front = proxy.endpoint();
    let dn = too_early(slapd, &front, "by-admin-modify");
    let mut admin = front.connect();
    assert_eq!(admin.bind(ADMIN, ADMIN_PASSWORD), 0);
    let spelled = dn.to_uppercase().replace(',', ", ");
    let answer = admin.ask(&request::modify(&spelled, &[(Change::Replace, "USERPASSWORD", &[b"new-password"])]));
    assert_eq!(answer.code(), 0, "{answer:?}");
    assert_eq!(login(&front, &dn, "new-password"), 0);
}

/// A password change that the directory refused has no effect, so the stale password stays in the cache.
#[test]
fn a_rejected_password_change_clears_no_cached_failure() {
    let (slapd, proxy) = setting();
    let front = proxy.endpoint();
    let dn = too_early(slapd, &front, "refused");
    let other = slapd.add_user("refused-other", "other");
    let mut other_user = front.connect();
    assert_eq!(other_user.bind(&other, "other"), 0);
    let answer = other_user.ask(&request::modify(&dn, &[(Change::Replace, "userPassword", &[b"new-password"])]));
    assert_eq!(answer.code(), 50, "{answer:?}");
    let before = slapd.binds(&dn);
    assert_eq!(login(&front, &dn, "new-password"), 49);
    assert_eq!(slapd.binds(&dn), before);
}

#[test]
fn a_new_password_works_under_every_spelling_that_the_directory_accepts() {
    let (slapd, proxy) = setting();
    let (front, dn) = (proxy.endpoint(), slapd.add_user("jürgen ωμέγα", "old"));
    let spellings = ["JÜRGEN ΩΜΈΓΑ", "jürgen ωμέγα", "Jürgen   ωμέγα"].map(Slapd::dn);
    assert_eq!(spellings.each_ref().map(|name| login(&front, name, "new")), [49; 3]);
    assert_eq!(slapd.failures(&dn), 2, "only surplus spaces cost a further attempt");
    let mut admin = crowd::log_in(&front, ADMIN, ADMIN_PASSWORD);
    assert_eq!(admin.ask(&request::replace_password(&dn, "new")).code(), 0);
    assert_eq!(spellings.each_ref().map(|name| login(&front, name, "new")), [0; 3]);
}

#[test]
fn an_account_that_is_added_or_renamed_through_the_proxy_logs_in_at_once() {
    let (_slapd, proxy) = setting();
    let front = proxy.endpoint();
    let mut admin = crowd::log_in(&front, ADMIN, ADMIN_PASSWORD);
    let [added, renamed] = ["early\\, added", "early-renamed"].map(Slapd::dn);
    let moved = format!("uid=early-moved,{SUFFIX}");
    let attributes: [(&str, &[&[u8]]); 3] = [
        ("objectClass", &[b"account", b"simpleSecurityObject"]),
        ("uid", &[b"early, added"]),
        ("userPassword", &[b"right"]),
    ];
    let rdn_and_parent = [ber::octets("uid=early-moved"), ber::element(1, &[0]), ber::element(0x80, SUFFIX.as_bytes())];
    for (name, write) in [
        (&added, request::add(&added, &attributes)),
        (&renamed, request::modify_dn(&added, "uid=early-renamed")),
        (&moved, ber::constructed(0x6C, &[&ber::octets(&renamed), &rdn_and_parent.concat()])),
    ] {
        assert_eq!(login(&front, name, "right"), 49);
        assert_eq!(admin.ask(&write).code(), 0, "{name}");
        assert_eq!(login(&front, name, "right"), 0, "{name}");
    }
}
