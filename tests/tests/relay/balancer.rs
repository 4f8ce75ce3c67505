//! A bindproxy relay as the load balancer in front of bindproxy instances that serve LDAP.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use bindproxy_directory::{Directory, Options};
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::{Process, run};
use bindproxy_tests::proxy::{Configuration, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::wait::PATIENCE;
use bindproxy_tests::{ports, scrape, stale_device, wait};
use rustix::process::Signal;

use crate::fixture::Relaying;

const ALICE: &str = "uid=alice,ou=people,dc=example,dc=org";

#[test]
fn members_behind_the_relay_see_the_address_of_the_client() {
    let directory = Directory::start_on_thread(Options::default()).expect("start the scripted directory");
    let behind = ports::free_addresses(2);
    let members = behind.clone().into_iter().map(|address| {
        Configuration::in_front_of(&Endpoint::tcp(directory.addr()))
            .listener(&format!(
                "name: lb, address: \"{address}\", proxyProtocol: {{mode: V2, trustedCIDRs: [127.0.0.0/8]}}"
            ))
            .start()
    });
    let members: Vec<_> = members.collect();
    let front = ports::free_address();
    let targets = behind
        .iter()
        .enumerate()
        .map(|(index, member)| format!("{{name: node-{index}, host: 127.0.0.1, port: {}}}", member.port()));
    // The relay comes from 127.0.0.9 and the client from 127.0.0.1.
    let _balancer = Relaying::start(&format!(
        "listeners: [{{name: front, address: \"{front}\", relay: members}}]\n\
         relays: [{{name: members, strategy: RoundRobin, sendProxyProtocol: V2, sourceAddress: 127.0.0.9, targets: [{}]}}]",
        targets.collect::<Vec<_>>().join(", ")
    ));
    for _ in 0..4 {
        assert_eq!(stale_device::login(&Endpoint::tcp(front), ALICE, "stale"), 49);
    }
    for member in &members {
        let address = member.admin_url();
        let offenders = run(Command::new(binary()).args(["offenders", "--admin", &address]));
        assert!(offenders.contains("127.0.0.1") && !offenders.contains("127.0.0.9"), "{offenders}");
    }
}

/// `deploy/examples/cluster`, started as its documentation says.
#[test]
fn the_example_cluster_forwards_a_repeated_wrong_password_to_the_directory_once() {
    let slapd = Slapd::start(&Settings::default());
    let dn = slapd.add_user("alice", "right");
    let scratch = Scratch::new("example");
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/examples/cluster");
    for name in ["base.yaml", "certificates.sh", "start.sh"] {
        std::fs::copy(example.join(name), scratch.join(name)).expect("copy the example");
    }
    let port = slapd.endpoint().socket_address().port();
    let own = scratch.write("own.yaml", format!("upstreams: [{{name: directory, host: 127.0.0.1, port: {port}}}]\n"));
    let admin = [9389, 9390, 9391, 9392];
    let host = ports::free_loopback(&[&admin[..], &[3389, 3390, 3391, 3392, 7946, 7947, 7948]].concat());
    let mut script = Command::new(scratch.join("start.sh"));
    script.arg("3").arg(own).env("HOST", host.to_string()).env("BINDPROXY_BIN", binary());
    let mut example = Process::start("start.sh", &mut script, &scratch.join("log"));
    let is_ready = |port: u16| scrape::get((host, port).into(), "/readyz").is_some_and(|(code, _)| code == 200);
    example.wait_until("ready", Duration::from_secs(30), || admin.into_iter().all(is_ready));

    let front = Endpoint::tcp((host, 3389).into());
    assert_eq!(stale_device::login(&front, &dn, "stale"), 49);
    wait::until_true("every member to know the failure", PATIENCE, || {
        (9390..9393).all(|member| scrape::metric((host, member).into(), "bindproxy_cache_entries", &[]) == 1.0)
    });
    for _ in 1..30 {
        assert_eq!(stale_device::login(&front, &dn, "stale"), 49);
    }
    assert_eq!((slapd.binds(&dn), slapd.failures(&dn)), (1, 1));
    for member in 9390..9393 {
        let refused = [("decision", "cache_rejected")];
        let refused = scrape::metric((host, member).into(), "bindproxy_binds_total", &refused);
        assert!(refused >= 9.0, "the member at {member} had a third of the clients: {refused}");
    }
    assert_eq!(stale_device::login(&front, &dn, "right"), 0);

    example.signal(Signal::TERM);
    assert!(example.wait(Duration::from_secs(30)).success());
    wait::until_true("the proxies to end", PATIENCE, || {
        admin.into_iter().all(|port| scrape::get((host, port).into(), "/livez").is_none())
    });
}
