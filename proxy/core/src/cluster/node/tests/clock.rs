//! Members whose clocks disagree.

use super::Network;
use crate::cluster::event::NodeEvent;
use crate::store::FlushScope;

#[test]
fn clusters_whose_clocks_differ_by_an_hour_drop_their_cached_failures_when_they_connect() {
    let mut network = Network::new();
    network.add("slow", 0);
    network.add("fast", 3_600_000);
    for at in 0..2 {
        network.handle(at, NodeEvent::Discovered { others: 0 });
    }
    network.fails(1, "cn=alice", "new");
    // In real time, this happens later: the password is changed to the one that failed before.
    network.pods[0].now.0 += 60_000;
    let pod = &network.pods[0];
    let effects = pod.cache.password_changed(b"cn=alice", pod.now);
    network.handle(0, NodeEvent::Learned(effects));
    network.connect(0, 1);
    network.connect(1, 0);
    network.run();
    network.beat(30);
    assert!((0..2).all(|at| !network.refuses(at, "cn=alice", "new")));
}

/// The clock of the first member stands still for 15 s, as that of a virtual machine does in a pause.
fn pause_first_member(network: &mut Network) {
    network.pods[1..].iter_mut().for_each(|pod| pod.now.0 += 15_000);
}

fn flush_all_at_first_member(network: &mut Network) {
    let flushed = network.pods[0].cache.flush(FlushScope::All, network.pods[0].now);
    network.handle(0, NodeEvent::Learned(flushed.effects));
    network.run();
}

#[test]
fn a_member_that_was_paused_does_not_repeat_an_old_cache_flush() {
    let mut network = Network::of(3);
    flush_all_at_first_member(&mut network);
    network.beat(120);
    network.fails(1, "cn=alice", "old");
    network.run();
    pause_first_member(&mut network);
    network.beat(60);
    assert!((0..3).all(|at| network.refuses(at, "cn=alice", "old")));
}

#[test]
fn a_flush_at_a_just_resumed_member_clears_the_failures_cached_during_its_pause() {
    let mut network = Network::of(3);
    pause_first_member(&mut network);
    network.pods[1].now.0 -= 1_000;
    network.fails(1, "cn=alice", "new");
    network.pods[1].now.0 += 1_000;
    network.queue.clear();
    flush_all_at_first_member(&mut network);
    network.beat(60);
    assert!((0..3).all(|at| !network.refuses(at, "cn=alice", "new")));
}

/// Returns two members that started together. The first has joined and sent a failure, which the second has not read.
fn start_together_and_send_a_failure() -> Network {
    let mut network = Network::new();
    network.add("first", 0);
    network.add("second", 0);
    network.connect_all(1);
    network.run();
    network.handle(0, NodeEvent::Discovered { others: 1 });
    network.fails(0, "cn=alice", "old");
    network
}

#[test]
fn a_member_that_was_paused_while_joining_sets_its_clock_from_a_new_connection_not_from_old_messages() {
    let mut network = start_together_and_send_a_failure();
    network.pods.iter_mut().for_each(|pod| pod.now.0 += 8_000);
    let resumed = network.pods[1].now;
    network.run();
    assert_eq!(network.pods[1].now, resumed, "a message that has waited must not set the clock back");

    network.cut(0, 1);
    network.connect_all(1);
    network.run();
    assert_eq!(network.pods[1].joined, Some(true));
    assert_eq!(network.pods[1].now, network.pods[0].now);
    assert!(network.refuses(1, "cn=alice", "old"));
}

#[test]
fn a_slow_joining_member_keeps_its_connections() {
    let mut network = start_together_and_send_a_failure();
    network.pods.iter_mut().for_each(|pod| pod.now.0 += 4_000);
    network.run();
    assert_eq!(network.pods[1].joined, Some(true));
    assert!(network.refuses(1, "cn=alice", "old"));
}
