//! An upstream's DNS name has several addresses, as an Active Directory domain's does, and the server at the first
//! address is faulty.

use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait::{self, PATIENCE};

use crate::server::{RIGHT, Server};
use crate::site::{BRISK, Illness, Site};

fn with_site(has_tls: bool, test: impl FnOnce(Site<'_>)) {
    let first = Server::slapd();
    let second = Server::slapd();
    test(Site::new(&mut [first, second], has_tls));
}

#[test]
fn the_first_login_succeeds_at_the_next_address_if_the_first_address_of_a_server_is_faulty() {
    for (has_tls, illness) in [(true, Illness::Frozen), (false, Illness::Frozen), (true, Illness::BadCertificate)] {
        with_site(has_tls, |mut site| {
            site.infect(0, illness);
            let proxy = site.by_name().start();
            assert_eq!(login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT), 0, "{illness:?}");
            assert_eq!(proxy.metric("bindproxy_upstream_up", &[("upstream", "corp")]), 1.0);
        });
    }
}

#[test]
fn only_the_first_connection_waits_for_an_address_that_is_dead() {
    with_site(true, |mut site| {
        site.infect(0, Illness::Silent);
        let policy = "connectTimeoutSeconds: 12, reuseConnections: false, tellClientAddress: Never, \
                      healthCheck: {enabled: false}";
        let proxy =
            site.by_name().section("upstreamPolicy", policy).section("cache", "requestPasswordPolicy: Never").start();
        assert_eq!([(); 5].map(|()| login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT)), [0; 5]);
        assert_eq!([0, 1].map(|number| site.forwarders[number].connections()), [1, 5]);
    });
}

#[test]
fn a_server_without_entries_at_one_address_of_an_upstream_is_skipped() {
    with_site(false, |mut site| {
        site.infect(0, Illness::Empty);
        let proxy = site.by_name().section("upstreamPolicy", BRISK).start();
        wait::until_true("the login", PATIENCE, || {
            try_login(&proxy.endpoint(), &Slapd::dn("person-0"), RIGHT) == Some(0)
        });
        proxy.wait_for_gauge("bindproxy_upstream_sick", &[("reason", "entries_missing")], 1.0);
    });
}

#[test]
fn a_connected_client_is_disconnected_from_an_address_that_freezes() {
    with_site(false, |mut site| {
        site.infect(1, Illness::Refused);
        let (proxy, dn) = (site.by_name().section("upstreamPolicy", BRISK).start(), Slapd::dn("service"));
        let mut client = proxy.endpoint().connect();
        assert_eq!(client.bind(&dn, RIGHT), 0);
        site.heal(1, Illness::Refused);
        site.infect(0, Illness::Frozen);
        client.send(&request::message(2, &request::search(&dn, Scope::Base, &request::present("sn"), &[], 0)));
        assert!(client.frames_to_end().is_empty());
        assert_eq!(login(&proxy.endpoint(), &dn, RIGHT), 0);
    });
}
