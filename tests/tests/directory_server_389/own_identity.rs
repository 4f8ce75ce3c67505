//! 389 DS authenticates the proxy by its client certificate. No client may inherit that identity.

use bindproxy_tests::certificates::Authority;
use bindproxy_tests::directory_server_389::DirectoryServer389;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::try_login;

#[test]
fn no_client_inherits_the_identity_of_the_proxys_certificate() {
    let server = DirectoryServer389::shared();
    let scratch = Scratch::new("own-identity");
    let authority = Authority::new(scratch.path());
    server.trust_clients_of(&authority);
    let account = server.add_user("svc-ldapproxy", "right");
    let dn = server.add_user("own-identity", "right");
    let upstream = Endpoint { identity: Some(authority.client("client", "svc-ldapproxy")), ..server.ldaps() };

    assert_eq!(upstream.connect().who_am_i(), format!("dn: {account}"), "the premise");
    let proxy = Configuration::in_front_of(&upstream).start();
    for _ in 0..3 {
        let mut client = proxy.endpoint().connect();
        assert_eq!(client.who_am_i(), "");
        assert_eq!(client.bind(&dn, "wrong"), 49);
        assert_eq!(client.who_am_i(), "");
        assert_eq!(client.bind(&dn, "right"), 0);
        assert_eq!(client.who_am_i(), format!("dn: {dn}"));
    }
    // Clients that stay connected use up the proxy's idle directory connections, so that each bind below is the first
    // request on a new connection.
    let mut staying = Vec::new();
    for (name, password) in [(dn.as_str(), "mistyped"), (&dn, ""), ("not a DN", "any"), ("", "any"), ("", "")] {
        for _ in 0..3 {
            let mut client = proxy.endpoint().connect();
            assert_eq!(client.bind(&dn, "right"), 0);
            staying.push(client);
        }
        let mut client = proxy.endpoint().connect();
        client.bind(name, password);
        assert_eq!(client.who_am_i(), "", "after {name:?} with {password:?}");
        assert_eq!(proxy.endpoint().connect().who_am_i(), "", "after {name:?} with {password:?}");
    }

    server.modify("cn=config", &[(Change::Replace, "nsslapd-force-sasl-external", &[b"on"])]);
    assert_eq!(upstream.connect().bind(&dn, "any password"), 0, "the premise");
    let proxy = Configuration::in_front_of(&upstream).start();
    let refused = try_login(&proxy.endpoint(), &dn, "any password");
    let status = proxy.get("/statusz").unwrap().1;
    server.modify("cn=config", &[(Change::Replace, "nsslapd-force-sasl-external", &[b"off"])]);
    assert_eq!(refused, None);
    assert!(status.contains("OwnIdentity") && status.contains("nsslapd-force-sasl-external"), "{status}");
}
