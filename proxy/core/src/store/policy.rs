//! The settings of the store.

use std::time::Duration;

use super::key::Keys;
use super::rules::VerdictRules;
use super::ttl::{Servers, Ttls};

/// Settings that can change while the cache runs.
#[derive(Clone, Debug)]
pub struct StorePolicy {
    /// TTL of a password's first failure.
    pub ttl: Duration,
    /// Upper limit of the TTL, which doubles with each failure. Flushes and password changes are remembered for the
    /// same time.
    pub max_ttl: Duration,
    /// TTL of a failure that may soon be outdated, such as the first one of the last known-good password.
    pub first_ttl: Duration,
    pub servers: Servers,
    /// How far the clearing of failures, as by a flush, reaches ahead of this node's clock. It must also cover attempts
    /// of peers whose clocks are ahead by a network delay.
    pub max_clock_skew: Duration,
    pub rules: VerdictRules,
    pub keys: Keys,
}

impl StorePolicy {
    pub(super) fn ttls(&self) -> Ttls {
        Ttls { ttl: self.ttl, max_ttl: self.max_ttl, first_ttl: self.first_ttl, servers: self.servers }
    }
}
