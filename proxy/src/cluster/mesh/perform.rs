//! Performs the effects that the cluster's state machine (the node) returns: queues messages, answers sessions, updates
//! metrics.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bindproxy_core::cluster::event::{LinkId, MetricEvent, NodeEffect, NodeEvent, Permission};
use bindproxy_core::cluster::members::State;
use bindproxy_core::cluster::message::{AskId, Message};
use bindproxy_core::cluster::wire;
use bindproxy_core::time::Tick;

use super::outbox::{Frame, Pushed};
use super::{Mesh, answers, link};
use crate::cluster::handle::GatherReply;
use crate::cluster::waiter::ReleaseSender;
use crate::cluster::{report, roster};
use crate::metrics::cluster::{ClusterRejection, MessageDirection, PeerState, SyncResult};

impl Mesh {
    /// Sets the cluster time. The clock may have passed `to` already, because the step that wanted this took time. A
    /// member that has joined never sets its clock back.
    fn set_clock(&self, to: Tick) {
        let clock = &self.process.time;
        if self.is_joining() || to > clock.now() {
            clock.set(to);
        }
    }

    /// Performs all effects. Events that result are appended to `events`.
    pub(in crate::cluster) fn perform(
        &self,
        effects: Vec<NodeEffect<ReleaseSender>>,
        events: &mut VecDeque<NodeEvent>,
    ) {
        for effect in effects {
            match effect {
                NodeEffect::Send { links, message, repairable } => self.send(&links, &message, repairable),
                NodeEffect::Close { link, why } => {
                    if let Some(link) = self.links.borrow().get(&link) {
                        link.close(why, self.process_now());
                    }
                }
                NodeEffect::Permit { ask, permission } => self.permit(ask, permission),
                NodeEffect::Release(released) => self.process.host.release(released),
                NodeEffect::Merged(learned) => self.process.host.learned(&learned),
                NodeEffect::Refreshed => self.process.host.refreshed(),
                NodeEffect::Searches(update) => self.process.host.searches(&update),
                NodeEffect::Answer { link, number, query } => events.extend(self.answer(link, number, &query)),
                NodeEffect::Gathered { number, from, body } => {
                    if let Some(replies) = self.gathers.borrow().get(&number) {
                        let _ = replies.send(GatherReply::From(from, body));
                    }
                }
                NodeEffect::SetClock(now) => self.set_clock(now),
                NodeEffect::Joined { complete } => self.joined(complete),
                NodeEffect::CoordinatorsChanged => {
                    self.handle.set_coordinators(self.node.borrow().coordinators().clone())
                }
                NodeEffect::MembersChanged => self.show_members(),
                NodeEffect::Left => self.handle.set_left(),
                NodeEffect::Count(count) => self.count(count),
            }
        }
    }

    pub(super) fn send(&self, links: &[LinkId], message: &Message, repairable: bool) {
        let mut bytes = Vec::new();
        if let Err(error) = wire::encode(message, &mut bytes) {
            tracing::error!(%error, kind = ?link::kind(message), "cannot encode a message; please report this bug");
            return;
        }
        let frame: Frame = bytes.into();
        let (now, metrics, kind) = (self.process_now(), self.metrics(), link::kind(message));
        for link in links {
            // If the connection is gone, the cluster's state machine is about to be notified of that.
            let Some(link) = self.links.borrow().get(link).cloned() else { continue };
            match link.send(message, &frame, repairable, now) {
                Pushed::Queued => metrics.message(MessageDirection::Out, kind, frame.len()),
                Pushed::Dropped => metrics.dropped.inc(),
                Pushed::Overflowed => {
                    metrics.dropped.inc();
                    link.abort("the send queue is full because the member is not reading");
                }
            }
        }
    }

    /// Returns the reply to a member's query, unless it is sent later.
    fn answer(&self, link: LinkId, number: u64, query: &[u8]) -> Option<NodeEvent> {
        let Some(reply) = self.process.host.answer_later(query) else {
            return Some(NodeEvent::Answered { link, number, body: self.process.host.answer(query) });
        };
        let events = self.events.clone();
        tokio::task::spawn_local(async move {
            // If the cluster's thread is ending, the other member gets no reply.
            let _ = events.send(NodeEvent::Answered { link, number, body: reply.await }).await;
        });
        None
    }

    fn permit(&self, ask: AskId, permission: Permission) {
        let mut asks = self.asks.borrow_mut();
        if let Some(replies) = asks.get(&ask) {
            let more = permission == Permission::Waiting;
            // If the session is gone, it has withdrawn its request, and that event is already queued.
            let _ = replies.send(permission);
            if !more {
                asks.remove(&ask);
            }
        }
    }

    fn joined(&self, complete: bool) {
        let has_incompatible = self.has_incompatible();
        let complete = complete && !has_incompatible;
        self.metrics().set_joined(complete);
        let members = self.node.borrow().members().count();
        let entries = self.process.cache.stats().live;
        if complete {
            tracing::info!(members, entries, "joined the cluster");
        } else if has_incompatible {
            tracing::warn!(
                members,
                entries,
                "this member starts without the cached failures of members whose messages it cannot read"
            );
        } else {
            tracing::warn!(
                members,
                entries,
                "joining the cluster took too long, so this member starts with only the cached failures that it \
                 already has; check that the addresses in cluster.discovery are reachable and present this cluster's \
                 certificates"
            );
        }
        self.handle.set_joined(complete);
    }

    pub(super) fn publish_report(&self) {
        let (node, plan) = (self.node.borrow(), self.plan.borrow());
        self.handle.set_report(report::of(&node, &plan.unlisted()));
        self.process.overview.note_answers(|own_name| answers::of(&node, &plan, own_name));
    }

    /// Publishes the state of the members in the metrics and the admin API.
    fn show_members(&self) {
        let peers = roster::of(&self.node.borrow());
        let before = roster::key_warning(&self.handle.peers());
        if let Some(warning) = roster::key_warning(&peers).filter(|it| Some(it) != before.as_ref()) {
            tracing::warn!("{warning}");
        }
        self.process.host.members_changed(&peers);
        self.handle.set_peers(peers);
        self.publish_report();
        let mut counts = BTreeMap::from([(State::Alive, 0), (State::Suspect, 0), (State::Left, 0)]);
        for member in self.node.borrow().members() {
            *counts.entry(member.state()).or_insert(0) += 1;
        }
        for (state, count) in counts {
            let state = match state {
                State::Alive => PeerState::Alive,
                State::Suspect => PeerState::Suspect,
                State::Left => PeerState::Left,
            };
            self.metrics().set_peers(state, count);
        }
    }

    fn count(&self, count: MetricEvent) {
        let metrics = self.metrics();
        match count {
            MetricEvent::Propagated { milliseconds } => metrics.propagated(Duration::from_millis(milliseconds)),
            MetricEvent::RefusedFuture => metrics.rejected(ClusterRejection::Future),
            MetricEvent::RefusedKey => metrics.rejected(ClusterRejection::Key),
            MetricEvent::SyncDiffered => metrics.synced(SyncResult::Differed),
            MetricEvent::SyncSame => metrics.synced(SyncResult::Same),
            MetricEvent::ClockJumped => {
                metrics.clock_jumps.inc();
                tracing::warn!(
                    "the cluster's time was far ahead of this member's, which happens when a machine is paused or two \
                     clusters merge; this member has cleared its cached failures and will receive those of the other \
                     members"
                );
            }
        }
    }
}
