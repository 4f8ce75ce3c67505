//! The time that the members of a cluster share, as this process knows it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bindproxy_core::time::{ProcessTick, Tick};

use crate::clock::Clock;

/// The start of cluster time, 2026-01-01T00:00:00Z, as Unix time.
const EPOCH_UNIX_SECONDS: u64 = 1_767_225_600;

/// Cluster time: the process's monotonic clock plus an offset.
///
/// The bind cache sees only cluster time, so that ticks of different members can be compared. Timers, heartbeats and
/// pools use the process's own clock, which is never set.
#[derive(Debug)]
pub struct ClusterClock {
    clock: Clock,
    /// The offset of cluster time from the process's clock. It is added with wrapping, so that it can be negative.
    ahead: AtomicU64,
}

impl ClusterClock {
    /// Returns the clock of a process without a cluster: cluster time is the process's own.
    pub fn alone(clock: Clock) -> Self {
        Self { clock, ahead: AtomicU64::new(0) }
    }

    /// Returns a clock that is seeded from the wall clock. Only the first member of a cluster keeps that time; a member
    /// that joins others adopts theirs.
    pub fn seeded(clock: Clock) -> Self {
        let seeded = Self::alone(clock);
        seeded.set(seeded.host_time());
        seeded
    }

    /// Returns what the wall clock shows, counted from the start of cluster time.
    pub fn host_time(&self) -> Tick {
        Tick(0).after(self.clock.since_1970().saturating_sub(Duration::from_secs(EPOCH_UNIX_SECONDS)))
    }

    /// Returns the present cluster time.
    pub fn now(&self) -> Tick {
        self.of(self.clock.now())
    }

    /// Converts a tick of the process's own clock to cluster time.
    #[inline]
    pub fn of(&self, process: ProcessTick) -> Tick {
        Tick(process.0.wrapping_add(self.ahead.load(Ordering::Relaxed)))
    }

    /// Sets the present cluster time.
    pub fn set(&self, now: Tick) {
        self.ahead.store(now.0.wrapping_sub(self.clock.now().0), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_cluster_cluster_time_is_process_time() {
        let clock = Clock::start();
        assert_eq!(ClusterClock::alone(clock).of(ProcessTick(77)), Tick(77));
    }

    #[test]
    fn cluster_time_can_be_set_forwards_and_backwards_and_keeps_running() {
        let clock = Clock::start();
        let cluster = ClusterClock::seeded(clock);
        assert!(cluster.now().0 > clock.now().0, "the seed counts from 2026");
        for wanted in [5_u64, 1 << 40, 1_000] {
            let before = clock.now();
            cluster.set(Tick(wanted));
            let now = cluster.now();
            let latest = Tick(wanted).after(clock.now().since(before));
            assert!((Tick(wanted)..=latest).contains(&now), "{now:?}");
        }
    }
}
