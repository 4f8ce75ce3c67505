//! The name and the group under which a server's answers to the service account are kept.

use std::sync::Arc;

use crate::directory_server::connection::UpstreamConnection;
use crate::directory_server::endpoint::TargetAddress;

/// It includes the address, because a host name may stand for several servers, and a reload may give an upstream's name
/// to another server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ServerKey {
    pub(super) name: Arc<str>,
    /// The socket address, or the path of a Unix socket.
    pub(super) address: String,
}

/// The two groups of servers: the preferred server, and all others. Each group gets one attempt with the service
/// account's password. With a single attempt for all servers, a standby that has not yet replicated a new password
/// would end the account reads at the primary too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Group {
    Preferred,
    Others,
}

impl ServerKey {
    pub(super) fn of(connection: &UpstreamConnection) -> Self {
        let address = match (&connection.target.endpoint, connection.address.socket) {
            (_, Some(socket)) => socket.to_string(),
            (TargetAddress::Socket(path), None) => path.display().to_string(),
            (endpoint, None) => endpoint.to_string(),
        };
        Self { name: connection.target.name.clone(), address }
    }

    /// Returns the name of its upstream, which is a part of the name of a server that DNS lists.
    pub(super) fn upstream(&self) -> &str {
        self.name.split_once('/').map_or(&self.name, |(upstream, _)| upstream)
    }
}

/// Returns the key for a name and an address that are separated by a space. Without one, the name is the address too.
#[cfg(test)]
pub(super) fn key(text: &str) -> ServerKey {
    let (name, address) = text.split_once(' ').unwrap_or((text, text));
    ServerKey { name: name.into(), address: address.to_owned() }
}
