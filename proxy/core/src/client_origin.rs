//! Whether a client runs on the proxy's host.
//!
//! A directory on that host may have access rules for 127.0.0.1, for `::1`, or for its Unix socket. Local clients may
//! depend on these rules, and clients on other hosts must not get them. So the proxy reaches such a directory from
//! [`REMOTE_SOURCE`] for remote clients, and neither kind of client gets the other's connections or search results.

use std::net::{IpAddr, Ipv4Addr};

/// The address from which the proxy connects to a directory on loopback for [`ClientOrigin::Remote`].
pub const REMOTE_SOURCE: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientOrigin {
    /// A client on loopback or a Unix socket, or the proxy itself.
    Local,
    Remote,
}

impl ClientOrigin {
    /// Returns the origin of a TCP client. With the PROXY protocol, `peer` is the load balancer.
    ///
    /// A load balancer on another host announces its own local clients as 127.0.0.1, so both addresses count.
    pub fn of(peer: IpAddr, client: IpAddr) -> Self {
        let is_local = peer.to_canonical().is_loopback() && client.to_canonical().is_loopback();
        if is_local { Self::Local } else { Self::Remote }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_is_local_only_if_it_and_its_load_balancer_are_on_loopback() {
        for (peer, client, expected) in [
            ("127.0.0.1", "127.0.0.1", ClientOrigin::Local),
            ("::ffff:127.0.0.1", "::1", ClientOrigin::Local),
            ("127.0.0.1", "192.0.2.7", ClientOrigin::Remote),
            ("192.0.2.1", "127.0.0.1", ClientOrigin::Remote),
        ] {
            assert_eq!(ClientOrigin::of(peer.parse().unwrap(), client.parse().unwrap()), expected, "{peer} {client}");
        }
    }
}
