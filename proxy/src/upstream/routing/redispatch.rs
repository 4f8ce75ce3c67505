//! Sends a login that has failed at one server to another, to find out whether the server or the password was at fault.
//!
//! The proxy never repeats a bind, because the directory might count it twice. So the redispatch happens when the
//! client itself sends the same name and password again. The rules are in [`bindproxy_core::failover`].

use std::sync::{Arc, LazyLock};

use rand::RngExt as _;
use zeroize::Zeroizing;

use super::Routing;
use crate::codec::bind::Bind;
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use bindproxy_core::failover::LoginHash;

impl Routing {
    /// Returns true if so many logins fail at some server that the proxy tracks whether the same logins succeed at the
    /// other servers.
    pub(super) fn watches_logins(&self) -> bool {
        self.targets.borrow().iter().any(|target| target.plan().watches_logins)
    }

    /// Returns the address at which this login has failed, if it should now go to another and there is a healthy one.
    pub fn address_to_avoid(&self, bind: &Bind) -> Option<Arc<Address>> {
        if !self.watches_logins() {
            return None;
        }
        let (targets, login) = (self.targets(), hash_of(bind));
        let mut addresses = targets.iter().flat_map(|target| target.state.addresses.listed());
        let avoided =
            addresses.find(|address| address.plan().is_healthy() && address.plan().redispatched.contains(&login))?;
        let has_other = |target: &Arc<Target>| {
            let listed = target.state.addresses.listed();
            target.plan().is_healthy() && (listed.is_empty() || listed.iter().any(|it| is_alternative(it, &avoided)))
        };
        targets.iter().any(has_other).then_some(avoided)
    }
}

pub(in crate::upstream) fn is_alternative(address: &Arc<Address>, avoided: &Arc<Address>) -> bool {
    !Arc::ptr_eq(address, avoided) && address.plan().is_healthy()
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
