//! What the addresses of a server have proved about the login that comes with the proxy's certificate or unix socket.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

/// Bounds the list, because a host name may get new addresses all the time.
const MAX_ADDRESSES: usize = 64;

#[derive(Debug, Default)]
pub struct OwnIdentityProofs {
    /// The addresses at which clients do not inherit the login, and whether each hides whom it sees.
    proved: Mutex<HashMap<Option<SocketAddr>, bool>>,
    hides_login: AtomicBool,
}

impl OwnIdentityProofs {
    /// Returns whether the address hides whom it sees, or `None` if it has proved nothing.
    #[must_use]
    pub fn at(&self, address: Option<SocketAddr>) -> Option<bool> {
        self.proved.lock().get(&address).copied()
    }

    pub fn note(&self, address: Option<SocketAddr>, hides_login: bool) {
        let mut proved = self.proved.lock();
        if proved.len() >= MAX_ADDRESSES {
            proved.retain(|_, hides| *hides);
        }
        proved.insert(address, hides_login);
        self.hides_login.store(proved.values().any(|hides| *hides), Ordering::Relaxed);
    }

    /// The directory may come back with another configuration.
    pub(super) fn forget(&self) {
        self.proved.lock().clear();
    }

    /// Returns true while an address does not tell whether an anonymous bind ends the login.
    #[must_use]
    pub fn hides_login(&self) -> bool {
        self.hides_login.load(Ordering::Relaxed)
    }
}
