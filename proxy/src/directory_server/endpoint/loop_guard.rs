//! Remembers which addresses of a server are known to lead to a directory, and not back to this proxy. A health check
//! finds that out by requesting a special attribute name, the [`mark`](super::mark), which the proxy recognizes if the
//! check comes back to it.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

/// Bounds the list of addresses, because a host name may get new ones all the time.
const MAX_ADDRESSES: usize = 64;

#[derive(Default)]
pub struct LoopGuard {
    /// Addresses from which a directory that is not this proxy has answered; `None` is a unix socket.
    answered_from: Mutex<Vec<Option<SocketAddr>>>,
    /// How often the upstream was found to lead back to this proxy.
    loops_found: AtomicU64,
}

impl LoopGuard {
    /// Returns how often the upstream was found to lead back to this proxy. A connection that was opened before the
    /// last such finding may lead to this proxy.
    pub fn loops_found(&self) -> u64 {
        self.loops_found.load(Ordering::Relaxed)
    }

    pub(super) fn note_loop(&self) {
        self.answered_from.lock().clear();
        self.loops_found.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns whether a directory that is not this proxy has answered from this address.
    pub fn has_answered_from(&self, peer: Option<SocketAddr>) -> bool {
        self.answered_from.lock().contains(&peer)
    }

    pub fn note_answer_from(&self, peer: Option<SocketAddr>) {
        let mut known = self.answered_from.lock();
        if !known.contains(&peer) {
            if known.len() >= MAX_ADDRESSES {
                known.remove(0);
            }
            known.push(peer);
        }
    }
}
