//! GLAuth with its accounts in the configuration file.
//!
//! GLAuth does not lock accounts, but blocks the address from which binds have failed. So each test has its own server,
//! and direct clients use a different address than the proxy.

use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::process::Command;

use bindproxy_tests::fetched::{self, START_LIMIT};
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::ports;
use bindproxy_tests::process::Process;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::request::{self, Scope};
use bindproxy_tests::scratch::Scratch;

use crate::directory::{self, Directory, MAX_FAILURES, PASSWORD, STAFF};
use crate::logins::DIRECT_SOURCE;

/// The SHA-256 of [`PASSWORD`].
const PASSWORD_HASH: &str = "9dca666eb54730714630d1519264a7bf1eeaad00b8f2edc90d3ecbfad928d163";

crate::stories::tests_at!(&Glauth::start());

/// Contrary to RFC 4511, a connection to GLAuth keeps its login when a later bind fails. On a pooled connection, that
/// is the login of another client.
#[test]
#[ignore = "needs a server that `make directories` installs"]
fn a_failed_bind_does_not_inherit_the_login_of_an_earlier_client() {
    const INSUFFICIENT_ACCESS_RIGHTS: u32 = 50;
    let glauth = Glauth::start();
    let search = |connection: &mut Connection| {
        let search = request::search("dc=example,dc=org", Scope::Subtree, &request::equals("cn", STAFF[0]), &["cn"], 0);
        connection.call(&search).last().expect("a result").code()
    };
    let mut direct = glauth.endpoint.connect();
    assert_eq!(direct.bind(&glauth.dn(STAFF[0]), PASSWORD), 0);
    assert_eq!(direct.bind(&glauth.dn("nobody"), "guess"), 49);
    assert_eq!(search(&mut direct), 0, "directly, the first login still holds");

    let proxy = Configuration::in_front_of(&glauth.endpoint).start();
    // Repeat, because not every client gets the connection of the previous one.
    for round in 0..20 {
        assert_eq!(proxy.endpoint().connect().bind(&glauth.dn(STAFF[0]), PASSWORD), 0);
        let mut anonymous_client = proxy.endpoint().connect();
        assert_eq!(anonymous_client.bind(&glauth.dn(&format!("nobody-{round}")), "guess"), 49);
        if round % 2 == 1 {
            drop(anonymous_client);
            anonymous_client = proxy.endpoint().connect();
        }
        assert_eq!(search(&mut anonymous_client), INSUFFICIENT_ACCESS_RIGHTS, "round {round}");
    }
}

struct Glauth {
    endpoint: Endpoint,
    process: Process,
    _scratch: Scratch,
}

impl Glauth {
    fn start() -> Self {
        let scratch = Scratch::new("glauth");
        let address = ports::free_address();
        let mut text = format!(
            r#"
[ldap]
enabled = true
listen = "{address}"
[ldaps]
enabled = false
[backend]
datastore = "config"
baseDN = "dc=example,dc=org"
[behaviors]
IgnoreCapabilities = true
LimitFailedBinds = true
NumberOfFailedBinds = {MAX_FAILURES}
PeriodOfFailedBinds = 600
BlockFailedBindsFor = 600
PruneSourceTableEvery = 600
PruneSourcesOlderThan = 86400
[[groups]]
name = "people"
gidnumber = 5000
"#
        );
        for (user, number) in directory::users().zip(5001..) {
            writeln!(text, "[[users]]\nname = \"{user}\"\nuidnumber = {number}\nprimarygroup = 5000").unwrap();
            writeln!(text, "passsha256 = \"{PASSWORD_HASH}\"").unwrap();
        }
        let mut process = Process::start(
            "GLAuth",
            Command::new(fetched::installed("glauth")).arg("-c").arg(scratch.write("glauth.cfg", text)),
            &scratch.join("log"),
        );
        let endpoint = Endpoint::tcp(address);
        process.wait_until("listening", START_LIMIT, || endpoint.try_connect().is_ok());
        // GLAuth's table of addresses has no mutex, so a new address among parallel binds can crash it.
        for source in [Ipv4Addr::LOCALHOST, DIRECT_SOURCE] {
            assert_eq!(endpoint.connect_from(source).bind("", ""), 0);
        }
        Self { endpoint, process, _scratch: scratch }
    }
}

impl Directory for Glauth {
    fn endpoint(&self) -> Endpoint {
        self.endpoint.clone()
    }

    fn dn(&self, user: &str) -> String {
        format!("cn={user},ou=people,dc=example,dc=org")
    }

    fn failures(&self, user: &str) -> usize {
        let dn = self.dn(user);
        self.process.log().lines().filter(|line| line.contains("invalid credentials") && line.contains(&dn)).count()
    }
}
