//! Selects between the short tests that run for every change, and the full ones of `make e2e-full`.

use std::time::Duration;

/// How long something lasts in the core set and in full.
pub fn lasting(core: Duration, all: Duration) -> Duration {
    if cfg!(e2e_full) { all } else { core }
}
