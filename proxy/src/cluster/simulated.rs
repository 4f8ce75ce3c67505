//! Runs the members of a simulation on its event loop, with pipes in place of discovery, sockets, and TLS.

use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;

use bindproxy_core::cluster::event::{Direction, NodeEvent};
use rustls::server::ResolvesServerCertUsingSni;
use rustls::{ClientConfig, RootCertStore, ServerConfig};

use super::handle::ClusterHandle;
use super::mesh::{Mesh, Process};
use super::start::{Identity, Start};
use crate::config::{Coordination, Loaded};
use crate::net::simulated::Pipe;
use crate::status::Status;
use crate::tls::{self, PeerTls};

pub struct SimulatedNode(Rc<Mesh>);

impl SimulatedNode {
    pub fn start(process: Process, status: &Status, loaded: &Loaded, name: String) -> Self {
        let coordination = Coordination::default();
        let identity = Identity { cluster: "simulated".to_owned(), name, port: 7946, coordination, tls: unused_tls() };
        let (mesh, work) = Start::new(process, status, identity, loaded).into_mesh();
        tokio::task::spawn_local(work);
        Self(mesh)
    }

    pub fn handle(&self) -> Arc<ClusterHandle> {
        self.0.handle.clone()
    }

    /// Connects the node to the members that are running, in both directions.
    pub fn meet(&self, others: &[&Self]) {
        self.0.handle(NodeEvent::Discovered { others: others.len() });
        self.0.flush();
        for other in others {
            self.dial(other);
            other.dial(self);
        }
    }

    fn dial(&self, other: &Self) {
        let (near, far) = Pipe::pair();
        let address = SocketAddr::from(([198, 51, 100, 1], 7946));
        self.0.serve_pipe(Direction::Dialled, address, near, other.0.hello());
        other.0.serve_pipe(Direction::Accepted, address, far, self.0.hello());
    }
}

fn unused_tls() -> PeerTls {
    let client = ClientConfig::builder_with_provider(tls::provider()).with_safe_default_protocol_versions().unwrap();
    let server = ServerConfig::builder_with_provider(tls::provider()).with_safe_default_protocol_versions().unwrap();
    PeerTls {
        client: Arc::new(client.with_root_certificates(RootCertStore::empty()).with_no_client_auth()),
        server: Arc::new(server.with_no_client_auth().with_cert_resolver(Arc::new(ResolvesServerCertUsingSni::new()))),
    }
}
