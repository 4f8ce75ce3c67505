//! Gossip: sends cache entries to all other members as soon as they are learned, and merges those that they send.

use super::super::event::{LinkId, MetricEvent, NodeEffect};
use super::super::message::Message;
use super::super::{members, wire};
use super::{Node, NodeStep};
use crate::store::record::EventKind;
use crate::store::{EventTime, Fact, FailureFact, Stamp, StoreEffect};
use crate::time::{MAX_CLOCK_JUMP, Tick};

/// Cache entries that are sent to the other members when the current batch of events ends.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    facts: Vec<Fact>,
}

impl Node {
    /// Collects what this node's cache learned, for the other members.
    pub(super) fn queue_for_gossip<S>(&mut self, step: &mut NodeStep<'_, S>, effects: Vec<StoreEffect>) {
        self.outbox.facts.extend(effects.iter().filter_map(|effect| step.cache.fact_of(effect, step.now)));
    }

    /// Sends the collected cache entries to all members that share a hashing key.
    pub(super) fn flush_outbox<S>(&mut self, step: &mut NodeStep<'_, S>) {
        if self.outbox.facts.is_empty() {
            return;
        }
        let facts = std::mem::take(&mut self.outbox.facts);
        let links: Vec<LinkId> = self.members.iter().filter_map(|member| member.channel(&self.settings.keys)).collect();
        if !links.is_empty() {
            send_facts(step, &links, facts);
        }
    }

    /// Merges the cache entries that another member has pushed, and measures how long new ones took to arrive.
    pub(super) fn receive_facts<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, sent: Tick, facts: &[Fact]) {
        let has_new_facts = self.merge(step, link, facts);
        if has_new_facts {
            let milliseconds = u64::try_from(step.now.since(sent).as_millis()).unwrap_or(u64::MAX);
            step.count(MetricEvent::Propagated { milliseconds });
        }
    }

    /// Merges received cache entries, and sends back any newer entries that override them. Returns whether any received
    /// entry was new.
    pub(super) fn merge<S>(&mut self, step: &mut NodeStep<'_, S>, link: LinkId, facts: &[Fact]) -> bool {
        let Some(member) = self.members.at(link) else { return false };
        let sender = member.node;
        if !members::share_a_key(&self.settings.keys, &member.keys) {
            step.count(MetricEvent::RefusedKey);
            return false;
        }
        let latest = step.now.after(MAX_CLOCK_JUMP);
        let mut changed = false;
        let mut is_more_than_refresh = false;
        let mut seen = Vec::new();
        let mut newer = Vec::new();
        for fact in facts {
            if latest_event(fact) > latest {
                step.count(MetricEvent::RefusedFuture);
                continue;
            }
            let merged = step.cache.merge(fact, step.now);
            changed |= merged.changed;
            is_more_than_refresh |= merged.changed && !merged.is_refresh;
            seen.extend(merged.effects);
            if let (Fact::Failure(failure), Some(_)) = (fact, &merged.newer) {
                self.leases.note_voided_failure(sender, &failure.digest);
            }
            newer.extend(merged.newer);
        }
        if is_more_than_refresh || !seen.is_empty() {
            step.effects.push(NodeEffect::Merged(seen));
        } else if changed {
            step.effects.push(NodeEffect::Refreshed);
        }
        if !newer.is_empty() {
            newer.dedup();
            send_facts(step, &[link], newer);
        }
        changed
    }
}

/// Sends cache entries in messages of limited size. Entries that clear failures, such as flushes, go first, in messages
/// of their own. A full queue may drop failures, which a later comparison of the caches restores, but a flush that was
/// acknowledged must have arrived.
pub(super) fn send_facts<S>(step: &mut NodeStep<'_, S>, links: &[LinkId], facts: Vec<Fact>) {
    let may_be_dropped = |fact: &Fact| match fact {
        Fact::Failure(_) => true,
        Fact::Account(fact) => fact.event.kind != EventKind::FailuresForgotten,
        Fact::Name(_) | Fact::FlushedAll(_) => false,
    };
    let (failures, purges): (Vec<Fact>, Vec<Fact>) = facts.into_iter().partition(may_be_dropped);
    for (facts, repairable) in [(purges, false), (failures, true)] {
        let mut rest = facts.as_slice();
        while !rest.is_empty() {
            let (part, more) = rest.split_at(wire::facts_that_fit(rest, wire::MAX_PUSH_BYTES));
            let message = Message::Facts { sent: step.now, facts: part.to_vec() };
            step.effects.push(NodeEffect::Send { links: links.to_vec(), message, repairable });
            rest = more;
        }
    }
}

/// Returns the time of the latest event that a cache entry describes.
fn latest_event(fact: &Fact) -> Tick {
    let latest =
        |times: &[EventTime]| times.iter().filter_map(|event_time| event_time.tick()).max().unwrap_or_default();
    match fact {
        Fact::Failure(FailureFact {
            name: _,
            digest: _,
            stamp,
            expires: _,
            level: _,
            password_version: _,
            verdict: _,
        }) => Stamp::at(*stamp),
        Fact::Name(facts) => {
            let [one, other] = facts.successes;
            latest(&[one.at, other.at, facts.purged, facts.last_good_ended, facts.others_purged])
        }
        Fact::FlushedAll(at) => latest(&[*at]),
        Fact::Account(fact) => fact.event.at,
    }
}
