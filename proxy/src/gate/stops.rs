//! The sources that the limit on guessing has stopped, until the audit log takes them.

use bindproxy_core::decision::judge::Stop;
use bindproxy_core::store::Source;
use bindproxy_core::time::Tick;

use super::Gate;

/// The audit log takes them every second, and each has cost a guesser several binds with a read.
const MAX_NEW_STOPS: usize = 4_096;

/// The first bind that a stop has refused.
#[derive(Clone, Debug)]
pub struct NewStop {
    /// As in the bind.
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

    /// Returns those since the last call, the oldest first.
    pub fn take_stops(&self) -> Vec<NewStop> {
        std::mem::take(&mut self.new_stops.lock())
    }
}
