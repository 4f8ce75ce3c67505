//! A member of the cluster as a pure state machine: events in, effects out. No sockets, no clock, no tasks.
//!
//! * `push` is the gossip, which sends new cache entries to all members, and `sync` the anti-entropy, which finds the
//!   entries that gossip has missed.
//! * `lease` is the single-flight across members.
//! * `clock` aligns the members' clocks.
//! * `join` and `leave` handle startup and shutdown, and `restore` brings in the state file.
//! * `gather` queries every member on behalf of the admin API, and `searches` serves the search cache.

mod clock;
mod gather;
mod join;
mod lease;
mod leave;
mod push;
mod restore;
mod searches;
mod sync;
#[cfg(test)]
mod tests;

use std::time::Duration;

use super::coordinators::Coordinators;
use super::event::{Direction, LinkId, MetricEvent, NodeEffect, NodeEvent};
use super::members::{self, Beat, Member, Members};
use super::message::{Hello, KeyIds, MemberPhase, Message, NodeId, OLDEST_PROTOCOL, PROTOCOL, RESTORING};
use super::waiter::Waiter;
use crate::store::BindCache;
use crate::time::Tick;

/// Timer beats between two pings on a connection: 2 s.
const PING_INTERVAL_BEATS: u64 = 4;

/// The identity and settings of this node.
#[derive(Clone, Debug)]
pub struct NodeSettings {
    /// `cluster.name`.
    pub cluster: String,
    pub node: NodeId,
    /// `cluster.nodeName`.
    pub name: String,
    pub port: u16,
    pub keys: KeyIds,
    /// A coordinator revokes a lease (permission to forward a bind) after this time.
    pub lease_life: Duration,
}

/// This process as a member of the cluster.
#[derive(Debug)]
pub struct Node {
    settings: NodeSettings,
    phase: MemberPhase,
    members: Members,
    coordinators: Coordinators,
    beat: Beat,
    clock: clock::Alignment,
    outbox: push::Outbox,
    leases: lease::Leases,
    syncs: sync::Syncs,
    joining: join::Joining,
    restoring: restore::Restoring,
    leaving: leave::Leaving,
    /// The time at which the last directory write or cache flush through this node ended.
    last_change: Option<Tick>,
}

/// The inputs for processing one event, and the effects that the event produces.
struct NodeStep<'a, S> {
    cache: &'a BindCache<Waiter<S>>,
    now: Tick,
    effects: Vec<NodeEffect<S>>,
}

impl<S> NodeStep<'_, S> {
    fn count(&mut self, count: MetricEvent) {
        self.effects.push(NodeEffect::Count(count));
    }
}

impl Node {
    /// Returns a node that knows no other member yet.
    pub fn new(settings: NodeSettings) -> Self {
        let coordinators = Coordinators::new(settings.node, [], settings.keys, false);
        Self {
            settings,
            phase: MemberPhase::Joining,
            members: Members::default(),
            coordinators,
            beat: Beat::default(),
            clock: clock::Alignment::default(),
            outbox: push::Outbox::default(),
            leases: lease::Leases::default(),
            syncs: sync::Syncs::default(),
            joining: join::Joining::default(),
            restoring: restore::Restoring::default(),
            leaving: leave::Leaving::default(),
            last_change: None,
        }
    }

    /// Processes one event. `now` is cluster time. Call [`Self::flush`] after the last event of a batch.
    #[must_use = "effects must be performed"]
    pub fn handle<S>(
        &mut self,
        cache: &BindCache<Waiter<S>>,
        event: NodeEvent,
        now: Tick,
        random: &mut impl rand::Rng,
    ) -> Vec<NodeEffect<S>> {
        let mut step = NodeStep { cache, now, effects: Vec::new() };
        self.close_links_after_pause(&mut step);
        match event {
            NodeEvent::Linked { link, direction, hello } => self.on_linked(&mut step, link, direction, &hello),
            NodeEvent::Received { link, message } => self.on_message(&mut step, link, message),
            NodeEvent::Unlinked { link } => self.on_unlinked(&mut step, link),
            NodeEvent::Drained { link } => self.sync_after_overflow(link),
            NodeEvent::Discovered { others } => self.joining.discovered(others),
            NodeEvent::Learned(effects) => self.queue_for_gossip(&mut step, effects),
            NodeEvent::Searches(update) => self.broadcast_search_update(&mut step, update),
            NodeEvent::QueueOverflowed => self.sync_with_all_members(),
            NodeEvent::Ask { ask, credential } => self.request_lease(&mut step, ask, &credential),
            NodeEvent::Withdrawn { ask, timed_out } => self.withdraw_request(&mut step, ask, timed_out),
            NodeEvent::Concluded { ask, conclusion } => self.report_conclusion(&mut step, ask, conclusion),
            NodeEvent::Released { waiter, release } => self.on_peer_waiter_released(&mut step, waiter, release),
            NodeEvent::Gather { number, query } => self.gather(&mut step, number, query),
            NodeEvent::Answered { link, number, body } => {
                self.send(&mut step, vec![link], Message::Reply { number, body });
            }
            NodeEvent::Rotated(keys) => self.on_keys_rotated(&mut step, keys),
            NodeEvent::Ticked => self.on_tick(&mut step, random),
            NodeEvent::Leave => self.leave(&mut step),
        }
        self.advance_join(&mut step);
        self.advance_sync(&mut step);
        self.advance_leave(&mut step);
        self.clock.last_step = Some(step.now);
        step.effects
    }

    /// Sends the other members the cache entries that were collected since the last call.
    #[must_use = "effects must be performed"]
    pub fn flush<S>(&mut self, cache: &BindCache<Waiter<S>>, now: Tick) -> Vec<NodeEffect<S>> {
        let mut step = NodeStep { cache, now, effects: Vec::new() };
        self.flush_outbox(&mut step);
        step.effects
    }

    /// Returns this node's greeting for a new connection.
    pub fn hello<S>(&self, cache: &BindCache<Waiter<S>>, now: Tick) -> Hello {
        Hello {
            oldest: OLDEST_PROTOCOL,
            newest: PROTOCOL,
            features: if self.restoring.is_waiting() { RESTORING } else { 0 },
            cluster: self.settings.cluster.clone(),
            node: self.settings.node,
            name: self.settings.name.clone(),
            keys: self.settings.keys,
            now,
            phase: self.phase,
            entries: live(cache),
            port: self.settings.port,
        }
    }

    /// Returns the coordinators of names, as this node sees them now.
    pub fn coordinators(&self) -> &Coordinators {
        &self.coordinators
    }

    /// Returns the other members.
    pub fn members(&self) -> impl Iterator<Item = &Member> {
        self.members.iter()
    }

    pub fn settings(&self) -> &NodeSettings {
        &self.settings
    }

    pub fn phase(&self) -> MemberPhase {
        self.phase
    }

    fn on_linked<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, direction: Direction, hello: &Hello) {
        if let Some(replaced) = self.members.linked(link, direction, hello) {
            step.effects.push(NodeEffect::Close { link: replaced, why: "the member opened another connection" });
            self.forget_link(step, replaced, hello.node, direction);
        }
        self.align(step, hello.phase, hello.now);
        self.align_with_joiner(step, hello);
        step.effects.push(NodeEffect::MembersChanged);
        self.recompute_coordinators(step);
        // The `Hello` message was written before the connection counted as up, so the phase and keys in it may be
        // outdated.
        self.send(step, vec![link], Message::Update { phase: self.phase, keys: self.settings.keys });
        if direction == Direction::Dialled {
            self.repeat_changes(step, link);
        }
        // From now on, this node pushes new cache entries to the member. A comparison of the two caches transfers the
        // entries that were learned earlier.
        if direction == Direction::Dialled && self.phase == MemberPhase::Joined {
            self.syncs.want(link);
        }
    }

    fn on_unlinked<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId) {
        let Some((node, direction)) = self.members.unlinked(link, self.beat) else { return };
        self.forget_link(step, link, node, direction);
        step.effects.push(NodeEffect::MembersChanged);
        self.recompute_coordinators(step);
    }

    /// Ends everything that depended on a connection that is gone.
    fn forget_link<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, node: NodeId, direction: Direction) {
        self.syncs.forget(link);
        self.joining.forget(link);
        self.leaving.forget(link);
        match direction {
            Direction::Dialled => self.leases.on_coordinator_lost(step, node),
            Direction::Accepted => self.on_requester_lost(step, node),
        }
    }

    fn on_message<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, message: Message) {
        let Some(member) = self.members.at_mut(link) else { return };
        let (node, phase) = (member.node, member.phase);
        let shares_a_key = members::share_a_key(&self.settings.keys, &member.keys);
        if std::mem::take(&mut member.unresponsive) {
            self.recompute_coordinators(step);
        }
        match message {
            // Greetings and introductions concern only the connections, and unknown messages are skipped.
            Message::Hello(_) | Message::Refused(_) | Message::Introductions(_) | Message::Unknown(_) => {}
            Message::Facts { sent, facts } => {
                self.align(step, phase, sent);
                self.receive_facts(step, link, sent, &facts);
            }
            Message::Searches { sent, update } => {
                self.align(step, phase, sent);
                step.effects.push(NodeEffect::Searches(update));
            }
            // Without a common key the member cannot use anything that this node holds. A correct member does not ask.
            Message::SnapshotRequest { .. }
            | Message::Compare { .. }
            | Message::Descend { .. }
            | Message::Leaves { .. }
            | Message::Want { .. }
                if !shares_a_key =>
            {
                step.count(MetricEvent::RefusedKey);
            }
            Message::SnapshotRequest { cursor } => self.send_snapshot(step, link, cursor),
            Message::SnapshotPart { sent, facts, next } => {
                self.align(step, phase, sent);
                self.take_snapshot(step, link, &facts, next);
            }
            Message::Compare { sync, cut, root } => self.on_compare(step, link, sync, cut, root),
            Message::Same { sync } => self.on_same(step, link, sync),
            Message::Branches { sync, sums } => self.on_branches(step, link, sync, &sums),
            Message::Descend { sync, cut, branches } => self.on_descend(step, link, sync, cut, &branches),
            Message::LeafSums { sync, branch, sums, last } => self.on_leaf_sums(step, link, sync, branch, &sums, last),
            Message::Leaves { sync, cut, leaves } => self.on_leaves_message(step, link, sync, cut, &leaves),
            Message::Want { sync, leaves } => self.on_want(step, link, sync, &leaves),
            Message::Ask { ask, key, name, digest } => self.on_lease_request(step, link, node, ask, key, name, digest),
            Message::Answer { ask, answer } => self.on_lease_answer(step, node, ask, answer),
            Message::Concluded { ask, conclusion } => self.end_grant(step, node, ask, conclusion),
            Message::Withdraw { ask } => self.on_withdraw(step, node, ask),
            Message::Barrier { number } => self.send(step, vec![link], Message::Passed { number }),
            Message::Passed { number } => self.on_barrier_passed(step, link, number),
            Message::Query { number, body } => {
                step.effects.push(NodeEffect::Answer { link, number, query: body });
            }
            Message::Reply { number, body } => self.on_reply(step, link, number, body),
            Message::Ping { now, number } => {
                // A member without a common hashing key sends no cache entries that could be rejected. Count its pings
                // instead, or the alert about mismatched keys would never fire.
                if !shares_a_key {
                    step.count(MetricEvent::RefusedKey);
                }
                self.align(step, phase, now);
                let (now, entries) = (step.now, live(step.cache));
                self.send(step, vec![link], Message::Pong { now, number, entries });
            }
            Message::Pong { now, number: _, entries } => {
                if let Some(member) = self.members.at_mut(link)
                    && std::mem::replace(&mut member.entries, entries) != entries
                {
                    step.effects.push(NodeEffect::MembersChanged);
                }
                self.align(step, phase, now);
            }
            Message::Update { phase, keys } => self.on_update(step, link, phase, keys),
        }
    }

    fn on_update<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, phase: MemberPhase, keys: KeyIds) {
        let Some(member) = self.members.at_mut(link) else { return };
        let rotated = member.keys != keys;
        let joined = member.phase == MemberPhase::Joining && phase == MemberPhase::Joined;
        member.phase = member.phase.max(phase);
        member.keys = keys;
        let channel = member.dialled;
        step.effects.push(NodeEffect::MembersChanged);
        self.recompute_coordinators(step);
        let Some(channel) = channel else { return };
        if rotated {
            // With the new keys, the member may be able to use cache entries that it could not use before.
            self.syncs.want(channel);
        }
        if joined {
            // The member's clock takes part in clock alignment from now on. Ping it immediately, so that two members
            // that start together need not wait for the next regular ping.
            self.ping(step, vec![channel]);
        }
    }

    fn on_keys_rotated<S>(&mut self, step: &mut NodeStep<'_, S>, keys: KeyIds) {
        self.settings.keys = keys;
        self.announce_phase(step);
        step.effects.push(NodeEffect::MembersChanged);
        self.recompute_coordinators(step);
        self.sync_with_all_members();
    }

    /// Recomputes which members may coordinate names.
    fn recompute_coordinators<S>(&mut self, step: &mut NodeStep<'_, S>) {
        let keys = self.settings.keys;
        let coordinators = || self.members.iter().filter(|member| member.coordinator_channel(&keys).is_some());
        // During a key rotation, hash with the previous key until every member has the new one. Suspect members count
        // too: one may come back with a password change that it has hashed with the old key, which must match the
        // entries here.
        let lags = |member: &Member| {
            let lacks = members::share_a_key(&keys, &member.keys) && !member.keys.accepts(keys.current);
            lacks && member.state() != members::State::Left
        };
        let with_previous_key = self.members.iter().any(lags);
        step.cache.hasher().set_hash_with_previous_key(with_previous_key);
        self.coordinators =
            Coordinators::new(self.settings.node, coordinators().map(|member| member.node), keys, with_previous_key);
        step.effects.push(NodeEffect::CoordinatorsChanged);
    }

    fn announce_phase<S>(&mut self, step: &mut NodeStep<'_, S>) {
        let message = Message::Update { phase: self.phase, keys: self.settings.keys };
        let links = self.members.all_links();
        self.send(step, links, message);
    }

    fn on_tick<S>(&mut self, step: &mut NodeStep<'_, S>, random: &mut impl rand::Rng) {
        self.beat.0 += 1;
        if self.members.forget(self.beat) {
            step.effects.push(NodeEffect::MembersChanged);
        }
        if self.beat.0.is_multiple_of(PING_INTERVAL_BEATS) {
            self.ping(step, self.members.dialled_links());
        }
        self.revoke_overdue_leases(step);
        self.send_restored(step);
        self.schedule_sync(step, random);
    }

    fn ping<S>(&mut self, step: &mut NodeStep<'_, S>, links: Vec<LinkId>) {
        let (now, number) = (step.now, self.beat.0);
        self.send(step, links, Message::Ping { now, number });
    }

    /// Sends a message, after all cache entries that were learned before it. A member must receive a failure before the
    /// message that ends the bind attempt, and a flush before the `Barrier` message that asks it to confirm the flush.
    fn send<S>(&mut self, step: &mut NodeStep<'_, S>, links: Vec<LinkId>, message: Message) {
        self.flush_outbox(step);
        if !links.is_empty() {
            step.effects.push(NodeEffect::Send { links, message, repairable: false });
        }
    }
}

/// Returns the number of failed binds that a cache holds.
fn live<S>(cache: &BindCache<Waiter<S>>) -> u32 {
    u32::try_from(cache.stats().live).unwrap_or(u32::MAX)
}
