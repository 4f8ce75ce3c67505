//! Records the failed binds at a server until it has authenticated a user, so that they can be removed from the
//! negative cache if the server was configured by mistake.
//!
//! A server that was configured by mistake, such as one of another directory, rejects every correct password. When the
//! mistake is corrected, these failures must leave the negative cache too, or users stay rejected for a whole TTL.

use std::sync::atomic::{AtomicBool, Ordering};

use bindproxy_core::store::{ProvisionalFailure, ProvisionalFailures};
use parking_lot::Mutex;

#[derive(Default)]
pub struct Probation {
    has_authenticated: AtomicBool,
    failures: Mutex<ProvisionalFailures>,
}

impl Probation {
    /// Returns true once the server has accepted a client's password.
    pub fn has_authenticated(&self) -> bool {
        self.has_authenticated.load(Ordering::Relaxed)
    }

    #[inline]
    pub(super) fn note_success(&self) {
        if !self.has_authenticated() {
            self.has_authenticated.store(true, Ordering::Relaxed);
            *self.failures.lock() = ProvisionalFailures::default();
        }
    }

    pub fn note_failure(&self, failure: &ProvisionalFailure) {
        if !self.has_authenticated() {
            self.failures.lock().add(failure.clone());
        }
    }

    /// Takes over what was recorded for this server under its previous name: whether it has authenticated a user, and
    /// its failed binds.
    pub fn inherit(&self, former: &Self) {
        match former.take_failures() {
            Some(failures) => self.failures.lock().append(failures),
            None => self.note_success(),
        }
    }

    /// Returns the failed binds to remove from the negative cache when the server is removed from the configuration.
    pub fn take_failures(&self) -> Option<ProvisionalFailures> {
        (!self.has_authenticated()).then(|| std::mem::take(&mut *self.failures.lock()))
    }
}
