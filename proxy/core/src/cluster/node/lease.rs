//! Single-flight across the cluster: the member that owns a name grants a lease, so that only one member at a time
//! tries a password at the directory.
//!
//! The owner uses the single-flight of its own cache, in which another member's attempt leads or waits like a
//! session's. The outcome is gossiped as facts; the conclusion only releases the waiters.

use std::collections::{BTreeMap, HashSet};

use super::super::event::{LinkId, NodeEffect, Permission};
use super::super::members::Beat;
use super::super::message::{AskId, KeyId, LeaseAnswer, MemberPhase, Message, NodeId};
use super::super::owners::Owner;
use super::super::waiter::{PeerWaiter, Waiter};
use super::{Node, NodeStep};
use crate::store::{
    BindCache, Conclusion, Credential, Decision, Digest, EventTime, Fact, Lease, NameKey, Release, Source,
};

/// The most attempts of other members that an owner coordinates. Further ones go on without a lease.
const MAX_GRANTS: usize = 100_000;

#[derive(Debug, Default)]
pub(super) struct Leases {
    /// Attempts of this node's sessions that other members were asked about.
    asked: BTreeMap<AskId, LeaseRequest>,
    /// Leases that other members hold from this node.
    granted: BTreeMap<GrantKey, Grant>,
    /// Attempts of other members that wait in this node's cache.
    parked: HashSet<PeerWaiter>,
}

#[derive(Debug)]
struct LeaseRequest {
    owner: NodeId,
    /// As it was sent to the owner.
    name: NameKey,
    digest: Digest,
    /// The last purge that this node knew of when it asked.
    known_purge: EventTime,
    granted: bool,
    /// A fact known here voids a failure that the owner holds, so a verdict from the owner's store is outdated.
    is_voided: bool,
}

impl LeaseRequest {
    /// Returns true if the owner's verdict may be about an attempt that this node knows to be void.
    ///
    /// Alice tries her new password a moment too early at member A, and again at member B, where her bind waits for A's
    /// attempt. Then B learns of the change. If she now tries once more at B, that bind waits for her earlier one, and
    /// would be refused with A's answer from before the change.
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
    /// Notes that `sender` sent a failure that a fact known here voids.
    pub(super) fn note_voided_failure(&mut self, sender: NodeId, digest: &Digest) {
        for asked in self.asked.values_mut().filter(|asked| asked.owner == sender && asked.digest == *digest) {
            asked.is_voided = true;
        }
    }

    /// Lets sessions ask again if their owner is unreachable. Attempts that it granted are under way already.
    pub(super) fn on_owner_lost<S>(&mut self, step: &mut NodeStep<'_, S>, owner: NodeId) {
        self.asked.retain(|&ask, asked| {
            let lost = asked.owner == owner;
            if lost && !asked.granted {
                step.effects.push(NodeEffect::Permit { ask, permission: Permission::AskAgain });
            }
            !lost
        });
    }
}

impl Node {
    /// Asks the owner of the name on behalf of a session.
    pub(super) fn request_lease<S>(&mut self, step: &mut NodeStep<'_, S>, ask: AskId, credential: &Credential) {
        let permission = match self.owners.owner_of(credential) {
            // This node owns the name by now, and the session already holds a lease of this node's cache.
            Owner::Myself => Permission::Free,
            Owner::Other(owner) => match self.members.get(owner).and_then(|member| member.dialled) {
                None => Permission::Unable,
                Some(link) => {
                    let shared = self.owners.shared(credential);
                    let (name, digest) = (shared.name, shared.digest);
                    let known_purge = step.cache.shards().last_purge(&name, &digest);
                    let asked = LeaseRequest { owner, name, digest, known_purge, granted: false, is_voided: false };
                    self.leases.asked.insert(ask, asked);
                    // Send recent purges first. Alice may have just set this password through this member, and an owner
                    // that has not heard of that would let her bind wait for the refusal of an attempt from before it.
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

    /// Withdraws the question of a session that no longer waits.
    pub(super) fn withdraw_request<S>(&mut self, step: &mut NodeStep<'_, S>, ask: AskId, timed_out: bool) {
        let Some(LeaseRequest { owner, .. }) = self.leases.asked.remove(&ask) else { return };
        let Some(member) = self.members.get_mut(owner) else { return };
        let link = member.dialled;
        if timed_out && !std::mem::replace(&mut member.unresponsive, true) {
            // Until the member is heard from again, no session of this node waits for it.
            self.recompute_owners(step);
        }
        if let Some(link) = link {
            self.send(step, vec![link], Message::Withdraw { ask });
        }
    }

    /// Reports the outcome of an attempt to the owner that granted it.
    pub(super) fn report_conclusion<S>(&mut self, step: &mut NodeStep<'_, S>, ask: AskId, conclusion: Conclusion) {
        let Some(LeaseRequest { owner, .. }) = self.leases.asked.remove(&ask) else { return };
        if let Some(link) = self.members.get(owner).and_then(|member| member.dialled) {
            self.send(step, vec![link], Message::Concluded { ask, conclusion });
        }
    }

    /// Passes the owner's answer on to the session.
    pub(super) fn on_lease_answer<S>(
        &mut self,
        step: &mut NodeStep<'_, S>,
        owner: NodeId,
        ask: AskId,
        answer: LeaseAnswer,
    ) {
        // A question that is no longer known was withdrawn, which the owner knows or will learn.
        let Some(asked) = self.leases.asked.get_mut(&ask).filter(|asked| asked.owner == owner) else { return };
        let permission = match answer {
            LeaseAnswer::Granted => {
                asked.granted = true;
                Permission::Granted
            }
            LeaseAnswer::Waiting => Permission::Waiting,
            LeaseAnswer::Free => Permission::Free,
            LeaseAnswer::Verdict(_) if asked.is_verdict_outdated(step.cache) => Permission::AskAgain,
            LeaseAnswer::Verdict(verdict) => Permission::Verdict(verdict),
            // A member that is leaving says so before it answers `Unable`, so the name has another owner by now. Ask
            // that one instead of going to the directory without a lease.
            LeaseAnswer::Unable if !self.owners.has(owner) => Permission::AskAgain,
            LeaseAnswer::Unable => Permission::Unable,
        };
        if !matches!(permission, Permission::Granted | Permission::Waiting) {
            self.leases.asked.remove(&ask);
        }
        step.effects.push(NodeEffect::Permit { ask, permission });
    }

    /// Decides about another member's attempt for a name that this node owns in that member's view.
    ///
    /// This node need not agree: it may not have noticed yet that the previous owner is gone, or still reach one that
    /// the asking member has lost. If it refused, every such member would go to the directory on its own. No two
    /// members can end up waiting for each other, because a member asks only one with a higher score for the name than
    /// its own.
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
                // The member would not ask if it had this failure, so the push was lost. It needs the failure to tell
                // whether the verdict is outdated, so this message must not be lost again.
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

    /// Hands a lease of this node's cache to another member.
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

    /// Tells another member that its waiting attempt has got a verdict or the lease.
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

    /// Sends a waiting member its verdict or its lease. Returns the lease if the member no longer waits.
    fn pass_on<S>(&mut self, step: &mut NodeStep<'_, S>, waiter: PeerWaiter, release: Release) -> Option<Lease> {
        let channel = self.members.get(waiter.node).and_then(|member| member.accepted);
        let waits = self.leases.parked.remove(&waiter);
        let (link, answer) = match (channel.filter(|_| waits), release) {
            // A verdict that is too long to send is encoded as `Free`.
            (Some(link), Release::Answer(verdict)) => (link, LeaseAnswer::Verdict(verdict)),
            (Some(link), Release::Forward(lease)) => (link, self.grant((waiter.node, waiter.ask), lease)),
            (None, Release::Answer(_)) | (_, Release::Turn) => return None,
            (None, Release::Forward(lease)) => return Some(lease),
        };
        self.send(step, vec![link], Message::Answer { ask: waiter.ask, answer });
        None
    }

    /// Ends an attempt in this node's cache, and releases those that waited for it. A lease for a member that no longer
    /// waits goes on to the next waiter. That is a loop and not a recursion, because there may be very many.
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
