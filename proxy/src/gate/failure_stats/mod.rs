//! What is counted for the reports: the devices that send incorrect passwords, failed binds by day, and lockouts.

mod inheritance;
mod lockouts;
mod preview;
mod saved_counts;
mod shadow_period;
mod times;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use bindproxy_core::account::Lockout;
use bindproxy_core::stats::continuity::Continuity;
use bindproxy_core::stats::days::{Counts, Day, Days};
use bindproxy_core::stats::events::{Event, EventLog, RecordedEvent};
use bindproxy_core::stats::joint::JointLockouts;
use bindproxy_core::stats::lock_sightings::{BindAtLock, LockSightings};
use bindproxy_core::stats::lockouts::Lockouts;
use bindproxy_core::stats::obstacles::{BlockedBind, BlockedBinds, Obstacle};
use bindproxy_core::stats::{Attempted, Device, Failed, Offender, Offenders, Ranking};
use bindproxy_core::store::{NameKey, NameQuery, Source};
use bindproxy_core::time::{ProcessTick, Tick};
use parking_lot::Mutex;

pub use self::inheritance::{Extent, Parcel};
use self::preview::Preview;
use self::saved_counts::Custody;
pub use self::saved_counts::{CountsId, HandedOverCounts, SavedCounts};
pub use self::times::{Age, Date};
use super::Gate;
use crate::clock::Clock;

/// The number of tables that track failing devices. All devices of one bind name are in the same table, so that the
/// capacity does not depend on the number of workers.
const DEVICE_TABLES: usize = 16;
/// The capacity of one table of failing devices, in pairs of bind name and client address. All tables together hold
/// 10,000 phones that come through three addresses each.
const PAIRS_PER_TABLE: usize = 2_048;
/// The maximum number of events, such as prevented lockouts, that are listed individually. This many fit into one reply
/// to another member.
pub const MAX_EVENTS: usize = 16_384;

pub(super) struct FailureStats {
    /// The daily counts of failed binds, one set for each worker, so that workers do not wait for each other.
    days: Vec<Mutex<Days>>,
    inherited_days: Mutex<Days>,
    devices: [Mutex<Offenders>; DEVICE_TABLES],
    blocked: Mutex<BlockedBinds>,
    lock_sightings: Mutex<LockSightings>,
    /// Detects the prevented lockouts that can be derived from this process's binds alone, without those of other
    /// members.
    lockouts: Lockouts,
    joint_lockouts: JointLockouts,
    /// How the directory locks accounts. `None` while that is not known.
    policy: ArcSwapOption<Lockout>,
    events: Mutex<EventLog>,
    preview: Preview,
    continuity: Mutex<Continuity>,
    custody: Mutex<Custody>,
    /// When shadow mode began, in milliseconds since 1970. `None` while no listener is in shadow mode.
    shadow_began: Mutex<Option<u64>>,
    /// True once the statistics were handed over to another member. They stay here only for the last audit events.
    is_handed_over: AtomicBool,
    /// The start of this process, in milliseconds since 1970.
    started: u64,
    /// Tick 0 of this process's clock, in milliseconds since 1970.
    epoch: u64,
}

impl FailureStats {
    pub(super) fn new(workers: usize, clock: Clock) -> Self {
        let started = clock.since_1970().as_millis() as u64;
        Self {
            days: (0..workers).map(|_| Mutex::default()).collect(),
            devices: std::array::from_fn(|_| Mutex::new(Offenders::new(PAIRS_PER_TABLE))),
            blocked: Mutex::default(),
            lock_sightings: Mutex::default(),
            lockouts: Lockouts::default(),
            policy: ArcSwapOption::empty(),
            events: Mutex::new(EventLog::new(MAX_EVENTS)),
            preview: Preview::new(started / 1000),
            inherited_days: Mutex::default(),
            joint_lockouts: JointLockouts::default(),
            continuity: Mutex::new(Continuity::new(started)),
            custody: Mutex::new(Custody::new()),
            shadow_began: Mutex::new(Some(started)),
            is_handed_over: AtomicBool::new(false),
            started,
            epoch: started.saturating_sub(clock.now().0),
        }
    }

    /// Converts a tick of the process's clock to seconds since 1970.
    fn unix(&self, now: ProcessTick) -> u64 {
        (self.epoch + now.0) / 1000
    }

    fn is_handed_over(&self) -> bool {
        self.is_handed_over.load(Ordering::Relaxed)
    }

    fn shown_devices(&self) -> &[Mutex<Offenders>] {
        if self.is_handed_over() { &[] } else { &self.devices }
    }
}

impl Gate {
    /// Counts a failed bind.
    pub fn record_failure(&self, worker: usize, device: &Device<'_>, failed: Failed, now: ProcessTick) {
        if let Some(days) = self.failure_stats.days.get(worker) {
            days.lock().record(Day::of_unix(self.failure_stats.unix(now)), failed);
        }
        let now = self.time.of(now);
        let is_real_name = || self.is_real_name(device.key, device.source);
        self.failure_stats.devices[table_of(device.key.short())].lock().record(device, failed, is_real_name, now);
        self.count_towards_lockout(&device.key, failed, now);
    }

    /// Returns true if the name is known not to be a password that a user typed into the wrong field.
    pub fn is_real_name(&self, key: NameKey, source: Source) -> bool {
        self.accounts.is_real_name(&self.cache, &key)
            || self.failure_stats.blocked.lock().get(key, source).is_some_and(BlockedBind::shows_account)
    }

    /// Copies devices from a table. A name may have logged in since its first failure, and may be shown from then on.
    fn list_devices(&self, table: &Mutex<Offenders>, is_wanted: impl Fn(&Offender) -> bool, now: Tick) -> Ranking {
        let mut listed = table.lock().list(is_wanted, now);
        for pair in listed.pairs.iter_mut().filter(|pair| pair.shown_name().is_none()) {
            pair.is_real_name = self.is_real_name(pair.key, pair.source);
        }
        listed
    }

    pub fn record_blocked(&self, name: &[u8], source: Source, obstacle: Obstacle) {
        let key = self.cache.hasher().name_key(name);
        self.failure_stats.blocked.lock().record(key, name, source, obstacle, self.time.now());
    }

    pub fn record_bind_at_lock(&self, key: NameKey, name: &[u8], source: Source, bind: BindAtLock) {
        let now = self.time.now();
        if !self.failure_stats.lock_sightings.lock().may_have_counted(key, bind, now) {
            self.failure_stats.blocked.lock().note_uncounted(key, name, source, now);
        }
    }

    pub fn note_refused_right_password(&self, name: &[u8], source: Source) {
        let key = self.cache.hasher().name_key(name);
        self.failure_stats.blocked.lock().note_right_password(key, name, source, self.time.now());
    }

    /// Returns the blocked binds, the latest first.
    pub fn blocked_binds(&self) -> Vec<BlockedBind> {
        let mut binds = self.failure_stats.blocked.lock().list();
        binds.sort_unstable_by_key(|bind| std::cmp::Reverse(bind.at));
        binds
    }

    pub(super) fn note(&self, event: Event, name: NameKey) {
        self.note_past(event, name, Duration::ZERO);
    }

    fn note_past(&self, event: Event, name: NameKey, age: Duration) {
        let at = self.unix_milliseconds().saturating_sub(age.as_millis() as u64) / 1000;
        let recorded = RecordedEvent { event, name, at };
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

    /// Returns the first `limit` failing devices for which `is_wanted` is true. Each table is copied before it is
    /// filtered, so that no bind waits for the table's lock meanwhile.
    pub fn devices(&self, is_wanted: impl Fn(&Offender) -> bool, limit: usize) -> Ranking {
        let now = self.time.now();
        let lists = self.failure_stats.shown_devices().iter().map(|table| {
            let mut listed = self.list_devices(table, |_| true, now);
            listed.pairs.retain(&is_wanted);
            listed
        });
        lists.fold(Ranking::default(), Ranking::and).top(limit, now)
    }

    /// Returns all failing devices of the bind names with these short hashes.
    pub fn devices_of(&self, names: &[u32]) -> Ranking {
        let now = self.time.now();
        let lists = self.failure_stats.shown_devices().iter().enumerate().filter_map(|(at, table)| {
            let names: Vec<u32> = names.iter().copied().filter(|name| table_of(*name) == at).collect();
            (!names.is_empty()).then(|| self.list_devices(table, |pair| names.contains(&pair.key.short()), now))
        });
        lists.fold(Ranking::default(), Ranking::and).top(usize::MAX, now)
    }

    /// Removes from `ranking` the failed attempts whose password the directory has since accepted. Returns the time of
    /// the last bind among the (name, address) pairs that were removed.
    pub fn drop_accepted_passwords(&self, ranking: &mut Ranking) -> Option<Tick> {
        let now = self.time.now();
        let mut dropped_until = None;
        for pair in std::mem::take(&mut ranking.pairs) {
            if !pair.may_have_early_attempts() {
                ranking.pairs.push(pair);
                continue;
            }
            let accepted = self.cache.accepted_passwords(pair.key, now);
            let cached = self.cache.explain(NameQuery::Keys(&[pair.key]), now).map(|it| it.entries).unwrap_or_default();
            let last_seen = pair.last_seen;
            match pair.without_early_attempts(&accepted, &cached) {
                Some(rest) => ranking.pairs.push(rest),
                None => dropped_until = dropped_until.max(Some(last_seen)),
            }
        }
        dropped_until
    }

    /// Returns the failed binds that are due for an audit event, for at most about `limit` devices.
    pub fn take_unreported(&self, interval: Duration, limit: usize) -> Vec<Attempted> {
        let (limit, now) = (limit.div_ceil(DEVICE_TABLES), self.time.now());
        let tables = self.failure_stats.devices.iter();
        let mut due: Vec<_> = tables.flat_map(|table| table.lock().take_unreported(interval, limit, now)).collect();
        due.sort_by_key(|attempted| attempted.last);
        due
    }

    /// Drops the devices that have been silent for a month, and other statistics that have expired.
    pub fn expire_devices(&self) {
        self.expire_preview();
        self.failure_stats.blocked.lock().expire(self.time.now());
        for table in &self.failure_stats.devices {
            table.lock().expire(self.time.now());
        }
    }

    /// Returns the daily counts of failed binds, starting with the day `first`.
    pub fn days(&self, first: Day) -> Vec<(Day, Counts)> {
        if self.failure_stats.is_handed_over() {
            return Vec::new();
        }
        let mut sum = self.failure_stats.inherited_days.lock().clone();
        for worker in &self.failure_stats.days {
            worker.lock().since(first).for_each(|(day, counts)| sum.add(day, counts));
        }
        sum.since(first).collect()
    }

    /// Returns the daily counts of events, such as prevented lockouts, starting with the day `first`, and the latest of
    /// these events.
    pub fn events(&self, first: Day) -> (Vec<(Day, Event, u64)>, Vec<RecordedEvent>) {
        let events = self.failure_stats.events.lock();
        (events.counts(first), events.latest(first))
    }

    fn unix_milliseconds(&self) -> u64 {
        self.failure_stats.epoch + self.clock.now().0
    }
}

fn table_of(short_hash: u32) -> usize {
    short_hash as usize % DEVICE_TABLES
}
