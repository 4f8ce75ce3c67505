//! Waiting on conditions. No suite sleeps for luck: it waits until something is so, or fails
//! saying what did not come about.

use std::time::{Duration, Instant};

/// A limit for what takes milliseconds; only a failing test waits so long.
pub const PATIENCE: Duration = Duration::from_secs(20);

/// Polls `condition` until it yields a value.
///
/// Panics after `limit`, naming `what` was waited for.
#[expect(clippy::disallowed_methods, reason = "tests measure real time against real servers")]
pub fn until<T>(what: &str, limit: Duration, mut condition: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    let mut pause = Duration::from_millis(2);
    loop {
        if let Some(value) = condition() {
            return value;
        }
        assert!(start.elapsed() < limit, "waited {limit:?} in vain for {what}");
        std::thread::sleep(pause);
        pause = (pause * 2).min(Duration::from_millis(100));
    }
}

/// Polls `condition` until it holds; see [`until`].
pub fn until_true(what: &str, limit: Duration, mut condition: impl FnMut() -> bool) {
    until(what, limit, || condition().then_some(()));
}

/// Waits until `holds`, as [`until_true`] does, without blocking the runtime; at most [`PATIENCE`].
#[expect(clippy::disallowed_methods, reason = "tests measure real time against real servers")]
pub async fn eventually(what: &str, holds: impl Fn() -> bool) {
    let start = Instant::now();
    while !holds() {
        assert!(start.elapsed() < PATIENCE, "waited {PATIENCE:?} in vain for {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Measures how long something takes.
#[derive(Clone, Copy, Debug)]
pub struct Stopwatch(Instant);

impl Stopwatch {
    #[expect(clippy::disallowed_methods, reason = "tests measure real time against real servers")]
    pub fn start() -> Self {
        Self(Instant::now())
    }

    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }

    /// Returns whether a timer of the proxy that began after this stopwatch may have run for `time`. Its clock counts
    /// in milliseconds, so it can seem a little early.
    pub fn has_reached(&self, time: Duration) -> bool {
        self.elapsed() + Duration::from_millis(20) >= time
    }

    /// Prints `what` with the time it took.
    pub fn report(&self, what: &str) {
        println!("{what}: {:.2} s", self.elapsed().as_secs_f64());
    }
}
