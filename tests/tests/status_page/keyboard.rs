//! A person at the help desk uses the page without a mouse, in a browser that runs no scripts.

use bindproxy_tests::browser::{Browser, ENTER, TAB};
use bindproxy_tests::stale_device::login;

use crate::{Fixture, OLD_PASSWORD};

#[test]
fn sign_in_lookup_and_flush_work_with_the_keyboard_alone() {
    let fixture = Fixture::open("keyboard");
    let browser = Browser::start();
    let long_name = fixture.slapd.add_user_with("long-keyboard", "right", &[("displayName", &"W".repeat(496))]);
    (0..3).for_each(|_| assert_eq!(login(&fixture.proxy.endpoint(), &long_name, OLD_PASSWORD), 49));

    // A link in a ticket leads to the answer after the sign-in.
    browser
        .open(&format!("data:text/html,<a autofocus href='{}'>ticket</a>", fixture.url("/status?name=alice-keyboard")));
    browser.wait_for_autofocus();
    browser.press(&ENTER.to_string());
    browser.wait_for_title("Sign in");
    browser.wait_for_autofocus();
    browser.press(&format!("flusher-keyboard{TAB}right{ENTER}"));
    browser.wait_for_title("alice-keyboard can log in");

    browser.open(&fixture.url("/status"));
    browser.wait_for_autofocus();
    // Type only part of the name. The flush button that is used below must still act on the right account.
    browser.press(&format!(" lice-keyboard{ENTER}"));
    browser.wait_for_title("alice-keyboard can log in. One device still sends an old password.");
    assert!(!browser.source().contains(OLD_PASSWORD));
    assert!(browser.source().contains("WW…</a>") && !browser.source().contains(&"W".repeat(100)));

    let mut colours = Vec::new();
    for (width, scheme) in [(1200, "light"), (1200, "dark"), (390, "light"), (390, "dark")] {
        browser.show(width, scheme);
        assert_eq!(browser.content_width(), u64::from(width), "nobody has to scroll sideways");
        colours.push(browser.background());
    }
    assert!(colours[0] == colours[2] && colours[1] == colours[3] && colours[0] != colours[1], "{colours:?}");

    browser.tab_to("Clear cached failures…");
    browser.press(&ENTER.to_string());
    browser.wait_for_title("Clear cached failures?");
    browser.tab_to("Clear failures");
    browser.press(&ENTER.to_string());
    browser.wait_for_title("Cleared");
    assert_eq!(login(&fixture.proxy.endpoint(), &fixture.alice, OLD_PASSWORD), 49);
    assert_eq!(fixture.slapd.failures(&fixture.alice), 2, "the directory decides again");

    browser.tab_to("Sign out");
    browser.press(&ENTER.to_string());
    browser.wait_for_title("Sign in");
    browser.open(&fixture.url("/status/people"));
    browser.wait_for_title("Sign in");

    let own = fixture.url("/");
    let requested = browser.requested();
    assert!(requested.contains(&fixture.url("/status")), "{requested:?}");
    let inside = |url: &String| url.starts_with(&own) || url.starts_with("chrome:") || url.starts_with("data:");
    assert!(requested.iter().all(inside), "{requested:?}");
}
