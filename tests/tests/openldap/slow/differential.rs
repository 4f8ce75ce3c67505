//! Odd but legal LDAP is answered through the proxy as without it.

use bindproxy_tests::differential::{Server, compare};
use bindproxy_tests::slapd::{Settings, Slapd};

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn differential() {
    // With slapd's own limit, the views of one side would take the room of the other's.
    let settings = Settings { sorts: true, most_views: Some(1000), ..Settings::default() };
    compare(Server::Own(&mut Slapd::start(&settings)));
}
