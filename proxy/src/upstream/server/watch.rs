//! Notes what checks and clients find out about the addresses of a server, and logs what changes.

use std::sync::atomic::Ordering;

use super::Target;
use super::address_health::AddressHealth;
use super::addresses::Address;
use super::sickness::{BindAnswer, is_server_fault};
use crate::codec::bind::{Bind, Method};
use crate::codec::code;
use crate::upstream::select::affinity::NameHash;

impl Target {
    /// Changes the health of one address.
    pub fn update<R>(&self, address: &Address, change: impl FnOnce(&mut AddressHealth) -> R) -> R {
        let (before, result, after) = address.update(|health| (health.sickness(), change(health), health.sickness()));
        {
            // Held, so that the last of two changes is the one that stays.
            let mut sickness = self.state.sickness.lock();
            *sickness = self.state.addresses.sickness();
            self.state.is_sick.store(sickness.is_some(), Ordering::Relaxed);
        }
        let (upstream, address) = (&*self.upstream, address.socket.map(tracing::field::display));
        match after {
            _ if after == before => {}
            Some(sickness) => tracing::warn!(upstream, address, "other servers are preferred: {sickness}"),
            None => tracing::info!(upstream, address, "upstream is well again"),
        }
        result
    }

    /// Notes the result of a client's bind.
    pub fn bind_answered(&self, address: &Address, bind: &Bind, result: Option<u32>) {
        if let Some(result) = result {
            address.suspect(bind, BindAnswer::of(result));
        }
        if address.awaits_binds() {
            let has_logged_in = result == Some(code::SUCCESS) && bind.method() == Method::Password;
            self.update(address, |health| health.bind_answered(has_logged_in.then(|| NameHash::of(bind.name()))));
        }
    }

    /// Notes the result of another request.
    pub fn request_answered(&self, address: &Address, result: u32) {
        let has_failed =
            matches!(result, code::NO_SUCH_OBJECT | code::OPERATIONS_ERROR | code::UNWILLING_TO_PERFORM | code::OTHER);
        if (has_failed || is_server_fault(result)) && !address.is_well() {
            self.update(address, AddressHealth::request_failed);
        }
    }
}
