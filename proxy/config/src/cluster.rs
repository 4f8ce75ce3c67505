//! `cluster`: the other proxies that share their caches with this one.

use std::net::SocketAddr;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::host_port::HostPort;

/// The other proxies that share their caches with this one. Without this block, the proxy works alone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Cluster {
    /// The name of the cluster, as in `mail/corp`. Certificates of its members carry the URI `bindproxy://NAME`.
    pub name: String,
    /// The IP address and port that other members connect to.
    #[schemars(extend("format" = "socket-address"))]
    pub address: SocketAddr,
    /// The name of this member in logs and in the API. Default: the host name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_name: Option<String>,
    /// The way to find the other members. Set exactly one of its fields.
    pub discovery: Discovery,
    /// PEM file: the certificate of this member, then its chain.
    pub certificate_file: PathBuf,
    /// PEM file: the private key.
    pub key_file: PathBuf,
    /// PEM file: the authority that signs the certificates of all members.
    /// During a rotation, it contains the old and the new authority.
    pub ca_file: PathBuf,
    /// The way in which members avoid trying the same wrong password at the same time.
    #[serde(default)]
    pub coordination: Coordination,
}

/// The way to find the other members. Set exactly one field.
/// Other hosts and this proxy itself may be among the addresses, because certificates decide which are members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Discovery {
    /// A host name whose addresses are the members, as in `corp-peers.mail.svc.cluster.local`.
    /// A port can follow, as in `NAME:PORT`. Default: the port of `cluster.address`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dns: Option<String>,
    /// A name whose SRV records are the members (RFC 2782), as in `_peers._tcp.corp-peers.mail.svc.cluster.local`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub srv: Option<String>,
    /// Members, or Services that lead to them, each as `HOST:PORT`. Those that answer introduce the others. Every member
    /// can use the same list.
    #[serde(rename = "static", skip_serializing_if = "Option::is_none")]
    pub addresses: Option<Vec<String>>,
}

/// The rule for a bind whose name is owned by another member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Coordination {
    /// Ask the owner whether the same bind is already in progress.
    /// Continue if it does not answer within 100 ms.
    #[default]
    Lease,
    /// As `Lease`, but reject the bind (result 51, busy) if the owner does not answer within 2 seconds.
    Strict,
    /// Do not ask. Members share what they learn, but may try the same password at the same time.
    Local,
}

/// Returns the URI that the certificates of `cluster` carry.
pub fn peer_uri(cluster: &str) -> String {
    format!("bindproxy://{cluster}")
}

impl Cluster {
    /// Returns `nodeName`, or the host name if it is not set.
    pub fn effective_node_name(&self) -> String {
        match &self.node_name {
            Some(name) => name.clone(),
            None => rustix::system::uname().nodename().to_string_lossy().into_owned(),
        }
    }

    /// Returns the way to find the other members, with every port. `None` only for a block that the rules reject.
    pub fn peers(&self) -> Option<Peers> {
        let Discovery { dns, srv, addresses } = &self.discovery;
        match (dns, srv, addresses) {
            (Some(dns), None, None) => {
                let HostPort { host, port } = HostPort::parse(dns, Some(self.address.port())).ok()?;
                Some(Peers::Dns { name: host, port })
            }
            (None, Some(srv), None) => Some(Peers::Srv { name: srv.clone() }),
            (None, None, Some(addresses)) => {
                addresses.iter().map(|text| HostPort::parse(text, None).ok()).collect::<Option<_>>().map(Peers::Static)
            }
            _ => None,
        }
    }
}

/// The validated form of [`Discovery`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Peers {
    Dns {
        /// Never an IP address.
        name: String,
        /// The port of all members.
        port: u16,
    },
    Srv {
        name: String,
    },
    Static(Vec<HostPort>),
}
