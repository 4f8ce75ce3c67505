//! One suffix among several causes a failover only if it is among the base DNs.

use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::slapd::{GUEST, SUFFIX, SecondSuffix, Settings, Slapd};
use bindproxy_tests::stale_device::login;

use crate::harmless::{during_checks, is_degraded, two};
use crate::server::{RIGHT, slapd};

pub(crate) fn empty_and_filled() -> [Slapd; 2] {
    let with = |second_suffix| slapd(Settings { second_suffix, ..Settings::default() });
    [with(SecondSuffix::Empty), with(SecondSuffix::Filled)]
}

#[test]
fn a_primary_with_one_empty_database_stays_in_use() {
    let [primary, standby] = empty_and_filled();
    let (proxy, dn) = (two(&primary.endpoint(), &standby).start(), Slapd::dn("person-0"));
    let search = request::search(GUEST, Scope::Base, &request::present("sn"), &["sn"], 0);
    during_checks(&primary, || {
        assert_eq!(proxy.endpoint().connect().call(&search).last().unwrap().code(), 32);
        assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0);
    });
    assert_eq!((standby.binds(&dn), is_degraded(&proxy)), (0, false), "{}", proxy.log());
}

#[test]
fn a_standby_with_one_empty_database_is_degraded_only_if_that_suffix_is_a_base_dn() {
    let [standby, primary] = empty_and_filled();
    let proxy = two(&primary.endpoint(), &standby).start();
    during_checks(&standby, || {});
    assert!(!is_degraded(&proxy), "{}", proxy.log());

    let bases = format!("baseDNs: ['{SUFFIX}', o=guests]");
    let proxy = two(&primary.endpoint(), &standby).section("directory", &bases).start();
    proxy.wait_for_gauge("bindproxy_upstream_sick", &[("upstream", "second")], 1.0);
    assert!(proxy.log().contains("it does not show the entry o=guests"), "{}", proxy.log());
}
