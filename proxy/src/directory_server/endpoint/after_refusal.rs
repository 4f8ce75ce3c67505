//! Records what a server does with a connection after it has rejected a search on it. Does no I/O.
//!
//! GLAuth answers the search and then closes the connection, so a bind that is sent next is lost.

use std::sync::atomic::{AtomicU8, Ordering};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Behavior {
    KeepsOpen = 1,
    Closes = 2,
}

/// A [`Behavior`], or 0 while none was seen.
#[derive(Debug, Default)]
pub struct AfterRefusal(AtomicU8);

impl AfterRefusal {
    pub fn note(&self, behavior: Behavior) {
        self.0.store(behavior as u8, Ordering::Relaxed);
    }

    pub fn keeps_open(&self) -> bool {
        self.0.load(Ordering::Relaxed) == Behavior::KeepsOpen as u8
    }

    pub fn closes(&self) -> bool {
        self.0.load(Ordering::Relaxed) == Behavior::Closes as u8
    }

    /// Forgets the observed behavior, so that the next rejected search determines it again. The server may have been
    /// replaced.
    pub fn forget(&self) {
        self.0.store(0, Ordering::Relaxed);
    }
}
