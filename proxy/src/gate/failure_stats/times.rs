//! The dates and ages in the statistics. Members tell each other ages, because their hosts' clocks may differ.

use std::time::Duration;

use bindproxy_help_desk::words::rfc3339;
use serde::{Deserialize, Serialize};

/// Seconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Date(pub u64);

/// Milliseconds before now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Age(pub u64);

impl Date {
    pub fn of(since_1970: Duration) -> Self {
        Self(since_1970.as_secs())
    }

    pub fn since_1970(self) -> Duration {
        Duration::from_secs(self.0)
    }

    pub fn since(self, earlier: Self) -> Duration {
        self.since_1970().saturating_sub(earlier.since_1970())
    }

    pub fn rfc3339(self) -> String {
        rfc3339(i64::try_from(self.0).unwrap_or(i64::MAX))
    }
}

impl Age {
    pub const FOR_EVER: Self = Self(u64::MAX);

    pub fn of(duration: Duration) -> Self {
        u64::try_from(duration.as_millis()).map_or(Self::FOR_EVER, Self)
    }

    pub fn duration(self) -> Duration {
        Duration::from_millis(self.0)
    }

    /// `now` is the time since 1970.
    pub fn date(self, now: Duration) -> Date {
        Date::of(now.saturating_sub(self.duration()))
    }
}
