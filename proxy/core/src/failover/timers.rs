//! Measures durations while a plan is made, and finds out when that plan expires.

use std::cell::Cell;
use std::time::Duration;

use crate::time::ProcessTick;

/// No plan lasts longer. Clients' answers and connections change without an observation, so they must be sampled.
const MAX_PLAN_LIFETIME: Duration = Duration::from_secs(1);

pub(super) struct Timers {
    pub(super) now: ProcessTick,
    expires: Cell<ProcessTick>,
}

impl Timers {
    pub(super) fn new(now: ProcessTick) -> Self {
        Self { now, expires: Cell::new(now.after(MAX_PLAN_LIFETIME)) }
    }

    /// Returns true if `duration` has passed since `start`. Otherwise, the plan expires when it has.
    pub(super) fn has_passed(&self, duration: Duration, start: ProcessTick) -> bool {
        let end = start.after(duration);
        if end > self.now {
            self.expires.set(self.expires.get().min(end));
        }
        end <= self.now
    }

    pub(super) fn expires(&self) -> ProcessTick {
        self.expires.get()
    }
}
