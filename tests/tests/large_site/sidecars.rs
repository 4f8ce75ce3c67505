//! What the sidecars of an application cost: their memory, and their traffic while nothing happens.

use std::ops::Range;
use std::time::Duration;

use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::Stopwatch;

use crate::directory::{self, SERVICE_ACCOUNT, STAFF_PASSWORD, THRESHOLD};
use crate::flood::flood;
use crate::options;

/// The limit in `deploy/examples/sidecars/wiki.yaml`.
const LIMIT_BYTES: u64 = 128 << 20;
const MAX_IDLE_BYTES: u64 = 30_000_000;
/// Long enough for three rounds of anti-entropy, in which members compare their caches.
const IDLE_TIME: Duration = Duration::from_secs(30);

/// Starts proxies with the settings of the example. Each knows those that have started before it.
fn start(slapd: &Slapd, files: &Scratch, size: usize, workers: usize) -> Vec<Proxy> {
    let cluster = Cluster::new(files.path(), "wiki", size);
    let password_file = files.write("reader.password", STAFF_PASSWORD);
    let mut seeds = Vec::new();
    let mut sidecars = Vec::new();
    for number in 0..size {
        seeds.push(cluster.address(number));
        let configuration = Configuration::in_front_of(&slapd.endpoint())
            .argument(&format!("--workers={workers}"))
            .member(&cluster.member(number).with_seeds(&seeds), "maxEntries: 10000")
            .applications("{name: Wiki, listeners: [plain]}")
            .section("directory", &format!("bindDN: '{}', passwordFile: {password_file:?}", Slapd::dn(SERVICE_ACCOUNT)))
            .section("softLockout", "");
        sidecars.push(configuration.start());
    }
    for sidecar in &sidecars {
        sidecar.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], (size - 1) as f64);
    }
    sidecars
}

fn peak(what: &str, sidecars: &[Proxy]) -> u64 {
    let peak = sidecars.iter().map(|sidecar| sidecar.process().peak_resident_bytes()).max().unwrap();
    println!("the largest sidecar {what}: {:.1} MB at its peak", peak as f64 / 1e6);
    peak
}

fn flood_once_and_repeatedly(sidecar: &Endpoint, names: Range<usize>) {
    let last_fifth = names.end - names.len() / 5;
    let refused = flood(sidecar, names.start..last_fifth, 1) + flood(sidecar, last_fifth..names.end, THRESHOLD);
    assert_eq!(refused, names.len());
}

/// A sidecar without a limit on its CPU has a worker for each core of its node.
#[test]
#[ignore = "takes minutes: make large-site"]
fn a_sidecar_stays_within_the_memory_limit_of_the_example_manifest() {
    let slapd = directory::start(0);
    let names = options::accounts() * 5 / 4;
    for workers in [2, 32] {
        println!("\nthree sidecars with {workers} workers each");
        let files = Scratch::new("sidecars");
        let sidecars = start(&slapd, &files, 3, workers);
        assert!(peak("while idle", &sidecars) < MAX_IDLE_BYTES);
        let attacked = sidecars[0].endpoint();
        flood_once_and_repeatedly(&attacked, 0..names / 2);
        // A new connection goes to the worker thread with the fewest connections. So keeping these connections open
        // sends the second flood of names to the other workers.
        sidecars[0].wait_for_gauge("bindproxy_connections_active", &[], 0.0);
        let _idle: Vec<_> = (0..workers / 2).map(|_| attacked.connect()).collect();
        flood_once_and_repeatedly(&attacked, names / 2..names);
        for sidecar in &sidecars {
            assert_eq!(sidecar.get("/api/v1/report").expect("a report").0, 200);
        }
        assert!(peak(&format!("after {names} invented names and a report"), &sidecars) < LIMIT_BYTES);
    }
}

fn bytes_sent(sidecars: &[Proxy]) -> f64 {
    sidecars.iter().map(|sidecar| sidecar.metric("bindproxy_cluster_bytes_total", &[("direction", "out")])).sum()
}

#[test]
#[ignore = "a measurement: make large-site"]
fn measure_the_traffic_between_thirty_idle_members() {
    let slapd = directory::start(0);
    let files = Scratch::new("sidecars");
    let sidecars = start(&slapd, &files, 30, 2);
    std::thread::sleep(IDLE_TIME / 3);
    let before = bytes_sent(&sidecars);
    let watch = Stopwatch::start();
    std::thread::sleep(IDLE_TIME);
    let sent = bytes_sent(&sidecars) - before;
    println!("\neach of 30 idle members sends {:.0} bytes a second", sent / 30.0 / watch.elapsed().as_secs_f64());
    assert!(peak("of 30", &sidecars) < MAX_IDLE_BYTES);
}
