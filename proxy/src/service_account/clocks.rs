//! Tracks the time at each server: from the time that it reports, or else from the timestamps that it writes for the
//! proxy's failed binds.

use std::sync::Arc;

use bindproxy_core::account::{ClockLead, ClockSample, Directory, DirectoryTime};

use super::ServiceAccount;

impl ServiceAccount {
    pub(super) fn time_of(&self, server: &str, directory: &Directory) -> DirectoryTime {
        self.clock_lead(server, directory).unwrap_or_default().time(self.clock.since_1970())
    }

    pub(super) fn clock_lead(&self, server: &str, directory: &Directory) -> Option<ClockLead> {
        directory.clock_lead.or_else(|| self.measured_clocks.lock().get(server).copied())
    }

    /// Returns true if the server has reported its time, or has recorded a timestamp for a failed bind of this process.
    pub fn knows_clock(&self, server: &str, directory: &Directory) -> bool {
        self.clock_lead(server, directory).is_some()
    }

    pub fn measure_clock(&self, server: &Arc<str>, sample: ClockSample) {
        let mut clocks = self.measured_clocks.lock();
        let lead = clocks.entry(Arc::clone(server)).or_default();
        *lead = lead.corrected(sample, self.clock.since_1970());
    }
}
