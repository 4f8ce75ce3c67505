//! Tracks how long shadow mode has run. A site that has enforced for a week and then tries shadow mode has a week of
//! counts, but its report that no correct password would have been rejected covers only minutes.

use super::times::Age;
use crate::gate::Gate;

impl Gate {
    /// Notes whether any listener is in shadow mode.
    pub fn set_shadow_mode(&self, is_on: bool) {
        let mut began = self.failure_stats.shadow_began.lock();
        *began = if is_on { began.or(Some(self.unix_milliseconds())) } else { None };
    }

    /// Returns how long shadow mode has been enabled, or 0 if no listener is in shadow mode.
    pub fn shadow_age(&self) -> Age {
        let now = self.unix_milliseconds();
        Age(now.saturating_sub(self.failure_stats.shadow_began.lock().unwrap_or(now)))
    }

    /// Takes over the time for which another member, or this proxy before its restart, has been in shadow mode.
    pub fn inherit_shadow_age(&self, age: Age) {
        if let Some(began) = &mut *self.failure_stats.shadow_began.lock() {
            *began = self.unix_milliseconds().saturating_sub(age.0).min(*began);
        }
    }
}
