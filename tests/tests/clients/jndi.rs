//! The connection pool of JNDI, through which Keycloak and most Java programs talk to a directory.

use std::process::Command;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{self, PEOPLE, Settings, Slapd};
use bindproxy_tests::{packages, pool, process};

const JAVA: &str = "/usr/bin/java";

#[test]
fn a_pool_of_ten_sorts_pages_and_reads_20_megabytes() {
    if !packages::installed(&[JAVA]) {
        return;
    }
    let settings = Settings { sorts: true, entries: slapd::listed_people(1_000, 20_000), ..Settings::default() };
    let Some(slapd) = Slapd::start(&settings) else { return };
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
