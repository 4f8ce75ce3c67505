//! Holds the guess limit's new blocks and prevented lockouts, until the audit log collects them.

use bindproxy_core::decision::flow::PreventedLockout;
use bindproxy_core::decision::judge::Block;
use bindproxy_core::store::{NameKey, Source};
use bindproxy_core::time::Tick;

use super::Gate;

/// This limit is ample: the audit log collects new blocks every second, and each block has cost an attacker several
/// binds with an account read.
const MAX_NEW_BLOCKS: usize = 4_096;

/// A newly blocked source, described by the first bind that was rejected because of the block.
#[derive(Clone, Debug)]
pub struct NewBlock {
    /// The bind name, as the client sent it.
    pub name: Box<[u8]>,
    pub source: Source,
    pub listener: String,
    pub block: Block,
    pub at: Tick,
}

/// A prevented lockout, described by the guess that has begun it.
#[derive(Clone, Debug)]
pub struct NewPreventedLockout {
    /// The bind name, as the client sent it.
    pub name: Box<[u8]>,
    pub key: NameKey,
    pub source: Source,
    pub listener: String,
    pub lockout: PreventedLockout,
    pub at: Tick,
}

impl Gate {
    /// Returns false if too many wait for the audit log.
    pub fn note_prevented_lockout(&self, lockout: NewPreventedLockout) -> bool {
        self.metrics.guessing_lockout_prevented();
        let mut lockouts = self.new_prevented_lockouts.lock();
        let has_room = lockouts.len() < MAX_NEW_BLOCKS;
        lockouts.extend(has_room.then_some(lockout));
        has_room
    }

    /// Returns the oldest `limit` prevented lockouts that have not been collected.
    pub fn take_prevented_lockouts(&self, limit: usize) -> Vec<NewPreventedLockout> {
        let mut lockouts = self.new_prevented_lockouts.lock();
        let count = limit.min(lockouts.len());
        lockouts.drain(..count).collect()
    }

    pub fn note_block(&self, block: NewBlock) {
        let mut blocks = self.new_blocks.lock();
        if blocks.len() < MAX_NEW_BLOCKS {
            blocks.push(block);
        }
    }

    /// Returns the new blocks since the last call, the oldest first.
    pub fn take_blocks(&self) -> Vec<NewBlock> {
        std::mem::take(&mut self.new_blocks.lock())
    }
}
