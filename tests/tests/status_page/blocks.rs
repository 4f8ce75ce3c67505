//! What the status page says about a source that soft lockout has blocked, including after a restart and after the help
//! desk unblocks it.

use bindproxy_tests::browser::TAB;
use bindproxy_tests::guessing::{ATTACKER, RIGHT, assert_blocked, guess, login_from, try_twice};
use bindproxy_tests::lab::credentials::new_hash_key;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::desk::{Desk, LOGIN, fetch, site};

#[test]
fn a_restart_hides_no_blocked_source_and_the_device_list_says_when_its_counts_began() {
    let (site, alice) = site();
    site.set_policy(&[("pwdLockoutDuration", "86400")]);
    let files = Scratch::new("restart");
    let key = files.write("key", new_hash_key());
    let cache = format!("keyFile: {}, stateFile: {}", key.display(), files.join("state").display());
    let mut desk = Desk::open(site.soft_lockout("").section("cache", &cache), "");
    guess(&desk.proxy.endpoint(), &alice, 0..40);
    desk.read("/status?name=alice");
    desk.assert_shows(&["The block lasts for 1 day, until", "38 times", "14 of them during a block"], &["1,440"]);

    desk.proxy.restart();
    wait::until_true("the counts of the state file", PATIENCE, || desk.run(&["offenders"]).contains("Counted since"));
    desk.read("/status");
    desk.assert_shows(&["has blocked 1 account that it cannot name", "Counted since"], &["No one."]);
    let listed = desk.run(&["offenders", "--locked"]);
    assert!(listed.contains("has blocked 1 account") && !listed.contains("No user is locked out"), "{listed}");
    desk.read("/status?name=alice");
    desk.assert_shows(&["Alice Moreau cannot log in", "No one."], &["cannot name"]);

    assert_blocked(&site.slapd, ATTACKER, &desk.proxy.endpoint(), &alice);
    desk.read("/status/locked");
    desk.assert_shows(&["Alice Moreau", "Blocked after too many guesses"], &["cannot name"]);
}

#[test]
fn the_result_shown_for_a_flush_agrees_with_the_next_login_and_a_page_reload_flushes_nothing() {
    let (site, alice) = site();
    let desk = Desk::open(site.soft_lockout(""), "");
    let front = desk.proxy.endpoint();
    let clear = || {
        desk.read("/status?name=alice");
        desk.click("Clear cached failures…", "Clear cached failures?");
        desk.assert_shows(&["Clear the cached failures for Alice Moreau (alice)?"], &["uid=", "next login"]);
        desk.click("Clear failures", "Cleared");
    };
    guess(&front, &alice, 0..40);
    clear();
    desk.assert_shows(&["for Alice Moreau (alice)", "Ended the block", "Alice Moreau may need two attempts"], &[]);
    assert_eq!(try_twice(ATTACKER, &front, &alice, RIGHT), 0);

    guess(&front, &alice, 100..140);
    desk.browser.reload();
    desk.assert_shows(&["Alice Moreau cannot log in through"], &[]);
    assert_blocked(&site.slapd, ATTACKER, &front, &alice);

    (0..5).for_each(|_| assert_eq!(login(&site.slapd.endpoint(), &alice, "old"), 49));
    clear();
    desk.assert_shows(&["Ended the block", "Alice Moreau is locked out for 30 minutes"], &[]);
    assert_eq!(login_from(ATTACKER, &front, &alice, RIGHT), 49);
}

#[test]
fn a_resubmitted_form_takes_effect_once_and_shows_the_same_result() {
    let (site, alice) = site();
    let desk = Desk::open(site.soft_lockout(""), "");
    guess(&desk.proxy.endpoint(), &alice, 0..40);
    desk.read("/status/forget?name=alice");
    let (token, form, url) = (desk.field("token"), desk.field("form"), desk.url("/status/forget"));
    let proxy = &desk.proxy;
    let send = || {
        let answer = fetch(proxy, &url, "", &[("name", "alice"), ("token", &token), ("form", &form)]);
        answer.lines().find_map(|line| line.strip_prefix("location: ")).expect(&answer).trim().to_owned()
    };
    let [first, second] =
        std::thread::scope(|scope| [scope.spawn(send), scope.spawn(send)].map(|it| it.join().unwrap()));
    guess(&proxy.endpoint(), &alice, 100..140);
    assert_eq!([&second, &send()], [&first; 2]);
    assert_eq!(proxy.log().matches("cached failures cleared from the status page").count(), 1);
    assert_blocked(&site.slapd, ATTACKER, &proxy.endpoint(), &alice);
    assert!(desk.read(&first).contains("Ended the block"));
    assert!(!desk.read(&first.replace("name=alice", "name=jonas")).contains("Cleared"));
}

#[test]
fn a_flush_request_after_the_session_has_ended_is_not_dropped_silently() {
    let (site, alice) = site();
    let desk = Desk::open(site.soft_lockout(""), LOGIN);
    guess(&desk.proxy.endpoint(), &alice, 0..40);
    desk.sign_in();
    desk.read("/status/forget?name=alice");
    desk.browser.delete_cookies();
    desk.click("Clear failures", "Sign in");
    desk.assert_shows(&["nothing was cleared"], &[]);
    assert_blocked(&site.slapd, ATTACKER, &desk.proxy.endpoint(), &alice);
    desk.browser.wait_for_autofocus();
    desk.browser.press(&format!("jonas{TAB}{RIGHT}"));
    desk.click("Sign in", "Clear cached failures?");
    desk.assert_shows(&["for Alice Moreau (alice)?"], &[]);
}

#[test]
fn the_result_of_a_flush_says_that_it_could_not_be_saved() {
    let (site, _) = site();
    let files = Scratch::new("unsaved");
    let key = files.write("key", new_hash_key());
    // A folder in place of the temporary file makes every write fail.
    std::fs::create_dir(files.join("state.new")).unwrap();
    let cache = format!("keyFile: {}, stateFile: {}", key.display(), files.join("state").display());
    let desk = Desk::open(site.soft_lockout("").section("cache", &cache), "");
    desk.read("/status/forget?name=alice");
    desk.click("Clear failures", "Cleared");
    desk.assert_shows(&["Cleared but not saved", "cannot write", "a restart can undo it"], &[]);
}
