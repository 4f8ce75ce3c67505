//! Each member counts a sprayed password independently, and any member can report what all have seen.

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::login;
use bindproxy_tests::lab::plan::Plan;
use bindproxy_tests::lab::pod::Pod;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::spray::{GUESSED, GUESSES, Site, dn, hits, through};
use bindproxy_tests::wait;

use crate::fixture::SOON;

#[test]
fn three_members_prevent_lockouts_from_password_spraying_and_clear_the_sprayed_passwords_together() {
    let site = Site::start(Settings { listens_everywhere: true, ..Settings::default() });
    let plan = Plan::new(3, site.slapd.endpoint().socket_address()).coordination("Strict").section("directory", "");
    let lab = Lab::start(&plan.section("softLockout", "reserve: 2").section("spraying", "mode: Refuse"));
    wait::until_true("the policy at all members", SOON, || lab.sum("bindproxy_lockout_safe", &[]) == 3.0);
    let members: Vec<_> = lab.pods().iter().map(Pod::endpoint).collect();
    site.work(through(&members));
    lab.pods().iter().for_each(Pod::wait_until_heard);
    site.withstands(3, through(&members));

    let report = lab.pod(0).ask_api("/api/v1/sprays");
    assert_eq!(report["passwords"].as_array().map(Vec::len), Some(3 * GUESSES.len()), "{report}");
    assert_eq!(hits(&report), GUESSED[..3].iter().copied().map(dn).collect());
    let newcomer = dn(GUESSED[3]);
    let explained = lab.pod(1).ask_api(&format!("/api/v1/explain?name={newcomer}"));
    assert!(explained["sentence"].to_string().contains("it failed for many other accounts"), "{explained}");

    lab.pod(1).flush(&newcomer);
    assert_eq!(login(lab.pod(2), &newcomer, GUESSES[0]).0, 0);
    lab.pod(0).flush_all();
    assert_eq!(lab.sum("bindproxy_sprayed_passwords", &[]), 0.0);
    assert_eq!(login(lab.pod(2), &dn(GUESSED[4]), GUESSES[0]).0, 0);
}
