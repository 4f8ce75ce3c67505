//! What the page makes of the names and values that visitors type.

use bindproxy_tests::browser::{ENTER, TAB};
use bindproxy_tests::front;
use bindproxy_tests::guessing::RIGHT;

use crate::desk::{Desk, LOGIN, site};

#[test]
fn a_user_who_matches_only_one_word_of_the_search_is_only_suggested() {
    let (site, _) = site();
    let bob = site.add_account("bob");
    front::replace(&mut site.slapd.admin(), &bob, &[("cn", "Bob Stone")]);
    let desk = Desk::open(site.soft_lockout(""), "");
    for name in ["Bob Miller", "Bob Alice"] {
        desk.read(&format!("/status?name={name}"));
        desk.assert_shows(&[&format!("No user has the name {name}."), "Did you mean", "Bob Stone"], &["match"]);
    }
    desk.click("Bob Stone", "Bob Stone can log in.");
}

#[test]
fn an_invalid_value_gets_an_error_page() {
    let (site, _) = site();
    let desk = Desk::open(site.soft_lockout(""), "");
    for path in ["/status/report.csv?days=abc", "/status?name=a&name=b", "/status/login?again=x", "/status/logout"] {
        desk.read(path);
        desk.assert_shows(&["Invalid request"], &["deserialize"]);
    }
}

#[test]
fn after_two_typos_the_sign_in_keeps_the_name_and_says_to_try_again() {
    let (site, _) = site();
    let desk = Desk::open(site.soft_lockout(""), LOGIN);
    desk.read("/status/login");
    desk.browser.wait_for_autofocus();
    desk.browser.press(&format!("jonas{TAB}"));
    for password in ["typo", "slip", RIGHT] {
        desk.browser.press(&format!("{password}{ENTER}"));
        desk.browser.wait_for_autofocus();
        desk.assert_shows(&["try again in a few seconds"], &[]);
        assert_eq!(desk.field("name"), "jonas");
    }
    std::thread::sleep(std::time::Duration::from_millis(1_100));
    desk.browser.press(&format!("{RIGHT}{ENTER}"));
    desk.browser.wait_for_title("Who cannot log in?");
}
