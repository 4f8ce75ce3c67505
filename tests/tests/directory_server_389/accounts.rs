//! The rights that the service account needs.

use bindproxy_core::account::{Kind, grant};
use bindproxy_tests::directory_server_389::{DirectoryServer389, PEOPLE};
use bindproxy_tests::reading::{Reading, check};
use bindproxy_tests::request::Change;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::every_directory::first_sentence::tells_obstacle;
use crate::every_directory::settled::start;

pub(crate) fn let_read(service_account: &str) {
    add_rule(DirectoryServer389::shared(), service_account);
}

/// Adds the recommended access rule to the entry above the accounts.
pub(crate) fn add_rule(directory: &DirectoryServer389, service_account: &str) {
    let rule = grant::rule(Kind::DirectoryServer389, &grant::Grantee::usual(service_account));
    directory.modify(PEOPLE, &[(Change::Add, "aci", &[rule.as_bytes()])]);
}

/// This test has its own server, because other tests add user entries that everybody may read.
#[test]
fn the_suggested_access_rule_is_needed_and_enough_to_read_accounts() {
    let directory = &DirectoryServer389::start_without_tls();
    let service_account = directory.add_user("poor-reader", "reader-password");
    let dn = directory.add_user("hidden", "right");
    let reading = Reading::start(directory, &service_account, "reader-password");
    let rule = grant::rule(Kind::DirectoryServer389, &grant::Grantee::usual(&service_account));
    let (said, (status, output)) = (reading.explain(&dn), check(&reading.proxy));
    assert!(said["error"].as_str().expect("an error").contains(&rule), "{said}");
    assert!(status == Some(1) && output.contains(&rule), "{output}");
    add_rule(directory, &service_account);
    let (said, (status, output)) = (reading.explain(&dn), check(&reading.proxy));
    assert!(said["account"].is_object(), "{said}");
    assert_eq!(status, Some(0), "{output}");
    directory.modify(&dn, &[(Change::Replace, "displayName", &[b"Hugo Brandt"])]);
    assert!(reading.explain("Hugo Brandt")["account"].is_object());
}

/// The proxy retries the login of its service account if that account does not exist, so it must not mistake an
/// incorrect password for a missing account.
#[test]
fn a_missing_service_account_is_distinguished_from_a_hidden_one() {
    let directory = &DirectoryServer389::start_without_tls();
    let is_missing = |name: &str| {
        let reading = Reading::start(directory, name, "wrong");
        wait::until_true("the refusal", PATIENCE, || reading.access()["reason"] == "CredentialsRefused");
        reading.access()["message"].as_str().unwrap().contains("no account has this name")
    };
    let hidden = directory.add_user("hidden-reader", "right");
    assert!(!is_missing(&hidden));
    assert!(is_missing("uid=reader,dc=not,dc=replicated"));
    let only_the_parent = "(targetattr=\"*\")(targetfilter=\"(ou=people)\")\
                           (version 3.0; acl \"parent\"; allow (read,search) userdn=\"ldap:///anyone\";)";
    directory.modify(PEOPLE, &[(Change::Add, "aci", &[only_the_parent.as_bytes()])]);
    assert!(!is_missing(&hidden));
    assert!(is_missing(&DirectoryServer389::dn("nobody")));
}

#[test]
fn the_first_sentence_of_explain_says_why_the_correct_password_is_rejected() {
    let (directory, reading) = start(&[]);
    for (user, attribute, value, sentence) in [
        ("told-old", "passwordExpirationTime", "20200101000000Z", "The password of {} has expired."),
        ("told-disabled", "nsAccountLock", "true", "The account of {} is disabled."),
    ] {
        let obstacle = |dn: &str| directory.modify(dn, &[(Change::Replace, attribute, &[value.as_bytes()])]);
        tells_obstacle(&reading.proxy, user, obstacle, sentence);
    }
}
