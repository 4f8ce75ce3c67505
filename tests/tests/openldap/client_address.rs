//! With `tellClientAddress`, the log of slapd names the client behind each request.

use bindproxy::codec::control::session_tracking;
use bindproxy::proxy_protocol::{Ends, header};
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::ports;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::{self, PATIENCE};

const CLIENT: &str = "192.0.2.7";

/// A proxy with `tellClientAddress` of this value, and a client with the address [`CLIENT`].
fn client_of(slapd: &Slapd, value: &str) -> (Proxy, Connection) {
    let address = ports::free_address();
    let proxy = Configuration::default()
        .upstream("directory", &slapd.endpoint(), "insecureAllowAnonymous: true")
        .section("upstreamPolicy", &format!("tellClientAddress: {value}"))
        .listener(&format!(
            "name: lb, address: \"{address}\", proxyProtocol: {{mode: V2, trustedCIDRs: [127.0.0.0/8]}}"
        ))
        .start();
    let mut client = Endpoint::tcp(address).connect();
    let ends = Ends { client: format!("{CLIENT}:1234").parse().unwrap(), server: "192.0.2.1:389".parse().unwrap() };
    client.send(&header(Some(ends)));
    (proxy, client)
}

fn read(dn: &str) -> Vec<u8> {
    request::search(dn, Scope::Base, &request::present("objectClass"), &["cn"], 0)
}

#[test]
fn forwarded_binds_and_searches_tell_the_directory_the_client_address() {
    let slapd = Slapd::start(&Settings::default());
    let of_client = format!("[IP={CLIENT} NAME=lb USERNAME={CLIENT}]");
    // For each line about an operation on this entry, whether it names the client.
    let lines = |dn: &str, operation: &str| {
        let log = slapd.log();
        let lines = log.lines().filter(|line| line.contains(operation) && line.contains(dn));
        lines.map(|line| line.contains(&of_client)).collect::<Vec<_>>()
    };
    for value in ["Never", "Always", "Auto"] {
        let dn = slapd.add_user(&format!("addressed-{value}").to_lowercase(), "right");
        let (_proxy, mut client) = client_of(&slapd, value);
        if value == "Auto" {
            // The proxy sends the client address only after its first health check has shown that the server is not
            // Active Directory.
            wait::until_true("the server to be known", PATIENCE, || {
                client.call(&read("ou=people,dc=example,dc=org"));
                lines("\"ou=people", " SRCH base=").contains(&true)
            });
        }
        assert_eq!([client.bind(&dn, "wrong"), client.bind(&dn, "right")], [49, 0]);
        // A client cannot write another address into the log.
        let forged = session_tracking("198.51.100.1", &format!("forged-{value}"));
        assert_eq!(client.call_with(&read(&dn), &[forged]).len(), 2);
        let told = value != "Never";
        wait::until_true("the search in the log", PATIENCE, || lines(&dn, " SRCH base=") == [told]);
        assert_eq!(lines(&dn, " method=128"), [told; 2], "{value}: {}", slapd.log());
        assert_eq!(slapd.logged(&format!("NAME=forged-{value}")) == 0, told);
    }
}

/// slapd rejects controls after an LDAPv2 bind.
#[test]
fn no_client_address_is_sent_for_ldapv2_clients() {
    let slapd = super::directory();
    let dn = slapd.add_user("addressed-version-2", "right");
    let (_proxy, mut client) = client_of(slapd, "Always");
    assert_eq!(client.ask(&request::bind_version(2, &dn, "right")).code(), 0);
    assert_eq!(client.call(&read(&dn)).len(), 2);
}
