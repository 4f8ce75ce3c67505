//! Holds the sources that the guess limit has newly blocked, until the audit log collects them.

use bindproxy_core::decision::judge::Block;
use bindproxy_core::store::Source;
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

impl Gate {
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
