//! Identifies the configured servers, in the same way on all members.

use std::collections::BTreeSet;

use crate::config::Upstream;

/// A hash of the servers' locations. Their names, order, weights, and TLS settings do not matter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ServerSet(pub(super) [u8; 32]);

impl ServerSet {
    /// Returns a separate ID for login attempts that only test the servers of a pending reload. A failure at a server
    /// that was still empty then has no effect once the reload is applied.
    pub(super) fn on_trial(self) -> Self {
        Self(blake3::hash(&self.0).into())
    }

    pub(super) fn of(upstreams: &[Upstream]) -> Self {
        let locations: BTreeSet<String> = upstreams.iter().map(location).collect();
        Self(blake3::hash(String::from_iter(locations).as_bytes()).into())
    }
}

pub(super) fn location(upstream: &Upstream) -> String {
    let name = upstream.host.as_deref().or(upstream.discover.as_ref().map(|discover| discover.name()));
    match &upstream.socket {
        Some(path) => format!("{}\n", path.display()),
        None => format!("{}:{}\n", name.unwrap_or_default().to_ascii_lowercase(), upstream.effective_port()),
    }
}
