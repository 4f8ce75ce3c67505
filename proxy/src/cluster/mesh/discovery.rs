//! Periodically discovers the addresses of other members, and dials them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use bindproxy_core::cluster::event::Direction;
use bindproxy_core::time::ProcessTick;
use rand::RngExt as _;

use super::dial_plan::{Failure, MAX_ADDRESSES};
use super::greeting::{self, GreetingError};
use super::{Mesh, serve};
use crate::metrics::cluster::ClusterRejection;
use crate::net::resolve::{ResolveError, Resolver};

/// The average interval between two lookups.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(5);
/// The interval while this process joins and shortly after. The names of a new StatefulSet appear one by one, and name
/// servers cache for some seconds that a name did not exist. A member that joined alone must find the others soon.
const STARTUP_LOOKUP_INTERVAL: Duration = Duration::from_millis(500);
/// How long after the start the shorter lookup interval applies.
const STARTUP_DURATION: Duration = Duration::from_secs(20);
/// How long a starting member waits for a previously known member that neither answers nor refuses the connection.
const WAIT_FOR_REMEMBERED: Duration = Duration::from_secs(1);
/// The shortest interval, however many connections are lost at once.
const MIN_LOOKUP_INTERVAL: Duration = Duration::from_millis(250);
/// Answers are cached no longer than this, whatever their TTL, because members come and go within seconds.
const MAX_CACHE_TTL: Duration = Duration::from_secs(1);
/// The interval between log entries about a discovery source that keeps failing.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// A source of members' addresses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PeerSource {
    Address(SocketAddr),
    /// All addresses of a host name, with this port.
    Host(String, u16),
    /// The hosts and ports of an SRV record (RFC 2782).
    Service(String),
    /// A Kubernetes Service that forwards to any member. It finds new pods while a DNS cache still hides them.
    AnyMember(String, u16),
}

impl PeerSource {
    /// Parses a host name or an IP address.
    pub fn host(host: &str, port: u16) -> Self {
        match host.parse::<IpAddr>() {
            Ok(address) => Self::Address(SocketAddr::new(address, port)),
            Err(_) => Self::Host(host.to_owned(), port),
        }
    }

    /// Returns this source as an entry of `cluster.discovery.static`.
    pub fn entry(&self) -> Option<String> {
        match self {
            Self::Address(address) => Some(address.to_string()),
            Self::Host(host, port) => Some(format!("{host}:{port}")),
            Self::Service(_) | Self::AnyMember(..) => None,
        }
    }
}

/// Looks up addresses until the task is dropped.
pub(in crate::cluster) async fn run(mesh: Rc<Mesh>, places: Vec<PeerSource>) {
    let resolver = Resolver::with_max_ttl(MAX_CACHE_TTL);
    let mut sources = Sources::default();
    let started = mesh.process_now();
    loop {
        sources.ask(&mesh, &resolver, &places).await;
        let mut remembered = mesh.process.overview.remembered_addresses();
        if let Some(mut found) = sources.addresses().or_else(|| (!remembered.is_empty()).then(BTreeSet::new)) {
            remembered.retain(|address| found.insert(*address));
            mesh.plan.borrow_mut().set_services(sources.services());
            mesh.plan.borrow_mut().set_remembered(remembered, mesh.process_now().since(started) < WAIT_FOR_REMEMBERED);
            mesh.discovered(&found);
        }
        let is_first = mesh.is_joining() || mesh.process_now().since(started) < STARTUP_DURATION;
        let often = if is_first { STARTUP_LOOKUP_INTERVAL } else { LOOKUP_INTERVAL };
        let interval = often.mul_f64(rand::rng().random_range(0.8..1.2));
        // A lost connection may mean that a member has moved, and an accepted one that there is a new member. Many such
        // events at once trigger only one lookup.
        if tokio::time::timeout(interval, mesh.ask_again.notified()).await.is_ok() {
            tokio::time::sleep(MIN_LOOKUP_INTERVAL).await;
        }
    }
}

/// Dials the addresses that are due, until the task is dropped.
pub(in crate::cluster) async fn dial_when_due(mesh: Rc<Mesh>) {
    loop {
        let due = mesh.plan.borrow_mut().due(mesh.process_now());
        for address in due {
            let mesh = mesh.clone();
            tokio::task::spawn_local(async move { dial(&mesh, address).await });
        }
        let next = mesh.plan.borrow().next_due();
        match next {
            Some(next) => {
                let wait = mesh.process_now().until(next);
                // The result does not matter: the dial plan is checked after a timeout and after a change alike.
                let _ = tokio::time::timeout(wait, mesh.plan_changed.notified()).await;
            }
            None => mesh.plan_changed.notified().await,
        }
    }
}

/// The latest addresses that each discovery source has returned.
#[derive(Default)]
struct Sources {
    answers: BTreeMap<PeerSource, BTreeSet<SocketAddr>>,
    /// The time of the latest log entry about a discovery source that fails.
    last_logged: BTreeMap<PeerSource, ProcessTick>,
}

impl Sources {
    async fn ask(&mut self, mesh: &Mesh, resolver: &Resolver, places: &[PeerSource]) {
        let overview = &mesh.process.overview;
        for place in places {
            let entry = place.entry().unwrap_or_default();
            // The name of a removed member may no longer resolve, and a starting member must not wait for it.
            if overview.is_obsolete(&entry) {
                self.answers.insert(place.clone(), BTreeSet::new());
                continue;
            }
            match addresses(resolver, place).await {
                Ok(found) => {
                    self.last_logged.remove(place);
                    self.answers.insert(place.clone(), found);
                }
                // The previous answer stays valid, so that a short outage of a name server does not end the cluster.
                Err(error) => self.log_failure(mesh, place, &error),
            }
            overview.note_addresses(&entry, self.answers.get(place).cloned().unwrap_or_default());
        }
    }

    fn log_failure(&mut self, mesh: &Mesh, place: &PeerSource, error: &ResolveError) {
        let now = mesh.process_now();
        if self.last_logged.get(place).is_some_and(|last| now.since(*last) < LOG_INTERVAL) {
            return;
        }
        self.last_logged.insert(place.clone(), now);
        tracing::warn!(
            %error,
            "cannot look up the members of the cluster; check cluster.discovery, and in Kubernetes that the headless \
             Service exists and has publishNotReadyAddresses: true; retrying every {} s",
            LOOKUP_INTERVAL.as_secs()
        );
    }

    fn services(&self) -> BTreeSet<SocketAddr> {
        let services = self.answers.iter().filter(|(source, _)| matches!(source, PeerSource::AnyMember(..)));
        services.flat_map(|(_, addresses)| addresses).copied().collect()
    }

    /// Returns the addresses of all discovery sources; `None` until one has answered.
    fn addresses(&self) -> Option<BTreeSet<SocketAddr>> {
        (!self.answers.is_empty()).then(|| self.answers.values().flatten().copied().collect())
    }
}

async fn addresses(resolver: &Resolver, place: &PeerSource) -> Result<BTreeSet<SocketAddr>, ResolveError> {
    let hosts = match place {
        PeerSource::Address(address) => return Ok([*address].into()),
        PeerSource::Host(host, port) | PeerSource::AnyMember(host, port) => vec![(host.clone(), *port)],
        PeerSource::Service(name) => resolver.services(name).await?,
    };
    let mut found = BTreeSet::new();
    let mut failed = None;
    // Each target of an SRV record needs a lookup of its own.
    for (host, port) in hosts.into_iter().take(MAX_ADDRESSES) {
        match resolver.addresses(&host).await {
            Ok(addresses) => found.extend(addresses.into_iter().map(|address| SocketAddr::new(address, port))),
            Err(error) => failed = Some(error),
        }
    }
    match failed {
        Some(error) if found.is_empty() => Err(error),
        Some(_) | None => Ok(found),
    }
}

async fn dial(mesh: &Rc<Mesh>, address: SocketAddr) {
    let greeted = tokio::time::timeout(mesh.greeting_timeout(), greeting::dial(mesh, address)).await;
    match greeted.unwrap_or(Err(GreetingError::Timeout)) {
        Ok(greeted) => {
            let node = greeted.hello.node;
            mesh.plan.borrow_mut().linked(address, node);
            mesh.publish_report();
            let parting = serve::run(mesh, Direction::Dialled, address, greeted).await;
            if mesh.is_incompatible(node) {
                mesh.plan.borrow_mut().failed(address, Failure::Incompatible, mesh.process_now(), &mut rand::rng());
            } else {
                mesh.plan.borrow_mut().lost(address, parting, mesh.process_now(), &mut rand::rng());
            }
            mesh.ask_again.notify_one();
        }
        Err(error) => {
            if let GreetingError::Alias(node) = error {
                mesh.plan.borrow_mut().aliased(address, node);
                mesh.publish_report();
            }
            let failure = error.failure();
            let is_expected = mesh.plan.borrow().expects_member(address);
            match failure {
                _ if !is_expected => {
                    tracing::debug!(%address, %error, "found no member at an unlisted address")
                }
                Failure::NotAMember => {
                    if let Some(rejection) = error.rejection() {
                        mesh.metrics().rejected(rejection);
                    }
                    tracing::warn!(
                        %address,
                        %error,
                        "an address of cluster.discovery is not a member of this cluster; retrying in a minute"
                    );
                }
                Failure::Incompatible => {
                    mesh.metrics().rejected(ClusterRejection::Version);
                    tracing::warn!(
                        %address,
                        own_version = env!("CARGO_PKG_VERSION"),
                        "this member and the member at this address cannot read each other's messages; run the same \
                         release of bindproxy on all members; retrying in a minute"
                    );
                }
                Failure::Unreachable => tracing::debug!(%address, %error, "cannot reach a member"),
                Failure::Myself | Failure::Hairpin | Failure::Alias => {
                    tracing::debug!(%address, %error, "an address leads to this process or to a connected member")
                }
            }
            mesh.plan.borrow_mut().failed(address, failure, mesh.process_now(), &mut rand::rng());
        }
    }
    mesh.publish_report();
    // The attempt may have shown that there are fewer other members than expected.
    mesh.count_others();
    mesh.plan_changed.notify_one();
}
