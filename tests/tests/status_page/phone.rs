//! The layout on the screen of a phone.

use bindproxy_tests::guessing::{RIGHT, guess};

use crate::desk::{Desk, site};

const WIDTH: u32 = 390;
/// Three lines of a heading.
const MAX_HEADING_HEIGHT: f64 = 90.0;

#[test]
fn on_a_phone_the_heading_is_short_and_a_long_name_wraps() {
    let (site, alice) = site();
    let long = site.slapd.add_user_with("long", RIGHT, &[("displayName", &"W".repeat(70))]);
    let desk = Desk::open(site.soft_lockout(""), "");
    desk.browser.show(WIDTH, "light");
    for dn in [&alice, &long] {
        guess(&desk.proxy.endpoint(), dn, 0..12);
    }
    for name in ["alice", "lice"] {
        desk.read(&format!("/status?name={name}"));
        desk.assert_shows(&["may need two attempts", "Someone is guessing"], &[]);
        assert!(desk.browser.height_of("h1") <= MAX_HEADING_HEIGHT, "{}", desk.browser.text());
    }
    for path in ["", "/people", "?name=long", "/forget?name=long"] {
        desk.read(&format!("/status{path}"));
        assert_eq!(desk.browser.content_width(), u64::from(WIDTH), "{path}");
    }
    desk.click("Clear failures", "Cleared");
    assert_eq!(desk.browser.content_width(), u64::from(WIDTH));
}
