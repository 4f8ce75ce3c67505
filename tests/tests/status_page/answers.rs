//! The page and `explain` give the same answer, and the next login confirms it. These tests need no browser.

use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::guessing::{self, ATTACKER, RIGHT, Site, USER, assert_blocked, guess, login_from, try_twice};
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::proxy::{Configuration, Proxy, binary};
use bindproxy_tests::reading::ask;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::SUFFIX;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, ports, process};
use serde_json::Value;

use crate::desk::{LOGIN, fetch, site};

const PHONE: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 4);
const NO_CHECKS: &str = "healthCheck: {enabled: false}";

struct Page {
    proxy: Proxy,
    address: SocketAddr,
}

impl Page {
    fn open(configuration: Configuration) -> Self {
        Self::with(configuration, "")
    }

    /// `fields` are additional fields of `statusPage`.
    fn with(configuration: Configuration, fields: &str) -> Self {
        let address = ports::free_address();
        let configuration = configuration.section("statusPage", &format!("address: '{address}', {fields}"));
        Self { proxy: guessing::start(&configuration), address }
    }

    fn read(&self, path: &str) -> String {
        fetch(&self.proxy, &format!("https://{}/status{path}", self.address), "", &[])
    }

    fn run(&self, arguments: &[&str]) -> String {
        process::run(Command::new(binary()).args(arguments).args(["--admin", &self.proxy.admin_url()]))
    }

    /// Returns the sentence of `explain`, and the page, whose title must be that sentence.
    fn answer(&self, user: &str) -> (String, String) {
        let sentence = ask(&self.proxy, user).1["sentence"].as_str().unwrap().to_owned();
        let page = self.read(&format!("?name={user}"));
        let first = sentence.split(". ").next().unwrap();
        assert!(page.contains(&format!("<title>{first}")), "{sentence}\n{page}");
        (sentence, page)
    }

    fn locked(&self) -> Value {
        serde_json::from_str(&self.run(&["offenders", "--locked", "-o", "json"])).unwrap()
    }

    fn fail(&self, source: Ipv4Addr, dn: &str, passwords: &[&str]) {
        for password in passwords {
            assert_eq!(login_from(source, &self.proxy.endpoint(), dn, password), INVALID_CREDENTIALS, "{password}");
        }
    }
}

#[track_caller]
fn assert_has(text: &str, shown: &[&str], hidden: &[&str]) {
    assert!(shown.iter().all(|words| text.contains(words)), "not all of {shown:?} in\n{text}");
    assert!(!hidden.iter().any(|words| text.contains(words)), "some of {hidden:?} in\n{text}");
}

fn reading(site: &Site) -> Configuration {
    Configuration::in_front_of(&site.slapd.endpoint()).section("directory", "")
}

#[test]
fn after_a_password_change_and_two_typos_the_user_may_need_two_attempts() {
    let (site, alice) = site();
    let page = Page::open(site.soft_lockout(""));
    let front = page.proxy.endpoint();
    assert_eq!(login_from(USER, &front, &alice, RIGHT), SUCCESS);
    front::replace(&mut site.slapd.admin(), &alice, &[("userPassword", "new")]);
    page.fail(PHONE, &alice, &[RIGHT; 3]);
    assert_has(&page.answer("alice").0, &["Alice Moreau can log in."], &[]);

    page.fail(USER, &alice, &["typo", "slip"]);
    assert_has(&page.answer("alice").1, &["Alice Moreau may need two attempts"], &["verdict good"]);
    page.fail(USER, &alice, &["new"]);
    sleep(Duration::from_millis(1_100));
    assert_eq!(login_from(USER, &front, &alice, "new"), SUCCESS);
}

#[test]
fn every_page_begins_with_a_bypass_and_a_blocked_user_is_told_that_the_block_returns() {
    const NOTICE: &str = "<main class=\"wrap\"><p class=\"error\" role=\"status\"><b>The protection is bypassed for ";
    let (site, alice) = site();
    let page = Page::open(site.soft_lockout(""));
    let (front, bob) = (page.proxy.endpoint(), site.add_account("bob"));
    guess(&front, &alice, 0..40);
    page.fail(PHONE, &bob, &["old"; 3]);
    page.run(&["bypass", "--for", "10m"]);
    for path in ["", "/people", "/locked", "/safety", "/forget?name=alice", "?name=alice"] {
        assert_has(&page.read(path), &[NOTICE, " minutes, until 20"], &[]);
    }
    assert_has(&page.answer("bob").1, &["The bypass forwards it"], &["Shadow mode forwards", "The block returns"]);
    let blocked = format!("logins through {ATTACKER} were blocked. The block returns if the bypass ends before 20");
    assert_has(&page.answer("alice").1, &["Alice Moreau can log in.", &blocked], &[]);
    assert_eq!(login_from(ATTACKER, &front, &alice, RIGHT), SUCCESS);

    page.run(&["bypass", "--end"]);
    assert_has(&page.answer("alice").1, &["Alice Moreau cannot log in through"], &["is bypassed", "The block returns"]);
    assert_blocked(&site.slapd, ATTACKER, &front, &alice);
}

#[test]
fn the_sign_in_page_does_not_reveal_a_bypass() {
    let (site, _) = site();
    let page = Page::with(reading(&site), LOGIN);
    page.run(&["bypass"]);
    assert_has(&page.read("/login"), &["Sign in"], &["bypass"]);
}

#[test]
fn a_host_whose_member_has_just_stopped_cleanly_is_counted_and_named() {
    let ((site, _), files) = (site(), Scratch::new("stopped"));
    let cluster = Cluster::new(&files.join("cluster"), "corp", 3);
    let [first, _second, mut third] = [0, 1, 2]
        .map(|number| Page::open(reading(&site).member(&cluster.member(number).named(&format!("host-{number}")), "")));
    wait::until_true("all members", PATIENCE, || first.read("").contains(">3 of 3<"));
    // `status` makes the members compare their settings, by which they remember each other.
    first.run(&["status"]);
    third.proxy.terminate();
    third.proxy.wait(PATIENCE);
    let has_left = || first.proxy.metric("bindproxy_cluster_peers", &[("state", "left")]) == 1.0;
    wait::until_true("the farewell", PATIENCE, has_left);
    assert_has(&first.read(""), &["<span class=\"tag bad\">2 of 3<", "host-0, host-1; not connected: host-2"], &[]);
}

#[test]
fn after_a_flush_a_password_that_was_tried_before_it_was_set_is_not_said_to_be_rejected() {
    const CLAIMS: [&str; 3] = ["still sends", "bindproxy rejects the", "A device connects"];
    let (site, alice) = site();
    let page = Page::open(reading(&site));
    let bob = site.add_account("bob");
    for (user, dn, password) in [("alice", &alice, "new"), ("bob", &bob, "old")] {
        page.fail(USER, dn, &[password; 3]);
        assert_has(&page.answer(user).1, &CLAIMS, &[]);
        front::replace(&mut site.slapd.admin(), dn, &[("userPassword", "new")]);
        page.run(&["flush", user]);
        assert_has(&page.answer(user).1, &["can log in.", "not since the cached failures were cleared"], &CLAIMS);
    }
    assert_eq!(login_from(USER, &page.proxy.endpoint(), &alice, "new"), SUCCESS);
    sleep(Duration::from_millis(100));
    page.fail(USER, &bob, &["old"]);
    assert_has(&page.answer("bob").0, &["One device still sends an old password."], &[]);
}

#[test]
fn a_locked_or_frozen_standby_is_only_a_remark() {
    let [(primary, alice), (standby, _)] = [site(), site()];
    // The standby is listed first, so that a search that ignores the priorities goes there.
    let configuration = Configuration::default()
        .upstream("standby", &standby.slapd.endpoint(), "priority: 1")
        .upstream("primary", &primary.slapd.endpoint(), "priority: 0");
    let page = Page::open(configuration.section("directory", "").section("upstreamPolicy", NO_CHECKS));
    wait::until_true("both surveys", PATIENCE, || page.proxy.log().matches("the state of accounts can").count() > 1);
    (0..5).for_each(|_| assert_eq!(login(&standby.slapd.endpoint(), &alice, "old"), INVALID_CREDENTIALS));
    assert!(standby.slapd.locked(&alice), "the premise");
    let remark = "The server standby, which is not in use, shows the account as locked.";
    let shown = ["<title>Alice Moreau can log in", remark, "Unlock the account on standby", "No one."];
    assert_has(&page.answer("alice").1, &shown, &["rejects even the correct password", "The account is not locked"]);
    assert_eq!(login(&page.proxy.endpoint(), &alice, RIGHT), SUCCESS);

    standby.slapd.process().freeze();
    let remark = "The server standby, which is not in use, did not return the account.";
    assert_has(&page.answer("alice").1, &["<title>Alice Moreau can log in", remark], &["may fail"]);
    assert_eq!(login(&page.proxy.endpoint(), &alice, RIGHT), SUCCESS);
}

#[test]
fn a_login_shows_that_a_policy_with_a_shorter_maximum_age_does_not_apply() {
    let (site, alice) = site();
    let strict = [
        ("objectClass", "device"),
        ("objectClass", "pwdPolicy"),
        ("pwdAttribute", "userPassword"),
        ("pwdMaxAge", "60"),
    ];
    front::add(&mut site.slapd.admin(), &format!("cn=strict,ou=policies,{SUFFIX}"), &strict);
    let page = Page::open(reading(&site));
    assert_has(&page.answer("alice").0, &["It is not known if", "expired under one of"], &[]);
    assert_eq!(login(&page.proxy.endpoint(), &alice, RIGHT), SUCCESS);
    assert_has(&page.answer("alice").1, &["Alice Moreau can log in.", "verdict good"], &["It is not known"]);
}

#[test]
fn the_last_grace_login_does_not_show_that_the_next_login_works() {
    let (site, _) = site();
    let mut admin = site.slapd.admin();
    let lenient = [("objectClass", "device"), ("objectClass", "pwdPolicy"), ("pwdAttribute", "userPassword")];
    front::add(&mut admin, &format!("cn=lenient,ou=policies,{SUFFIX}"), &lenient);
    let expiry = [("pwdMaxAge", "100000"), ("pwdGraceAuthNLimit", "1")];
    front::replace(&mut admin, &format!("cn=default,ou=policies,{SUFFIX}"), &expiry);
    let bob = site.slapd.add_user_with("bob", RIGHT, &[("pwdChangedTime", "20200101000000Z")]);
    let page = Page::open(reading(&site));
    assert_eq!(login(&page.proxy.endpoint(), &bob, RIGHT), SUCCESS);
    assert_has(&page.answer("bob").1, &["expired"], &["can log in.", "verdict good"]);
    assert_eq!(login(&page.proxy.endpoint(), &bob, RIGHT), INVALID_CREDENTIALS);
}

#[test]
fn a_name_without_its_accents_gets_a_suggestion() {
    let (site, _) = site();
    for (user, name) in [("u1", "Hélène Müller"), ("u2", "Helen Miller"), ("u3", "José García")] {
        site.slapd.add_user_with(user, RIGHT, &[("displayName", name)]);
    }
    let page = Page::open(reading(&site));
    for (typed, meant) in
        [("Helene Muller", "Hélène Müller"), ("muller", "Hélène Müller"), ("Jose Garcia", "José García")]
    {
        assert_has(&page.read(&format!("?name={}", typed.replace(' ', "+"))), &["Did you mean", meant], &["Miller"]);
        let (status, answer) = ask(&page.proxy, typed);
        assert!(status == 404 && answer["similar"][0]["displayName"] == meant, "{answer}");
    }
}

#[test]
fn the_header_does_not_say_that_logins_work_above_a_directory_that_is_down() {
    let (mut site, _) = site();
    let page = Page::open(reading(&site).section("upstreamPolicy", NO_CHECKS));
    site.slapd.stop();
    let shown = ["The directory is down.", "No directory is responding"];
    assert_has(&page.answer("alice").1, &shown, &[">work<", "tag good\">Up"]);
    site.slapd.start_again();
    wait::until_true("the directory", PATIENCE, || page.read("").contains(">work<"));
}

#[test]
fn the_blocked_source_with_the_most_guesses_is_named_first() {
    let (site, alice) = site();
    let page = Page::open(site.soft_lockout(""));
    // Neither the order of the first guesses nor that of the last puts the busiest source among the first three.
    for (host, guesses) in [(1, 4), (2, 14), (3, 4), (4, 4), (5, 4), (6, 4)] {
        for number in 0..guesses {
            page.fail(Ipv4Addr::new(127, 0, 3, host), &alice, &[&format!("guess-{host}-{number}")]);
        }
    }
    let busiest = "Alice Moreau cannot log in through 127.0.3.2 or ";
    assert_has(&page.answer("alice").0, &[busiest, " more for "], &[]);
    assert_has(&page.run(&["offenders", "--locked"]), &[busiest], &[]);
}

#[test]
fn users_whose_unknown_passwords_are_all_throttled_are_listed_and_a_restart_does_not_hide_them() {
    let ((site, alice), files) = (site(), Scratch::new("throttled"));
    let key = files.write("key", new_hash_key());
    let cache = format!("keyFile: {}, stateFile: {}", key.display(), files.join("state").display());
    let mut page = Page::open(site.soft_lockout("").section("cache", &cache));
    let front = page.proxy.endpoint();
    let (known, typist) = (site.add_known_account("known", &front), site.add_account("typist"));
    for dn in [&alice, &known] {
        (1..=3).for_each(|host| page.fail(Ipv4Addr::new(127, 0, 3, host), dn, &[&format!("guess-{host}")]));
    }
    page.fail(USER, &typist, &["typo", "slip", RIGHT]);

    let locked = page.locked();
    let listed = locked["heldBack"].as_array().unwrap().iter();
    let listed: Vec<_> = listed.map(|it| (it["person"]["login"].as_str(), it["knownGoodWorks"].as_bool())).collect();
    assert_eq!(listed, [(Some("alice"), Some(false)), (Some("known"), Some(true))], "{locked}");
    let text = page.run(&["offenders", "--locked"]);
    for (user, line) in ["alice", "known"].into_iter().zip(text.lines()) {
        assert!(page.answer(user).0.starts_with(line), "{text}");
    }
    let shown = ["2 people<", "No password works", "The password used for the last login still works"];
    assert_has(&page.read("/locked"), &shown, &["No one.", "typist", "may be missing"]);
    assert_eq!(try_twice(USER, &front, &alice, RIGHT), INVALID_CREDENTIALS);
    assert_eq!([&known, &typist].map(|dn| login_from(USER, &front, dn, RIGHT)), [SUCCESS; 2]);
    assert_has(&page.run(&["offenders", "--locked"]), &["Alice Moreau cannot log in for now"], &["known"]);

    page.proxy.restart();
    let text = page.run(&["offenders", "--locked"]);
    assert_has(&text, &["throttles may be missing"], &["No user is locked out"]);
}

#[test]
fn at_most_25_throttled_users_are_read_and_the_list_says_that_there_may_be_more() {
    let (site, _) = site();
    let page = Page::open(site.soft_lockout(""));
    for number in 0..26 {
        let dn = site.add_account(&format!("user-{number}"));
        (1..=3).for_each(|host| page.fail(Ipv4Addr::new(127, 0, 3, host), &dn, &[&format!("guess-{number}-{host}")]));
    }
    let locked = page.locked();
    assert!(locked["heldBack"].as_array().unwrap().len() == 25 && locked["moreHeldBack"] == true, "{locked}");
}
