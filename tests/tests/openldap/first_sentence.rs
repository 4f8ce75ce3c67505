//! The first sentence of `explain` where OpenLDAP or the proxy knows little. The tests verify it with a direct bind
//! with the correct password.

use bindproxy_core::account::{Kind, grant};
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::reading::{Reading, ask};
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{PEOPLE, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::PATIENCE;

use crate::every_directory::first_sentence::{about_refused, lock_by_guesses, sentence, tells_obstacle};
use crate::every_directory::pasted_names::run;
use crate::every_directory::settled::start;

const LONG_AGO: &str = "20200101000000Z";

#[test]
fn the_first_sentence_of_explain_says_why_the_correct_password_is_rejected() {
    let (directory, reading) = start(&[]);
    for (user, attribute, value, sentence) in [
        ("told-old", "pwdChangedTime", LONG_AGO, "The password of {} has expired."),
        ("told-expired", "pwdEndTime", LONG_AGO, "The account of {} has expired."),
        ("told-early", "pwdStartTime", "20990101000000Z", "The directory does not allow {} to log in at this time."),
        ("told-disabled", "pwdAccountLockedTime", "000001010000Z", "The account of {} is disabled."),
    ] {
        let obstacle = |dn: &str| directory.modify(dn, &[(Change::Replace, attribute, &[value.as_bytes()])]);
        tells_obstacle(&reading.proxy, user, obstacle, sentence);
    }
}

#[test]
fn explain_says_that_it_cannot_see_a_lockout_without_reading_accounts() {
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let dn = slapd.add_user("told-unread", "right");
    lock_by_guesses(slapd, &proxy, &dn, &dn);
    let said = about_refused(slapd, &proxy, &dn);
    assert!(said.starts_with("It is not known if") && said.contains("because `directory` is not set"), "{said}");
    assert!(said.ends_with("Someone is trying different passwords."), "{said}");
    let known = slapd.add_user("told-known", "right");
    assert_eq!(["right", "old"].map(|password| login(&proxy.endpoint(), &known, password)), [0, 49]);
    assert!(run(&proxy, &["flush", "known"]).starts_with("No failure is cached for the name known. A partial name"));
    assert!(!run(&proxy, &["flush", "unread"]).contains("told-unread"), "it has never logged in");
    assert!(run(&proxy, &["flush", "Her Name"]).contains("The name could not be looked up in a directory"));
    assert!(run(&proxy, &["flush", "told-unread"]).contains("3 entries"));
}

#[test]
fn a_hidden_pwd_max_age_is_not_mistaken_for_a_password_that_never_expires() {
    let rule = grant::rule(Kind::OpenLdap, &grant::Grantee::usual(&Slapd::dn("reader")));
    for (rule, expected) in
        [(rule.clone(), "has expired."), (rule.replace("pwdMaxAge,", ""), "in: the directory does not show pwdMaxAge.")]
    {
        let access = vec![rule, "to * by anonymous auth by * none".to_owned()];
        let slapd = Slapd::start(&Settings { access, ..Settings::default() });
        let service_account = slapd.add_user("reader", "reader-password");
        let dn = slapd.add_user_with("alice", "right", &[("pwdChangedTime", LONG_AGO)]);
        let said = about_refused(&slapd, &Reading::start(&slapd, &service_account, "reader-password").proxy, &dn);
        assert!(said.ends_with(expected), "{said}");
    }
}

#[test]
fn with_several_password_policies_explain_uses_the_one_that_the_account_names() {
    const FOR_EVER: &str = "cn=services,ou=policies,dc=example,dc=org";
    let entries = format!(
        "dn: {FOR_EVER}\nobjectClass: device\nobjectClass: pwdPolicy\ncn: services\npwdAttribute: userPassword\n"
    );
    let slapd = Slapd::start(&Settings { entries, ..Settings::default() });
    let old = ("pwdChangedTime", LONG_AGO);
    let service = slapd.add_user_with("service", "right", &[old, ("pwdPolicySubentry", FOR_EVER)]);
    let person = slapd.add_user_with("person", "right", &[old]);
    let bases = format!("baseDNs: ['{PEOPLE}']");
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("directory", &bases).start();
    assert_eq!(login(&slapd.endpoint(), &service, "right"), 0);
    assert_eq!(sentence(&proxy, "service"), "service can log in. Nothing is wrong here.");
    assert!(about_refused(&slapd, &proxy, &person).contains("has expired under one of the directory's policies"));
}

#[test]
fn the_state_file_keeps_the_cause_of_a_lockout_across_a_restart() {
    let slapd = Slapd::shared();
    let files = Scratch::new("cause");
    let key = files.write("key", (1..=32).collect::<Vec<u8>>());
    let cache = format!("keyFile: {}, stateFile: {}", key.display(), files.join("state").display());
    let configuration = Configuration::in_front_of(&slapd.endpoint()).section("cache", &cache).section("directory", "");
    let (mut proxy, dn) = (configuration.start(), slapd.add_user("told-kept", "right"));
    lock_by_guesses(slapd, &proxy, &dn, &dn);
    proxy.terminate();
    assert!(proxy.wait(PATIENCE).success());
    let proxy = configuration.start();
    let said = about_refused(slapd, &proxy, &dn);
    assert!(said.ends_with(", by different passwords."), "{said}");
    assert!(run(&proxy, &["offenders", "--locked"]).contains(&said));
}

mod slow {
    use bindproxy_tests::guessing::login_from;

    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn explain_still_recognizes_guesses_and_typos_after_a_flood_of_failures_for_other_names() {
        let slapd = Slapd::start(&Settings::default());
        let proxy = Configuration::in_front_of(&slapd.endpoint()).section("directory", "").start();
        let [guessed, slipped] = ["guessed", "slipped"].map(|user| slapd.add_user(user, "right"));
        lock_by_guesses(&slapd, &proxy, &guessed, &guessed);
        let mut crowd = proxy.endpoint().connect();
        let mut fail = |name: &str, times: usize| (0..times).for_each(|_| assert_eq!(crowd.bind(name, "wrong"), 49));

        (0..1_100).for_each(|number| fail(&Slapd::dn(&format!("busy-{number}")), 4));
        assert!(about_refused(&slapd, &proxy, &guessed).ends_with(", by different passwords."));
        assert_eq!(ask(&proxy, "guessed").1["devices"][0]["forwarded"], 3);

        // The proxy keeps failure statistics in several tables, selected by the last digit of a name's short hash.
        // Failures of another name from 2,048 addresses fill the selected table.
        let table = |of: &serde_json::Value| of["shortHash"].as_str().unwrap().chars().last();
        for wanted in ["guessed", "slipped"].map(|user| table(&ask(&proxy, user).1)) {
            let mut busy = (0..1_100).map(|number| Slapd::dn(&format!("busy-{number}")));
            let name = busy.find(|name| table(&ask(&proxy, name).1) == wanted).unwrap();
            for [high, low] in (1..=2_100_u16).map(u16::to_be_bytes) {
                assert_eq!(login_from([127, 9, high, low].into(), &proxy.endpoint(), &name, "wrong"), 49);
            }
        }
        fail(&slipped, 1);
        let (_, explained) = ask(&proxy, "slipped");
        assert!(explained["devices"][0]["overcount"].as_u64().unwrap() > 0, "the premise: {explained}");
        assert_eq!(explained["sentence"], "slipped can log in. Nothing is wrong here.");
        assert_eq!(login(&slapd.endpoint(), &slipped, "right"), 0);
        assert!(about_refused(&slapd, &proxy, &guessed).ends_with(", by different passwords."));
    }
}
