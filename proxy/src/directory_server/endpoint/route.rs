//! Tracks where the open connections lead, so that clients can leave a server that the configuration no longer allows.
//!
//! A connection outlives the configuration that opened it. Its target alone cannot tell whether it is still acceptable:
//! a reload replaces the target when an upstream is merely renamed, and removing one of two CAs affects only the
//! connections that were verified with it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;

use super::Target;
use super::addresses::Address;

/// What all connections to one address with the same settings and certificates have in common.
pub struct Route {
    pub target: Arc<Target>,
    pub address: Arc<Address>,
    /// The certificates that the server has presented. Empty without TLS.
    pub chain: Vec<CertificateDer<'static>>,
    /// A time at which `chain` was valid, since 1970.
    pub verified_at: Duration,
    standing: Mutex<Standing>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    Current,
    /// DNS has stopped listing the server, perhaps only in one response, so its clients stay.
    Unlisted {
        since: ProcessTick,
    },
    /// The configuration no longer allows these connections, but no other server works, so their clients stay.
    Outdated,
    /// The clients on connections with this address and these TLS settings must disconnect or move.
    Retired {
        since: ProcessTick,
        /// The deadline for open paged searches and transactions. `None` if the connection is no longer trusted.
        finish_by: Option<ProcessTick>,
    },
    /// `bindproxy reload --force` has removed the server, so its connections are closed even if requests are
    /// outstanding.
    Revoked,
}

/// The times of a paged search or a transaction, which cannot continue on another connection.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    pub began: ProcessTick,
    pub last_step: ProcessTick,
}

impl Progress {
    /// A paged search or a transaction counts as abandoned after this long without progress. Many clients never finish
    /// their paged search.
    pub const TIMEOUT: Duration = Duration::from_secs(30);

    pub fn beginning(now: ProcessTick) -> Self {
        Self { began: now, last_step: now }
    }
}

impl Route {
    pub fn standing(&self) -> Standing {
        *self.standing.lock()
    }

    /// Returns true if the server was removed, but this paged search or transaction keeps its client there for now.
    pub fn lets_finish(&self, work: Progress, now: ProcessTick) -> bool {
        let Standing::Retired { since, finish_by: Some(deadline) } = self.standing() else { return false };
        work.began <= since && now.since(work.last_step) < Progress::TIMEOUT && now < deadline
    }
}

/// The routes (server address, settings, and certificates) of all open connections of a process.
#[derive(Default)]
pub struct Routes {
    all: Mutex<Vec<Weak<Route>>>,
    has_retired: AtomicBool,
}

impl Routes {
    /// Returns the route for a new connection: the record shared by all connections with the same address, settings,
    /// and certificates.
    pub(crate) fn join(
        &self,
        target: &Arc<Target>,
        address: &Arc<Address>,
        chain: &[CertificateDer<'static>],
        since_1970: Duration,
    ) -> Arc<Route> {
        let mut all = self.all.lock();
        let is_same = |route: &Arc<Route>| {
            Arc::ptr_eq(&route.target, target) && Arc::ptr_eq(&route.address, address) && route.chain == chain
        };
        if let Some(route) = all.iter().filter_map(Weak::upgrade).find(is_same) {
            return route;
        }
        let route = Arc::new(Route {
            target: target.clone(),
            address: address.clone(),
            chain: chain.to_vec(),
            verified_at: since_1970,
            standing: Mutex::new(Standing::Current),
        });
        all.retain(|route| route.strong_count() > 0);
        all.push(Arc::downgrade(&route));
        route
    }

    pub fn open(&self) -> Vec<Arc<Route>> {
        self.all.lock().iter().filter_map(Weak::upgrade).collect()
    }

    /// Asks `judge` for each route whether its connections may stay in use, and stores the answer.
    pub(crate) fn review(&self, judge: impl Fn(&Route) -> Standing) {
        let mut has_retired = false;
        for route in self.open() {
            let standing = judge(&route);
            *route.standing.lock() = standing;
            has_retired |= matches!(standing, Standing::Retired { .. } | Standing::Revoked);
        }
        self.has_retired.store(has_retired, Ordering::Relaxed);
    }

    /// Returns true while a connection that the configuration no longer allows is kept because no other server is known
    /// to work.
    pub fn has_outdated(&self) -> bool {
        self.open().iter().any(|route| route.standing() == Standing::Outdated)
    }

    /// Returns true while a connection must leave its server. Otherwise, sessions need not be woken to check.
    pub fn has_retired(&self) -> bool {
        self.has_retired.load(Ordering::Relaxed)
    }
}
