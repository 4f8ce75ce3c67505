//! Remembers how the directory has lately rejected a name that [may be locked](super::possible_lockouts).

use std::sync::Arc;
use std::time::Duration;

use super::verdict::Verdict;
use crate::time::Tick;

/// For how long the duration of a name's rejections is used after the last of them.
const DURATION_LIFETIME: Duration = Duration::from_secs(600);
/// One bind that the directory was slow to reject must not stall a device's later binds for long.
const MAX_DURATION: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub(super) struct Rejections {
    last_at: Tick,
    /// The shortest is kept, because an attacker can slow a bind down, but cannot speed it up.
    shortest: Duration,
    /// The last response that said "locked", and when it arrived.
    pub(super) locked: Option<(Tick, Arc<Verdict>)>,
}

impl Rejections {
    /// Adds a rejection that took `duration`. `locked` is its response, if that says "locked".
    pub(super) fn after(earlier: Option<Self>, locked: Option<&Arc<Verdict>>, duration: Duration, now: Tick) -> Self {
        let shortest = earlier.as_ref().and_then(|it| it.duration(now)).unwrap_or(MAX_DURATION).min(duration);
        let locked = locked.map(|verdict| (now, Arc::clone(verdict))).or(earlier.and_then(|it| it.locked));
        Self { last_at: now, shortest, locked }
    }

    pub(super) fn duration(&self, now: Tick) -> Option<Duration> {
        (now.since(self.last_at) < DURATION_LIFETIME).then_some(self.shortest)
    }
}
