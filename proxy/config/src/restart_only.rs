//! The settings that only a restart can change.

use std::net::SocketAddr;

use serde::Serialize;

use super::{Cluster, Config, Discovery, Listener};

/// The settings that a running process cannot change: its addresses, and its identity in the cluster.
///
/// A reload that changes them is refused. The operator replaces the pods when they change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RestartOnly<'a> {
    listeners: &'a [Listener],
    admin_address: SocketAddr,
    #[serde(skip_serializing_if = "Option::is_none")]
    status_page_address: Option<SocketAddr>,
    cluster: Option<Membership<'a>>,
}

/// The identity of a process in its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
struct Membership<'a> {
    name: &'a str,
    address: SocketAddr,
    node_name: Option<&'a str>,
    discovery: &'a Discovery,
}

impl<'a> RestartOnly<'a> {
    pub fn of(config: &'a Config) -> Self {
        let Config {
            listeners,
            server_tls: _,
            upstreams: _,
            upstream_policy: _,
            relays: _,
            cache: _,
            directory: _,
            lockout_policy: _,
            soft_lockout: _,
            spraying: _,
            search_cache: _,
            sources: _,
            applications: _,
            elsewhere: _,
            limits: _,
            drain: _,
            admin,
            audit: _,
            status_page,
            logging: _,
            cluster,
        } = config;
        Self {
            listeners,
            admin_address: admin.address,
            status_page_address: status_page.as_ref().map(|page| page.address),
            cluster: cluster.as_ref().map(Membership::of),
        }
    }

    /// Returns the first setting that differs from `other`, for a message.
    pub fn difference(&self, other: &Self) -> Option<&'static str> {
        if self.listeners != other.listeners {
            return Some("listeners");
        }
        if self.admin_address != other.admin_address {
            return Some("admin.address");
        }
        if self.status_page_address != other.status_page_address {
            return Some("statusPage.address");
        }
        match (&self.cluster, &other.cluster) {
            (Some(this), Some(other)) => this.difference(other),
            (None, None) => None,
            (Some(_), None) | (None, Some(_)) => Some("cluster"),
        }
    }
}

impl<'a> Membership<'a> {
    /// The other fields of the block (certificates and `coordination`) can change while the members are connected.
    fn of(cluster: &'a Cluster) -> Self {
        let Cluster {
            name,
            address,
            node_name,
            discovery,
            certificate_file: _,
            key_file: _,
            ca_file: _,
            coordination: _,
        } = cluster;
        Self { name, address: *address, node_name: node_name.as_deref(), discovery }
    }

    fn difference(&self, other: &Self) -> Option<&'static str> {
        let fields = [
            ("cluster.name", self.name == other.name),
            ("cluster.address", self.address == other.address),
            ("cluster.nodeName", self.node_name == other.node_name),
            ("cluster.discovery", self.discovery == other.discovery),
        ];
        fields.into_iter().find_map(|(field, same)| (!same).then_some(field))
    }
}
