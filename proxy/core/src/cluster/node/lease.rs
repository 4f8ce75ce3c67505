//! Single-flight across the cluster: the member that coordinates a name grants a lease, so that only one member at a
//! time tries a password at the directory.
//!
//! The coordinator uses the single-flight mechanism of its own cache, where another member's attempt is forwarded or
//! waits just like a local session's. The outcome is gossiped as cache entries; the `Concluded` message only releases
//! the waiting binds.

use std::collections::{BTreeMap, HashSet};

use super::super::coordinators::Coordinator;
use super::super::event::{LinkId, NodeEffect, Permission};
use super::super::members::Beat;
use super::super::message::{AskId, KeyId, LeaseAnswer, MemberPhase, Message, NodeId};
use super::super::waiter::{PeerWaiter, Waiter};
use super::{Node, NodeStep};
use crate::store::{
    BindCache, Conclusion, Credential, Decision, Digest, EventTime, Fact, Lease, NameKey, Release, Source,
};

/// The maximum number of other members' attempts that this node coordinates. Further attempts proceed without a lease.
const MAX_GRANTS: usize = 100_000;

#[derive(Debug, Default)]
pub(super) struct Leases {
    /// The pending lease requests that this node has sent to other members for its sessions.
    asked: BTreeMap<AskId, LeaseRequest>,
    /// Leases (permissions to forward a bind) that this node has granted to other members.
    granted: BTreeMap<GrantKey, Grant>,
    /// Attempts of other members that wait in this node's cache.
    parked: HashSet<PeerWaiter>,
}

#[derive(Debug)]
struct LeaseRequest {
    coordinator: NodeId,
    /// The name key as it was sent to the coordinator.
    name: NameKey,
    digest: Digest,
    /// The last time that the cached failures of the name were cleared, as far as this node knew when it asked.
    known_purge: EventTime,
    granted: bool,
    /// True if this node knows of an event, such as a password change, that invalidates a failure that the coordinator
    /// has cached. A response from the coordinator's cache is then outdated.
    is_voided: bool,
}

impl LeaseRequest {
    /// Returns true if the directory response that the coordinator passes on may belong to an attempt that this node
    /// knows to be outdated.
    ///
    /// For example, a user tries a new password a moment too early at member A, and again at member B, where the bind
    /// waits for A's attempt. Then B learns of the password change. A third bind at B would wait for the second, and be
    /// rejected with A's answer from before the change.
    fn is_verdict_outdated<W>(&self, cache: &BindCache<W>) -> bool {
        self.is_voided || cache.shards().last_purge(&self.name, &self.digest) > self.known_purge
    }
}

/// Ordered by member first, so that all grants of one member are found at once.
type GrantKey = (NodeId, AskId);

#[derive(Debug)]
struct Grant {
    lease: Lease,
    since: Beat,
}

impl Leases {
    /// Records that `sender` sent a cached failure that this node knows to be invalid, for example because of a
    /// password change.
    pub(super) fn note_voided_failure(&mut self, sender: NodeId, digest: &Digest) {
        for asked in self.asked.values_mut().filter(|asked| asked.coordinator == sender && asked.digest == *digest) {
            asked.is_voided = true;
        }
    }

    /// Lets sessions ask again if their coordinator is unreachable. Attempts that it granted are already in progress.
    pub(super) fn on_coordinator_lost<S>(&mut self, step: &mut NodeStep<'_, S>, coordinator: NodeId) {
        self.asked.retain(|&ask, asked| {
            let lost = asked.coordinator == coordinator;
            if lost && !asked.granted {
                step.effects.push(NodeEffect::Permit { ask, permission: Permission::AskAgain });
            }
            !lost
        });
    }
}

impl Node {
    /// Asks the coordinator of the name on behalf of a session.
    pub(super) fn request_lease<S>(&mut self, step: &mut NodeStep<'_, S>, ask: AskId, credential: &Credential) {
        let permission = match self.coordinators.coordinator_of(credential) {
            // This node coordinates the name by now, and the session already has permission from this node's own cache
            // to forward the bind.
            Coordinator::Myself => Permission::Free,
            Coordinator::Other(coordinator) => match self.members.get(coordinator).and_then(|member| member.dialled) {
                None => Permission::Unable,
                Some(link) => {
                    let shared = self.coordinators.shared(credential);
                    let (name, digest) = (shared.name, shared.digest);
                    let known_purge = step.cache.shards().last_purge(&name, &digest);
                    let asked =
                        LeaseRequest { coordinator, name, digest, known_purge, granted: false, is_voided: false };
                    self.leases.asked.insert(ask, asked);
                    // First send the recent events that cleared the name's cached failures. The user may have just set
                    // this password through this member, and a coordinator that does not know that yet would make the
                    // bind wait for the rejection of an attempt from before the change.
                    let facts = step.cache.shards().recent_purges(&name, self.settings.lease_life, step.now);
                    if !facts.is_empty() {
                        self.send(step, vec![link], Message::Facts { sent: step.now, facts });
                    }
                    let message = Message::Ask { ask, key: shared.key, name, digest };
                    return self.send(step, vec![link], message);
                }
            },
        };
        step.effects.push(NodeEffect::Permit { ask, permission });
    }

    /// Withdraws the lease request of a session that no longer waits.
    pub(super) fn withdraw_request<S>(&mut self, step: &mut NodeStep<'_, S>, ask: AskId, timed_out: bool) {
        let Some(LeaseRequest { coordinator, .. }) = self.leases.asked.remove(&ask) else { return };
        let Some(member) = self.members.get_mut(coordinator) else { return };
        let link = member.dialled;
        if timed_out && !std::mem::replace(&mut member.unresponsive, true) {
            // Until the member responds again, no session of this node waits for it.
            self.recompute_coordinators(step);
        }
        if let Some(link) = link {
            self.send(step, vec![link], Message::Withdraw { ask });
        }
    }

    /// Reports the outcome of an attempt to the coordinator that granted it.
    pub(super) fn report_conclusion<S>(&mut self, step: &mut NodeStep<'_, S>, ask: AskId, conclusion: Conclusion) {
        let Some(LeaseRequest { coordinator, .. }) = self.leases.asked.remove(&ask) else { return };
        if let Some(link) = self.members.get(coordinator).and_then(|member| member.dialled) {
            self.send(step, vec![link], Message::Concluded { ask, conclusion });
        }
    }

    /// Passes the coordinator's answer on to the session.
    pub(super) fn on_lease_answer<S>(
        &mut self,
        step: &mut NodeStep<'_, S>,
        coordinator: NodeId,
        ask: AskId,
        answer: LeaseAnswer,
    ) {
        // If this node does not know the lease request, it has withdrawn it, which the coordinator knows or will learn.
        let Some(asked) = self.leases.asked.get_mut(&ask).filter(|asked| asked.coordinator == coordinator) else {
            return;
        };
        let permission = match answer {
            LeaseAnswer::Granted => {
                asked.granted = true;
                Permission::Granted
            }
            LeaseAnswer::Waiting => Permission::Waiting,
            LeaseAnswer::Free => Permission::Free,
            LeaseAnswer::Verdict(_) if asked.is_verdict_outdated(step.cache) => Permission::AskAgain,
            LeaseAnswer::Verdict(verdict) => Permission::Verdict(verdict),
            // A member that is leaving announces that before it answers `Unable`, so the name has another coordinator
            // by now. Ask the new coordinator instead of going to the directory without a lease.
            LeaseAnswer::Unable if !self.coordinators.has(coordinator) => Permission::AskAgain,
            LeaseAnswer::Unable => Permission::Unable,
        };
        if !matches!(permission, Permission::Granted | Permission::Waiting) {
            self.leases.asked.remove(&ask);
        }
        step.effects.push(NodeEffect::Permit { ask, permission });
    }

    /// Handles a lease request from a member that considers this node the coordinator for the name.
    ///
    /// This node need not consider itself the coordinator: it may not have noticed yet that the previous coordinator is
    /// gone, or may still reach one that the requesting member has lost. If it declined, every such member would go to
    /// the directory on its own. No two members can end up waiting for each other, because a member asks only one with
    /// a higher score for the name than its own.
    #[expect(clippy::too_many_arguments, reason = "the fields of one message")]
    pub(super) fn on_lease_request<S>(
        &mut self,
        step: &mut NodeStep<'_, S>,
        link: LinkId,
        node: NodeId,
        ask: AskId,
        key: KeyId,
        name: NameKey,
        digest: Digest,
    ) {
        let credential = Credential::of(name, digest);
        let full = self.leases.granted.len() + self.leases.parked.len() >= MAX_GRANTS;
        if full || self.phase != MemberPhase::Joined || !self.settings.keys.accepts(key) {
            return self.send(step, vec![link], Message::Answer { ask, answer: LeaseAnswer::Unable });
        }
        let waiter = PeerWaiter { node, ask };
        let decision = step.cache.decide(&credential, Source::local(), step.now, || Waiter::Peer(waiter));
        let answer = match decision {
            Decision::Answer(verdict) => {
                // The member would not ask if it had this cached failure, so the gossip message was lost. The member
                // needs the failure to tell whether the cached response is outdated, so this message must not be lost
                // again.
                if let Some(failure) = step.cache.failure(&name, &digest, step.now) {
                    let facts = vec![Fact::Failure(failure)];
                    self.send(step, vec![link], Message::Facts { sent: step.now, facts });
                }
                LeaseAnswer::Verdict(verdict)
            }
            Decision::Wait => {
                self.leases.parked.insert(waiter);
                LeaseAnswer::Waiting
            }
            Decision::Lead(lease) => self.grant((node, ask), lease),
        };
        self.send(step, vec![link], Message::Answer { ask, answer });
    }

    /// Gives another member a lease (permission to forward a bind) that this node's cache has issued.
    fn grant(&mut self, key: GrantKey, lease: Lease) -> LeaseAnswer {
        if !lease.is_shared() {
            return LeaseAnswer::Free;
        }
        self.leases.granted.insert(key, Grant { lease, since: self.beat });
        LeaseAnswer::Granted
    }

    /// Ends a granted attempt with the outcome that the member reports.
    pub(super) fn end_grant<S>(
        &mut self,
        step: &mut NodeStep<'_, S>,
        node: NodeId,
        ask: AskId,
        conclusion: Conclusion,
    ) {
        if let Some(Grant { lease, since: _ }) = self.leases.granted.remove(&(node, ask)) {
            self.release_waiters(step, lease, conclusion);
        }
    }

    /// Ends an attempt that a member no longer waits for. If it was granted, it was not made.
    pub(super) fn on_withdraw<S>(&mut self, step: &mut NodeStep<'_, S>, node: NodeId, ask: AskId) {
        self.leases.parked.remove(&PeerWaiter { node, ask });
        self.end_grant(step, node, ask, Conclusion::Fault);
    }

    /// Ends all attempts of a member that is unreachable.
    pub(super) fn on_requester_lost<S>(&mut self, step: &mut NodeStep<'_, S>, node: NodeId) {
        self.leases.parked.retain(|waiter| waiter.node != node);
        let held = (node, AskId(0))..=(node, AskId(u64::MAX));
        let asks: Vec<AskId> = self.leases.granted.range(held).map(|(&(_, ask), _)| ask).collect();
        for ask in asks {
            self.end_grant(step, node, ask, Conclusion::Fault);
        }
    }

    /// Takes back leases that were held for too long.
    pub(super) fn revoke_overdue_leases<S>(&mut self, step: &mut NodeStep<'_, S>) {
        let beats = u64::try_from(self.settings.lease_life.as_millis() / 500).unwrap_or(u64::MAX).saturating_add(1);
        let beat = self.beat;
        let overdue = |grant: &Grant| beat.since(grant.since) > beats;
        let holders: Vec<GrantKey> =
            self.leases.granted.iter().filter(|(_, grant)| overdue(grant)).map(|(&key, _)| key).collect();
        for (node, ask) in holders {
            self.end_grant(step, node, ask, Conclusion::Fault);
        }
    }

    /// Notifies another member that its waiting attempt has received the directory's response to an identical bind, or
    /// permission to forward its own.
    pub(super) fn on_peer_waiter_released<S>(
        &mut self,
        step: &mut NodeStep<'_, S>,
        waiter: PeerWaiter,
        release: Release,
    ) {
        if let Some(lease) = self.pass_on(step, waiter, release) {
            self.release_waiters(step, lease, Conclusion::Fault);
        }
    }

    /// Sends a waiting member the directory's response to an identical bind, or the lease that lets it forward its own.
    /// Returns the lease if the member no longer waits.
    fn pass_on<S>(&mut self, step: &mut NodeStep<'_, S>, waiter: PeerWaiter, release: Release) -> Option<Lease> {
        let channel = self.members.get(waiter.node).and_then(|member| member.accepted);
        let waits = self.leases.parked.remove(&waiter);
        let (link, answer) = match (channel.filter(|_| waits), release) {
            // A directory response that is too long to send is encoded as `Free`, which tells the member to ask the
            // directory itself.
            (Some(link), Release::Answer(verdict)) => (link, LeaseAnswer::Verdict(verdict)),
            (Some(link), Release::Forward(lease)) => (link, self.grant((waiter.node, waiter.ask), lease)),
            (None, Release::Answer(_)) | (_, Release::Turn) => return None,
            (None, Release::Forward(lease)) => return Some(lease),
        };
        self.send(step, vec![link], Message::Answer { ask: waiter.ask, answer });
        None
    }

    /// Ends an attempt in this node's cache, and releases its waiters. A lease for a member that no longer waits goes
    /// on to the next waiter. This uses a loop instead of recursion, because there may be very many waiters.
    fn release_waiters<S>(&mut self, step: &mut NodeStep<'_, S>, lease: Lease, conclusion: Conclusion) {
        let mut sessions = Vec::new();
        let mut ended = vec![(lease, conclusion)];
        while let Some((lease, conclusion)) = ended.pop() {
            for (waiter, release) in step.cache.conclude(lease, conclusion, step.now).released {
                match waiter {
                    Waiter::Peer(peer) => {
                        let returned = self.pass_on(step, peer, release);
                        ended.extend(returned.map(|lease| (lease, Conclusion::Fault)));
                    }
                    Waiter::Session(_) => sessions.push((waiter, release)),
                }
            }
        }
        if !sessions.is_empty() {
            step.effects.push(NodeEffect::Release(sessions));
        }
    }
}

#[cfg(test)]
impl Node {
    pub(super) fn leases_are_empty(&self) -> bool {
        let Leases { asked, granted, parked } = &self.leases;
        asked.is_empty() && granted.is_empty() && parked.is_empty()
    }
}
