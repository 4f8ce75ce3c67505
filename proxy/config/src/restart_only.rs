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

type IsSame = fn(&RestartOnly<'_>, &RestartOnly<'_>) -> bool;

/// The path that represents adding or removing the whole `cluster` section.
const WHOLE_CLUSTER: &str = "cluster";

/// The fields that need a restart. This list decides both which reloads are rejected and which options the reference
/// page marks as needing a restart.
const FIELDS: [(&str, IsSame); 8] = [
    ("listeners", |one, other| one.listeners == other.listeners),
    ("admin.address", |one, other| one.admin_address == other.admin_address),
    ("statusPage.address", |one, other| one.status_page_address == other.status_page_address),
    (WHOLE_CLUSTER, |one, other| one.cluster.is_some() == other.cluster.is_some()),
    ("cluster.name", |one, other| one.of_cluster(|it| it.name) == other.of_cluster(|it| it.name)),
    ("cluster.address", |one, other| one.of_cluster(|it| it.address) == other.of_cluster(|it| it.address)),
    ("cluster.nodeName", |one, other| one.of_cluster(|it| it.node_name) == other.of_cluster(|it| it.node_name)),
    ("cluster.discovery", |one, other| one.of_cluster(|it| it.discovery) == other.of_cluster(|it| it.discovery)),
];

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
        FIELDS.iter().find(|(_, is_same)| !is_same(self, other)).map(|(field, _)| *field)
    }

    /// Returns true if a change of this field, such as `listeners[].cacheMode`, needs a restart.
    pub(crate) fn includes(path: &str) -> bool {
        let is_within = |field: &str| path.strip_prefix(field).is_some_and(|rest| rest.starts_with(['.', '[']));
        FIELDS.iter().any(|(field, _)| path == *field || (*field != WHOLE_CLUSTER && is_within(field)))
    }

    fn of_cluster<T>(&self, field: impl Fn(&Membership<'a>) -> T) -> Option<T> {
        self.cluster.as_ref().map(field)
    }
}

impl<'a> Membership<'a> {
    /// The other fields of `cluster` (certificates and `coordination`) can change while the members are connected.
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
}
