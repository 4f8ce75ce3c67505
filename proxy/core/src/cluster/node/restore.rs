//! Restores a member's state file, and sends the other members the cache entries that only the file contained.
//!
//! The file's entries are applied only when the node joins. By then it has the cluster's time, and the flushes that it
//! missed.

use super::super::event::NodeEffect;
use super::push::send_facts;
use super::{Node, NodeStep};
use crate::store::{Export, Restorable, Role};
use crate::time::Tick;

/// The number of restored cache entries that are sent per timer beat. Sending all at once would overflow a connection's
/// queue.
const FACTS_PER_BEAT: usize = 8_192;

#[derive(Debug, Default)]
pub(super) struct Restoring {
    waiting: Vec<Restorable>,
    /// The part of the store that is sent next, if the state file had entries that the other members may lack. A list
    /// of those entries would need as much memory as the store itself.
    cursor: Option<u64>,
}

impl Restoring {
    pub(super) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Records that this node's clock was set to another time. Cache entries that were restored under the old time are
    /// no longer sent.
    pub(super) fn follow_clock(&mut self, from: Tick, to: Tick) {
        self.waiting.iter_mut().for_each(|file| file.follow_clock(from, to));
        self.cursor = None;
    }
}

impl Node {
    /// Gives a new node the cache entries of a state file. Call it before the first event.
    pub fn restore_when_joined(&mut self, file: Restorable) {
        self.restoring.waiting.push(file);
    }

    pub(super) fn restore<S>(&mut self, step: &mut NodeStep<'_, S>) {
        for file in std::mem::take(&mut self.restoring.waiting) {
            if step.cache.restore(file, Role::Member, step.now) > 0 {
                self.restoring.cursor = Some(0);
            }
            step.effects.push(NodeEffect::Merged(Vec::new()));
        }
        self.send_restored(step);
    }

    /// Anti-entropy would not transfer all restored cache entries: it omits throttled passwords, and the known-good
    /// passwords of users who have not logged in recently. Members that join later get these entries in their snapshot.
    pub(super) fn send_restored<S>(&mut self, step: &mut NodeStep<'_, S>) {
        let Some(cursor) = self.restoring.cursor.take() else { return };
        let links: Vec<_> = self.members.iter().filter_map(|member| member.channel(&self.settings.keys)).collect();
        if links.is_empty() {
            return;
        }
        let Export { facts, next } = step.cache.export(cursor, FACTS_PER_BEAT, step.now);
        self.restoring.cursor = next;
        send_facts(step, &links, facts);
    }
}
