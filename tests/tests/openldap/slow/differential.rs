//! Unusual but legal LDAP requests get the same answers with and without the proxy.

use bindproxy_tests::differential::{Server, compare};
use bindproxy_tests::slapd::{Settings, Slapd};

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn differential_test_finds_the_same_answers_with_and_without_the_proxy() {
    // With slapd's default limit, the virtual list views of the direct and the proxied clients would compete for room.
    let settings = Settings { sorts: true, most_views: Some(1000), ..Settings::default() };
    compare(Server::Own(&mut Slapd::start(&settings)));
}
