//! An old password costs one failed bind, whatever controls come with it.

use bindproxy_tests::proxy::Proxy;
use bindproxy_tests::request::{self, PASSWORD_POLICY};

use super::every_directory::setting;

fn bind(proxy: &Proxy, dn: &str, password: &str, controls: &[Vec<u8>]) -> u32 {
    proxy.endpoint().connect().call_with(&request::bind(dn, password), controls).pop().unwrap().code()
}

#[test]
fn binds_with_the_password_policy_control_are_protected_whether_or_not_it_is_critical() {
    let (slapd, proxy) = setting();
    let dn = slapd.add_user("critical-policy", "right");
    let policy = |critical| [request::control(PASSWORD_POLICY, critical, None)];
    for critical in [true; 8].into_iter().chain([false]) {
        assert_eq!(bind(proxy, &dn, "old", &policy(critical)), 49);
    }
    assert_eq!(slapd.failures(&dn), 1);
    assert_eq!(bind(proxy, &dn, "right", &policy(true)), 0);
}

#[test]
fn a_cached_rejection_of_a_bind_with_an_unknown_control_applies_only_to_binds_with_that_control() {
    let (slapd, proxy) = setting();
    let dn = slapd.add_user("unknown-control", "right");
    let unknown = |value: &[u8]| vec![request::control("1.2.3.4", false, Some(value))];
    let asks_for_identity = vec![request::control("2.16.840.1.113730.3.4.16", false, None)];
    for (controls, binds) in
        [(unknown(b"a"), 1), (unknown(b"a"), 1), (Vec::new(), 2), (asks_for_identity, 2), (unknown(b"b"), 3)]
    {
        assert_eq!((bind(proxy, &dn, "old", &controls), slapd.binds(&dn)), (49, binds));
    }
}
