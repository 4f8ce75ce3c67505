//! One proxy, with its worker and its background tasks on the simulation's event loop.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use arc_swap::ArcSwap;
use bindproxy_core::store::{BindCache, HashKey};
use tokio::sync::mpsc;

use super::client::Client;
use super::site::address_of;
use crate::clock::Clock;
use crate::cluster::clock::ClusterClock;
use crate::cluster::simulated::SimulatedNode;
use crate::config::{ListenerTls, Loaded, WhenDown};
use crate::directory_server::endpoint::addresses::Address;
use crate::metrics::Metrics;
use crate::net::simulated::Pipe;
use crate::net::stream::Transport;
use crate::relay::Relays;
use crate::server::reload::Reloader;
use crate::server::{cluster_process, coordinate_service_account, upkeep};
use crate::session::Session;
use crate::session::listener::ListenerContext;
use crate::worker::settings::{self, Settings};
use crate::worker::{Shared, Worker, WorkerHandle};

#[derive(Clone)]
pub struct Member {
    worker: Rc<Worker>,
    node: Option<Rc<SimulatedNode>>,
    listener: Arc<ListenerContext>,
    is_port_open: Rc<Cell<bool>>,
    pub settings: Arc<ArcSwap<Settings>>,
}

impl Member {
    /// Starts a member. If there are `peers`, even none yet, it joins their cluster.
    pub async fn start(loaded: &Loaded, peers: Option<&[Self]>) -> Self {
        let metrics = Metrics::new(&["ldap".to_owned()], &[]);
        let key = HashKey::from_bytes([7; 32]);
        let first = Settings::build(loaded, &metrics, None).unwrap();
        let relays = Arc::new(Relays::build(loaded, &metrics).unwrap());
        let cache = BindCache::new(loaded.config.cache.max_entries, settings::policy(loaded, &key));
        let clock = Clock::start();
        let shared = Shared::new(clock, cache, ClusterClock::seeded(clock), metrics, 1);
        let node = peers.map(|peers| {
            let name = format!("member{}", peers.len());
            let node = SimulatedNode::start(cluster_process(&shared), &shared.status, loaded, name);
            shared.gate.join(node.handle());
            node.meet(&peers.iter().filter_map(|peer| peer.node.as_deref()).collect::<Vec<_>>());
            Rc::new(node)
        });
        let first = first.discovered(&shared.dialer).await;
        coordinate_service_account(&first, &shared);
        let settings = Arc::new(ArcSwap::from(first));
        let reloader = Arc::new(Reloader::new(shared.clone(), settings.clone(), relays, key, None, loaded));
        let (inbox, orders) = mpsc::unbounded_channel();
        assert!(shared.workers.set(vec![WorkerHandle { inbox, sessions: Arc::default() }]).is_ok());
        let worker = Worker::new(0, shared.clone(), settings.load_full(), Arc::default());
        tokio::task::spawn_local(worker.clone().run(orders));
        upkeep::start(&shared, &settings, &reloader);
        if let Some(cluster) = shared.gate.cluster() {
            cluster.joined().await;
        }
        let listener = Arc::new(ListenerContext {
            name: "ldap".into(),
            position: Some(0),
            tls: ListenerTls::Disabled,
            require_tls: false,
            cache_mode: None,
            when_down: WhenDown::Refuse,
            proxy_protocol: None,
            relay: None,
            metrics: shared.metrics.listener("ldap"),
        });
        let is_port_open = Rc::new(Cell::new(true));
        let is_open = is_port_open.clone();
        tokio::task::spawn_local(async move {
            let port = shared.dialer.reachability.add_port();
            loop {
                port.until_it_must_close().await;
                is_open.set(false);
                port.stay_closed().await;
                is_open.set(true);
            }
        });
        Self { worker, node, listener, is_port_open, settings }
    }

    pub fn is_port_open(&self) -> bool {
        self.is_port_open.get()
    }

    pub fn try_connect(&self) -> Option<Client> {
        self.is_port_open().then(|| self.connect())
    }

    pub fn connect(&self) -> Client {
        assert!(self.is_port_open());
        let (near, far) = Pipe::pair();
        let session = Session::new(self.worker.clone(), self.listener.clone(), Transport::Simulated(far), None);
        tokio::task::spawn_local(session.run());
        Client(near)
    }

    /// Returns the proxy's record of a server that may get new clients.
    pub fn address(&self, server: usize) -> Option<Arc<Address>> {
        let settings = self.settings.load();
        let mut addresses = settings.targets.iter().flat_map(|target| target.state.addresses.listed());
        addresses.find(|address| address.socket.is_some_and(|socket| socket.ip() == address_of(server)))
    }
}
