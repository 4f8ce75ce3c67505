//! Members that start from a state file.

use std::time::Duration;

use super::{Network, policy};
use crate::cluster::event::NodeEvent;
use crate::store::{Credential, FlushScope, Role, Saved};
use crate::time::Tick;

impl Network {
    /// Returns the state file of a pod whose host's clock shows the cluster's time.
    fn file_of(&self, at: usize, by: Role) -> Saved {
        let pod = &self.pods[at];
        pod.cache.save(by, || (pod.now, pod.now))
    }

    /// Adds a pod with a state file, on a host whose clock shows `host_time`. It joins pod 0.
    fn join_with(&mut self, saved: Saved, host_time: Tick) -> usize {
        let at = self.add("restarted", 0);
        let pod = &mut self.pods[at];
        pod.now = saved.first_time_of_member(host_time);
        pod.node.restore_when_joined(saved.into_restorable(pod.now, host_time));
        self.connect(at, 0);
        self.connect(0, at);
        self.handle(at, NodeEvent::Discovered { others: 1 });
        self.run();
        assert_eq!(self.pods[at].joined, Some(true));
        at
    }
}

#[test]
fn a_failure_restored_from_disk_never_survives_a_cache_flush_regardless_of_the_host_clock() {
    for set_by in [-3_600_000, -20_000, -2_000, -900, 0, 900, 2_000, 20_000, 3_600_000] {
        let mut network = Network::of(1);
        network.fails(0, "cn=alice", "new");
        network.fails(0, "cn=bob", "old");
        let saved = network.file_of(0, Role::Member);
        network.beat(1);
        let _ = network.pods[0].cache.flush(FlushScope::Name(b"cn=alice"), network.pods[0].now);
        network.beat(60);
        let before = network.pods[0].now;
        let restarted = network.join_with(saved, Tick(before.0.saturating_add_signed(set_by)));
        for at in [0, restarted] {
            assert!(!network.refuses(at, "cn=alice", "new") && network.refuses(at, "cn=bob", "old"), "{set_by}");
            assert_eq!(network.pods[at].now, before, "{set_by}");
        }
    }
}

#[test]
fn a_failure_from_just_after_a_flush_is_restored_although_the_cluster_time_has_fallen_a_little_behind() {
    let mut earlier = Network::of(1);
    let _ = earlier.pods[0].cache.flush(FlushScope::Name(b"cn=alice"), earlier.pods[0].now);
    earlier.beat(1);
    earlier.fails(0, "cn=alice", "old");
    let mut network = Network::of(1);
    let host_time = earlier.pods[0].now.after(Duration::from_secs(5));
    network.pods[0].now = Tick(host_time.0 - 900);
    let restarted = network.join_with(earlier.file_of(0, Role::Member), host_time);
    assert!(network.refuses(restarted, "cn=alice", "old") && network.refuses(0, "cn=alice", "old"));
}

#[test]
fn failures_are_not_restored_once_other_members_may_have_forgotten_a_flush() {
    let max_ttl = policy().max_ttl;
    for (down, is_kept) in [(max_ttl, true), (max_ttl + Duration::from_secs(61), false)] {
        let mut earlier = Network::of(1);
        earlier.fails(0, "cn=alice", "old");
        let mut network = Network::of(1);
        let now = earlier.pods[0].now.after(down);
        network.pods[0].now = now;
        let restarted = network.join_with(earlier.file_of(0, Role::Member), now);
        let Credential { name, digest, .. } = network.credential("cn=alice", "old");
        assert_eq!(network.pods[restarted].cache.failure(&name, &digest, now).is_some(), is_kept);
    }
}

#[test]
fn all_known_good_passwords_restored_from_disk_are_sent_to_other_members_even_if_there_are_thousands() {
    const NAMES: usize = 8_500;
    let mut single = Network::of(1);
    let logins: Vec<_> = (0..NAMES).map(|number| single.credential(&format!("cn=user{number}"), "right")).collect();
    single.pods[0].cache.shards().set_max_entries(100_000);
    for login in &logins {
        let lease = single.lead(0, login);
        single.settle(0, lease, 0);
    }
    let mut network = Network::of(1);
    let now = single.pods[0].now.after(3 * policy().max_ttl);
    network.pods[0].now = now;
    network.join_with(single.file_of(0, Role::Single), now);
    network.beat(1);
    let restored = network.pods[1].cache.stats().names;
    assert!(restored > 8_192, "{restored}");
    assert_eq!(logins.iter().filter(|login| network.pods[0].cache.shards().is_last_good(login)).count(), restored);
}
