//! A suffix that one server cannot serve causes a failover only if clients use that suffix.

use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::slapd::{GUEST, SecondSuffix, Settings, Slapd};
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::harmless::{during_checks, is_degraded, two};
use crate::server::{RIGHT, slapd};

pub(crate) fn empty_and_filled() -> [Slapd; 2] {
    let with = |second_suffix| slapd(Settings { second_suffix, ..Settings::default() });
    [with(SecondSuffix::Empty), with(SecondSuffix::Filled)]
}

#[test]
fn a_primary_with_one_empty_database_is_used_until_a_user_logs_in_below_that_suffix() {
    let [primary, standby] = empty_and_filled();
    let (proxy, dn) = (two(&primary.endpoint(), &standby).start(), Slapd::dn("person-0"));
    let search = request::search(GUEST, Scope::Base, &request::present("sn"), &["sn"], 0);
    during_checks(&primary, || {
        assert_eq!(proxy.endpoint().connect().call(&search).last().unwrap().code(), 32);
        assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0);
    });
    assert_eq!((standby.binds(&dn), is_degraded(&proxy)), (0, false), "{}", proxy.log());

    assert_eq!(login(&proxy.endpoint(), &Slapd::dn("person-1"), RIGHT), 0);
    wait::until_true("the guest", PATIENCE, || try_login(&proxy.endpoint(), GUEST, RIGHT) == Some(0));
    assert!(proxy.log().contains("it does not show the entry o=guests"), "{}", proxy.log());
}
