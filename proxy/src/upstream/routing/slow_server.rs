//! Decides whether a bind should keep waiting for the server that it was sent to.

use std::sync::Arc;

use bindproxy_core::time::ProcessTick;

use super::Routing;
use super::redispatch::{hash_of, is_alternative};
use crate::codec::bind::Bind;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::route::Route;
use crate::directory_server::health::advice::Advice;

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

/// Whether a bind would still be sent to the server for which it waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The bind would still go to this server, even if the server is slow. A client that is disconnected would send the
    /// bind again, and the server would count both as failures.
    Chosen,
    /// The server is suspect, and another can take this login. It may merely delay its rejections, unless it has been
    /// seen to accept a password as slowly.
    Suspect { accepts_slowly: bool },
    /// The server is gone, or it is down or degraded while another can serve.
    GivenUp,
}

impl Routing {
    /// Returns the standing of `destination` for `bind`, which has waited for it since `since`.
    pub fn standing_of(&self, destination: &Destination, bind: &Bind, since: ProcessTick) -> Standing {
        let Destination { target, address, route, opened } = destination;
        let targets = self.targets();
        let now = self.now();
        let is_cut_off = |route: &Arc<Route>| targets.advice(route, *opened, now) == Advice::CutOff;
        let is_gone = address.has_lost_request(since, now) && target.state.is_unreachable(now);
        if is_gone || route.as_ref().is_some_and(is_cut_off) {
            return Standing::GivenUp;
        }
        let is_healthy = target.state.is_healthy() && address.is_healthy();
        if is_healthy && !address.health().needs_redispatch(hash_of(bind)) {
            return Standing::Chosen;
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
        if has_other || self.last_resort(bind).is_some_and(|other| !Arc::ptr_eq(&other.state, &target.state)) {
            let accepts_slowly = address.health().accepts_slowly();
            if is_healthy { Standing::Suspect { accepts_slowly } } else { Standing::GivenUp }
        } else {
            Standing::Chosen
        }
    }
}
