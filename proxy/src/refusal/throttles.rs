//! Keeps a flood of refusals from filling the log, whichever addresses it comes from.

use std::time::Duration;

use bindproxy_core::store::Source;
use bindproxy_core::time::ProcessTick;

use crate::log_throttle::LogThrottle;

/// The client that is refused, and when.
#[derive(Clone, Copy, Debug)]
pub struct Client<'a> {
    pub source: Source,
    pub listener: &'a str,
    pub now: ProcessTick,
}

/// One log rate limit for each cause of rejection.
pub(super) struct Throttles<const CAUSES: usize>([LogThrottle; CAUSES]);

impl<const CAUSES: usize> Throttles<CAUSES> {
    pub(super) const fn new() -> Self {
        Self([const { LogThrottle::every(Duration::from_secs(60)) }; CAUSES])
    }

    pub(super) fn is_due(&self, cause: usize, now: ProcessTick) -> bool {
        self.0.get(cause).is_none_or(|throttle| throttle.is_due(now))
    }
}
