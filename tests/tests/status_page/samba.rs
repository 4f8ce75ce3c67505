//! The page in front of a domain controller, where an account has several names.

use bindproxy_tests::guessing::RIGHT;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::Change;
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD, Samba, unicode_password};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::desk::{Desk, LOGIN};

#[test]
fn what_the_page_says_about_a_domain_account_matches_the_results_of_its_logins() {
    let samba = Samba::start();
    samba.add_user_with("jonas", RIGHT, &[("title", "desk")]);
    let alice = samba.add_user_with("alice", RIGHT, &[("displayName", "Alice Moreau")]);
    let files = Scratch::new("samba-page");
    let password = files.write("password", ADMINISTRATOR_PASSWORD);
    let directory = format!("bindDN: '{ADMINISTRATOR}', passwordFile: {}", password.display());
    let desk = Desk::open(Configuration::in_front_of(&samba.endpoint()).section("directory", &directory), LOGIN);
    let front = desk.proxy.endpoint();
    desk.sign_in();

    (0..3).for_each(|_| assert_eq!(login(&front, "alice@example.test", "new"), 49));
    desk.read("/status?name=alice");
    desk.assert_shows(&["Alice Moreau can log in. One device still sends an old password."], &[]);
    samba.modify(&alice, &[(Change::Replace, "unicodePwd", &[&unicode_password("new")])]);
    wait::until_true("the new password", PATIENCE, || login(&front, "EXAMPLE\\alice", "new") == 0);
    desk.read("/status?name=alice");
    desk.assert_shows(&["Alice Moreau can log in."], &["still sends", "A device connects"]);
    assert!(!desk.read("/status/people").contains("Alice"));

    (0..2).for_each(|_| assert_eq!(login(&samba.endpoint(), &alice, "wi-fi"), 49));
    (0..6).for_each(|_| assert_eq!(login(&front, &alice, "phone"), 49));
    assert!(samba.locked(&alice), "the premise");
    desk.read("/status/forget?name=alice");
    desk.assert_shows(&["for Alice Moreau (alice)?"], &["CN="]);
    desk.click("Clear failures", "Cleared. Alice Moreau is locked out");
    desk.assert_shows(&["a device with an old password and failures that bypassed bindproxy"], &[]);
    assert_eq!(login(&front, &alice, "new"), 49);
}
