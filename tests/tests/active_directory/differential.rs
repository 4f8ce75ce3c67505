//! Unusual but legal LDAP requests get the same answers with and without the proxy.

use bindproxy_tests::active_directory::{Account, ActiveDirectory};
use bindproxy_tests::differential::step::PASSWORDS;
use bindproxy_tests::differential::{Server, compare};

#[test]
fn differential_test_gets_the_same_answers_with_and_without_the_proxy() {
    let accounts = ["user0", "user1", "user2"].map(|name| Account::new(name, PASSWORDS[0]));
    let directory = ActiveDirectory::start_with_certificates_of(&Account::new("svc-ldapproxy", "never"), &accounts);
    compare(Server::Shared(&directory));
}
