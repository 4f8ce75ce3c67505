//! Random scenarios that are generated from a seed: two or three real servers, default settings, and one server failure
//! after the other.
//!
//! `make sick` runs new seeds.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::clients::Clients;
use crate::server::{PHONES, RIGHT, Server, accounts};
use crate::site::{ILLNESSES, Illness, Site, with_service_account};

/// The proxy needs two successful health checks to consider a server up again.
const RECOVERY: Duration = Duration::from_secs(12);
/// The user has a separate address. From the address of a device with an old password, soft lockout guarantees only
/// that the user's second attempt succeeds.
const USER: Ipv4Addr = Ipv4Addr::new(127, 0, 1, 1);
/// The failures that the manual allows for an old password: the first one, and one for a bind whose answer was lost.
const MAX_FAILURES: usize = 2;

#[derive(Debug)]
struct Story {
    servers: usize,
    has_tls: bool,
    has_one_name: bool,
    strategy: &'static str,
    sharing: &'static str,
    protection: Protection,
    /// The server failures to simulate, each with the index of the affected server.
    steps: Vec<(usize, Illness)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protection {
    Cache,
    Directory,
    SoftLockout,
}

#[test]
fn openldap_clients_are_served_again_after_random_server_failures() {
    promise_holds("openldap", &[1, 2, 3, 4], 3, Server::slapd);
}

#[test]
fn directory_server_389_clients_are_served_again_after_random_server_failures() {
    promise_holds("directory_server_389", &[5], 2, Server::server_389);
}

pub(crate) fn asked(variable: &str) -> Option<u64> {
    let name = format!("BINDPROXY_SICK_{variable}");
    let text = std::env::var(&name).ok().filter(|text| !text.is_empty())?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} is {text:?}: write a whole number")))
}

/// Runs the `usual` seeds concurrently with one server failure each. If a duration was requested, runs full-length
/// scenarios for that time instead.
fn promise_holds(test: &str, usual: &[u64], servers: usize, start: fn() -> Server) {
    let (watch, time) = (Stopwatch::start(), asked("MINUTES").map(|minutes| Duration::from_secs(minutes * 60)));
    let (next, broken) = (AtomicU64::new(asked("SEED").unwrap_or(0)), AtomicU64::new(0));
    let player = |mut seed: Option<u64>, steps| {
        let mut servers = (0..servers).map(|_| start()).collect::<Vec<_>>();
        let is_time_left = || time.is_some_and(|time| watch.elapsed() < time);
        while let Some(seed) = seed.take().or_else(|| is_time_left().then(|| next.fetch_add(1, Ordering::Relaxed))) {
            let story = Story::draw(seed, servers.len(), steps);
            match story.play(&mut servers[..story.servers]) {
                Ok(times) => println!("{test}, seed {seed}: served again after {times:.1?}: {story:?}"),
                Err(report) => {
                    println!(
                        "{test}, seed {seed}: BROKEN: {report}\n{story:?}\nreplay: make sick DIRECTORY={test} SEED={seed}"
                    );
                    broken.fetch_add(1, Ordering::Relaxed);
                }
            }
            servers.iter_mut().for_each(Server::start_afresh);
        }
    };
    let players = match (time, asked("SEED")) {
        (Some(_), _) => vec![(None, PHONES); 2 * usual.len()],
        (None, Some(seed)) => vec![(Some(seed), PHONES)],
        (None, None) => usual.iter().map(|seed| (Some(*seed), 1)).collect(),
    };
    thread::scope(|scope| {
        for (seed, steps) in players {
            scope.spawn(move || player(seed, steps));
        }
    });
    assert_eq!(broken.into_inner(), 0, "stories with a broken promise");
}

impl Story {
    fn draw(seed: u64, most_servers: usize, steps: usize) -> Self {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (servers, has_tls) = (rng.random_range(2..=most_servers), rng.random_bool(0.7));
        let illnesses: Vec<_> = ILLNESSES.into_iter().filter(|it| has_tls || *it != Illness::BadCertificate).collect();
        Self {
            servers,
            has_tls,
            has_one_name: rng.random_bool(0.3),
            strategy: ["Priority", "Priority", "RoundRobin", "LeastConnections", "Affinity"].choose(rng).unwrap(),
            sharing: ["mode: WhenNeeded", "mode: SameCredentials, connections: 1"].choose(rng).unwrap(),
            protection: *[Protection::Cache, Protection::Directory, Protection::SoftLockout].choose(rng).unwrap(),
            // Clients begin at the first server, so the first failure affects that server.
            steps: (0..steps)
                .map(|step| (rng.random_range(0..servers.min(step + 1)), *illnesses.choose(rng).unwrap()))
                .collect(),
        }
    }

    fn play(&self, servers: &mut [Server]) -> Result<Vec<Duration>, String> {
        let before: Vec<_> = servers.iter().map(Server::binds).collect();
        let mut site = Site::new(servers, self.has_tls);
        let policy = format!("strategy: {}, sharing: {{{}}}", self.strategy, self.sharing);
        let plain =
            if self.has_one_name { site.by_name() } else { site.by_upstreams() }.section("upstreamPolicy", &policy);
        let proxy = match self.protection {
            Protection::Cache => plain.start(),
            Protection::Directory => with_service_account(plain.keep_read_limit(), &site.scratch).start(),
            Protection::SoftLockout => {
                with_service_account(plain.keep_read_limit(), &site.scratch).section("softLockout", "").start()
            }
        };
        let with_log = |report| format!("{report}\n{}", proxy.log());
        let (clients, mut times) = (Clients::start(proxy.endpoint()), Vec::new());
        wait::until("all clients to be served", PATIENCE, || {
            clients.served_again(Duration::ZERO, Duration::from_secs(2)).ok()
        });
        for (step, &(server, illness)) in self.steps.iter().enumerate() {
            if step > 0 {
                sleep(RECOVERY);
            }
            clients.forget_to_update(step);
            let served = site.suffer(server, illness, &clients);
            times.push(served.map_err(|report| with_log(format!("step {step}: {report}")))?);
        }
        let sent = clients.end();
        let after: Vec<_> = site.servers.iter().map(Server::binds).collect();
        for (place, dn) in accounts().iter().enumerate() {
            let arrived: usize = after.iter().zip(&before).map(|(after, before)| after[place] - before[place]).sum();
            let failures: Vec<_> = site.servers.iter().map(|server| server.failures(dn)).collect();
            if arrived > sent[place] && !dn.starts_with("uid=reader") {
                return Err(with_log(format!("{dn}: {} binds were sent, and {arrived} arrived", sent[place])));
            }
            if failures.iter().any(|it| *it > MAX_FAILURES) || site.servers.iter().any(|server| server.locked(dn)) {
                return Err(with_log(format!("{dn} has {failures:?} failures, after {arrived} binds")));
            }
            if let code @ 1.. = proxy.endpoint().connect_from(USER).bind(dn, RIGHT) {
                return Err(with_log(format!("{dn}: the right password gets {code}, at {failures:?} failures")));
            }
        }
        Ok(times)
    }
}
