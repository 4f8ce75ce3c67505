//! The process's clock. The core crate receives times as ticks (milliseconds), and only the code around it reads a
//! [`Clock`].

use std::time::{Duration, Instant};

use bindproxy_core::time::ProcessTick;

/// The only reader of the process's monotonic clock for [`ProcessTick`]s.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    origin: Instant,
}

impl Clock {
    /// Starts a clock whose current tick is one hour, so that "an hour ago" does not underflow.
    pub fn start() -> Self {
        Self { origin: monotonic() }
    }

    /// Returns the current time with full precision, for measurements.
    pub fn precise(&self) -> Precise {
        Precise(monotonic())
    }

    /// Returns the wall-clock time since 1970. Directories timestamp failed binds and password changes with it.
    #[expect(clippy::disallowed_methods, reason = "the shell's clock is read here and nowhere else")]
    pub fn since_1970(&self) -> Duration {
        #[cfg(test)]
        if let Some((origin, since_1970)) = SIMULATED_WALL_CLOCK.get() {
            return since_1970 + origin.elapsed();
        }
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default()
    }

    /// Returns the wall-clock time in the unit of a certificate's validity.
    pub fn unix_seconds(&self) -> i64 {
        i64::try_from(self.since_1970().as_secs()).unwrap_or(i64::MAX)
    }

    /// Converts a precise point in time to a tick.
    pub fn tick_of(&self, Precise(instant): Precise) -> ProcessTick {
        ProcessTick(ORIGIN_OFFSET_MS).after(instant.duration_since(self.origin))
    }

    pub fn now(&self) -> ProcessTick {
        self.tick_of(self.precise())
    }
}

#[cfg(test)]
thread_local! {
    static SIMULATED_WALL_CLOCK: std::cell::Cell<Option<(Precise, Duration)>> = const { std::cell::Cell::new(None) };
}

/// Sets this thread's wall clock, and lets it follow virtual time.
#[cfg(test)]
pub(crate) fn simulate_wall_clock(since_1970: Duration) {
    SIMULATED_WALL_CLOCK.set(Some((Precise(monotonic()), since_1970)));
}

/// In unit tests, the clock follows tokio's timers, which a test can run in virtual time.
#[inline]
#[expect(clippy::disallowed_methods, reason = "the shell's clock is read here and nowhere else")]
fn monotonic() -> Instant {
    if cfg!(test) { tokio::time::Instant::now().into_std() } else { Instant::now() }
}

/// A precise point in time, for measuring durations. Decisions use ticks.
#[derive(Clone, Copy, Debug)]
pub struct Precise(Instant);

impl Precise {
    pub fn elapsed(self) -> Duration {
        monotonic().duration_since(self.0)
    }
}

/// The first tick, so that subtracting a configured TTL from an early tick does not underflow.
const ORIGIN_OFFSET_MS: u64 = 3_600_000;
