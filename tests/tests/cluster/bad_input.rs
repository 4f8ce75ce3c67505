//! Bad input and exhausted resources: the proxy keeps serving, says what is wrong, and gives no wrong answer.
//!
//! Clock skew is tested in the simulation, because all pods here share the clock of one machine.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use bindproxy_tests::lab::device::login;
use bindproxy_tests::lab::plan::Discovery;
use bindproxy_tests::lab::pod::Pod;
use bindproxy_tests::lab::{Lab, PEERS};
use bindproxy_tests::{request, wait};

use crate::fixture::{SOON, plan, slapd};

/// Asserts that a pod without a cluster still works as a proxy.
fn serves_alone(pod: &Pod, uid: &str) {
    let dn = slapd().add_user(uid, "right");
    assert_eq!(login(pod, &dn, "right").0, 0);
    for _ in 0..3 {
        assert_eq!(login(pod, &dn, "stale").0, 49);
    }
    assert_eq!(pod.leases(), 0.0, "a bind waited for another member");
    assert_eq!(slapd().binds(&dn), 2);
    assert_eq!(pod.peers("alive"), 0.0);
    assert_eq!(pod.metric("bindproxy_panics_total", &[]), 0.0);
}

#[test]
fn a_member_serves_alone_until_the_dns_name_of_its_peers_exists() {
    let mut lab = Lab::prepare(&plan(2).discovery(Discovery::Dns));
    lab.launch(&[0]);
    serves_alone(lab.pod(0), "no-such-name");
    let log = lab.pod(0).log();
    assert!(log.contains(PEERS), "the log does not name the name:\n{log}");
    // Once the DNS name exists, the cluster forms.
    lab.announce(&[0, 1]);
    lab.launch(&[1]);
    lab.wait_until_whole(SOON);
    assert_eq!(lab.pod(0).peers("alive"), 1.0);
}

#[test]
fn five_thousand_peer_addresses_fill_neither_memory_nor_log() {
    let mut lab = Lab::prepare(&plan(2).discovery(Discovery::Dns));
    // A DNS answer has room for 4,000 addresses of one family. Nothing listens at any of them.
    let four = (0..4_000_u32).map(|n| IpAddr::V4(Ipv4Addr::from_bits(0xC612_F000 + n)));
    let six = (0..1_000_u128).map(|n| IpAddr::V6(Ipv6Addr::from_bits((0x2001_0DB8 << 96) + n)));
    lab.names().set_addresses(PEERS, four.chain(six).collect());
    lab.launch(&[0]);
    serves_alone(lab.pod(0), "five-thousand");
    let files = std::fs::read_dir(format!("/proc/{}/fd", lab.pod(0).process().id())).expect("its files").count();
    assert!(files < 1_000, "{files} files are open");
    let memory = lab.pod(0).process().resident_bytes();
    assert!(memory < 200 << 20, "{memory} octets of memory");
    let log = lab.pod(0).log();
    assert!(log.len() < 200_000, "the log is {} octets long", log.len());
    // Restore the members' real addresses in DNS.
    lab.announce(&[0, 1]);
    lab.launch(&[1]);
    lab.wait_until_whole(SOON);
}

#[test]
fn a_member_that_is_its_own_only_peer_does_not_wait_for_itself() {
    let mut lab = Lab::prepare(&plan(1));
    lab.launch(&[0]);
    assert!(lab.pod(0).joined_completely(), "it waited for itself");
    serves_alone(lab.pod(0), "only-itself");
    assert_eq!(lab.pod(0).peers("suspect"), 0.0);
}

#[test]
fn a_member_with_an_expired_certificate_serves_alone_until_it_is_renewed() {
    let mut lab = Lab::prepare(&plan(3));
    let expired = lab.credentials().authority.expired_member("expired", &lab.credentials().cluster);
    lab.pod(2).set_identity(&expired);
    lab.pod_mut(0).spawn();
    lab.pod_mut(1).spawn();
    lab.pod_mut(2).spawn();
    for number in 0..2 {
        lab.pod_mut(number).wait_until_ready(SOON);
        wait::until_true("the two good ones to meet", SOON, || lab.pod(number).peers("alive") == 1.0);
        wait::until_true("the expired one to be counted", SOON, || {
            lab.pod(number).metric("bindproxy_cluster_rejected_total", &[]) > 0.0
        });
    }
    // The member with the expired certificate serves without a cluster.
    lab.pod_mut(2).wait_until_ready(SOON);
    serves_alone(lab.pod(2), "expired");
    let log = lab.pod(2).log();
    assert!(log.to_lowercase().contains("expired"), "the log does not say what is wrong:\n{log}");
    // A new certificate lets the member join without a restart.
    let good = lab.credentials().authority.member("renewed", &lab.credentials().cluster);
    lab.pod(2).set_identity(&good);
    lab.pod(2).reload();
    lab.wait_until_whole(SOON);
    assert_eq!(lab.pod(0).peers("alive"), 2.0);
    // The members that rejected the expired certificate gossip new failures to its member as soon as that has joined.
    let dn = slapd().add_user("renewed", "right");
    assert_eq!(login(lab.pod(0), &dn, "stale").0, 49);
    wait::until_true("the news at the pod with the new certificate", SOON, || {
        lab.pod(2).entries() == lab.pod(0).entries()
    });
}

/// Clients use up all file descriptors of one pod. That pod and the others must keep answering correctly.
#[test]
fn a_member_recovers_from_running_out_of_file_descriptors() {
    let mut lab = Lab::prepare(&plan(2));
    lab.pod_mut(1).set_wrapper(&["prlimit", "--nofile=64:64"]);
    lab.launch(&[0, 1]);
    lab.wait_until_whole(SOON);
    let dn = slapd().add_user("descriptors", "right");
    let crowd: Vec<_> = (0..80).filter_map(|_| lab.pod(1).endpoint().try_connect().ok()).collect();
    for number in 0..6 {
        let dn = slapd().add_user(&format!("descriptors-{number}"), "right");
        assert_eq!(login(lab.pod(0), &dn, "stale").0, 49);
        assert_eq!(login(lab.pod(0), &dn, "right").0, 0);
    }
    drop(crowd);
    wait::until_true("the pod to answer again", SOON, || {
        let answer = lab.pod(1).endpoint().try_connect().and_then(|mut connection| {
            connection.try_send(&request::message(1, &request::bind(&dn, "right")))?;
            connection.try_frame()
        });
        answer.is_ok_and(|answer| answer.is_some_and(|answer| answer.code() == 0))
    });
    lab.wait_until_whole(SOON);
    lab.wait_until_equal(6.0, SOON);
    for number in 0..6 {
        let dn = bindproxy_tests::slapd::Slapd::dn(&format!("descriptors-{number}"));
        assert_eq!(login(lab.pod(1), &dn, "stale").0, 49);
        assert_eq!(slapd().binds(&dn), 2);
    }
}
