//! Cache entries reach every member that has the hashing key, by gossip or else by anti-entropy.

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::{Network, Pod};
use crate::cluster::event::{LinkId, MetricEvent, NodeEffect, NodeEvent};
use crate::cluster::members::Member;
use crate::cluster::message::{KeyId, KeyIds, Message, SyncId};
use crate::store::FlushScope;
use crate::time::Tick;

#[test]
fn a_failure_that_one_member_learns_reaches_all() {
    let mut network = Network::of(5);
    network.fails(2, "cn=alice", "old");
    network.run();
    assert!((0..5).all(|at| network.refuses(at, "cn=alice", "old") && !network.refuses(at, "cn=alice", "new")));
    // A password change seen by another member clears the failure on all members.
    let pod = &network.pods[4];
    let effects = pod.cache.password_changed(b"cn=alice", Tick(pod.now.0 + 50));
    network.handle(4, NodeEvent::Learned(effects));
    network.run();
    assert!((0..5).all(|at| !network.refuses(at, "cn=alice", "old")));
}

#[test]
fn anti_entropy_finds_cache_entries_that_gossip_lost() {
    let mut network = Network::of(2);
    for number in 0..500 {
        network.fails(number % 2, &format!("cn=both{number}"), "old");
    }
    network.run();
    // Wait until the cache comparisons that follow a new connection are over.
    network.beat(9);
    network.lose_facts = true;
    for number in 0..200 {
        network.fails(number % 2, &format!("cn=lost{number}"), "old");
    }
    network.run();
    assert_eq!(network.pods[0].cache.stats().live, 600);
    network.lose_facts = false;
    network.beat(10);
    network.sent.clear();
    let links = network.pods[0].node.members.dialled_links();
    network.handle(0, NodeEvent::Drained { link: links[0] });
    network.run();
    assert_eq!([0, 1].map(|at| network.pods[at].cache.stats().live), [700, 700]);
    let told: usize = network
        .sent
        .iter()
        .map(|message| if let Message::Facts { facts, .. } = message { facts.len() } else { 0 })
        .sum();
    assert_eq!(told, 200, "what both had is not sent again");
}

/// Lets the first member cache a failure that no other member receives.
fn lose_a_failure(network: &mut Network) {
    network.lose_facts = true;
    network.fails(0, "cn=a", "old");
    network.run();
    network.lose_facts = false;
}

#[test]
fn cache_entries_dropped_by_a_full_queue_are_resent_regardless_of_which_side_dialed() {
    let ends: [fn(&Member) -> Option<LinkId>; 2] = [|member| member.dialled, |member| member.accepted];
    for end in ends {
        let mut network = Network::of(2);
        lose_a_failure(&mut network);
        assert!(!network.refuses(1, "cn=a", "old"));
        let link = network.pods[0].node.members().find_map(end).unwrap();
        network.handle(0, NodeEvent::Drained { link });
        network.run();
        assert!(network.refuses(1, "cn=a", "old"));
    }
}

#[test]
fn lost_cache_entries_are_resent_only_after_the_sync_with_an_unresponsive_member_has_ended() {
    let mut network = Network::of(3);
    lose_a_failure(&mut network);
    let link_to = |name: &str| network.pods[0].node.members().find(|it| &*it.name == name).unwrap().dialled.unwrap();
    let (silent, healthy) = (link_to("corp-1"), link_to("corp-2"));
    network.ends.remove(&(0, silent));
    for link in [silent, healthy] {
        network.handle(0, NodeEvent::Drained { link });
    }
    network.run();
    assert!(!network.refuses(2, "cn=a", "old"));
    network.handle(0, NodeEvent::Unlinked { link: silent });
    network.run();
    assert!(network.refuses(2, "cn=a", "old"));
}

#[test]
fn a_healed_partition_is_repaired_without_an_administrator() {
    let mut network = Network::of(4);
    for (one, other) in [(0, 2), (0, 3), (1, 2), (1, 3)] {
        network.cut(one, other);
    }
    network.fails(0, "cn=left", "old");
    network.fails(3, "cn=right", "old");
    network.run();
    assert!(network.refuses(1, "cn=left", "old") && !network.refuses(2, "cn=left", "old"));
    network.beat(10);
    for (one, other) in [(0, 2), (0, 3), (1, 2), (1, 3)] {
        network.connect(one, other);
        network.connect(other, one);
    }
    network.run();
    assert!((0..4).all(|at| network.refuses(at, "cn=left", "old") && network.refuses(at, "cn=right", "old")));
}

/// Cache entries learned just before a network partition heals are too recent for a routine comparison of the caches,
/// and could not be pushed to the other side.
#[test]
fn cache_entries_learned_just_before_a_partition_heals_are_synchronized_immediately() {
    let mut network = Network::of(2);
    network.beat(9);
    network.cut(0, 1);
    network.fails(0, "cn=left", "old");
    network.fails(1, "cn=right", "old");
    network.connect(0, 1);
    network.fails(0, "cn=between", "old");
    network.fails(1, "cn=between", "other");
    network.connect(1, 0);
    network.run();
    network.beat(9);
    assert_eq!([0, 1].map(|at| network.pods[at].cache.stats().live), [4, 4]);
}

#[test]
fn a_member_acknowledges_a_flush_after_it_has_applied_it() {
    let mut network = Network::of(3);
    network.fails(1, "cn=alice", "old");
    network.run();
    network.pods[0].now.0 += 10;
    let flushed = network.pods[0].cache.flush(FlushScope::All, network.pods[0].now);
    network.handle(0, NodeEvent::Learned(flushed.effects));
    network.handle(0, NodeEvent::Gather { number: 4, query: None });
    network.run();
    network.pods[0].gathered.sort();
    assert_eq!(network.pods[0].gathered, ["corp-1", "corp-2"]);
    assert!((0..3).all(|at| !network.refuses(at, "cn=alice", "old")));
}

#[test]
fn members_without_a_common_hashing_key_exchange_no_cache_entries() {
    let mut network = Network::of(1);
    let other = network.add("corp-1", 0);
    network.pods[other].node.settings.keys = KeyIds { current: KeyId(9), previous: None };
    network.fails(0, "cn=alice", "old");
    network.connect_all(other);
    network.run();
    network.beat(25);
    assert_eq!(network.pods[other].cache.stats().live, 0);
    // A member without a common hashing key gets no cache entries, even if it asks for them.
    let link = network.pods[0].node.members().find_map(|member| member.accepted).expect("a connection from it");
    for message in [
        Message::SnapshotRequest { cursor: 0 },
        Message::Compare { sync: SyncId(1), cut: Tick(u64::MAX), root: 1 },
        Message::Descend { sync: SyncId(1), cut: Tick(u64::MAX), branches: (0..=255).collect() },
    ] {
        let Pod { node, cache, now, .. } = &mut network.pods[0];
        let random = &mut ChaCha8Rng::seed_from_u64(1);
        let effects = node.handle(cache, NodeEvent::Received { link, message }, *now, random);
        assert!(
            effects.iter().any(|effect| matches!(effect, NodeEffect::Count(MetricEvent::RefusedKey))),
            "{effects:?}"
        );
        assert!(!effects.iter().any(|effect| matches!(effect, NodeEffect::Send { .. })), "{effects:?}");
    }
    // Once the other member also accepts the old key, they exchange cache entries.
    network.handle(other, NodeEvent::Rotated(KeyIds { current: KeyId(9), previous: Some(KeyId(1)) }));
    network.run();
    network.beat(25);
    assert_eq!(network.pods[other].cache.stats().live, 1);
}
