//! A resolver that looks past its cache when a connection has failed.
//!
//! The only server is a container, and comes back with another address. Its logins would fail until the cached answer has
//! expired. But a shorter life of all answers would make clients wait sooner for a name server that is silent.

use std::collections::{BTreeSet, HashSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::{ResolveError, Resolver};

/// However many connections fail, the name servers get a question about their host only so often.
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
