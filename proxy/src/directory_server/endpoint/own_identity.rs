//! Records which addresses of a server are verified to end the implicit login that comes with the proxy's client
//! certificate or unix socket.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

/// Bounds the list, because a host name may get new addresses all the time.
const MAX_ADDRESSES: usize = 64;

#[derive(Debug, Default)]
pub struct OwnIdentityProofs {
    /// The addresses that have passed the test in `connection::implicit_login`. The value is true if the address does
    /// not answer "Who am I?".
    proved: Mutex<HashMap<Option<SocketAddr>, bool>>,
    hides_login: AtomicBool,
}

impl OwnIdentityProofs {
    /// Returns whether the address leaves "Who am I?" unanswered, or `None` if it has not passed the test that its
    /// implicit login can be ended.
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

    /// Clears the results, so that every address is tested again. A directory that was down may come back with another
    /// configuration.
    pub(super) fn forget(&self) {
        self.proved.lock().clear();
    }

    /// Returns true while an address leaves "Who am I?" unanswered, so that the proxy cannot tell whether an anonymous
    /// bind ends its implicit login.
    pub fn hides_login(&self) -> bool {
        self.hides_login.load(Ordering::Relaxed)
    }
}
