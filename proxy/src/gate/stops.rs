//! Holds the sources that the guess limit has newly blocked, until the audit log collects them.

use bindproxy_core::decision::judge::Stop;
use bindproxy_core::store::Source;
use bindproxy_core::time::Tick;

use super::Gate;

/// This limit is ample: the audit log collects new blocks every second, and each block has cost an attacker several
/// binds with an account read.
const MAX_NEW_STOPS: usize = 4_096;

/// The first bind that a block has rejected.
#[derive(Clone, Debug)]
pub struct NewStop {
    /// The bind name, as the client sent it.
    pub name: Box<[u8]>,
    pub source: Source,
    pub listener: String,
    pub stop: Stop,
    pub at: Tick,
}

impl Gate {
    pub fn note_stop(&self, stop: NewStop) {
        let mut stops = self.new_stops.lock();
        if stops.len() < MAX_NEW_STOPS {
            stops.push(stop);
        }
    }

    /// Returns the new blocks since the last call, the oldest first.
    pub fn take_stops(&self) -> Vec<NewStop> {
        std::mem::take(&mut self.new_stops.lock())
    }
}
