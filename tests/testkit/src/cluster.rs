//! Makes several proxies the members of one cluster: writes their certificates and the hashing key, and gives each
//! member its part of the configuration.
//!
//! How a member then runs is up to the test: as a process (`Configuration::member` in `bindproxy_tests::proxy`), inside
//! the test's own process (`proxy/tests/cluster`), or in a network namespace (`bindproxy_tests::lab`).
//!
//! A member is not ready before it has heard from its seeds (the peers that it is configured to contact), or has waited
//! 10 s for them. So start all members at the same time, or make the one that starts first the only seed
//! ([`MemberConfig::with_seeds`]).

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use crate::certificates::{Authority, Identity};
use crate::ports;

/// The members of a cluster, before they are started.
#[derive(Debug)]
pub struct Cluster {
    members: Vec<MemberConfig>,
}

/// What a proxy's configuration must say to make it a member.
#[derive(Clone, Debug)]
pub struct MemberConfig {
    pub cluster_name: String,
    /// `None` leaves the name to `BINDPROXY_NODE_NAME` or the host name.
    pub node_name: Option<String>,
    /// Where the member listens for the other members.
    pub address: SocketAddr,
    /// The value of `cluster.discovery`, in YAML's flow style.
    pub discovery: String,
    pub coordination: String,
    pub identity: Identity,
    pub ca_file: PathBuf,
    pub hash_key_file: PathBuf,
}

impl Cluster {
    /// Prepares `size` members on free ports of 127.0.0.1. Their files go into `directory`.
    pub fn new(directory: &Path, name: &str, size: usize) -> Self {
        Self::at(directory, name, &ports::free_addresses(size))
    }

    /// Prepares a member at each address. They are named `member-0`, `member-1` and so on, and each has all addresses
    /// as its seeds (the peers that it contacts).
    pub fn at(directory: &Path, name: &str, addresses: &[SocketAddr]) -> Self {
        let authority = Authority::new(directory);
        let hash_key_file = directory.join("hash.key");
        std::fs::write(&hash_key_file, (1..=32).collect::<Vec<u8>>()).expect("write the hashing key");
        let member = |(number, &address): (usize, &SocketAddr)| {
            let node_name = format!("member-{number}");
            MemberConfig {
                cluster_name: name.to_owned(),
                identity: authority.member(&node_name, name),
                node_name: Some(node_name),
                address,
                discovery: static_discovery(addresses),
                coordination: "Lease".to_owned(),
                ca_file: authority.ca_file.clone(),
                hash_key_file: hash_key_file.clone(),
            }
        };
        Self { members: addresses.iter().enumerate().map(member).collect() }
    }

    pub fn member(&self, number: usize) -> MemberConfig {
        self.members[number].clone()
    }

    pub fn address(&self, number: usize) -> SocketAddr {
        self.members[number].address
    }
}

impl MemberConfig {
    pub fn named(self, node_name: &str) -> Self {
        Self { node_name: Some(node_name.to_owned()), ..self }
    }

    /// Makes the member look for the other members only at these addresses.
    pub fn with_seeds(self, seeds: &[SocketAddr]) -> Self {
        Self { discovery: static_discovery(seeds), ..self }
    }

    pub fn with_coordination(self, coordination: &str) -> Self {
        Self { coordination: coordination.to_owned(), ..self }
    }

    /// Returns the sections `cache` and `cluster`, each on a line of its own.
    ///
    /// The `cache` section is included because it names the hashing key. `cache_fields` are its other fields, as in
    /// `ttlSeconds: 60`.
    pub fn sections(&self, cache_fields: &str) -> String {
        let Self { cluster_name, node_name, address, discovery, coordination, identity, ca_file, hash_key_file } = self;
        let Identity { certificate_file, key_file } = identity;
        let node_name = node_name.as_ref().map(|name| format!("nodeName: {name:?}, ")).unwrap_or_default();
        format!(
            "cache: {{keyFile: {hash_key_file:?}, {cache_fields}}}\n\
             cluster: {{name: {cluster_name}, {node_name}address: '{address}', discovery: {discovery}, \
             coordination: {coordination}, certificateFile: {certificate_file:?}, keyFile: {key_file:?}, \
             caFile: {ca_file:?}}}\n"
        )
    }
}

/// Returns the value of `cluster.discovery` that lists these addresses.
pub fn static_discovery(seeds: &[SocketAddr]) -> String {
    let seeds: Vec<String> = seeds.iter().map(|address| format!("'{address}'")).collect();
    format!("{{static: [{}]}}", seeds.join(", "))
}
