//! The settings of the negative cache in the simulations.

use std::time::Duration;

use bindproxy::config::Verdicts;
use bindproxy_core::store::{HashKey, Keys, Servers, StorePolicy, VerdictRules};

#[derive(Clone, Copy, Debug)]
pub(super) struct Ttls {
    pub(super) ttl: Duration,
    pub(super) max_ttl: Duration,
    pub(super) first_ttl: Duration,
    pub(super) servers: Servers,
}

impl Ttls {
    pub(super) fn of(&self, failures_in_a_row: u32) -> Duration {
        (1..failures_in_a_row).fold(self.ttl, |life, _| (life * 2).min(self.max_ttl)).min(self.max_ttl)
    }
}

/// Returns the negative cache's settings, with the hashing keys numbered `current` and `previous`.
pub(super) fn policy(ttls: Ttls, current: u8, previous: Option<u8>) -> StorePolicy {
    let key = |byte| HashKey::from_bytes([byte; 32]);
    StorePolicy {
        ttl: ttls.ttl,
        max_ttl: ttls.max_ttl,
        first_ttl: ttls.first_ttl,
        servers: ttls.servers,
        max_clock_skew: Duration::ZERO,
        rules: VerdictRules::new(&Verdicts::default()),
        keys: Keys::new(&key(current), previous.map(key).as_ref(), true),
    }
}
