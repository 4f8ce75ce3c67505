//! Checks out a connection to a different server address for a login that has failed at one address.

use std::sync::Arc;

use bindproxy_core::client_origin::ClientOrigin;

use super::checkout::ConnectTimeouts;
use super::{Need, Pool, SLOT_RETURN_WAIT};
use crate::directory_server::connection::UpstreamConnection;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::upstream::check;
use crate::upstream::routing::redispatch::is_alternative;
use bindproxy_core::failover::Tier;

impl Pool {
    /// Checks out a connection to the best healthy address other than `avoided`.
    pub async fn checkout_avoiding(
        &self,
        avoided: &Arc<Address>,
        need: Need,
        origin: ClientOrigin,
    ) -> Option<Box<ExclusiveConnection>> {
        let (targets, now) = (self.routing.targets(), self.now());
        let timeouts = ConnectTimeouts::of(targets.policy.connect_timeout_seconds.duration(), now);
        for (target, _) in targets.in_order(need.name()).iter().filter(|(_, tier)| *tier == Tier::Healthy) {
            let listed = target.state.addresses.listed();
            let checked_out = if listed.iter().any(|address| Arc::ptr_eq(address, avoided)) {
                let others = listed.into_iter().filter(|address| is_alternative(address, avoided)).collect();
                self.open_at(target, others, need, origin, timeouts).await
            } else {
                self.checkout_with_slot(target, need, origin, SLOT_RETURN_WAIT, timeouts).await.ok()
            };
            if let Some(connection) = checked_out {
                return Some(ExclusiveConnection::new(connection));
            }
        }
        None
    }

    /// Opens a new connection to one of `addresses`. An idle one will not do: the pool keeps them by server, so it
    /// might lead to the address that is to be avoided.
    async fn open_at(
        &self,
        target: &Arc<Target>,
        addresses: Vec<Arc<Address>>,
        need: Need,
        origin: ClientOrigin,
        timeouts: ConnectTimeouts,
    ) -> Option<UpstreamConnection> {
        if addresses.is_empty() {
            return None;
        }
        let (slot, permit) =
            (self.slot_soon(target, need.slot_kind()).await?, target.state.capacity.permits.try_take()?);
        let (targets, limit) = (self.routing.targets(), timeouts.left(self.now()));
        let options = need.connect_options(origin);
        let opened = check::connect_to_one_of(addresses, &self.dialer, target, &targets, options, limit, limit).await;
        let mut connection = opened.ok()?.admitted(permit);
        (connection.slot, connection.is_dedicated) = (Some(slot), matches!(need, Need::Dedicated(_)));
        Some(connection)
    }
}
