//! Recognizes the servers that a reload keeps under another name, such as a hostname in place of an IP address.
//!
//! Otherwise, their clients would be disconnected or no longer covered by health checks, and a replica that was known to
//! be empty would count as healthy.

use std::sync::Arc;

use futures_util::future::join_all;

use super::targets::Targets;
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::route::{Route, Standing};

/// Passes what is known about the `previous` servers on to the new ones of `next` at the same addresses. Returns the
/// servers that are really gone.
pub async fn hand_over(previous: &Targets, next: &Targets, dialer: &Dialer) -> Vec<Arc<Target>> {
    let mut gone: Vec<_> = previous.with_unlisted().filter(|old| next.has_removed(old)).cloned().collect();
    let orphans = orphans(previous, dialer);
    if gone.is_empty() && orphans.is_empty() {
        return gone;
    }
    let added = resolve_added(previous, next, dialer).await;
    adopt(&orphans, &added);
    gone.retain(|old| {
        let addresses = old.state.addresses.all();
        let heirs: Vec<_> =
            addresses.iter().filter_map(|address| added.iter().find(|new| new.adopt(old, address))).collect();
        let by_addresses = heirs.first().filter(|_| heirs.len() == addresses.len()).map(|heir| **heir);
        let heir = by_addresses.or_else(|| next.with_unlisted().find(|kept| kept.endpoint == old.endpoint));
        if let Some(heir) = heir {
            heir.state.probation.inherit(&old.state.probation);
        }
        heir.is_none()
    });
    gone
}

/// A server that a reload or DNS has removed may return while it still has clients.
pub async fn adopt_returned(previous: &Targets, next: &Targets, dialer: &Dialer) {
    let orphans = orphans(previous, dialer);
    if !orphans.is_empty() {
        adopt(&orphans, &resolve_added(previous, next, dialer).await);
    }
}

/// Returns the routes (addresses with their connection settings) of removed servers that still have clients.
fn orphans(previous: &Targets, dialer: &Dialer) -> Vec<Arc<Route>> {
    let mut orphans = dialer.routes.open();
    orphans.retain(|route| !matches!(route.standing(), Standing::Current | Standing::Unlisted { .. }));
    orphans.retain(|route| previous.has_removed(&route.target));
    orphans
}

fn adopt(orphans: &[Arc<Route>], added: &[&Arc<Target>]) {
    for route in orphans {
        _ = added.iter().any(|new| new.adopt(&route.target, &route.address));
    }
}

async fn resolve_added<'a>(previous: &Targets, next: &'a Targets, dialer: &Dialer) -> Vec<&'a Arc<Target>> {
    let added: Vec<_> = next.with_unlisted().filter(|new| previous.has_removed(new)).collect();
    let limit = next.policy.connect_timeout_seconds.duration();
    // Ignore lookup errors here, because the health check reports a name that does not resolve.
    join_all(added.iter().map(|new| dialer.addresses(new, limit))).await;
    added
}
