//! Several proxies that are one cluster, each in a network namespace of its own, on one bridge.
//!
//! The test runs in the root namespace, and has the bridge's first address. There it provides the name server
//! ([`names`]) and the directory ([`crate::slapd`], or a scripted one). Traffic between two members can be cut in
//! either direction ([`network`]); traffic between a member and the root namespace never is.

pub mod credentials;
pub mod device;
pub mod impostor;
pub mod names;
pub mod network;
pub mod plan;
pub mod pod;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use crate::scratch::Scratch;
use crate::wait::{self, Stopwatch};

use credentials::Credentials;
use names::Names;
use network::Network;
use plan::{Discovery, Plan};
use pod::Pod;

/// The DNS name under which the members of every test cluster find each other.
pub const PEERS: &str = "peers.lab.test";

/// The longest that a member's start may take. Joining the cluster is limited to 10 s.
const START: Duration = Duration::from_secs(40);

#[derive(Debug)]
pub struct Lab {
    // Fields are dropped in this order: processes before the namespaces that they run in.
    pods: Vec<Pod>,
    names: Names,
    network: Network,
    credentials: Credentials,
    scratch: Scratch,
}

impl Lab {
    /// Creates the namespaces and the files, without starting any process.
    pub fn prepare(plan: &Plan) -> Self {
        let network = Network::new(plan.pods);
        let scratch = Scratch::new("lab");
        let credentials = Credentials::new(&scratch, &plan.cluster);
        let names = Names::start(network.root());
        let addresses: Vec<Ipv4Addr> = (0..plan.pods).map(|number| network.address(number)).collect();
        let pods =
            (0..plan.pods).map(|number| Pod::new(number, plan, &network, &scratch, &credentials, &addresses)).collect();
        Self { pods, names, network, credentials, scratch }
    }

    /// Starts all members of a cluster at once, and waits until each knows all the others.
    pub fn start(plan: &Plan) -> Self {
        let watch = Stopwatch::start();
        let mut lab = Self::prepare(plan);
        if plan.discovery == Discovery::Dns {
            let all: Vec<usize> = (0..plan.pods).collect();
            lab.announce(&all);
        }
        let all: Vec<usize> = (0..plan.pods).collect();
        lab.launch(&all);
        lab.wait_until_whole(START);
        watch.report(&format!("a cluster of {} started", plan.pods));
        lab
    }

    /// Starts the processes of these pods at the same time and waits until all are ready.
    pub fn launch(&mut self, numbers: &[usize]) {
        for &number in numbers {
            self.pods[number].spawn();
        }
        for &number in numbers {
            self.pods[number].wait_until_ready(START);
        }
    }

    pub fn pod(&self, number: usize) -> &Pod {
        &self.pods[number]
    }

    /// A pod, to start and stop it.
    pub fn pod_mut(&mut self, number: usize) -> &mut Pod {
        &mut self.pods[number]
    }

    pub fn pods(&self) -> &[Pod] {
        &self.pods
    }

    pub fn some(&self, numbers: &[usize]) -> Vec<&Pod> {
        numbers.iter().map(|&number| &self.pods[number]).collect()
    }

    /// The pods whose process runs and is not frozen.
    pub fn running(&self) -> Vec<&Pod> {
        self.pods.iter().filter(|pod| pod.is_running()).collect()
    }

    /// The network between the pods.
    pub fn network(&self) -> &Network {
        &self.network
    }

    /// The CA, keys and token of the cluster.
    pub fn credentials(&self) -> &Credentials {
        &self.credentials
    }

    /// The DNS server at which members look each other up.
    pub fn names(&self) -> &Names {
        &self.names
    }

    /// Where files of the test may go.
    pub fn scratch(&self) -> &Scratch {
        &self.scratch
    }

    /// An address of the root namespace as the pods see it.
    pub fn root(&self, port: u16) -> SocketAddr {
        SocketAddr::from((self.network.root(), port))
    }

    /// Makes [`PEERS`] resolve to the addresses of exactly these pods.
    pub fn announce(&self, numbers: &[usize]) {
        let addresses = numbers.iter().map(|&number| IpAddr::V4(self.network.address(number))).collect();
        self.names.set_addresses(PEERS, addresses);
    }

    /// Partitions the two sides from each other, in both directions.
    pub fn part(&self, left: &[usize], right: &[usize]) {
        self.network.cut(left, right);
        self.network.cut(right, left);
    }

    /// Waits until every running pod sees all other running pods as alive, and suspects none of having failed.
    pub fn wait_until_whole(&self, limit: Duration) {
        let running = self.running();
        let others = running.len() as f64 - 1.0;
        for pod in running {
            wait::until_true(&format!("{} to see {others} peers alive, none suspect", pod.name()), limit, || {
                pod.peers("alive") == others && pod.peers("suspect") == 0.0
            });
        }
    }

    /// Returns the sum of a metric over the running pods.
    pub fn sum(&self, name: &str, labels: &[(&str, &str)]) -> f64 {
        self.running().iter().map(|pod| pod.metric(name, labels)).sum()
    }

    /// Returns the number of messages about leases (permissions to forward a bind) that the running pods have received.
    /// A request to a coordinating member and its first answer count as two.
    pub fn lease_messages(&self) -> f64 {
        self.sum("bindproxy_cluster_messages_total", &[("direction", "in"), ("kind", "lease")])
    }

    /// Describes how each running pod's requests for a lease (permission to forward a bind) ended, for the message of a
    /// failing test.
    pub fn leases(&self) -> String {
        let results = ["granted", "waited", "verdict", "unleased", "busy"];
        let of = |pod: &Pod| {
            let counts =
                results.map(|result| (result, pod.metric("bindproxy_cluster_leases_total", &[("result", result)])));
            format!("{}: {counts:?}", pod.name())
        };
        self.running().into_iter().map(of).collect::<Vec<_>>().join("; ")
    }

    /// Waits until all running pods have the same number of negative cache entries, and at least `least`.
    pub fn wait_until_equal(&self, least: f64, limit: Duration) -> f64 {
        let running = self.running();
        let mut seen = Vec::new();
        let watch = Stopwatch::start();
        loop {
            let entries: Vec<f64> = running.iter().map(|pod| pod.metric("bindproxy_cache_entries", &[])).collect();
            if entries.iter().all(|&count| count == entries[0] && count >= least) {
                return entries[0];
            }
            assert!(
                watch.elapsed() < limit,
                "waited {limit:?} in vain for equal caches of at least {least} entries; they hold {entries:?}, before that {seen:?}"
            );
            seen = entries;
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}
