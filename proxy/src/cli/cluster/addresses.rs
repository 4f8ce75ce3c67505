//! The names and addresses of members.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bindproxy_process::dual_stack;
use bindproxy_terminal::whole;

use super::error::ClusterError;
use crate::config::{Cluster, HostPort, Peers};
use crate::net::resolve::Resolver;

pub(super) const DEFAULT_PORT: u16 = 7946;
const LOOKUP_LIMIT: Duration = Duration::from_secs(3);

/// Parses the value of `option`.
pub(super) fn parse(option: &str, text: &str, default_port: u16) -> Result<HostPort, ClusterError> {
    HostPort::parse(text, Some(default_port)).map_err(|_| {
        ClusterError::Input(format!(
            "{option} \"{}\" is not a host name or an IP address; use a form such as proxy2.example.org, \
             192.0.2.2:7946, or [2001:db8::2]:7946, without a user name",
            whole(text)
        ))
    })
}

/// Returns the members in `discovery.static`.
pub(super) fn listed(cluster: &Cluster) -> Vec<HostPort> {
    match cluster.peers() {
        Some(Peers::Static(members)) => members,
        Some(Peers::Dns { .. } | Peers::Srv { .. }) | None => Vec::new(),
    }
}

pub(super) fn is_same_host(one: &str, other: &str) -> bool {
    match (one.parse::<IpAddr>(), other.parse::<IpAddr>()) {
        (Ok(one), Ok(other)) => one == other,
        _ => one.trim_end_matches('.').eq_ignore_ascii_case(other.trim_end_matches('.')),
    }
}

pub(super) fn is_same_member(one: &HostPort, other: &HostPort) -> bool {
    one.port == other.port && is_same_host(&one.host, &other.host)
}

/// Returns the address of a host that is given as a loopback address, as in a trial on one machine.
pub(super) fn literal_loopback(host: &str) -> Option<IpAddr> {
    host.parse().ok().filter(IpAddr::is_loopback)
}

/// Returns the addresses that the proxy would find, or none if the lookup fails.
pub(super) async fn resolve(host: &str) -> Vec<IpAddr> {
    if let Ok(address) = host.parse() {
        return vec![address];
    }
    let resolver = Resolver::default();
    let found = tokio::time::timeout(LOOKUP_LIMIT, resolver.addresses(host)).await;
    found.ok().and_then(Result::ok).unwrap_or_default()
}

pub(super) fn is_only_loopback(addresses: &[IpAddr]) -> bool {
    !addresses.is_empty() && addresses.iter().all(IpAddr::is_loopback)
}

/// Returns this host's name. A name without a domain gets the domain of `neighbor`, if the result resolves, because
/// another host may not know the short name.
pub(super) async fn own_name(neighbor: &str) -> String {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    if let Some((_, domain)) = neighbor.split_once('.')
        && !name.contains('.')
        && neighbor.parse::<IpAddr>().is_err()
    {
        let qualified = format!("{name}.{domain}");
        if !resolve(&qualified).await.is_empty() {
            return qualified;
        }
    }
    name
}

/// Tests whether the proxy could listen on `address`. The socket never listens, so it does not disturb a proxy that
/// starts at the same time.
pub(super) fn try_bind(address: SocketAddr) -> io::Result<()> {
    let (socket, address) = dual_stack::tcp_socket(address)?;
    socket.bind(&address.into())
}

pub(super) fn is_in_use(address: SocketAddr) -> bool {
    try_bind(address).is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
}
