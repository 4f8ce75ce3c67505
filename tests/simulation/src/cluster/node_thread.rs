//! Simulates the thread that runs a process's cluster protocol (its node): the events that it gets, and the actions
//! that it requests.

use std::time::Duration;

use bindproxy_core::cluster::event::{MetricEvent, NodeEffect, NodeEvent};
use bindproxy_core::store::{EventTime, StoreEffect};

use super::input::Input;
use super::plan::{MILLISECOND, SECOND, SLOTS};
use super::process::name_of;
use super::troubles::LATEST_ECHO;
use super::world::{Event, World};

impl World {
    /// Hands the negative cache's changes to the cluster protocol thread, which gossips them.
    pub(super) fn publish(&mut self, slot: usize, effects: Vec<StoreEffect>) {
        if !effects.is_empty() {
            self.tell_node(slot, NodeEvent::Learned(effects));
        }
    }

    /// Delivers an event to the cluster protocol thread, which handles one at a time.
    pub(super) fn tell_node(&mut self, slot: usize, event: NodeEvent) {
        if !self.plan.is_clustered {
            return;
        }
        let hop = self.plan.hop;
        let Some(process) = &mut self.processes[slot] else { return };
        process.thread = process.thread.max(self.now + hop);
        let (at, run) = (process.thread, process.run);
        self.at(at, Event::Process { slot, run, input: Input::Node(event) });
    }

    pub(super) fn node(&mut self, slot: usize, event: NodeEvent) -> Result<(), String> {
        let (now, batch) = (self.now, self.plan.batch);
        let Some(process) = &mut self.processes[slot] else { return Ok(()) };
        let tick = process.clock.tick(now);
        let effects = process.node.handle(&process.cache, event, tick, &mut self.random);
        if !std::mem::replace(&mut process.flush_due, true) {
            self.later(slot, batch, Input::Flush);
        }
        self.apply(slot, effects)?;
        self.note_restored(slot);
        Ok(())
    }

    /// Carries out the actions that the cluster protocol has requested, such as sending messages.
    pub(super) fn apply(&mut self, slot: usize, effects: Vec<NodeEffect<u64>>) -> Result<(), String> {
        for effect in effects {
            let Some(process) = &mut self.processes[slot] else { return Ok(()) };
            match effect {
                NodeEffect::Send { links, message, repairable } => {
                    self.send_message(slot, &links, message, repairable)?
                }
                NodeEffect::Close { link, why } => self.close(slot, link, why)?,
                NodeEffect::Permit { ask, permission } => self.permit(slot, ask, permission)?,
                NodeEffect::Release(waiters) => self.release_all(slot, waiters)?,
                NodeEffect::Merged(_)
                | NodeEffect::Refreshed
                | NodeEffect::Searches(_)
                | NodeEffect::CoordinatorsChanged
                | NodeEffect::MembersChanged
                | NodeEffect::Answer { .. } => {}
                NodeEffect::Gathered { number, from, body: _ } => self.acknowledged(slot, number, &from),
                NodeEffect::SetClock(tick) => {
                    let raised = process.clock.tick(self.now).until(tick);
                    process.clock.set(self.now, tick);
                    // Even before the node serves clients, it may have timestamps that a clock jump shifts: from its
                    // state file, or from cache clearings that it copied from other members.
                    let has_purges =
                        process.cache.stats().names > 0 || process.cache.shards().flushed_all() != EventTime::NEVER;
                    let has_early_facts = process.restart.has_restored || has_purges;
                    let has_facts = process.joined || (self.plan.save_interval.is_some() && has_early_facts);
                    if has_facts && raised > Duration::from_secs(5) {
                        // After a large clock jump, the node's cached failures are dropped, and no new bind waits for
                        // an attempt from before the jump.
                        self.note(|| format!("node {slot}: its clock was far behind"));
                        self.model.clocks_jumped(self.now);
                        self.disturb_all(slot);
                    } else if has_facts
                        && self.plan.save_interval.is_some()
                        && raised > Duration::from_micros(self.one_time())
                    {
                        // A small clock jump makes existing TTLs end earlier by the size of the jump. It occurs only in
                        // runs with state files, whose host clocks are a few seconds apart.
                        self.model.clocks_jumped(self.now);
                    }
                }
                NodeEffect::Joined { complete } => self.joined(slot, complete),
                NodeEffect::Left => {
                    self.save(slot);
                    self.end(slot, false);
                    return Ok(());
                }
                NodeEffect::Count(count) => self.count(slot, count)?,
            }
        }
        Ok(())
    }

    fn count(&mut self, slot: usize, count: MetricEvent) -> Result<(), String> {
        match count {
            MetricEvent::SyncDiffered => self.report.repaired += 1,
            MetricEvent::ClockJumped => self.report.jumped += 1,
            MetricEvent::Propagated { milliseconds } => {
                // The clocks of two nodes can be apart by the time that a message takes. A message that was delayed by
                // a hanging process or a stalled connection may be older still. The same holds for a duplicated
                // message, whose failure looks new once the node has forgotten it.
                let echo = if self.plan.echoes { LATEST_ECHO } else { 0 };
                let bound = (2 * self.plan.slowest() + echo) / MILLISECOND + 2;
                let calm = self.now > self.views_changed + 20 * SECOND;
                if calm && milliseconds > bound {
                    return Err(format!("a fact took {milliseconds} ms to node {slot}, and the network {bound} ms"));
                }
            }
            MetricEvent::RefusedFuture | MetricEvent::RefusedKey | MetricEvent::SyncSame => {}
        }
        Ok(())
    }

    /// A member has acknowledged a flush.
    fn acknowledged(&mut self, slot: usize, number: u64, from: &str) {
        let member = (0..SLOTS).find(|&other| name_of(other) == from);
        let run = member.and_then(|other| self.run_of(other));
        let facts = self.processes[slot].as_ref().and_then(|process| process.gathers.get(&number).cloned());
        if let (Some(run), Some(facts)) = (run, facts) {
            self.report.acknowledged += 1;
            self.note(|| format!("run {run} has taken in a flush"));
            facts.into_iter().for_each(|fact| self.model.knows(fact, run, self.now));
        }
    }
}
