//! Decides whether a bind should keep waiting for the server that it was sent to.

use std::sync::Arc;

use bindproxy_core::time::ProcessTick;

use super::Routing;
use super::redispatch::{hash_of, is_alternative};
use crate::codec::bind::Bind;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::health::advice::Advice;
use crate::directory_server::target::Target;
use crate::directory_server::target::addresses::Address;
use crate::directory_server::target::route::Route;

/// The server of a connection. Unlike the connection, it can be examined while an exchange is in progress.
pub struct Destination {
    pub target: Arc<Target>,
    address: Arc<Address>,
    route: Option<Arc<Route>>,
    opened: ProcessTick,
}

impl Destination {
    pub fn of(own: &ExclusiveConnection) -> Self {
        Self {
            target: own.target().clone(),
            address: own.address().clone(),
            route: own.connection.route.clone(),
            opened: own.connection.opened,
        }
    }
}

impl Routing {
    /// Returns true if `bind`, which has waited for `destination` since `since`, would no longer be sent there: the
    /// server is gone, or it is down, degraded, or suspect while another can serve.
    ///
    /// A server that is merely slow does not qualify. Its client would send the bind again, and the server would count
    /// both as failures.
    pub fn has_given_up_on(&self, destination: &Destination, bind: &Bind, since: ProcessTick) -> bool {
        let Destination { target, address, route, opened } = destination;
        let targets = self.targets();
        let now = self.now();
        let is_cut_off = |route: &Arc<Route>| targets.advice(route, *opened, now) == Advice::CutOff;
        let is_gone = address.has_lost_request(since, now) && target.state.is_unreachable(now);
        if is_gone || route.as_ref().is_some_and(is_cut_off) {
            return true;
        }
        let is_fit =
            target.state.is_healthy() && address.is_healthy() && !address.health().needs_redispatch(hash_of(bind));
        if is_fit {
            return false;
        }
        let can_serve = |other: &Arc<Address>| {
            is_alternative(other, address) && {
                let health = other.health();
                !health.has_recent_failure() && !health.has_many_failed_logins()
            }
        };
        // A server has no addresses until it is first checked or used.
        let has_other = targets.iter().filter(|other| other.state.is_healthy()).any(|other| {
            let addresses = other.state.addresses.listed();
            addresses.is_empty() || addresses.iter().any(can_serve)
        });
        has_other || self.last_resort(bind).is_some_and(|other| !Arc::ptr_eq(&other.state, &target.state))
    }
}
