//! Runs whole proxies in this process, as a cluster over loopback.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bindproxy::cluster::handle::ClusterHandle;
use bindproxy::cluster::waiter::Waiter;
use bindproxy::config;
use bindproxy::server::Server;
use bindproxy_core::store::{Credential, Decision, Digest, NameKey, Outcome, Source, Verdict};
use bindproxy_testkit::cluster::Cluster;
use tempfile::TempDir;

const CLUSTER: &str = "bench/cluster";
/// Longer than any wait should take.
const PATIENCE: Duration = Duration::from_secs(60);

#[expect(clippy::disallowed_methods, reason = "this program measures real time")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// Polls until `condition` holds, and returns the time that this took.
pub(crate) fn until(what: &str, pause: Duration, mut condition: impl FnMut() -> bool) -> Result<Duration> {
    let start = now();
    while !condition() {
        ensure!(start.elapsed() < PATIENCE, "timeout while waiting for {what}");
        thread::sleep(pause);
    }
    Ok(start.elapsed())
}

/// A cluster: its files, its addresses and its running members.
pub(crate) struct Fleet {
    /// `None` for a member that is not running.
    pub(crate) members: Vec<Option<Server>>,
    cluster: Cluster,
    directory: TempDir,
    max_entries: u32,
    verdict: Verdict,
}

impl Fleet {
    /// Prepares a cluster without starting its members.
    pub(crate) fn prepare(members: usize, max_entries: u32) -> Result<Self> {
        let directory = TempDir::new()?;
        let cluster = Cluster::new(directory.path(), CLUSTER, members);
        // An encoded BindResponse operation with invalidCredentials.
        let verdict = Verdict::from_octets(&[0x61, 7, 0x0A, 1, 49, 4, 0, 4, 0])?;
        Ok(Self { members: (0..members).map(|_| None).collect(), cluster, directory, max_entries, verdict })
    }

    /// Starts a cluster and waits until its members are connected.
    pub(crate) fn start(members: usize, max_entries: u32) -> Result<Self> {
        let mut fleet = Self::prepare(members, max_entries)?;
        let all: Vec<SocketAddr> = (0..members).map(|member| fleet.address(member)).collect();
        for member in 0..members {
            fleet.launch(member, &all)?;
        }
        fleet.wait_until_whole()?;
        Ok(fleet)
    }

    pub(crate) fn address(&self, member: usize) -> SocketAddr {
        self.cluster.address(member)
    }

    /// Starts a member that looks for peers at these addresses. Does not wait until it has joined.
    pub(crate) fn launch(&mut self, member: usize, others: &[SocketAddr]) -> Result<()> {
        let config = self.cluster.member(member).named(&format!("node-{member}")).with_seeds(others);
        // Set `whenDown: Answer`. If the listener's port were closed while the directory is down, each member would
        // probe the absent directory twice a second, and never be idle.
        let text = format!(
            "listeners:\n- {{name: bench, address: \"127.0.0.1:0\", whenDown: Answer}}\n\
             upstreams:\n- {{name: nobody, host: \"127.0.0.1\", port: 1}}\n\
             upstreamPolicy: {{healthCheck: {{enabled: false}}}}\n\
             admin: {{address: \"127.0.0.1:0\"}}\n{}",
            config.sections(&format!("maxEntries: {}", self.max_entries)),
        );
        let path: PathBuf = self.directory.path().join(format!("node-{member}.yaml"));
        std::fs::write(&path, text)?;
        let loaded = config::load(&path).map_err(|problems| anyhow::anyhow!("{problems}"))?;
        self.members[member] = Some(Server::start(&loaded, 1, None)?);
        Ok(())
    }

    /// Waits until each running member is connected to all others.
    pub(crate) fn wait_until_whole(&self) -> Result<()> {
        let running = self.running().count();
        until("all members to meet", Duration::from_millis(5), || {
            self.running().all(|server| {
                handle(server).is_ok_and(|handle| handle.has_joined().is_some())
                    && metric(server, "bindproxy_cluster_peers{state=\"alive\"}") as usize == running - 1
                    && metric(server, "bindproxy_cluster_links{direction=\"out\"}") as usize == running - 1
            })
        })?;
        Ok(())
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = &Server> {
        self.members.iter().flatten()
    }

    pub(crate) fn member(&self, member: usize) -> Result<&Server> {
        self.members[member].as_ref().context("the member runs")
    }

    /// Records a failed bind at `server`, and sends it to the other members if `tells` is set. Returns false if the
    /// failure was already known.
    pub(crate) fn fail(&self, server: &Server, credential: &Credential, tells: bool) -> Result<bool> {
        let shared = &server.shared;
        let source = Source::from(IpAddr::V4(Ipv4Addr::from_bits(credential.name.short())));
        let Decision::Lead(lease) =
            shared.gate.cache().decide(credential, source, shared.gate.time().now(), nobody_waits)
        else {
            return Ok(false);
        };
        let outcome = Outcome::Verdict { verdict: self.verdict.clone(), upstream: "dc1".into() };
        let settled = shared.gate.cache().settle(lease, outcome, shared.gate.time().now());
        if tells {
            handle(server)?.publish(settled.effects);
        }
        Ok(true)
    }

    /// Stops all members.
    pub(crate) fn end(self) {
        thread::scope(|scope| {
            for server in self.members.into_iter().flatten() {
                scope.spawn(|| server.drain(Duration::from_secs(1)));
            }
        });
    }
}

pub(crate) fn handle(server: &Server) -> Result<&Arc<ClusterHandle>> {
    server.shared.gate.cluster().context("the member has a cluster")
}

/// Returns true if the member has the failure. Reads the store directly, not as a bind does.
pub(crate) fn knows(server: &Server, credential: &Credential) -> bool {
    let shared = &server.shared;
    shared.gate.cache().failure(&credential.name, &credential.digest, shared.gate.time().now()).is_some()
}

/// Returns true if the member would answer this bind from its cache.
pub(crate) fn answers(server: &Server, credential: &Credential) -> bool {
    let shared = &server.shared;
    match shared.gate.cache().decide(credential, Source::local(), shared.gate.time().now(), nobody_waits) {
        Decision::Answer(_) => true,
        Decision::Wait => false,
        Decision::Lead(lease) => {
            let _ = shared.gate.cache().settle(lease, Outcome::Fault, shared.gate.time().now());
            false
        }
    }
}

/// Returns the number of failures that the member holds.
pub(crate) fn live(server: &Server) -> usize {
    server.shared.gate.cache().stats().live
}

/// Returns the value of a metric, given with its labels, or 0 if it does not exist.
pub(crate) fn metric(server: &Server, name: &str) -> f64 {
    let text = server.shared.metrics.render();
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    line.and_then(|rest| rest.trim().parse().ok()).unwrap_or_default()
}

/// Returns the bytes that the member has sent to its peers.
pub(crate) fn sent(server: &Server) -> f64 {
    metric(server, "bindproxy_cluster_bytes_total{direction=\"out\"}")
}

/// Makes a credential with a different name and password for each number.
pub(crate) fn attempt(number: u64) -> Credential {
    let mix = |seed: u64| {
        let mut bits = (number << 8 | seed).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        bits = (bits ^ bits >> 31).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        bits ^ bits >> 29
    };
    let wide = |seed: u64| {
        let mut octets = [0; 16];
        octets[..8].copy_from_slice(&mix(seed).to_le_bytes());
        octets[8..].copy_from_slice(&mix(seed + 1).to_le_bytes());
        octets
    };
    Credential::of(NameKey(wide(1)), Digest(wide(3)))
}

fn nobody_waits() -> Waiter {
    let (sender, _) = tokio::sync::oneshot::channel();
    Waiter::Session(sender)
}
