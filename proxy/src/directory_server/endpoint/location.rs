//! Where a server is, and how connections to it are secured.

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::pki_types::ServerName;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TargetAddress {
    /// An IP address, which needs no DNS.
    Address(IpAddr, u16),
    Name(String, u16),
    /// A server that DNS has listed, with the addresses that it had then.
    Listed {
        place: String,
        addresses: Vec<IpAddr>,
        port: u16,
    },
    Socket(PathBuf),
}

impl TargetAddress {
    /// Returns the endpoint for a host name or an IP address, which may be in brackets.
    pub fn of_host(host: &str, port: u16) -> Self {
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        bare.parse().map_or_else(|_| Self::Name(host.to_owned(), port), |address| Self::Address(address, port))
    }

    /// Returns `None` for a unix socket.
    pub fn port(&self) -> Option<u16> {
        match self {
            Self::Address(_, port) | Self::Name(_, port) | Self::Listed { port, .. } => Some(*port),
            Self::Socket(_) => None,
        }
    }
}

impl std::fmt::Display for TargetAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Address(address, port) => write!(f, "{}", std::net::SocketAddr::new(*address, *port)),
            Self::Name(host, port) => write!(f, "{host}:{port}"),
            Self::Listed { place, addresses: _, port: _ } => f.write_str(place),
            Self::Socket(path) => write!(f, "{}", path.display()),
        }
    }
}

#[derive(Clone, Debug)]
pub struct TargetTls {
    /// Set for StartTLS, unset for LDAPS.
    pub start_tls: bool,
    pub config: Arc<ClientConfig>,
    /// The name that the certificate must carry.
    pub server_name: ServerName<'static>,
}
