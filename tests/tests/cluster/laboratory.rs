//! Tests of the test network itself: partitions drop traffic, and names resolve. A failure here says nothing about the
//! proxy.

use std::net::Ipv4Addr;
use std::process::Command;
use std::time::Duration;

use bindproxy_tests::lab::{Lab, PEERS};
use bindproxy_tests::process;
use bindproxy_tests::wait::PATIENCE;

use crate::fixture::plan;

fn reaches(lab: &Lab, from: usize, to: usize) -> bool {
    is_answered(lab, from, lab.network().address(to), PATIENCE)
}

fn is_cut_off(lab: &Lab, from: usize, to: usize) -> bool {
    !is_answered(lab, from, lab.network().address(to), Duration::from_secs(1))
}

/// Returns whether a packet from a pod reaches the address and its answer comes back. A connection to a closed port is
/// refused immediately, while one whose packets are dropped is not.
fn is_answered(lab: &Lab, from: usize, to: Ipv4Addr, limit: Duration) -> bool {
    let connect = format!("exec 3<>/dev/tcp/{to}/1");
    let (status, said) = process::outcome(Command::new("ip").args([
        "netns",
        "exec",
        lab.network().namespace(from),
        "timeout",
        &limit.as_secs().to_string(),
        "bash",
        "-c",
        &connect,
    ]));
    match status.code() {
        Some(124) => false,
        _ if said.contains("refused") => true,
        _ => panic!("{status}: {said}"),
    }
}

#[test]
fn a_one_way_network_cut_blocks_only_that_pair_of_pods_and_not_the_directory() {
    let lab = Lab::prepare(&plan(3));
    assert!(reaches(&lab, 0, 1) && reaches(&lab, 1, 0) && reaches(&lab, 2, 0));
    lab.network().cut(&[0], &[1]);
    // Neither pod gets an answer: the one-way network cut drops one pod's requests, and the replies to the other's.
    assert!(is_cut_off(&lab, 0, 1) && is_cut_off(&lab, 1, 0));
    assert!(reaches(&lab, 0, 2) && reaches(&lab, 1, 2));
    lab.part(&[0], &[2]);
    assert!(is_answered(&lab, 0, lab.network().root(), PATIENCE), "the way to the directory is open");
    lab.network().heal();
    assert!(reaches(&lab, 0, 1) && reaches(&lab, 1, 0) && reaches(&lab, 0, 2));
}

#[test]
fn dns_records_can_change_while_the_pods_run() {
    let lab = Lab::prepare(&plan(2));
    let find = || {
        let namespace = lab.network().namespace(0);
        let (status, said) =
            process::outcome(Command::new("ip").args(["netns", "exec", namespace, "getent", "ahostsv4", PEERS]));
        status.success().then(|| said.lines().filter(|line| line.contains("STREAM")).count())
    };
    assert_eq!(find(), None, "NXDOMAIN");
    lab.announce(&[0]);
    assert_eq!(find(), Some(1));
    lab.announce(&[0, 1]);
    assert_eq!(find(), Some(2));
    // This answer is too long for a datagram, so the query is repeated over TCP.
    lab.names().set_addresses(PEERS, (0..2_000_u32).map(|n| Ipv4Addr::from_bits(0x0A00_0001 + n).into()).collect());
    assert_eq!(find(), Some(2_000));
    assert!(lab.names().questions() >= 4);
}
