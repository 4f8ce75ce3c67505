//! What is counted for the reports: the devices that send wrong passwords, failed binds by day, and lockouts.

use std::collections::VecDeque;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use bindproxy_core::account::{Lockout, LockoutPolicy};
use bindproxy_core::stats::days::{Day, Days};
use bindproxy_core::stats::lockouts::Lockouts;
use bindproxy_core::stats::{Device, Failed, Offenders};
use bindproxy_core::store::NameKey;
use bindproxy_core::store::record::RecordKey;
use bindproxy_core::time::{ProcessTick, Tick};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::Gate;
use crate::clock::Clock;

/// Pairs of account name and client address that the offenders report keeps for each worker.
const OFFENDERS_PER_WORKER: usize = 2_048;
/// The most events that are kept. The oldest are dropped first.
const MAX_EVENTS: usize = 4_096;

/// An event that the report counts one by one, because several members may see the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Event {
    /// The account would have been locked without the cache.
    LockoutPrevented,
    /// The directory locked the account in shadow mode. `Enforce` would have prevented it.
    LockoutPreventable,
    /// The directory locked the account in shadow mode, and would have with `Enforce`.
    LockoutInevitable,
    /// `Enforce` would have refused a right password.
    RightPassword,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordedEvent {
    pub event: Event,
    pub name: NameKey,
    /// Seconds since 1970.
    pub at: u64,
}

struct WorkerCounts {
    days: Days,
    /// The devices that keep sending the same wrong password.
    offenders: Offenders,
}

pub(super) struct FailureStats {
    /// One for each worker, so that they do not wait for each other.
    counted: Vec<Mutex<WorkerCounts>>,
    lockouts: Lockouts,
    /// How the directory locks accounts. `None` while that is not known.
    policy: ArcSwapOption<Lockout>,
    events: Mutex<VecDeque<RecordedEvent>>,
    /// Tick 0 of this process's clock, in seconds since 1970.
    epoch: u64,
    /// The start of the counts, in seconds since 1970.
    began: u64,
}

impl FailureStats {
    pub(super) fn new(workers: usize, clock: Clock) -> Self {
        let counted =
            || Mutex::new(WorkerCounts { days: Days::default(), offenders: Offenders::new(OFFENDERS_PER_WORKER) });
        let began = clock.since_1970().as_secs();
        Self {
            counted: (0..workers).map(|_| counted()).collect(),
            lockouts: Lockouts::default(),
            policy: ArcSwapOption::empty(),
            events: Mutex::default(),
            epoch: began.saturating_sub(clock.now().0 / 1000),
            began,
        }
    }

    /// Converts a tick of the process's clock to seconds since 1970.
    fn unix(&self, now: ProcessTick) -> u64 {
        self.epoch + now.0 / 1000
    }
}

impl Gate {
    /// Counts a failed bind.
    pub fn record_failure(&self, worker: usize, device: &Device<'_>, failed: Failed, now: ProcessTick) {
        if let Some(counted) = self.failure_stats.counted.get(worker) {
            let mut counted = counted.lock();
            counted.days.record(Day::of_unix(self.failure_stats.unix(now)), failed);
            counted.offenders.record(device, failed, self.time.of(now));
        }
        let Some(usual) = self.lockout().and_then(Lockout::policy) else { return };
        let Some(max_failures) = self.accounts.threshold(&device.key, usual.max_failures) else { return };
        let policy = LockoutPolicy { max_failures, ..usual };
        let (name, at) = (device.key, self.time.of(now));
        let known =
            |since| self.would_have_counted(&name, since).then(|| self.cache.attempts_within(&name, policy.window, at));
        if self.failure_stats.lockouts.failed(&name, failed, &policy, known, at) {
            self.metrics.lockout_prevented();
            // The report counts one lockout for all names of an account.
            self.note(Event::LockoutPrevented, self.accounts.id(&name).map_or(name, |account| NameKey(account.0)));
        }
    }

    /// Returns false if the name's failures since this time may not have added up at the directory.
    fn would_have_counted(&self, name: &NameKey, since: Tick) -> bool {
        let Some(account) = self.accounts.id(name) else { return self.cache.shards().has_logged_in(name) };
        let record = self.cache.record(RecordKey::Account(account));
        // Active Directory does not count a recent former password, however often a phone sends it.
        let is_spared = record.failures().next_back().is_some_and(|(_, failed)| failed.spent == 0);
        // A login under another name or at another member has reset the counter.
        !is_spared && record.last_success() <= Some(since.next())
    }

    /// Counts a lockout that the directory made because of a bind in shadow mode.
    pub fn record_lockout(&self, name: NameKey) {
        let Some(policy) = self.lockout().and_then(Lockout::policy) else { return };
        let now = self.time.now();
        let known = self.cache.attempts_within(&name, policy.window, now);
        let event = match self.failure_stats.lockouts.locked(&name, &policy, known, now) {
            Some(true) => Event::LockoutPreventable,
            Some(false) => Event::LockoutInevitable,
            None => return,
        };
        self.note(event, name);
    }

    /// Notes that a password of this name was right.
    pub(super) fn record_success(&self, name: &NameKey) {
        if self.failure_stats.policy.load().is_some() {
            self.failure_stats.lockouts.succeeded(name, self.time.now());
        }
    }

    pub(super) fn note(&self, event: Event, name: NameKey) {
        let mut events = self.failure_stats.events.lock();
        if events.len() == MAX_EVENTS {
            events.pop_front();
        }
        events.push_back(RecordedEvent { event, name, at: self.failure_stats.unix(self.clock.now()) });
    }

    /// Sets how the directory locks accounts, or `None` if that is not known.
    pub fn set_lockout(&self, lockout: Option<Lockout>) {
        self.failure_stats.policy.store(lockout.map(Arc::new));
    }

    /// Returns how the directory locks accounts, if it is known.
    #[must_use]
    pub fn lockout(&self) -> Option<Lockout> {
        self.failure_stats.policy.load().as_deref().copied()
    }

    /// Copies the sketches one at a time, so that no bind waits for the report.
    #[must_use]
    pub fn offenders(&self) -> Vec<Offenders> {
        self.failure_stats.counted.iter().map(|counted| counted.lock().offenders.clone()).collect()
    }

    /// Returns the counts of each worker by day.
    #[must_use]
    pub fn days(&self) -> Vec<Days> {
        self.failure_stats.counted.iter().map(|counted| counted.lock().days.clone()).collect()
    }

    /// Returns the events, the oldest first.
    #[must_use]
    pub fn events(&self) -> Vec<RecordedEvent> {
        self.failure_stats.events.lock().iter().copied().collect()
    }

    /// Returns the start of the counts, in seconds since 1970.
    #[must_use]
    pub fn counted_since(&self) -> u64 {
        self.failure_stats.began
    }
}
