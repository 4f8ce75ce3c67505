//! Time and the network between the members.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use bindproxy::search_cache::Surroundings as _;
use bindproxy_core::cluster::event::{Direction, LinkId, NodeEffect, NodeEvent};
use bindproxy_core::cluster::message::Message;
use bindproxy_core::cluster::wire;
use bindproxy_core::search_cache::update::SearchUpdate;
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use super::Fault;
use super::member::{Member, Versions};
use crate::Report;

type Action = Box<dyn FnOnce(&mut World)>;

struct Link {
    /// The member that dialled, and the one that accepted.
    ends: [usize; 2],
    /// When the last message on this connection arrives. Later messages must not overtake it.
    last_arrival: u64,
}

pub(super) struct World {
    pub(super) now: u64,
    pub(super) random: ChaCha8Rng,
    pub(super) fault: Option<Fault>,
    pub(super) members: Vec<Member>,
    /// The directory: for each subtree, the times at which it was written.
    pub(super) writes: [Vec<u64>; 2],
    pub(super) report: Report,
    pub(super) violation: Option<String>,
    agenda: BTreeMap<(u64, u64), Action>,
    /// The connections between members, indexed by [`LinkId`]. A connection is `None` once it is cut.
    links: Vec<Option<Link>>,
    /// For each request to acknowledge writes (a barrier), by number: the subtree versions that a member must serve
    /// once it has acknowledged it.
    barriers: Vec<Versions>,
}

impl World {
    pub(super) fn new(members: Vec<Member>, random: ChaCha8Rng, fault: Option<Fault>) -> Self {
        let (writes, agenda, links, barriers) = Default::default();
        let report = Report { seeds: 1, ..Report::default() };
        let mut world =
            Self { now: 0, random, fault, members, writes, report, violation: None, agenda, links, barriers };
        let all = 0..world.members.len();
        all.clone().for_each(|member| world.handle(member, NodeEvent::Discovered { others: 0 }));
        for from in all.clone() {
            all.clone().filter(|&to| to != from).for_each(|to| world.link([from, to]));
        }
        world
    }

    pub(super) fn after(&mut self, delay: u64, action: impl FnOnce(&mut Self) + 'static) {
        self.report.events += 1;
        self.agenda.insert((self.now + delay, self.report.events), Box::new(action));
    }

    /// Returns the delay of a message: mostly that of a local network, sometimes that of a busy machine.
    pub(super) fn delay(&mut self) -> u64 {
        let most = if self.random.random_ratio(1, 8) { 80 } else { 3 };
        self.random.random_range(0..most)
    }

    pub(super) fn soon(&mut self, action: impl FnOnce(&mut Self) + 'static) {
        let delay = self.delay();
        self.after(delay, action);
    }

    pub(super) fn run(&mut self) {
        while self.violation.is_none()
            && let Some(((at, _), action)) = self.agenda.pop_first()
        {
            for member in &self.members {
                member.outside.clock.fetch_add(at - self.now, Ordering::Relaxed);
            }
            self.now = at;
            action(self);
            (0..self.members.len()).for_each(|member| self.publish(member));
        }
    }

    fn publish(&mut self, member: usize) {
        let untold = std::mem::take(&mut *self.members[member].outside.untold.lock());
        untold.into_iter().for_each(|update| self.handle(member, NodeEvent::Searches(update)));
    }

    /// Asks the other members to acknowledge this member's writes so far. A session waits for that before it passes on
    /// the answer to a write.
    pub(super) fn barrier(&mut self, member: usize) {
        self.publish(member);
        let written = self.members[member].written;
        self.members[member].promise(written);
        self.barriers.push(written);
        self.handle(member, NodeEvent::Gather { number: self.barriers.len() as u64 - 1, query: None });
    }

    fn link(&mut self, ends: [usize; 2]) {
        let link = LinkId(self.links.len() as u64);
        self.links.push(Some(Link { ends, last_arrival: 0 }));
        for (own, other, direction) in [(ends[0], ends[1], Direction::Dialled), (ends[1], ends[0], Direction::Accepted)]
        {
            let other = &self.members[other];
            let mut hello = other.node.hello(&other.binds, other.outside.now());
            hello.now.0 -= self.random.random_range(0..10);
            self.handle(own, NodeEvent::Linked { link, direction, hello });
        }
    }

    /// Cuts a connection for a while. Afterwards, the members must catch up on the writes that they missed.
    pub(super) fn cut(&mut self) {
        let number = self.random.random_range(0..self.links.len());
        let Some(Link { ends, .. }) = self.links[number].take() else { return };
        ends.into_iter().for_each(|end| self.handle(end, NodeEvent::Unlinked { link: LinkId(number as u64) }));
        let pause = self.random.random_range(0..600);
        self.after(pause, move |world| {
            world.link(ends);
            world.barrier(ends[0]);
            world.report.repaired += 1;
        });
    }

    fn handle(&mut self, number: usize, event: NodeEvent) {
        let loses_changes = match event {
            NodeEvent::Linked { .. } => self.fault == Some(Fault::MissedWritesAreNotRepeated),
            _ => self.fault == Some(Fault::WritesAreNotTold),
        };
        let member = &mut self.members[number];
        for effect in member.node.handle(&member.binds, event, member.outside.now(), &mut self.random) {
            match effect {
                NodeEffect::Send { message: Message::Searches { update: SearchUpdate::Changed(_), .. }, .. }
                    if loses_changes => {}
                NodeEffect::Send { repairable: true, .. } if self.random.random_ratio(1, 10) => {}
                // Ignore requests to compare negative caches, because this simulation has no failed binds.
                NodeEffect::Send { message: Message::Compare { .. }, .. } => {}
                NodeEffect::Send { links, message, .. } => {
                    links.into_iter().for_each(|link| self.send(number, link, &message))
                }
                NodeEffect::SetClock(now) => self.members[number].outside.clock.store(now.0, Ordering::Relaxed),
                NodeEffect::Searches(update) => self.hear(number, update),
                NodeEffect::Gathered { number, from, body: _ } => {
                    self.members[from.parse::<usize>().expect("a number")].promise(self.barriers[number as usize]);
                    self.report.acknowledged += 1;
                }
                _ => {}
            }
        }
    }

    fn hear(&mut self, number: usize, mut update: SearchUpdate) {
        let member = &self.members[number];
        if let (SearchUpdate::Answered(answer), Some(Fault::CopiesCountFromArrival)) = (&mut update, self.fault) {
            std::sync::Arc::make_mut(answer).began = member.outside.now();
        }
        member.cache.on_peer_update(&update);
    }

    fn send(&mut self, from: usize, link: LinkId, message: &Message) {
        let arrival = self.now + self.delay();
        let Some(Link { ends, last_arrival }) = &mut self.links[link.0 as usize] else { return };
        *last_arrival = arrival.max(*last_arrival);
        let (to, delay) = (ends[usize::from(ends[0] == from)], *last_arrival - self.now);
        let mut frame = Vec::new();
        wire::encode(message, &mut frame).expect("a frame");
        self.report.messages += 1;
        self.after(delay, move |world| {
            if world.links[link.0 as usize].is_some() {
                let message = wire::decode(&frame[wire::LENGTH_FIELD_BYTES..]).expect("a message");
                world.handle(to, NodeEvent::Received { link, message });
            }
        });
    }
}
