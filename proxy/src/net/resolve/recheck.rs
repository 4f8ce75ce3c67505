//! A resolver that bypasses its cache after a connection has failed.
//!
//! Suppose that the only directory server is a container that restarts with another address. Logins would fail until
//! the cached answer has expired. A shorter TTL for all answers is no alternative, because clients would then wait
//! sooner for an unresponsive name server.

use std::collections::{BTreeSet, HashSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::{ResolveError, Resolver};

/// The minimum interval between repeated lookups of a host, however many connections fail.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

pub struct RecheckingResolver {
    cached: Resolver,
    fresh: Resolver,
    /// The hosts that are being looked up anew.
    rechecking: Mutex<HashSet<String>>,
}

impl Default for RecheckingResolver {
    fn default() -> Self {
        Self {
            cached: Resolver::default(),
            fresh: Resolver::with_max_ttl(RECHECK_INTERVAL),
            rechecking: Mutex::default(),
        }
    }
}

impl RecheckingResolver {
    pub async fn addresses(&self, host: &str) -> Result<Vec<IpAddr>, ResolveError> {
        self.cached.addresses(host).await
    }

    /// Asks the name servers in the background. The cached answers stay, unless they give other addresses for `host`.
    pub fn recheck(self: &Arc<Self>, host: &str) {
        if !self.rechecking.lock().insert(host.to_owned()) {
            return;
        }
        let resolver = self.clone();
        let host = host.to_owned();
        tokio::spawn(async move {
            if resolver.has_moved(&host).await {
                resolver.cached.clear_cache();
            }
            resolver.rechecking.lock().remove(&host);
        });
    }

    async fn has_moved(&self, host: &str) -> bool {
        let Ok(present) = self.fresh.addresses(host).await else { return false };
        let Ok(cached) = self.cached.addresses(host).await else { return false };
        BTreeSet::from_iter(present) != BTreeSet::from_iter(cached)
    }
}
