//! A domain controller reveals that a password is correct even if it does not let the user log in. It also has many
//! names for one account.

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::reading::Reading;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD};
use bindproxy_tests::spray::{hits, report};
use bindproxy_tests::stale_device::login;

use crate::every_directory::settled::wait_for_survey;

#[test]
fn a_sprayed_password_that_is_correct_but_must_be_changed_counts_as_a_successful_guess() {
    let samba = crate::directory();
    let proxy = Configuration::in_front_of(&samba.endpoint()).section("spraying", "names: 3").start();
    let dn = samba.add_user("sprayed-first", "Welcome-1");
    samba.modify(&dn, &[(Change::Replace, "pwdLastSet", &[b"0"])]);
    for number in 0..3 {
        assert_eq!(login(&proxy.endpoint(), &format!("sprayed-{number}@example.test"), "Welcome-1"), 49);
    }
    let answer = proxy.endpoint().connect().ask(&request::bind(&dn, "Welcome-1"));
    assert!(answer.diagnostic().contains("data 773"), "{answer:?}");
    assert_eq!(hits(&report(&proxy)), [dn].into());
}

#[test]
fn the_names_of_one_account_count_once_toward_a_spray() {
    let samba = crate::directory();
    // With the soft lockout, a bind waits for the read of its account, however busy Samba is.
    let policy = "maxFailures: 3, windowSeconds: 60, lockoutSeconds: 0";
    let sections = [("spraying", "names: 3"), ("softLockout", ""), ("lockoutPolicy", policy)];
    let Reading { proxy, .. } = &Reading::with(samba, ADMINISTRATOR, ADMINISTRATOR_PASSWORD, &sections);
    wait_for_survey(proxy);
    proxy.wait_for_gauge("bindproxy_lockout_safe", &[], 1.0);
    let [one, two, three] = ["one", "two", "three"].map(|user| samba.add_user(&format!("spelled-{user}"), "right"));
    for name in [&one, "spelled-one@example.test", &two, "spelled-two@example.test"] {
        assert_eq!(login(&proxy.endpoint(), name, "Welcome-1"), 49);
    }
    assert_eq!(report(proxy)["sprayed"], 0);
    assert_eq!(login(&proxy.endpoint(), &three, "Welcome-1"), 49);
    assert_eq!(report(proxy)["sprayed"], 1);
}
