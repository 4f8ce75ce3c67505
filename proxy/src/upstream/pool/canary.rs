//! Checks out the connections on which a client's request tests whether a server that appears to have no entries really
//! has none.

use std::sync::Arc;

use super::checkout::ConnectTimeouts;
use super::{Need, Pool, SLOT_RETURN_WAIT};
use crate::codec::bind::Bind;
use crate::directory_server::connection::UpstreamConnection;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::endpoint::Target;

/// Why a bind goes to a server that looks empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Canary {
    /// A standby server has rejected this client's write, so the client needs the primary.
    Writer,
    /// The bind would fail at all other servers.
    LastResort,
}

impl Pool {
    /// Checks out a connection to a server that looks empty, if this bind's name was chosen to test that server, or if
    /// the bind would fail at all other servers.
    pub async fn checkout_for_canary_login(&self, bind: &Bind) -> Option<(Box<ExclusiveConnection>, Canary)> {
        let (target, canary) = match self.routing.begin_canary_login(bind) {
            Some(chosen) => (chosen, Canary::Writer),
            None => (self.routing.last_resort(bind)?, Canary::LastResort),
        };
        let connection = self.checkout_for_test(&target, Need::SimpleBind(None)).await?;
        // A server that is tried only because all others would fail may have several addresses, and this one may be
        // known to be empty.
        let is_fit = canary == Canary::Writer || connection.address.health().may_have_users();
        is_fit.then(|| (ExclusiveConnection::new(connection), canary))
    }

    /// Checks out a connection to a standby server that may be incomplete, if there is one, so that an anonymous search
    /// can test whether it has the data.
    pub async fn checkout_for_test_search(&self) -> Option<Box<ExclusiveConnection>> {
        let connection = self.checkout_for_test(&self.routing.standby_for_searches()?, Need::Anonymous).await?;
        let is_fit = connection.address.health().can_be_tested_by_search();
        is_fit.then(|| ExclusiveConnection::new(connection))
    }

    async fn checkout_for_test(&self, target: &Arc<Target>, need: Need) -> Option<UpstreamConnection> {
        let limit = self.routing.targets().policy.connect_timeout_seconds.duration();
        self.checkout_with_slot(target, need, SLOT_RETURN_WAIT, ConnectTimeouts::of(limit, self.now())).await.ok()
    }
}
