//! Types for points in time: one for cluster time, and one for the process's monotonic clock.

use std::time::Duration;

/// The largest difference between two clocks at which the order of their recorded events can still be trusted: 5 s.
pub(crate) const MAX_CLOCK_JUMP: Duration = Duration::from_secs(5);

macro_rules! tick {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub u64);

        impl $name {
            /// Returns the tick `duration` later. Saturates instead of wrapping.
            pub fn after(self, duration: Duration) -> Self {
                Self(self.0.saturating_add(millis(duration)))
            }

            /// Returns the tick that is `duration` earlier, or the first one.
            pub fn before(self, duration: Duration) -> Self {
                Self(self.0.saturating_sub(millis(duration)))
            }

            /// Returns the time since `earlier`, or zero if it is in the future.
            pub fn since(self, earlier: Self) -> Duration {
                Duration::from_millis(self.0.saturating_sub(earlier.0))
            }

            /// Returns the time until `later`, or zero if it has passed.
            pub fn until(self, later: Self) -> Duration {
                later.since(self)
            }
        }
    };
}

tick! {
    /// A point in cluster time, in milliseconds: members can compare it, and it jumps when a member adopts the others' time.
    ///
    /// Members send each other remaining TTLs instead of points in time, so that a skewed clock cannot lengthen the
    /// time for which a password is rejected.
    #[derive(serde::Serialize, serde::Deserialize)]
    Tick
}

tick! {
    /// A point in time in milliseconds, on the monotonic clock of this process. It never jumps, so time limits use it.
    ProcessTick
}

impl Tick {
    /// Returns the first tick that sorts after this one.
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
