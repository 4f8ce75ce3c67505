//! Knows the time at each server: by what it tells, or else by the times that it writes for our failed binds.

use std::sync::Arc;

use bindproxy_core::account::{ClockLead, ClockSample, Directory, DirectoryTime};

use super::Reader;

impl Reader {
    pub(super) fn time_of(&self, server: &str, directory: &Directory) -> DirectoryTime {
        self.clock_lead(server, directory).unwrap_or_default().time(self.clock.since_1970())
    }

    pub(super) fn clock_lead(&self, server: &str, directory: &Directory) -> Option<ClockLead> {
        directory.clock_lead.or_else(|| self.measured_clocks.lock().get(server).copied())
    }

    /// Returns true if the server has told its time, or has dated a failed bind of this process.
    pub fn knows_clock(&self, server: &str, directory: &Directory) -> bool {
        self.clock_lead(server, directory).is_some()
    }

    pub fn measure_clock(&self, server: &Arc<str>, sample: ClockSample) {
        let mut clocks = self.measured_clocks.lock();
        let lead = clocks.entry(Arc::clone(server)).or_default();
        *lead = lead.corrected(sample, self.clock.since_1970());
    }
}
