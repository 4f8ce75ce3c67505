//! The process's clock. The core receives ticks, and only the code around it reads a [`Clock`].

use std::time::{Duration, Instant};

use bindproxy_core::time::ProcessTick;

/// The only reader of the process's monotonic clock for [`ProcessTick`]s.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    origin: Instant,
}

impl Clock {
    /// Starts a clock whose current tick is one hour, so that "an hour ago" does not underflow.
    #[expect(clippy::disallowed_methods, reason = "the shell's clock is read here and nowhere else")]
    pub fn start() -> Self {
        Self { origin: Instant::now() }
    }

    /// Returns the current time with full precision, for measurements.
    #[expect(clippy::disallowed_methods, reason = "the shell's clock is read here and nowhere else")]
    pub fn precise(&self) -> Precise {
        Precise(Instant::now())
    }

    /// Returns the wall-clock time since 1970. Directories stamp failed binds and password changes with it.
    #[expect(clippy::disallowed_methods, reason = "the shell's clock is read here and nowhere else")]
    pub fn since_1970(&self) -> Duration {
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default()
    }

    /// Converts a precise point in time to a tick.
    pub fn tick_of(&self, Precise(instant): Precise) -> ProcessTick {
        ProcessTick(ORIGIN_OFFSET_MS).after(instant.duration_since(self.origin))
    }

    pub fn now(&self) -> ProcessTick {
        self.tick_of(self.precise())
    }
}

/// A precise point in time, for measuring durations. Decisions use ticks.
#[derive(Clone, Copy, Debug)]
pub struct Precise(Instant);

impl Precise {
    pub fn elapsed(self) -> Duration {
        self.0.elapsed()
    }
}

/// The first tick, so that subtracting a configured TTL from an early tick does not underflow.
const ORIGIN_OFFSET_MS: u64 = 3_600_000;
