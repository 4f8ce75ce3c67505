//! Odd but legal LDAP is answered through the proxy as without it.

use bindproxy_tests::differential::compare;
use bindproxy_tests::slapd::{Settings, Slapd};

#[test]
fn differential() {
    if let Some(directory) = Slapd::start(&Settings::default()) {
        compare(&directory);
    }
}
