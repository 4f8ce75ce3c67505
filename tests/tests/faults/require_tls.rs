//! `requireTLS` on a StartTLS listener: nothing in clear text gets further than the proxy. The answers
//! are those of slapd with `security tls=1`.

use bindproxy_tests::ldap::{Endpoint, Security};
use bindproxy_tests::ports;
use bindproxy_tests::request::{self, Scope};

use crate::fixture::{ALICE, ALICE_PASSWORD, fixture_with};

const CONFIDENTIALITY_REQUIRED: u32 = 13;

#[test]
fn cleartext_requests_are_rejected_before_any_other_check() {
    let address = ports::free_address();
    let (directory, proxy) = fixture_with(|c| {
        c.listener(&format!("name: strict, address: \"{address}\", tls: StartTLS, requireTLS: true"))
            .section("upstreamPolicy", "healthCheck: {enabled: false}")
            .section("cache", "requestPasswordPolicy: Never")
    });
    let clear = Endpoint::tcp(address);
    let everything = request::present("objectClass");
    let requests = [
        request::bind(ALICE, ALICE_PASSWORD),
        request::bind(ALICE, "stale"),
        request::bind(ALICE, "stale"),
        request::bind("", ""),
        request::bind_sasl("PLAIN", Some(b"\0alice\0alicepw")),
        request::search("", Scope::Base, &everything, &[], 0),
        request::search(ALICE, Scope::Base, &everything, &[], 0),
        request::compare(ALICE, "uid", "alice"),
        request::modify(ALICE, &[]),
        request::delete(ALICE),
        request::modify_dn(ALICE, "uid=eve"),
        request::add(ALICE, &[]),
        request::extended(request::WHO_AM_I, None),
    ];
    let mut client = clear.connect();
    for operation in &requests {
        let answer = client.ask(operation);
        assert_eq!(answer.code(), CONFIDENTIALITY_REQUIRED, "{operation:02x?}: {answer:?}");
    }
    client.send(&request::message(99, &request::abandon(1)));
    assert_eq!(client.bind(ALICE, ALICE_PASSWORD), CONFIDENTIALITY_REQUIRED, "the connection goes on");
    assert_eq!(directory.connections(), 0, "the directory heard of it");
    assert_eq!(proxy.metric("bindproxy_cache_lookups_total", &[]), 0.0, "the guard heard of it");

    let secured = Endpoint::tcp(address).secured(Security::StartTls, &proxy.authority().ca_file);
    let mut client = secured.connect();
    assert_eq!(client.bind(ALICE, ALICE_PASSWORD), 0);
    assert_eq!(client.who_am_i(), format!("dn:{ALICE}"));
    assert_eq!(proxy.endpoint().connect().bind(ALICE, ALICE_PASSWORD), 0, "the other listener requires nothing");
}
