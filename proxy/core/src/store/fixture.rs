//! Fixtures shared by the unit tests of several modules.

use std::time::Duration;

use bindproxy_config::Verdicts;

use super::{HashKey, Keys, Servers, StorePolicy, VerdictRules};

/// Returns the default settings of a process with one upstream and no cluster.
pub(crate) fn policy() -> StorePolicy {
    StorePolicy {
        ttl: Duration::from_secs(900),
        max_ttl: Duration::from_secs(86_400),
        first_ttl: Duration::from_secs(10),
        servers: Servers::One,
        rules: VerdictRules::new(&Verdicts::default()),
        keys: Keys::new(&HashKey::from_bytes([3; 32]), None, true),
        max_clock_skew: Duration::ZERO,
    }
}
