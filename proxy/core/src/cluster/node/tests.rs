//! Nodes on a simulated network of queues: every message arrives, in order, when the test delivers it.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::super::event::{Direction, LinkId, MetricEvent, NodeEffect, NodeEvent, Permission};
use super::super::members::{Member, State};
use super::super::message::{AskId, KeyId, KeyIds, MemberPhase, Message, NodeId, SyncId};
use super::super::owners::{Owner, Owners};
use super::join::DIAL_BACK_TIMEOUT_BEATS;
use super::{Node, NodeSettings};
use crate::store::verdict::tests::verdict;
use crate::store::{
    BindCache, Conclusion, Credential, Decision, FlushScope, LdapVersion, Lease, Origin, Outcome, Release, Role, Saved,
    Source, StorePolicy,
};
use crate::time::Tick;

const START: u64 = 40_000_000_000;

type Waiter = super::super::waiter::Waiter<u32>;

struct Pod {
    node: Node,
    cache: BindCache<Waiter>,
    now: Tick,
    permits: Vec<(AskId, Permission)>,
    sessions: Vec<(Waiter, Release)>,
    gathered: Vec<String>,
    joined: Option<bool>,
    /// The other members that had joined when this one began to serve.
    joined_before: usize,
    left: bool,
}

/// The other end of a link: its pod, and its link ID there.
#[derive(Clone, Copy)]
struct End {
    pod: usize,
    link: LinkId,
}

struct Network {
    pods: Vec<Pod>,
    ends: HashMap<(usize, LinkId), End>,
    queue: VecDeque<(usize, LinkId, Message)>,
    random: ChaCha8Rng,
    links: u64,
    lose_facts: bool,
    sent: Vec<Message>,
}

pub(super) fn policy() -> StorePolicy {
    StorePolicy { max_clock_skew: Duration::from_millis(10), ..crate::store::fixture::policy() }
}

impl Network {
    fn new() -> Self {
        Self {
            pods: Vec::new(),
            ends: HashMap::new(),
            queue: VecDeque::new(),
            random: ChaCha8Rng::seed_from_u64(1),
            links: 0,
            lose_facts: false,
            sent: Vec::new(),
        }
    }

    /// Returns a network of `count` nodes that have joined.
    fn of(count: usize) -> Self {
        let mut network = Self::new();
        for number in 0..count {
            network.add(&format!("corp-{number}"), 0);
            network.connect_all(number);
            network.handle(number, NodeEvent::Discovered { others: number });
            network.run();
            assert_eq!(network.pods[number].joined, Some(true));
        }
        network
    }

    fn add(&mut self, name: &str, skew: u64) -> usize {
        let number = self.pods.len();
        let settings = NodeSettings {
            cluster: "mail/corp".into(),
            node: NodeId(0x1000 + number as u64 * 0x0101_0101_0101),
            name: name.into(),
            port: 7946,
            keys: KeyIds { current: KeyId(1), previous: None },
            lease_life: Duration::from_secs(12),
        };
        let cache = BindCache::new(10_000, policy());
        cache.set_origin(Origin::new(number as u64 + 1));
        let now = Tick(START + skew);
        self.pods.push(Pod {
            node: Node::new(settings),
            cache,
            now,
            permits: Vec::new(),
            sessions: Vec::new(),
            gathered: Vec::new(),
            joined: None,
            joined_before: 0,
            left: false,
        });
        number
    }

    fn connect_all(&mut self, pod: usize) {
        for other in 0..self.pods.len() {
            if other != pod && !self.pods[other].left {
                self.connect(pod, other);
                self.connect(other, pod);
            }
        }
    }

    fn connect(&mut self, from: usize, to: usize) {
        let (out, inn) = (LinkId(self.links), LinkId(self.links + 1));
        self.links += 2;
        self.ends.insert((from, out), End { pod: to, link: inn });
        self.ends.insert((to, inn), End { pod: from, link: out });
        let hello = |pod: &Pod| pod.node.hello(&pod.cache, pod.now);
        let (theirs, mine) = (hello(&self.pods[to]), hello(&self.pods[from]));
        self.handle(from, NodeEvent::Linked { link: out, direction: Direction::Dialled, hello: theirs });
        self.handle(to, NodeEvent::Linked { link: inn, direction: Direction::Accepted, hello: mine });
    }

    fn cut(&mut self, one: usize, other: usize) {
        let links: Vec<_> = self
            .ends
            .iter()
            .filter(|((pod, _), end)| *pod == one && end.pod == other)
            .map(|(&at, &end)| (at, end))
            .collect();
        for ((pod, link), end) in links {
            self.ends.remove(&(pod, link));
            self.ends.remove(&(end.pod, end.link));
            self.queue.retain(|(to, on, _)| (*to, *on) != (pod, link) && (*to, *on) != (end.pod, end.link));
            self.handle(pod, NodeEvent::Unlinked { link });
            self.handle(end.pod, NodeEvent::Unlinked { link: end.link });
        }
    }

    fn handle(&mut self, at: usize, event: NodeEvent) {
        let pod = &mut self.pods[at];
        let mut effects = pod.node.handle(&pod.cache, event, pod.now, &mut self.random);
        // Like the event loop, sets the clock before the next call.
        self.perform(at, std::mem::take(&mut effects));
        let pod = &mut self.pods[at];
        let effects = pod.node.flush(&pod.cache, pod.now);
        self.perform(at, effects);
    }

    fn perform(&mut self, at: usize, effects: Vec<NodeEffect<u32>>) {
        for effect in effects {
            match effect {
                NodeEffect::Send { links, message, repairable: _ } => {
                    if self.lose_facts && matches!(message, Message::Facts { .. }) {
                        continue;
                    }
                    for link in links {
                        if let Some(&End { pod, link }) = self.ends.get(&(at, link)) {
                            self.queue.push_back((pod, link, message.clone()));
                        }
                    }
                    self.sent.push(message);
                }
                NodeEffect::Permit { ask, permission } => self.pods[at].permits.push((ask, permission)),
                NodeEffect::Release(released) => self.pods[at].sessions.extend(released),
                NodeEffect::Gathered { number: _, from, body: _ } => self.pods[at].gathered.push(from),
                NodeEffect::SetClock(now) => self.pods[at].now = now,
                NodeEffect::Joined { complete } => {
                    let pod = &mut self.pods[at];
                    pod.joined = Some(complete);
                    pod.joined_before = pod.node.members().filter(|member| member.phase == MemberPhase::Joined).count();
                }
                NodeEffect::Left => self.pods[at].left = true,
                NodeEffect::Answer { link, number, query } => {
                    self.handle(at, NodeEvent::Answered { link, number, body: query })
                }
                NodeEffect::Close { .. }
                | NodeEffect::Merged(_)
                | NodeEffect::Searches(_)
                | NodeEffect::OwnersChanged
                | NodeEffect::MembersChanged
                | NodeEffect::Count(_) => {}
            }
        }
    }

    fn run(&mut self) {
        let mut steps = 0;
        while let Some((pod, link, message)) = self.queue.pop_front() {
            self.handle(pod, NodeEvent::Received { link, message });
            steps += 1;
            assert!(steps < 100_000, "the nodes never fall silent");
        }
    }

    fn beat(&mut self, count: u64) {
        for _ in 0..count {
            for at in 0..self.pods.len() {
                self.pods[at].now.0 += 500;
                self.handle(at, NodeEvent::Ticked);
            }
            self.run();
        }
    }

    fn credential(&self, name: &str, password: &str) -> Credential {
        self.pods[0].cache.hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes())
    }

    fn lead(&self, at: usize, credential: &Credential) -> Lease {
        match self.pods[at].cache.decide(credential, Source::local(), self.pods[at].now, || Waiter::Session(0)) {
            Decision::Lead(lease) => lease,
            other => panic!("{other:?}"),
        }
    }

    fn settle(&mut self, at: usize, lease: Lease, code: u8) {
        let pod = &mut self.pods[at];
        pod.now.0 += 1;
        let outcome = Outcome::Verdict { verdict: verdict(code, b""), upstream: "dc1".into() };
        let settled = pod.cache.settle(lease, outcome, pod.now);
        pod.sessions.extend(settled.released.into_iter().filter(|(waiter, _)| matches!(waiter, Waiter::Session(_))));
        self.handle(at, NodeEvent::Learned(settled.effects));
    }

    fn fails(&mut self, at: usize, name: &str, password: &str) {
        let credential = self.credential(name, password);
        let lease = self.lead(at, &credential);
        self.settle(at, lease, 49);
    }

    fn refuses(&self, at: usize, name: &str, password: &str) -> bool {
        let credential = self.credential(name, password);
        let pod = &self.pods[at];
        match pod.cache.decide(&credential, Source::local(), pod.now, || Waiter::Session(0)) {
            Decision::Answer(_) => true,
            Decision::Wait => false,
            Decision::Lead(lease) => {
                let _ = pod.cache.conclude(lease, Conclusion::Fault, pod.now);
                false
            }
        }
    }

    /// Returns a name that pod `owner` owns in the view of pod `at`.
    fn name_owned_by(&self, at: usize, owner: usize) -> Credential {
        let node = self.pods[owner].node.settings.node;
        (0..)
            .map(|number| self.credential(&format!("cn=user{number}"), "stale"))
            .find(|credential| self.pods[at].node.owners().owner_of(credential) == Owner::Other(node))
            .unwrap()
    }

    fn ask(&mut self, at: usize, number: u64, credential: Credential) {
        self.handle(at, NodeEvent::Ask { ask: AskId(number), credential });
        self.run();
    }

    fn permits(&mut self, at: usize) -> Vec<(u64, Permission)> {
        self.pods[at].permits.drain(..).map(|(ask, permission)| (ask.0, permission)).collect()
    }
}

#[test]
fn a_failure_that_one_member_learns_reaches_all() {
    let mut network = Network::of(5);
    network.fails(2, "cn=alice", "old");
    network.run();
    assert!((0..5).all(|at| network.refuses(at, "cn=alice", "old") && !network.refuses(at, "cn=alice", "new")));
    // A password change seen by another member ends that everywhere.
    let pod = &network.pods[4];
    let effects = pod.cache.password_changed(b"cn=alice", Tick(pod.now.0 + 50));
    network.handle(4, NodeEvent::Learned(effects));
    network.run();
    assert!((0..5).all(|at| !network.refuses(at, "cn=alice", "old")));
}

#[test]
fn a_joiner_has_everything_before_it_serves() {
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
fn a_large_store_is_sent_to_a_joiner_once() {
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
fn the_first_start_of_a_cluster_waits_for_nobody() {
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
    // A member that served before it knew the others would own every name, and so would they.
    assert!(network.pods.iter().all(|pod| pod.joined_before == 2));
    assert!(network.pods.iter().all(|pod| pod.now == network.pods[2].now), "all run by the fastest clock");
}

#[test]
fn a_node_joins_after_ten_seconds_without_the_members_that_it_expects() {
    let mut network = Network::new();
    network.add("corp-0", 0);
    network.handle(0, NodeEvent::Discovered { others: 4 });
    network.beat(19);
    assert_eq!(network.pods[0].joined, None);
    network.beat(1);
    assert_eq!(network.pods[0].joined, Some(false));
}

#[test]
fn a_comparison_finds_facts_that_push_lost() {
    let mut network = Network::of(2);
    for number in 0..500 {
        network.fails(number % 2, &format!("cn=both{number}"), "old");
    }
    network.run();
    // The comparisons that follow a new connection are over.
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

/// Lets the first member learn a failure that no other hears of.
fn lose_a_failure(network: &mut Network) {
    network.lose_facts = true;
    network.fails(0, "cn=a", "old");
    network.run();
    network.lose_facts = false;
}

#[test]
fn facts_that_a_full_queue_has_dropped_are_repaired_whoever_has_dialled() {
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
fn a_repair_waits_behind_a_comparison_with_a_silent_member_until_that_is_given_up() {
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

/// Facts learned just before the heal are too young for a routine comparison, and could not be pushed to the other
/// side.
#[test]
fn a_healed_partition_does_not_wait_for_the_next_comparison_of_all() {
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

/// A member without a connection to a new one would let its clients' binds go beside the new one's.
#[test]
fn a_joiner_waits_a_moment_until_it_is_dialled_back() {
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
fn the_owner_grants_one_lease_and_gives_the_waiters_its_verdict() {
    let mut network = Network::of(3);
    let credential = network.name_owned_by(1, 0);
    let (one, two) = (network.lead(1, &credential), network.lead(2, &credential));
    network.ask(1, 7, credential);
    network.ask(2, 8, credential);
    assert_eq!(network.permits(1), [(7, Permission::Granted)]);
    assert_eq!(network.permits(2), [(8, Permission::Waiting)]);
    // A session at the owner itself waits with them.
    let pod = &network.pods[0];
    let parked = pod.cache.decide(&credential, Source::local(), pod.now, || Waiter::Session(5));
    assert!(matches!(parked, Decision::Wait));
    network.settle(1, one, 49);
    network
        .handle(1, NodeEvent::Concluded { ask: AskId(7), conclusion: Conclusion::Verdict(Arc::new(verdict(49, b""))) });
    network.run();
    assert!(matches!(network.permits(2)[..], [(8, Permission::Verdict(_))]));
    assert!(matches!(network.pods[0].sessions[..], [(Waiter::Session(5), Release::Answer(_))]));
    let pod = &network.pods[2];
    let _ = pod.cache.conclude(two, Conclusion::Fault, pod.now);
    assert!(network.pods.iter().all(|pod| pod.cache.stats().in_flight == 0));
    assert!(network.pods[0].node.leases_are_empty());
}

#[test]
fn a_member_that_learns_of_a_purge_while_it_waits_does_not_take_the_verdict_from_before_it() {
    let mut network = Network::of(3);
    let credential = network.name_owned_by(1, 0);
    network.ask(1, 7, credential);
    network.ask(2, 8, credential);
    assert_eq!(network.permits(2), [(8, Permission::Waiting)]);

    // The owner has not heard of this flush when the first attempt ends.
    network.pods[2].cache.flush(FlushScope::All, network.pods[2].now);
    let conclusion = Conclusion::Verdict(Arc::new(verdict(49, b"")));
    network.handle(1, NodeEvent::Concluded { ask: AskId(7), conclusion });
    network.run();
    assert_eq!(network.permits(2), [(8, Permission::AskAgain)]);
    network.ask(2, 9, credential);
    assert_eq!(network.permits(2), [(9, Permission::Granted)]);
}

#[test]
fn a_holder_that_dies_frees_its_lease() {
    let mut network = Network::of(3);
    let credential = network.name_owned_by(1, 0);
    network.ask(1, 7, credential);
    network.ask(2, 8, credential);
    assert_eq!(network.permits(2), [(8, Permission::Waiting)]);
    network.cut(0, 1);
    network.run();
    assert_eq!(network.permits(2), [(8, Permission::Granted)]);
    network.handle(2, NodeEvent::Concluded { ask: AskId(8), conclusion: Conclusion::Success });
    network.run();
    assert!(network.pods[0].node.leases_are_empty() && network.pods[0].cache.stats().in_flight == 0);
}

#[test]
fn a_holder_that_hangs_frees_its_lease_too() {
    let mut network = Network::of(2);
    let credential = network.name_owned_by(1, 0);
    network.ask(1, 7, credential);
    network.beat(26);
    assert!(network.pods[0].node.leases_are_empty() && network.pods[0].cache.stats().in_flight == 0);
}

#[test]
fn binds_go_on_when_an_owner_dies_or_hangs() {
    let mut network = Network::of(3);
    let credential = network.name_owned_by(1, 0);
    let owner = network.pods[0].node.settings.node;
    network.handle(1, NodeEvent::Ask { ask: AskId(7), credential });
    network.handle(1, NodeEvent::Withdrawn { ask: AskId(7), timed_out: true });
    assert_ne!(network.pods[1].node.owners().owner_of(&credential), Owner::Other(owner), "it is not asked again");
    network.run();
    assert_eq!(network.pods[1].node.owners().owner_of(&credential), Owner::Other(owner), "until it is heard of");
    assert!(network.pods[0].node.leases_are_empty(), "what it granted too late was withdrawn");
    network.permits(1);
    network.handle(1, NodeEvent::Ask { ask: AskId(9), credential });
    network.cut(0, 1);
    assert_eq!(network.permits(1), [(9, Permission::AskAgain)]);
}

/// Returns a name that pod 0 owns, and pod 2 once pod 0 is gone.
fn passes_from_0_to_2(network: &Network) -> Credential {
    let node = |at: usize| network.pods[at].node.settings.node;
    let survivors = Owners::new(node(1), [node(2)], network.pods[1].node.settings.keys, false);
    (0..)
        .map(|number| network.credential(&format!("cn=user{number}"), "stale"))
        .filter(|credential| network.pods[1].node.owners().owner_of(credential) == Owner::Other(node(0)))
        .find(|credential| survivors.owner_of(credential) == Owner::Other(node(2)))
        .unwrap()
}

#[test]
fn a_member_whose_bind_has_no_time_left_for_the_next_owner_goes_by_itself_until_that_one_answers() {
    let mut network = Network::of(3);
    let credential = passes_from_0_to_2(&network);
    network.cut(0, 1);
    network.cut(0, 2);
    network.handle(1, NodeEvent::Ask { ask: AskId(7), credential });
    network.handle(1, NodeEvent::Withdrawn { ask: AskId(7), timed_out: true });
    let owns =
        |network: &Network| [1, 2].map(|at| network.pods[at].node.owners().owner_of(&credential) == Owner::Myself);
    assert_eq!(owns(&network), [true, true]);
    network.run();
    assert_eq!(owns(&network), [false, true]);
}

#[test]
fn waiters_of_an_owner_that_dies_share_one_attempt() {
    let mut network = Network::of(3);
    let credential = passes_from_0_to_2(&network);
    let _dies = network.lead(0, &credential);
    let (_one, two) = (network.lead(1, &credential), network.lead(2, &credential));
    network.ask(1, 7, credential);
    network.ask(2, 8, credential);
    assert_eq!(
        (network.permits(1), network.permits(2)),
        (vec![(7, Permission::Waiting)], vec![(8, Permission::Waiting)])
    );

    network.cut(0, 1);
    assert_eq!(network.permits(1), [(7, Permission::AskAgain)]);
    network.ask(1, 9, credential);
    assert_eq!(
        network.permits(1),
        [(9, Permission::Waiting)],
        "pod 2 waits itself, and does not know yet that it is the owner"
    );
    network.cut(0, 2);
    assert_eq!(network.permits(2), [(8, Permission::AskAgain)]);
    network.ask(2, 10, credential);
    assert_eq!(network.permits(2), [(10, Permission::Free)]);

    let pod = &network.pods[2];
    let settled =
        pod.cache.settle(two, Outcome::Verdict { verdict: verdict(49, b""), upstream: "dc1".into() }, pod.now);
    for (waiter, release) in settled.released {
        let Waiter::Peer(waiter) = waiter else { panic!("no session waits") };
        network.handle(2, NodeEvent::Released { waiter, release });
    }
    network.run();
    assert!(matches!(network.permits(1)[..], [(9, Permission::Verdict(_))]));
}

#[test]
fn an_owner_that_does_not_know_yet_that_it_is_one_grants_all_the_same() {
    let mut network = Network::of(3);
    let credential = passes_from_0_to_2(&network);
    network.cut(0, 1);
    network.ask(1, 7, credential);
    assert_eq!(network.permits(1), [(7, Permission::Granted)]);
    let pod = &network.pods[2];
    let own = pod.cache.decide(&credential, Source::local(), pod.now, || Waiter::Session(5));
    assert!(matches!(own, Decision::Wait), "its own sessions wait for that attempt");
}

#[test]
fn a_leaving_member_hands_over_its_facts_and_is_removed() {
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
fn a_vanished_member_is_suspected_and_replaced_by_its_next_run() {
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

#[test]
fn a_node_that_discovers_no_other_waits_for_nothing() {
    let mut network = Network::new();
    network.add("corp-0", 0);
    network.handle(0, NodeEvent::Discovered { others: 0 });
    assert_eq!(network.pods[0].joined, Some(true));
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
fn clusters_an_hour_apart_drop_their_failures_when_they_meet() {
    let mut network = Network::new();
    network.add("slow", 0);
    network.add("fast", 3_600_000);
    for at in 0..2 {
        network.handle(at, NodeEvent::Discovered { others: 0 });
    }
    network.fails(1, "cn=alice", "new");
    // In real time this is later: the password is changed to the one that was wrong before.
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
fn a_member_that_was_paused_does_not_repeat_an_old_flush() {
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
fn a_flush_at_a_member_that_has_just_woken_up_voids_the_failures_of_its_pause() {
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

#[test]
fn members_with_another_key_exchange_nothing() {
    let mut network = Network::of(1);
    let other = network.add("corp-1", 0);
    network.pods[other].node.settings.keys = KeyIds { current: KeyId(9), previous: None };
    network.fails(0, "cn=alice", "old");
    network.connect_all(other);
    network.run();
    network.beat(25);
    assert_eq!(network.pods[other].cache.stats().live, 0);
    // A member that asks anyway gets nothing.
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
    // Once the other member also accepts the old key, they exchange facts.
    network.handle(other, NodeEvent::Rotated(KeyIds { current: KeyId(9), previous: Some(KeyId(1)) }));
    network.run();
    network.beat(25);
    assert_eq!(network.pods[other].cache.stats().live, 1);
}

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
fn no_setting_of_the_hosts_clock_gets_a_restored_failure_past_a_flush() {
    for set_by in [-3_600_000, -20_000, -2_000, 0, 2_000, 20_000, 3_600_000] {
        let mut network = Network::of(1);
        network.fails(0, "cn=alice", "new");
        network.fails(0, "cn=bob", "old");
        let saved = network.file_of(0, Role::Member);
        network.beat(1);
        network.pods[0].cache.flush(FlushScope::Name(b"cn=alice"), network.pods[0].now);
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
fn a_file_brings_no_failures_once_the_others_may_have_forgotten_a_flush() {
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
fn the_others_get_all_restored_good_passwords_although_anti_entropy_leaves_out_old_ones() {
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
