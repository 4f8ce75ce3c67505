//! What a new member waits for before it serves.

use super::Network;
use crate::cluster::event::NodeEvent;
use crate::cluster::message::{MemberPhase, Message};
use crate::cluster::node::join::DIAL_BACK_TIMEOUT_BEATS;

#[test]
fn a_joining_member_has_all_cache_entries_before_it_serves_clients() {
    let mut network = Network::of(3);
    for number in 0..3_000 {
        network.fails(number % 3, &format!("cn=user{number}"), "old");
    }
    network.run();
    network.beat(8);
    let late = network.add("corp-3", 3_600_000);
    network.connect_all(late);
    network.handle(late, NodeEvent::Discovered { others: 3 });
    network.run();
    let pod = &network.pods[late];
    assert_eq!((pod.joined, pod.node.phase()), (Some(true), MemberPhase::Joined));
    assert_eq!(pod.cache.stats().live, 3_000);
    assert_eq!(pod.now, network.pods[0].now, "a joiner goes by the time of those whom it joins");
}

#[test]
fn a_joining_member_copies_from_a_leaving_member_if_there_is_no_other() {
    let mut network = Network::of(1);
    network.fails(0, "cn=alice", "old");
    network.handle(0, NodeEvent::Leave);
    let late = network.add("corp-1", 0);
    network.connect(late, 0);
    network.connect(0, late);
    network.handle(late, NodeEvent::Discovered { others: 1 });
    assert_eq!(network.pods[late].joined, None);
    network.run();
    assert_eq!(network.pods[late].joined, Some(true));
    assert!(network.refuses(late, "cn=alice", "old"));
}

#[test]
fn a_large_store_is_sent_to_a_joining_member_only_once() {
    let mut network = Network::of(2);
    for number in 0..6_000 {
        network.fails(0, &format!("cn=user{number}"), "old");
    }
    network.run();
    network.beat(8);
    network.sent.clear();
    let late = network.add("corp-2", 0);
    network.connect_all(late);
    network.handle(late, NodeEvent::Discovered { others: 2 });
    network.run();
    assert_eq!((network.pods[late].joined, network.pods[late].cache.stats().live), (Some(true), 6_000));
    assert!(!network.sent.iter().any(|message| matches!(message, Message::Leaves { .. })));
}

#[test]
fn the_first_start_of_a_cluster_does_not_wait_for_the_join_timeout() {
    let mut network = Network::new();
    for number in 0..3 {
        network.add(&format!("corp-{number}"), number as u64 * 1_000);
    }
    network.connect_all(0);
    network.connect(1, 2);
    network.connect(2, 1);
    for number in 0..3 {
        network.handle(number, NodeEvent::Discovered { others: 2 });
    }
    network.run();
    network.beat(8);
    assert!(network.pods.iter().all(|pod| pod.joined == Some(true)));
    // If members served clients before they knew each other, each would coordinate every name.
    assert!(network.pods.iter().all(|pod| pod.joined_before == 2));
    assert!(network.pods.iter().all(|pod| pod.now == network.pods[2].now), "all run by the fastest clock");
}

#[test]
fn a_node_joins_after_ten_seconds_even_if_expected_members_are_missing() {
    let mut network = Network::new();
    network.add("corp-0", 0);
    network.handle(0, NodeEvent::Discovered { others: 4 });
    network.beat(19);
    assert_eq!(network.pods[0].joined, None);
    network.beat(1);
    assert_eq!(network.pods[0].joined, Some(false));
}

/// Without a connection to the new member, an existing member could not coordinate with it, and both would forward the
/// same bind.
#[test]
fn a_joining_member_waits_briefly_until_it_is_dialed_back() {
    let mut network = Network::of(1);
    for (number, answers) in [(1, true), (2, false)] {
        network.add(&format!("corp-{number}"), 0);
        network.connect(number, 0);
        network.handle(number, NodeEvent::Discovered { others: 1 });
        network.run();
        assert_eq!(network.pods[number].joined, None);
        match answers {
            true => network.connect(0, number),
            false => network.beat(DIAL_BACK_TIMEOUT_BEATS),
        }
        network.run();
        assert_eq!(network.pods[number].joined, Some(true));
    }
}

#[test]
fn a_node_that_discovers_no_peers_joins_immediately() {
    let mut network = Network::new();
    network.add("corp-0", 0);
    network.handle(0, NodeEvent::Discovered { others: 0 });
    assert_eq!(network.pods[0].joined, Some(true));
}
