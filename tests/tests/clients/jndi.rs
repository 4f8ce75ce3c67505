//! The connection pool of JNDI, through which Keycloak and most Java programs talk to a directory.

use std::io::Read as _;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::Process;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{self, PEOPLE, Settings, Slapd};
use bindproxy_tests::{packages, pool, ports, process};

use crate::page::SERVICE_PASSWORD;

const JAVA: &str = "/usr/bin/java";

/// An application with timeouts of 5 s, which logs one user in.
pub(crate) struct Application {
    _process: Process,
    _scratch: Scratch,
    address: SocketAddr,
}

impl Application {
    pub(crate) fn start(urls: &str, ca_file: &Path, user: &str, password: &str) -> Self {
        let (scratch, address) = (Scratch::new("jndi"), ports::free_address());
        let mut java = Command::new(JAVA);
        java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx64m"]);
        java.arg(scratch.write("Logins.java", include_str!("Logins.java")));
        java.args([&address.port().to_string(), urls]).arg(ca_file);
        java.args([&Slapd::dn("jndi"), SERVICE_PASSWORD, &Slapd::dn(user), password]);
        Self { _process: Process::start("java", &mut java, &scratch.join("log")), _scratch: scratch, address }
    }

    pub(crate) fn login(&self) -> bool {
        TcpStream::connect(self.address).and_then(|mut stream| stream.read_exact(&mut [0])).is_ok()
    }
}

#[test]
fn a_jndi_pool_of_ten_connections_can_sort_page_and_read_20_megabytes_through_the_proxy() {
    packages::require(&[JAVA]);
    let settings = Settings { sorts: true, entries: slapd::listed_people(1_000, 20_000), ..Settings::default() };
    let slapd = Slapd::start(&settings);
    let proxy = Configuration::in_front_of(&slapd.endpoint()).argument("--workers=2").start();
    let scratch = Scratch::new("jndi");
    let source = scratch.write("Pool.java", include_str!("Pool.java"));
    let client = |front: Endpoint, uid: &str| -> Vec<String> {
        let dn = slapd.add_user(uid, "right");
        let mut java = Command::new(JAVA);
        java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]).arg(&source);
        let output = process::run(java.args([&front.url(), &dn, "right", PEOPLE]));
        let binds = format!("binds: {}", slapd.binds(&dn));
        output.lines().map(str::to_owned).chain([binds]).collect()
    };
    let lines = pool::assert_same(|| client(slapd.endpoint(), "direct"), || client(proxy.endpoint(), "proxied"));
    let expected = [
        &["sorted: 1000 from 000000 to 000999"; 10][..],
        &["first page: 100"; 10],
        &["all pages: 1000"; 10],
        &["photos: 20000000 bytes", "binds: 10"],
    ];
    assert_eq!(lines, expected.concat());
}
