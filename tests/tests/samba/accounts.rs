//! Who may read accounts, and by which names they are found.

use std::thread;

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::reading::{Reading, ask, check, explain};
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::samba::Samba;
use bindproxy_tests::stale_device::login;

use crate::every_directory::first_contact::Contact;
use crate::every_directory::first_sentence::{about_refused, lock_by_guesses, sentence, tells_obstacle};
use crate::every_directory::settled::{SETTLED, start, wait_for_survey};

#[test]
fn anonymous_clients_cannot_read_accounts() {
    let samba = Samba::shared();
    let dn = samba.add_user("unseen", "right");
    let proxy = Configuration::in_front_of(&samba.endpoint()).section("directory", "").start();
    let (said, (status, output)) = (explain(&proxy, &dn), check(&proxy));
    let advice = "Active Directory does not show accounts to anonymous clients";
    assert!(said["error"].as_str().expect("an error").contains(advice), "{said}");
    assert!(status == Some(1) && output.contains(advice), "{output}");
}

#[test]
fn an_account_is_found_by_each_of_its_names() {
    let samba = Samba::shared();
    samba.add_user("name-reader", "reader-password");
    let dn = samba.add_user_with("named", "right", &[("userPrincipalName", "n.amed@mail.example")]);
    assert_eq!(samba.endpoint().connect().bind(&dn, "wrong"), 49);
    let reading = Reading::start(samba, "name-reader@example.test", "reader-password");
    wait_for_survey(&reading.proxy);
    for name in [dn.as_str(), "EXAMPLE\\named", "example\\NAMED", "named@example.test", "n.amed@mail.example"] {
        assert_eq!(reading.explain(name)["account"]["failures"], 1, "{name}");
    }
    for name in ["OTHER\\named", "named@other.test", "EXAMPLE\\nobody"] {
        let (status, said) = ask(&reading.proxy, name);
        assert_eq!(status, 404, "{name}: {said}");
    }
}

/// All names of an account share its failure count.
#[test]
fn guesses_for_six_names_of_one_account_count_together() {
    let samba = Samba::shared();
    samba.add_user("six-names-reader", "reader-password");
    let dn = samba.add_user_with("six-names", "right", &[("userPrincipalName", "s.ix@mail.example")]);
    let names = [
        &dn,
        "EXAMPLE\\six-names",
        "example\\SIX-NAMES",
        "six-names@example.test",
        "Six-Names@EXAMPLE.TEST",
        "s.ix@mail.example",
    ];
    thread::sleep(SETTLED);
    let soft_lockout = [("softLockout", "reserve: 1")];
    let reading = Reading::with(samba, "six-names-reader@example.test", "reader-password", &soft_lockout);
    let front = reading.proxy.endpoint();
    thread::scope(|scope| {
        for name in names {
            let front = &front;
            scope.spawn(move || {
                (0..20).for_each(|guess| assert_eq!(login(front, name, &format!("{name} {guess}")), 49, "{name}"));
            });
        }
    });
    // Only one guess reaches the directory. Soft lockout reserves the second attempt before the lockout for the user.
    assert_eq!((samba.failures(&dn), samba.locked(&dn)), (1, false));
}

#[test]
fn the_sub_code_of_a_rejected_service_account_is_explained_in_plain_words() {
    let samba = crate::directory();
    for (user, attribute, value, reason) in [
        ("disabled-reader", "userAccountControl", "514", "the account is disabled"),
        ("expired-reader", "accountExpires", "132223104000000000", "the account has expired"),
        ("new-reader", "pwdLastSet", "0", "its password must be changed"),
    ] {
        let dn = samba.add_user(user, "right");
        samba.modify(&dn, &[(Change::Replace, attribute, &[value.as_bytes()])]);
        Contact::new(&samba.ldaps(), &dn, "right").is_refused(reason);
    }
}

#[test]
fn the_first_sentence_of_explain_says_why_the_correct_password_is_rejected() {
    let (directory, reading) = start(&[]);
    for (user, attribute, value, sentence) in [
        ("told-expired", "accountExpires", "132223104000000000", "The account of {} has expired."),
        ("told-disabled", "userAccountControl", "514", "The account of {} is disabled."),
        ("told-reset", "pwdLastSet", "0", "{} must change the password."),
        ("told-hours", "logonHours", &"\0".repeat(21), "The directory does not allow {} to log in at this time."),
    ] {
        let obstacle = |dn: &str| directory.modify(dn, &[(Change::Replace, attribute, &[value.as_bytes()])]);
        tells_obstacle(&reading.proxy, user, obstacle, sentence);
    }
    let age = |dn: &str| Samba::shared().write_past_the_rules(dn, "pwdLastSet", "132223104000000000");
    tells_obstacle(&reading.proxy, "told-old", age, "The password of {} has expired.");
}

#[test]
fn explain_attributes_a_lockout_to_guesses_whichever_name_of_the_account_they_used() {
    let (samba, reading) = start(&[]);
    for (user, name) in [("told-at", "told-at@EXAMPLE"), ("told-path", "example.test/Users/told-path")] {
        let dn = samba.add_user(user, "right");
        lock_by_guesses(samba, &reading.proxy, name, &dn);
        let said = about_refused(samba, &reading.proxy, &dn);
        assert!(said.ends_with(", by different passwords."), "{name}: {said}");
        assert_eq!(ask(&reading.proxy, user).1["devices"][0]["name"], name);
    }
}

#[test]
fn explain_suggests_no_computer_account_but_finds_it_by_its_full_name() {
    let (samba, reading) = start(&[]);
    samba.add_user("ottilie.k", "right");
    let attributes: [(&str, &[&[u8]]); 2] = [("objectClass", &[b"computer"]), ("sAMAccountName", &[b"OTTILIE-PC$"])];
    assert_eq!(samba.admin().ask(&request::add(&Samba::dn("OTTILIE-PC"), &attributes)).code(), 0);
    let said = sentence(&reading.proxy, "ottilie");
    assert!(said.contains("Did you mean ottilie.k? ottilie.k can log in."), "{said}");
    assert_eq!(ask(&reading.proxy, "OTTILIE-PC$").1["person"]["login"], "OTTILIE-PC$");
}
