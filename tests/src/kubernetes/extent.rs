//! Selects between the short tests that run for every change, and the full ones of `make e2e-full`.

use std::time::Duration;

/// Returns one duration for the short (core) test set, and another for the full set.
pub fn lasting(core: Duration, all: Duration) -> Duration {
    if cfg!(e2e_full) { all } else { core }
}
