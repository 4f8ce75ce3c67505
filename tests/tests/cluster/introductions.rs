//! Members that discover only one other member, as the new pods of a Deployment do behind a DNS cache.

use std::net::SocketAddr;
use std::process::Command;

use bindproxy::codec::code::INVALID_CREDENTIALS;
use bindproxy_core::cluster::message::{Introduction, Message, NodeId};
use bindproxy_tests::cluster::static_discovery;
use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::device::{login, storm};
use bindproxy_tests::lab::impostor::Impostor;
use bindproxy_tests::lab::pod::Pod;
use bindproxy_tests::{process, wait};

use crate::fixture::{SOON, plan, slapd, strict_plan};

/// Starts pod 0, and then all others at once, whose discovery lists only pod 0.
fn around_the_first(pods: usize) -> Lab {
    let mut lab = Lab::prepare(&strict_plan(pods));
    let first = static_discovery(&[lab.pod(0).cluster_address()]);
    for number in 0..pods {
        lab.pod_mut(number).set_discovery(&first);
    }
    lab.launch(&[0]);
    lab.launch(&Vec::from_iter(1..pods));
    lab.wait_until_whole(SOON);
    lab
}

fn expect_one_failure(lab: &Lab, user: &str) {
    let dn = slapd().add_user(user, "right");
    let _answers = storm(&lab.running(), &dn, "stale").expect(INVALID_CREDENTIALS);
    assert_eq!((slapd().failures(&dn), slapd().binds(&dn)), (1, 1), "{}", lab.leases());
}

fn received(pod: &Pod, kind: &str) -> f64 {
    pod.metric("bindproxy_cluster_messages_total", &[("direction", "in"), ("kind", kind)])
}

/// Waits for two rounds of pings with one other member.
fn wait_for_pings(pod: &Pod) {
    let before = received(pod, "ping");
    wait::until_true("two rounds of pings", SOON, || received(pod, "ping") >= before + 4.0);
}

#[test]
fn five_members_that_met_through_a_sixth_forward_a_stale_password_once_after_it_has_left() {
    let mut lab = around_the_first(6);
    lab.pod_mut(0).stop();
    lab.wait_until_whole(SOON);
    expect_one_failure(&lab, "introduced");
}

#[test]
fn members_reconnect_after_a_partition_that_outlasts_the_member_that_introduced_them() {
    let mut lab = around_the_first(6);
    lab.pod_mut(0).stop();
    lab.part(&[1, 2], &[3, 4, 5]);
    // Each pair of members on the same side of the partition has two connections, and each connection has two ends.
    wait::until_true("the end of all connections across the cut", SOON, || {
        lab.sum("bindproxy_cluster_links", &[]) == 4.0 * (1.0 + 3.0)
    });
    lab.network().heal();
    lab.wait_until_whole(SOON);
    expect_one_failure(&lab, "met-again");
}

#[test]
fn an_unreachable_member_known_only_from_a_peer_is_retried_and_not_reported_as_a_problem() {
    let mut lab = around_the_first(3);
    lab.pod_mut(2).stop();
    lab.part(&[1], &[2]);
    lab.launch(&[2]);
    let late = lab.pod(2);
    wait::until_true("a second introduction", SOON, || received(late, "introductions") >= 2.0);
    assert!(late.joined_completely());
    assert_eq!(late.metric("bindproxy_cluster_discovered_peers", &[]), 1.0);
    assert_eq!(late.metric("bindproxy_cluster_rejected_total", &[]) + late.peers("suspect"), 0.0);
    assert!(!late.log().contains(&lab.pod(1).cluster_address().to_string()), "{}", late.log());
    lab.network().heal();
    lab.wait_until_whole(SOON);
}

#[test]
fn ten_thousand_unreachable_member_addresses_announced_by_a_peer_harm_no_member() {
    let lab = Lab::start(&strict_plan(2));
    let credentials = lab.credentials();
    let identity = credentials.authority.member("confused", &credentials.cluster);
    let confused = Impostor::new(&identity, &credentials.authority.ca_file, &credentials.cluster, &credentials.cluster);
    let closed_ports = (10_000..20_000_u16)
        .map(|port| Introduction { node: NodeId(port.into()), address: (lab.network().address(1), port).into() });
    let warnings = lab.pod(0).log().matches("WARN").count();
    let heard = confused.dial(lab.pod(0).cluster_address(), &[Message::Introductions(closed_ports.collect())]);
    assert_eq!(heard.end, None);
    wait_for_pings(lab.pod(0));
    assert_eq!(lab.pod(0).log().matches("WARN").count(), warnings);
    assert_eq!(lab.pod(0).metric("bindproxy_cluster_discovered_peers", &[]), 1.0);
    expect_one_failure(&lab, "long-list");
}

/// A Kubernetes Service, for example, gives a member a second address.
#[test]
fn a_second_address_of_a_member_does_not_end_the_connection_in_use() {
    let mut lab = Lab::prepare(&plan(2));
    let direct = lab.pod(0).cluster_address();
    let service = SocketAddr::new(direct.ip(), 7947);
    let translation = format!(
        "add table ip service; add chain ip service calls {{ type nat hook output priority 0; }}; \
         add rule ip service calls tcp dport 7947 dnat to {direct}"
    );
    process::run(Command::new("ip").args(["netns", "exec", lab.network().namespace(1), "nft", &translation]));
    lab.pod_mut(1).set_discovery(&static_discovery(&[direct, service]));
    lab.pod_mut(0).set_discovery(&static_discovery(&[direct]));
    lab.launch(&[0]);
    lab.launch(&[1]);
    lab.wait_until_whole(SOON);
    wait_for_pings(lab.pod(1));
    // The member has dialled both addresses once, and was dialled back.
    assert_eq!(received(lab.pod(1), "hello"), 3.0);
}

#[test]
fn thirty_members_that_discover_only_one_member_form_a_complete_cluster() {
    let lab = around_the_first(30);
    let dn = slapd().add_user("thirty", "right");
    for pod in lab.pods() {
        assert_eq!(login(pod, &dn, "stale").0, INVALID_CREDENTIALS);
    }
    assert_eq!(slapd().binds(&dn), 1);
}
