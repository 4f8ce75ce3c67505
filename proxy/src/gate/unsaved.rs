//! Tracks which changes of the negative cache have not been written to the state file yet.

use std::sync::atomic::{AtomicBool, Ordering};

/// How soon a change must be saved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// A login with a password that was already known-good. If a crash loses it, an earlier login is still known.
    Refresh,
    /// Any change other than a repeated login, such as a failure or a flush.
    Change,
}

#[derive(Debug, Default)]
pub struct Unsaved {
    has_refreshes: AtomicBool,
    has_changes: AtomicBool,
}

impl Unsaved {
    #[inline]
    pub fn note(&self, urgency: Urgency) {
        match urgency {
            Urgency::Refresh => self.has_refreshes.store(true, Ordering::Relaxed),
            Urgency::Change => self.has_changes.store(true, Ordering::Relaxed),
        }
    }

    /// Returns the highest urgency of what is unsaved, if it is at least `least`. The caller must then save everything.
    pub fn take(&self, least: Urgency) -> Option<Urgency> {
        let has_changes = self.has_changes.swap(false, Ordering::Relaxed);
        if !has_changes && least == Urgency::Change {
            return None;
        }
        let has_refreshes = self.has_refreshes.swap(false, Ordering::Relaxed);
        if has_changes { Some(Urgency::Change) } else { has_refreshes.then_some(Urgency::Refresh) }
    }
}

#[cfg(test)]
mod tests {
    use super::Urgency::{Change, Refresh};
    use super::*;

    #[test]
    fn a_cache_entry_that_was_only_refreshed_does_not_trigger_an_early_write_of_the_state_file() {
        let unsaved = Unsaved::default();
        unsaved.note(Refresh);
        assert_eq!([Change, Refresh, Refresh].map(|least| unsaved.take(least)), [None, Some(Refresh), None]);
        unsaved.note(Refresh);
        unsaved.note(Change);
        assert_eq!([Change, Refresh].map(|least| unsaved.take(least)), [Some(Change), None]);
    }
}
