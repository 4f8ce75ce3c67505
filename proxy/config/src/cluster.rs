//! `cluster`: the other proxies that share their caches with this one.

use std::net::SocketAddr;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::host_port::HostPort;

/// Joins this proxy to a cluster whose members share their caches. Without this section, the proxy runs standalone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Cluster {
    /// The name of the cluster, such as `mail/corp`. Each member's certificate must contain the URI `bindproxy://NAME`.
    pub name: String,
    /// The IP address and port on which this member accepts connections from other members.
    #[schemars(extend("format" = "socket-address"))]
    pub address: SocketAddr,
    /// The name of this member in logs and in the API. Default: the hostname.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_name: Option<String>,
    /// How this member discovers the other members. Set exactly one of the options in this section.
    pub discovery: Discovery,
    /// The PEM file with this member's certificate, followed by its chain.
    pub certificate_file: PathBuf,
    /// The PEM file with the private key.
    pub key_file: PathBuf,
    /// The PEM file with the certificate authority (CA) that signs the certificates of all members. During a CA
    /// rotation, include both the old and the new CA.
    pub ca_file: PathBuf,
    /// How members avoid forwarding the same incorrect password at the same time.
    #[serde(default)]
    pub coordination: Coordination,
}

/// How this member discovers the other members. Set exactly one of these options. The addresses can include this proxy
/// and unrelated hosts, because membership is determined by certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Discovery {
    /// A hostname that resolves to the addresses of the members, such as `corp-peers.mail.svc.cluster.local`. To
    /// specify a port, use `NAME:PORT`. The default port is the one in `cluster.address`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dns: Option<String>,
    /// A DNS name whose SRV records (RFC 2782) list the members, such as
    /// `_peers._tcp.corp-peers.mail.svc.cluster.local`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub srv: Option<String>,
    /// A list of members, or of Services in front of them, each as `HOST:PORT`. The members that respond supply the
    /// addresses of the others. You can use the same list on every member.
    #[serde(rename = "static", skip_serializing_if = "Option::is_none")]
    pub addresses: Option<Vec<String>>,
}

/// How a member handles a bind for a name that another member coordinates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Coordination {
    /// Ask the coordinating member whether the same bind is already in progress. Proceed if it does not respond within
    /// 100 ms.
    #[default]
    Lease,
    /// Like `Lease`, but leave the bind unanswered (see `whenDown`) if the coordinating member does not respond within 2 seconds.
    Strict,
    /// Do not coordinate. Members still share their results, but may forward the same password at the same time.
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
