//! Members that leave or vanish.

use super::Network;
use crate::cluster::event::NodeEvent;
use crate::cluster::members::State;

#[test]
fn a_leaving_member_hands_over_its_cache_entries_and_is_removed() {
    let mut network = Network::of(3);
    network.fails(0, "cn=alice", "old");
    network.handle(0, NodeEvent::Leave);
    network.run();
    assert!(network.pods[0].left);
    network.cut(0, 1);
    network.cut(0, 2);
    assert!(network.refuses(1, "cn=alice", "old") && network.refuses(2, "cn=alice", "old"));
    let states = |network: &Network| {
        network.pods[1].node.members().map(|member| (member.name.clone(), member.state())).collect::<Vec<_>>()
    };
    assert_eq!(states(&network), [("corp-0".into(), State::Left), ("corp-2".into(), State::Alive)]);
    network.beat(120);
    assert_eq!(states(&network), [("corp-2".into(), State::Alive)]);
}

#[test]
fn a_vanished_member_is_suspect_and_is_replaced_when_it_restarts_under_the_same_name() {
    let mut network = Network::of(2);
    network.cut(0, 1);
    let states = |network: &Network| {
        network.pods[0].node.members().map(|member| (member.node, member.state())).collect::<Vec<_>>()
    };
    assert_eq!(states(&network)[0].1, State::Suspect);
    let successor = network.add("corp-1", 0);
    network.connect(successor, 0);
    network.connect(0, successor);
    assert_eq!(states(&network), [(network.pods[successor].node.settings.node, State::Alive)]);
}

#[test]
fn a_member_that_vanishes_is_forgotten_after_a_minute() {
    let mut network = Network::of(2);
    network.cut(0, 1);
    network.beat(119);
    assert_eq!(network.pods[0].node.members().count(), 1);
    network.beat(1);
    assert_eq!(network.pods[0].node.members().count(), 0);
}
