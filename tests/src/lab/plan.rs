//! Describes the cluster that a [`super::Lab`] starts.

use std::net::SocketAddr;

/// How members find each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Discovery {
    /// A list of all members' addresses, including the member's own.
    Static,
    /// The addresses of [`super::PEERS`].
    Dns,
    /// The value of `cluster.discovery`, in YAML.
    Written(String),
}

#[derive(Clone, Debug)]
pub struct Plan {
    pub(super) pods: usize,
    pub(super) cluster: String,
    pub(super) coordination: String,
    pub(super) discovery: Discovery,
    pub(super) directory_ports: Vec<u16>,
    pub(super) cache: String,
    pub(super) sections: Vec<String>,
}

impl Plan {
    /// Plans `pods` members in front of a directory. Only the directory's port is used, so the directory must listen on
    /// 0.0.0.0.
    pub fn new(pods: usize, directory: SocketAddr) -> Self {
        Self {
            pods,
            cluster: "lab/corp".to_owned(),
            coordination: "Lease".to_owned(),
            discovery: Discovery::Static,
            directory_ports: vec![directory.port()],
            cache: String::new(),
            sections: Vec::new(),
        }
    }

    /// Adds another directory as an upstream. The directory must listen on 0.0.0.0.
    pub fn directory(mut self, directory: SocketAddr) -> Self {
        self.directory_ports.push(directory.port());
        self
    }

    pub fn coordination(mut self, coordination: &str) -> Self {
        self.coordination = coordination.to_owned();
        self
    }

    pub fn discovery(mut self, discovery: Discovery) -> Self {
        self.discovery = discovery;
        self
    }

    /// Sets further fields of `cache`.
    pub fn cache(mut self, fields: &str) -> Self {
        self.cache = fields.to_owned();
        self
    }

    /// Adds a top level section.
    pub fn section(mut self, name: &str, fields: &str) -> Self {
        self.sections.push(format!("{name}: {{{fields}}}"));
        self
    }
}
