//! Detects password spraying, in which an attacker tries one password at many accounts. Holds the tables for all
//! workers, and the key that hashes a password without its name.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bindproxy_core::store::sprays::{Insertion, ObservedBind, PasswordHash, Sprays};
use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;
use rand::RngExt as _;
use zeroize::Zeroizing;

use crate::config::{Config, SprayingMode};
use crate::metrics::SprayMetrics;

/// All times are ticks of this process's clock.
pub struct SprayWatch {
    /// Random for each process, and never stored or sent.
    key: Zeroizing<[u8; 32]>,
    /// The tables that detect password spraying. `None` if `spraying` is not configured.
    tables: Mutex<Option<Sprays>>,
    // These three fields mirror the state of the tables, so that most binds need neither the hash nor the lock.
    is_on: AtomicBool,
    refuses: AtomicBool,
    quiet_from: AtomicU64,
    metrics: SprayMetrics,
}

impl SprayWatch {
    pub(super) fn new(metrics: SprayMetrics) -> Self {
        Self {
            key: Zeroizing::new(crate::random::rng().random()),
            tables: Mutex::new(None),
            is_on: AtomicBool::new(false),
            refuses: AtomicBool::new(false),
            quiet_from: AtomicU64::new(0),
            metrics,
        }
    }

    /// Applies a configuration. One without `spraying` wipes the tables.
    pub fn configure(&self, config: &Config) {
        let interval = config.audit.as_ref().map(|audit| audit.interval_seconds.duration());
        let mut tables = self.tables.lock();
        match (&mut *tables, config.spraying) {
            (Some(tables), Some(rules)) => tables.configure(rules, interval),
            (tables, rules) => *tables = rules.map(|rules| Sprays::new(rules, interval)),
        }
        self.is_on.store(tables.is_some(), Ordering::Relaxed);
        self.refuses.store(config.spraying.is_some_and(|rules| rules.mode == SprayingMode::Refuse), Ordering::Relaxed);
        self.quiet_from.store(tables.as_ref().map_or(0, |tables| tables.quiet_from().0), Ordering::Relaxed);
    }

    pub fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Relaxed)
    }

    /// Returns false if no password is currently being rejected as sprayed.
    pub fn may_refuse(&self, now: ProcessTick) -> bool {
        self.refuses.load(Ordering::Relaxed) && self.has_any(now)
    }

    /// Returns true if a bind with this password must not reach the directory, and counts the refusal.
    pub fn refuse(&self, password: &[u8], bind: &ObservedBind<'_>, now: ProcessTick) -> bool {
        self.with_hash(password, |tables, hash| tables.refuse(hash, bind, now))
    }

    /// Counts an incorrect password for the detection of spraying.
    pub fn failed(&self, password: &[u8], bind: &ObservedBind<'_>, now: ProcessTick) {
        if self.with_hash(password, |tables, hash| tables.failed(hash, bind, now) == Insertion::Evicted) {
            self.metrics.evictions.inc();
        }
    }

    /// Records a hit if a correct password is a sprayed one. While no password is sprayed, the password is not hashed.
    pub fn accepted(&self, password: &[u8], bind: &ObservedBind<'_>, now: ProcessTick) {
        if self.has_any(now) && self.with_hash(password, |tables, hash| tables.accepted(hash, bind, now)) {
            self.metrics.hits.inc();
        }
    }

    /// Reads or changes the tables. Returns `None` without `spraying`.
    pub fn with<T>(&self, then: impl FnOnce(&mut Sprays) -> T) -> Option<T> {
        let mut tables = self.tables.lock();
        let tables = tables.as_mut()?;
        let (before, result) = (tables.quiet_from(), then(tables));
        if tables.quiet_from() != before {
            self.quiet_from.store(tables.quiet_from().0, Ordering::Relaxed);
        }
        Some(result)
    }

    fn has_any(&self, now: ProcessTick) -> bool {
        now.0 < self.quiet_from.load(Ordering::Relaxed)
    }

    fn with_hash(&self, password: &[u8], then: impl FnOnce(&mut Sprays, PasswordHash) -> bool) -> bool {
        let [a, b, c, d, e, f, g, h, ..] = *blake3::keyed_hash(&self.key, password).as_bytes();
        self.with(|tables| then(tables, PasswordHash(u64::from_le_bytes([a, b, c, d, e, f, g, h])))) == Some(true)
    }
}
