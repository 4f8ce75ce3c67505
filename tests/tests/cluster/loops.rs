//! The directory's DNS name is pointed at the proxies themselves, as can happen in a migration, and is then corrected.

use std::net::IpAddr;
use std::process::Command;
use std::time::Duration;

use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::login;
use bindproxy_tests::{scrape, wait};
use serde_json::Value;

use crate::fixture::{SOON, plan, slapd};

const NAME: &str = "ldap.lab.test";
/// The limit on the connections that a pod may accept. It allows for health checks, the test's own requests, and
/// clients that log in until the cached DNS answer has expired.
const MAX_CONNECTIONS: u64 = 500;

/// Connections that the kernel of this pod has accepted.
fn accepted(lab: &Lab, pod: usize) -> u64 {
    let command = ["netns", "exec", lab.network().namespace(pod), "cat", "/proc/net/snmp"];
    let output = Command::new("ip").args(command).output().expect("read the counters of a namespace");
    let text = String::from_utf8(output.stdout).expect("text");
    let mut tcp = text.lines().filter_map(|line| line.strip_prefix("Tcp: ")).map(|line| line.split(' '));
    let (names, values) = (tcp.next().expect("names"), tcp.next().expect("values"));
    let (_, value) = names.zip(values).find(|(name, _)| *name == "PassiveOpens").expect("the counter");
    value.parse().expect("a number")
}

fn reason(lab: &Lab, pod: usize) -> String {
    let (_, body) = scrape::get(lab.pod(pod).admin(), "/statusz").expect("the admin port answers");
    let status: Value = serde_json::from_str(&body).expect("an answer in JSON");
    status["upstreams"][0]["reason"].as_str().expect("a reason").to_owned()
}

#[test]
fn a_forwarding_loop_through_another_member_is_detected_and_ends_when_dns_is_corrected() {
    let port = slapd().endpoint().socket_address().port();
    let mut lab = Lab::prepare(&plan(2));
    let directory = vec![IpAddr::V4(lab.network().root())];
    lab.names().set_addresses(NAME, directory.clone());
    for number in [0, 1] {
        let pod = lab.pod(number);
        let text = String::from_utf8(pod.file("bindproxy.yaml")).expect("text");
        let address = lab.network().address(number);
        let text = text.replace(&format!("host: \"{}\"", directory[0]), &format!("host: {NAME}"));
        let listener = format!("listeners:\n- {{name: as-the-directory, address: \"{address}:{port}\"}}\n");
        pod.put("bindproxy.yaml", text.replace("listeners:\n", &listener).as_bytes());
    }
    lab.launch(&[0, 1]);
    lab.wait_until_whole(SOON);
    let dn = slapd().add_user("loops", "right");
    assert_eq!(login(lab.pod(0), &dn, "right").0, 0);

    let before = [accepted(&lab, 0), accepted(&lab, 1)];
    lab.names().set_addresses(NAME, vec![IpAddr::V4(lab.network().address(1))]);
    // Each of these clients holds its upstream connection, so the next client needs a new one, which goes to the new
    // address.
    let mut bound = Vec::new();
    for number in [0, 1] {
        wait::until_true("the loop is known", Duration::from_secs(40), || {
            let mut client = lab.pod(number).endpoint().connect();
            client.try_bind(&dn, "right");
            bound.push(client);
            let came = [0, 1].map(|pod| accepted(&lab, pod) - before[pod]);
            assert!(came.iter().all(|&connections| connections < MAX_CONNECTIONS), "{came:?} connections");
            reason(&lab, number) == "PointsAtItself"
        });
    }
    drop(bound);

    lab.names().set_addresses(NAME, directory);
    for number in [0, 1] {
        wait::until_true("the directory is used again", Duration::from_secs(40), || reason(&lab, number) == "Healthy");
        assert_eq!(login(lab.pod(number), &dn, "right").0, 0);
    }
}
