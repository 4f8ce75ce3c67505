//! Nodes on a simulated network of queues: every message arrives, in order, when the test delivers it.

mod clock;
mod gossip;
mod join;
mod leases;
mod leave;
mod restore;

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use crate::cluster::coordinators::Coordinator;
use crate::cluster::event::{Direction, LinkId, NodeEffect, NodeEvent, Permission};
use crate::cluster::message::{AskId, KeyId, KeyIds, MemberPhase, Message, NodeId};
use crate::cluster::node::{Node, NodeSettings};
use crate::store::verdict::tests::verdict;
use crate::store::{
    BindCache, Conclusion, Credential, Decision, LdapVersion, Lease, Origin, Outcome, Release, Source, StorePolicy,
};
use crate::time::Tick;

const START: u64 = 40_000_000_000;

type Waiter = crate::cluster::waiter::Waiter<u32>;

struct Pod {
    node: Node,
    cache: BindCache<Waiter>,
    now: Tick,
    permits: Vec<(AskId, Permission)>,
    sessions: Vec<(Waiter, Release)>,
    gathered: Vec<String>,
    joined: Option<bool>,
    /// The number of other members that had joined when this one began to serve.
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
                | NodeEffect::Refreshed
                | NodeEffect::Searches(_)
                | NodeEffect::CoordinatorsChanged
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

    /// Returns a name that pod `coordinator` coordinates in the view of pod `at`.
    fn name_owned_by(&self, at: usize, coordinator: usize) -> Credential {
        let node = self.pods[coordinator].node.settings.node;
        (0..)
            .map(|number| self.credential(&format!("cn=user{number}"), "stale"))
            .find(|credential| self.pods[at].node.coordinators().coordinator_of(credential) == Coordinator::Other(node))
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
