//! Decides which open connections lead to a server that was removed, or that is no longer trusted.

use std::collections::BTreeSet;
use std::sync::Arc;

use bindproxy_core::time::ProcessTick;

use super::discover::endpoints::Endpoints;
use super::discover::listing::UNLISTED_GRACE;
use super::targets::{Removal, Targets};
use crate::directory_server::endpoint::route::{Route, Routes, Standing};
use crate::directory_server::endpoint::{Target, TargetAddress};

/// Updates, for each route (the connections to one address with the same settings), whether its clients may stay or
/// must leave. Called every second.
pub fn review(routes: &Routes, targets: &Targets, now: ProcessTick) {
    routes.review(|route| {
        let standing = route.standing();
        let gone_since = if let Standing::Unlisted { since } = standing { since } else { now };
        match standing {
            _ if is_listed(route, targets) => Standing::Current,
            _ if targets.removal == Removal::AtOnce => Standing::Revoked,
            Standing::Revoked => standing,
            _ if is_unlisted(route, targets) => Standing::Unlisted { since: gone_since },
            _ if targets.removal == Removal::WhenReplaced && !has_proven_server(targets) => Standing::Outdated,
            Standing::Retired { .. } => standing,
            Standing::Current | Standing::Unlisted { .. } | Standing::Outdated => {
                let is_untrusted = targets.with_unlisted().any(|target| leads_to(route, target));
                Standing::Retired { since: now, finish_by: (!is_untrusted).then(|| gone_since.after(UNLISTED_GRACE)) }
            }
        }
    });
}

/// Returns a warning for each server that still has connections although the configuration no longer allows them.
pub fn warnings(routes: &Routes) -> BTreeSet<String> {
    let warning = |route: &Arc<Route>| {
        let endpoint = &route.target.endpoint;
        let outlook = match route.standing() {
            Standing::Current | Standing::Revoked => return None,
            Standing::Unlisted { .. } => {
                return Some(format!(
                    "connections to {endpoint} are still open, but DNS no longer lists that server; they are closed if it \
                     fails or stays unlisted for 5 minutes"
                ));
            }
            Standing::Outdated => "they stay until a configured server responds",
            Standing::Retired { .. } => "they are closed when their requests, paged searches, and transactions finish",
        };
        Some(format!(
            "connections to {endpoint} are still open, but that server was removed or is no longer trusted; {outlook}"
        ))
    };
    routes.open().iter().filter_map(warning).collect()
}

pub fn is_listed(route: &Route, targets: &Targets) -> bool {
    targets.upstreams().iter().any(|it| it.iter().any(|target| allows(route, it, target)))
}

fn is_unlisted(route: &Route, targets: &Targets) -> bool {
    targets.upstreams().iter().any(|it| it.unlisted().iter().any(|target| allows(route, it, target)))
}

/// Returns whether a configured server has shown that it works. A new server counts as up until it fails. If that were
/// enough, a configuration change to a server that is down would disconnect the only clients that still work.
fn has_proven_server(targets: &Targets) -> bool {
    targets.iter().any(|target| {
        let plan = target.plan();
        // A substitute may be empty, unless it has authenticated a user.
        let works = plan.is_healthy() || (plan.is_working() && target.state.probation.has_authenticated());
        works && plan.has_working_address && target.has_answered()
    })
}

fn allows(route: &Route, upstream: &Endpoints, target: &Arc<Target>) -> bool {
    Arc::ptr_eq(&route.target, target) || (leads_to(route, target) && is_secure_enough(route, upstream, target))
}

/// Compares where the servers are and not what the upstreams are called, so that renaming an upstream disconnects no
/// client.
fn leads_to(route: &Route, target: &Target) -> bool {
    let Some(socket) = route.address.socket else { return route.target.endpoint == target.endpoint };
    let is_named = match &target.endpoint {
        TargetAddress::Address(address, port) => socket == (*address, *port).into(),
        TargetAddress::Listed { addresses, port, place: _ } => {
            socket.port() == *port && addresses.contains(&socket.ip())
        }
        TargetAddress::Name(..) | TargetAddress::Socket(_) => route.target.endpoint == target.endpoint,
    };
    is_named || target.state.addresses.all().iter().any(|address| address.socket == Some(socket))
}

fn is_secure_enough(route: &Route, upstream: &Endpoints, target: &Target) -> bool {
    // The connections were opened with `insecureAllowAnonymous`, so remote clients have local permissions on them.
    if route.target.mixes_origins && target.separates_origins_at(&route.address) {
        return false;
    }
    match (&target.tls, upstream.trust()) {
        (Some(tls), Some(trust)) => trust.accepts(&route.chain, &tls.server_name, route.verified_at),
        (None, _) | (_, None) => true,
    }
}
