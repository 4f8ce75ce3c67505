//! Tracks the period in which a server's rejections may be due to an outage of its password backend. Also paces the
//! extra tries, in which a cached failed password is forwarded again to test whether the outage is over.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use super::fact::FailureFact;
use super::ttl::Ttls;
use crate::time::Tick;

#[derive(Clone, Copy, Debug)]
pub(super) struct Suspicion {
    /// The start of the suspected outage: one TTL before the server became suspect, because an outage takes a while to
    /// become visible at a small site.
    since: Tick,
    /// The start of the suspected outage like `since`, but not before the end of the previous outage.
    first_failures_since: Tick,
    /// The end of the suspected outage: one TTL after the last cached failure from a suspect server expires. This
    /// period outlasts the server's suspect status: after the repair, logins by unaffected users may clear that status
    /// before any affected user has logged in.
    until: Tick,
    /// The pauses between extra tries (cached failed passwords that are forwarded again) grow with the time since this
    /// moment.
    began: Tick,
    last_good_refused: Tick,
    next_try: Tick,
}

/// The end of an outage: a password that had failed during the suspected outage has succeeded at the time `at`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Recovery {
    pub(super) suspicion: Suspicion,
    pub(super) at: Tick,
}

#[derive(Clone, Copy, Debug, Default)]
struct SuspectsState {
    suspicion: Option<Suspicion>,
    /// Set from the end of an outage until the failures that were cached during it are cleared.
    recovery: Option<Recovery>,
    last_recovery: Tick,
}

/// The state of a suspected password backend outage. All servers share it, because a cached failure does not record
/// which server caused it.
#[derive(Debug, Default)]
pub(super) struct Suspects {
    /// True while a password backend outage is suspected, so that logins at other times need not take the lock.
    is_active: AtomicBool,
    state: Mutex<SuspectsState>,
}

impl Suspicion {
    /// Returns true if the password may have failed for the first time in this outage. `good_until` is the time of its
    /// first failure, if it was correct before; otherwise that time is estimated from how often its TTL has doubled. A
    /// phone that has been failing since yesterday does not qualify. Nor does a failure that two recoveries from an
    /// outage have cleared, so a flapping backend cannot make a phone lock its account.
    pub(super) fn covers(&self, failure: &FailureFact, good_until: Option<Tick>, ttls: &Ttls, now: Tick) -> bool {
        let attempts = ttls.attempts_within(failure.level, failure.stamp.at(), Some(now.since(self.since)), now);
        good_until >= Some(self.first_failures_since) || attempts >= u32::from(failure.level.max(1))
    }

    pub(super) fn is_try_due(&self, now: Tick) -> bool {
        now >= self.next_try
    }

    /// Records an extra try: a cached failed password was forwarded to test whether the outage is over. With pauses
    /// that grow by a quarter each time, twenty users provide enough tries for a whole TTL, and the wait after the
    /// repair stays short compared with the outage.
    fn note_try(&mut self, at: Tick, ttls: &Ttls) {
        self.next_try = self.next_try.max(at.after(ttls.first_ttl.max(at.since(self.began) / 4)));
    }
}

impl Suspects {
    #[inline]
    pub(super) fn is_active(&self) -> bool {
        self.is_active.load(Ordering::Relaxed)
    }

    fn change<R>(&self, now: Tick, change: impl FnOnce(&mut SuspectsState) -> R) -> R {
        let mut state = self.state.lock();
        state.suspicion.take_if(|suspicion| now >= suspicion.until);
        let result = change(&mut state);
        self.is_active.store(state.suspicion.is_some(), Ordering::Relaxed);
        result
    }

    pub(super) fn current(&self, now: Tick) -> Option<Suspicion> {
        self.change(now, |state| state.suspicion)
    }

    /// Notes that a server with a suspected outage has rejected a password, which is cached until `expires`.
    pub(super) fn note_failure(&self, was_last_good: bool, expires: Tick, ttls: &Ttls, now: Tick) {
        let since = Tick(now.0.saturating_sub(Tick(0).after(ttls.ttl).0));
        let next_try = now.after(ttls.first_ttl);
        self.change(now, |state| {
            let first_failures_since = since.max(state.last_recovery);
            let new =
                Suspicion { since, first_failures_since, until: now, began: now, last_good_refused: now, next_try };
            let suspicion = state.suspicion.get_or_insert(new);
            if was_last_good {
                // Three phones with old passwords can make a quiet server look like it has an outage for days, and the
                // pauses between test binds keep growing meanwhile. A real outage must not inherit those long pauses.
                if now.since(suspicion.last_good_refused) >= ttls.ttl {
                    (suspicion.began, suspicion.next_try) = (now, next_try);
                }
                suspicion.last_good_refused = now;
            }
            suspicion.until = suspicion.until.max(expires.after(ttls.ttl));
        });
    }

    /// Notes that another member has granted an extra try: it let a cached failed password through to test whether the
    /// outage is over.
    pub(super) fn note_try(&self, at: Tick, ttls: &Ttls, now: Tick) {
        self.change(now, |state| state.suspicion.iter_mut().for_each(|suspicion| suspicion.note_try(at, ttls)));
    }

    /// Ends the suspected outage, because a password that had failed during it was accepted at the time `at`.
    pub(super) fn recover(&self, at: Tick, now: Tick) {
        self.change(now, |state| {
            if let Some(suspicion) = state.suspicion.take() {
                (state.recovery, state.last_recovery) = (Some(Recovery { suspicion, at }), at);
            }
        });
    }

    pub(super) fn take_recovery(&self, now: Tick) -> Option<Recovery> {
        self.change(now, |state| state.recovery.take())
    }

    /// Returns true if it is time to forward a cached failed password to test whether the outage is over. The caller
    /// must then forward it.
    pub(super) fn take_try(&self, ttls: &Ttls, now: Tick) -> bool {
        self.change(now, |state| {
            let due = state.suspicion.as_mut().filter(|suspicion| suspicion.is_try_due(now));
            due.map(|suspicion| suspicion.note_try(now, ttls)).is_some()
        })
    }
}

#[cfg(test)]
impl Clone for Suspects {
    fn clone(&self) -> Self {
        Self { is_active: self.is_active().into(), state: Mutex::new(*self.state.lock()) }
    }
}
