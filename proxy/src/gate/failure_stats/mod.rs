//! What is counted for the reports: the devices that send wrong passwords, failed binds by day, and lockouts.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use bindproxy_core::account::{Lockout, LockoutPolicy};
use bindproxy_core::stats::days::{Day, Days};
use bindproxy_core::stats::events::{Event, EventLog, RecordedEvent};
use bindproxy_core::stats::lockouts::Lockouts;
use bindproxy_core::stats::{Attempted, Device, Failed, Offender, Offenders, Ranking};
use bindproxy_core::store::NameKey;
use bindproxy_core::store::record::RecordKey;
use bindproxy_core::time::{ProcessTick, Tick};
use parking_lot::Mutex;

use super::Gate;
use crate::clock::Clock;

/// All devices of a name are in the same table, so that the room does not depend on the number of workers.
const DEVICE_TABLES: usize = 16;
/// Pairs of name and address. All tables together hold 10,000 phones that come through three addresses each.
const PAIRS_PER_TABLE: usize = 2_048;
/// The most events that are listed. They fit into one reply to another member.
pub const MAX_EVENTS: usize = 16_384;

pub(super) struct FailureStats {
    /// One for each worker, so that they do not wait for each other.
    days: Vec<Mutex<Days>>,
    devices: [Mutex<Offenders>; DEVICE_TABLES],
    lockouts: Lockouts,
    /// How the directory locks accounts. `None` while that is not known.
    policy: ArcSwapOption<Lockout>,
    events: Mutex<EventLog>,
    /// Tick 0 of this process's clock, in seconds since 1970.
    epoch: u64,
    /// The start of the counts, in seconds since 1970.
    began: u64,
}

impl FailureStats {
    pub(super) fn new(workers: usize, clock: Clock) -> Self {
        let began = clock.since_1970().as_secs();
        Self {
            days: (0..workers).map(|_| Mutex::default()).collect(),
            devices: std::array::from_fn(|_| Mutex::new(Offenders::new(PAIRS_PER_TABLE))),
            lockouts: Lockouts::default(),
            policy: ArcSwapOption::empty(),
            events: Mutex::new(EventLog::new(MAX_EVENTS)),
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
        if let Some(days) = self.failure_stats.days.get(worker) {
            days.lock().record(Day::of_unix(self.failure_stats.unix(now)), failed);
        }
        self.failure_stats.devices[table_of(device.key.short())].lock().record(device, failed, self.time.of(now));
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
        let recorded = RecordedEvent { event, name, at: self.failure_stats.unix(self.clock.now()) };
        self.failure_stats.events.lock().record(recorded, self.lockout().and_then(Lockout::policy).as_ref());
    }

    /// Sets how the directory locks accounts, or `None` if that is not known.
    pub fn set_lockout(&self, lockout: Option<Lockout>) {
        self.failure_stats.policy.store(lockout.map(Arc::new));
    }

    /// Returns how the directory locks accounts, if it is known.
    pub fn lockout(&self) -> Option<Lockout> {
        self.failure_stats.policy.load().as_deref().copied()
    }

    /// Returns the first `limit` of the devices that are wanted. Each table is copied before `is_wanted` sees it, so that no
    /// bind waits for a search.
    pub fn devices(&self, is_wanted: impl Fn(&Offender) -> bool, limit: usize) -> Ranking {
        let now = self.time.now();
        let lists = self.failure_stats.devices.iter().map(|table| {
            let mut listed = table.lock().list(|_| true, now);
            listed.pairs.retain(&is_wanted);
            listed
        });
        lists.fold(Ranking::default(), Ranking::and).top(limit, now)
    }

    /// Returns all devices of the names with these short hashes.
    pub fn devices_of(&self, names: &[u32]) -> Ranking {
        let now = self.time.now();
        let lists = self.failure_stats.devices.iter().enumerate().filter_map(|(at, table)| {
            let names: Vec<u32> = names.iter().copied().filter(|name| table_of(*name) == at).collect();
            (!names.is_empty()).then(|| table.lock().list(|pair| names.contains(&pair.key.short()), now))
        });
        lists.fold(Ranking::default(), Ranking::and).top(usize::MAX, now)
    }

    /// Returns the failed binds that are due for an audit event, of about `limit` devices at most.
    pub fn take_unreported(&self, interval: Duration, limit: usize) -> Vec<Attempted> {
        let (limit, now) = (limit.div_ceil(DEVICE_TABLES), self.time.now());
        let tables = self.failure_stats.devices.iter();
        let mut due: Vec<_> = tables.flat_map(|table| table.lock().take_unreported(interval, limit, now)).collect();
        due.sort_by_key(|attempted| attempted.last);
        due
    }

    /// Returns the counts of each worker by day.
    pub fn days(&self) -> Vec<Days> {
        self.failure_stats.days.iter().map(|days| days.lock().clone()).collect()
    }

    /// Returns the counts of the events from the day `first` on, and the latest of these events.
    pub fn events(&self, first: Day) -> (Vec<(Day, Event, u64)>, Vec<RecordedEvent>) {
        let events = self.failure_stats.events.lock();
        (events.counts(first), events.latest(first))
    }

    /// Returns true if so many names have failed since the day `first` that lockouts may have gone unnoticed.
    pub fn may_have_missed_lockouts(&self, first: Day) -> bool {
        let now = self.failure_stats.unix(self.clock.now());
        let ago = self.failure_stats.lockouts.lost_until().map(|until| self.time.now().since(until));
        ago.is_some_and(|ago| Day::of_unix(now.saturating_sub(ago.as_secs())) >= first)
    }

    /// Returns the start of the counts, in seconds since 1970.
    pub fn counted_since(&self) -> u64 {
        self.failure_stats.began
    }
}

fn table_of(short_hash: u32) -> usize {
    short_hash as usize % DEVICE_TABLES
}
