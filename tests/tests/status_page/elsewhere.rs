//! The status page points the help desk to the systems that check passwords without the proxy.

use bindproxy_tests::browser::{Browser, ENTER, TAB};
use bindproxy_tests::stale_device::login;

use crate::Fixture;

#[test]
fn a_signed_in_viewer_sees_the_directorys_and_the_proxys_failure_counts_and_other_systems_to_check() {
    let fixture = Fixture::open("elsewhere");
    let browser = Browser::start();
    let dn = fixture.slapd.add_user_with("amoreau", "right", &[("displayName", "Alice Moreau")]);
    assert_eq!(login(&fixture.proxy.endpoint(), &dn, "right"), 0);
    (0..2).for_each(|_| assert_eq!(login(&fixture.slapd.endpoint(), &dn, "old"), 49));

    browser.open(&fixture.url("/status?name=amoreau"));
    browser.wait_for_title("Sign in");
    assert!(!browser.source().contains("radius.log"));
    browser.wait_for_autofocus();
    browser.press(&format!("viewer-elsewhere{TAB}right{ENTER}"));
    browser
        .wait_for_title("Alice Moreau can log in, but the directory counts 2 failures, and bindproxy knows of none.");
    let page = browser.source();
    for text in [
        "verdict warn",
        r"Check Wi-Fi: <code>grep 'Login incorrect.*\[amoreau[]@]' /var/log/freeradius/radius.log</code>",
        "Check Windows desktops &lt;VDI&gt;.",
    ] {
        assert!(page.contains(text), "{text} is not in {page}");
    }
    assert!(!page.contains("Clear cached failures"));
    for width in [390, 1200] {
        browser.show(width, "light");
        assert_eq!(browser.content_width(), u64::from(width), "nobody has to scroll sideways");
    }
}
