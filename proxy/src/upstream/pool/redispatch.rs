//! Sends a login that has failed at one server to another, to find out whose fault that was.
//!
//! The proxy never repeats a bind, because the directory might count it twice. So the redispatch happens when the
//! client itself sends the same name and password again. The rules are in [`crate::upstream::health::failed_logins`].

use std::sync::{Arc, LazyLock};

use rand::RngExt as _;
use zeroize::Zeroizing;

use super::checkout::ConnectTimeouts;
use super::exclusive::ExclusiveConnection;
use super::{Need, Pool, SLOT_RETURN_WAIT};
use crate::codec::bind::Bind;
use crate::upstream::check;
use crate::upstream::connection::UpstreamConnection;
use crate::upstream::health::failed_logins::LoginHash;
use crate::upstream::server::Target;
use crate::upstream::server::addresses::Address;
use crate::upstream::targets::Tier;

impl Pool {
    /// Returns true if so many logins fail at some server that it matters how they end at the others.
    pub(super) fn watches_logins(&self) -> bool {
        self.targets.borrow().iter().any(|target| target.state.watches_logins())
    }

    /// Returns the address at which this login has failed, if it should now go to another and there is a healthy one.
    #[must_use]
    pub fn address_to_avoid(&self, bind: &Bind) -> Option<Arc<Address>> {
        if !self.watches_logins() {
            return None;
        }
        let (targets, login) = (self.targets(), hash_of(bind));
        let mut addresses = targets.iter().flat_map(|target| target.state.addresses.listed());
        let avoided = addresses.find(|address| address.is_healthy() && address.health().needs_redispatch(login))?;
        let has_other = |target: &Arc<Target>| {
            let listed = target.state.addresses.listed();
            target.state.is_healthy() && (listed.is_empty() || listed.iter().any(|it| is_other(it, &avoided)))
        };
        targets.iter().any(has_other).then_some(avoided)
    }

    /// Checks out a connection to the best healthy address other than `avoided`.
    pub async fn checkout_avoiding(&self, avoided: &Arc<Address>, need: Need) -> Option<Box<ExclusiveConnection>> {
        let (targets, now) = (self.targets(), self.now());
        let timeouts = ConnectTimeouts::of(targets.policy.connect_timeout_seconds.duration(), now);
        for (target, _) in targets.in_order(need.name(), now).iter().filter(|(_, tier)| *tier == Tier::Healthy) {
            let listed = target.state.addresses.listed();
            let checked_out = if listed.iter().any(|address| Arc::ptr_eq(address, avoided)) {
                let others = listed.into_iter().filter(|address| is_other(address, avoided)).collect();
                self.open_at(target, others, need, timeouts).await
            } else {
                self.checkout_with_slot(target, need, SLOT_RETURN_WAIT, timeouts).await.ok()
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
        timeouts: ConnectTimeouts,
    ) -> Option<UpstreamConnection> {
        if addresses.is_empty() {
            return None;
        }
        let (slot, permit) =
            (self.slot_soon(target, need.slot_kind()).await?, target.state.capacity.permits.try_take()?);
        let (targets, limit) = (self.targets(), timeouts.left(self.now()));
        let opened =
            check::connect_to_one_of(addresses, &self.dialer, target, &targets, need.connect_options(), limit, limit)
                .await;
        let mut connection = opened.ok()?.admitted(permit);
        (connection.slot, connection.is_dedicated) = (Some(slot), matches!(need, Need::Dedicated(_)));
        Some(connection)
    }
}

fn is_other(address: &Arc<Address>, avoided: &Arc<Address>) -> bool {
    !Arc::ptr_eq(address, avoided) && address.is_healthy()
}

/// Identifies a login by name and password, so that Alice's phone with the old password and her laptop with the new one
/// are different logins. All SASL logins without a name count as one.
pub(super) fn hash_of(bind: &Bind) -> LoginHash {
    static KEY: LazyLock<[u8; 32]> = LazyLock::new(|| rand::rng().random());
    let mut hasher = Zeroizing::new(blake3::Hasher::new_keyed(&KEY));
    hasher.update(&bind.name().len().to_le_bytes()).update(bind.name()).update(bind.password().unwrap_or_default());
    let mut hash = [0; 16];
    hasher.finalize_xof().fill(&mut hash);
    LoginHash(hash)
}
