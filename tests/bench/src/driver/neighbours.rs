//! How a client is affected by noisy neighbours: a large answer, many connections, or bursts of them.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bindproxy_testkit::ldap::{Connection, Endpoint};
use bindproxy_testkit::probes::{self, FAILURE_THRESHOLD};
use bindproxy_testkit::request::{self, Scope};
use bindproxy_testkit::wait::Stopwatch;

use super::figure::{Figure, Target, percentile};
use super::systems::{self, Behind};
use super::works::{Bench, SETTLE};

const WORK: &str = "neighbours";
const PEOPLE: &str = "ou=people,dc=example,dc=org";
const USER: &str = "uid=u00000,ou=people,dc=example,dc=org";
const PASSWORD: &str = "pw00000";
/// The default `timeoutSeconds` of a Kubernetes probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

impl Bench {
    pub fn neighbours(&mut self) -> Result<()> {
        let slapd = systems::slapd_for_searches(&self.yard)?;
        let behind = Behind { address: slapd.address, tls: false };
        self.beside_a_client_that_does_not_read(behind)?;

        let proxy = systems::bindproxy_with(&self.yard, "bindproxy", false, behind, "")?;
        let front = Endpoint::tcp(proxy.address);
        let mut bound = (0..200).map(|_| log_in(&front)).collect::<Result<Vec<_>>>()?;
        self.sample("login beside 200 bound clients, ms", 100.0, || login_time(&front, &mut bound))?;
        drop(bound);
        let mut anonymous: Vec<Connection> = (0..300).map(|_| front.connect()).collect();
        self.sample("login beside 300 anonymous clients, ms", 100.0, || login_time(&front, &mut anonymous))?;
        drop(anonymous);

        let admin = proxy.admin.context("the admin address")?;
        self.sample("late probes in a row beside bursts", (FAILURE_THRESHOLD - 1) as f64, || {
            Ok(probes::failures_in_a_row(admin, PROBE_TIMEOUT).len() as f64)
        })
    }

    fn beside_a_client_that_does_not_read(&mut self, behind: Behind) -> Result<()> {
        let sharing = "upstreamPolicy: {sharing: {mode: SameCredentials, connections: 2, afterMilliseconds: 0}}";
        let proxy = systems::bindproxy_with_workers(&self.yard, "bindproxy", 1, behind, sharing)?;
        let mut p99_ratios = Vec::new();
        let mut slowest_ratios = Vec::new();
        for _ in 0..self.rounds {
            let ours = searches_beside_unread_results(&Endpoint::tcp(proxy.address))?;
            let direct = searches_beside_unread_results(&Endpoint::tcp(behind.address))?;
            p99_ratios.push(percentile(&ours, 99) / percentile(&direct, 99));
            slowest_ratios.push(percentile(&ours, 100) / percentile(&direct, 100));
        }
        // The slow searches are those during which OpenLDAP produces the large results. They are slow without the proxy
        // too, so a comparison with an idle server would measure OpenLDAP.
        let what = "p99 beside a client that does not read, shared / slapd";
        self.figures.push(Figure::of_rounds(WORK, what, Target::about_at_most(1.0), p99_ratios));
        // One search waits behind the large results on the shared connection, which is the trade-off of sharing.
        let what = "slowest search beside that client, shared / slapd";
        self.figures.push(Figure::of_rounds(WORK, what, Target::Shown, slowest_ratios));
        Ok(())
    }

    /// Adds a figure with one sample of each round.
    fn sample(&mut self, what: &str, most: f64, mut measure: impl FnMut() -> Result<f64>) -> Result<()> {
        let samples = (0..self.rounds).map(|_| measure()).collect::<Result<_>>()?;
        let (work, what) = (WORK.to_owned(), what.to_owned());
        self.figures.push(Figure { work, what, target: Target::AtMost(most), samples, seen: String::new() });
        Ok(())
    }
}

fn log_in(front: &Endpoint) -> Result<Connection> {
    let mut client = front.connect();
    let code = client.bind(USER, PASSWORD);
    ensure!(code == 0, "the bind got result code {code}");
    Ok(client)
}

fn search(client: &mut Connection) -> Result<()> {
    let answers = client.call(&request::search(USER, Scope::Base, &request::present("objectClass"), &["cn"], 0));
    ensure!(answers.len() == 2, "a search got {answers:?}");
    Ok(())
}

/// Returns the milliseconds of a login right after every client of `crowd` was busy.
fn login_time(front: &Endpoint, crowd: &mut [Connection]) -> Result<f64> {
    crowd.iter_mut().try_for_each(search)?;
    let watch = Stopwatch::start();
    log_in(front)?;
    Ok(watch.elapsed().as_secs_f64() * 1_000.0)
}

/// Returns the milliseconds of 1,000 searches in ascending order. They start when another client of the same account
/// requests large results, which it never reads.
fn searches_beside_unread_results(front: &Endpoint) -> Result<Vec<f64>> {
    // A listing of all users is 4 MB, so these results total about 50 MB.
    let everybody = request::search(PEOPLE, Scope::One, &request::present("uid"), &[], 0);
    let greedy: Vec<u8> = (100..112).flat_map(|id| request::message(id, &everybody)).collect();
    let mut clients = (0..12).map(|_| log_in(front)).collect::<Result<Vec<_>>>()?;
    std::thread::sleep(SETTLE);
    search(&mut clients[0])?;
    clients[1].send(&greedy);
    let mut times = Vec::new();
    for _ in 0..1_000 {
        let watch = Stopwatch::start();
        search(&mut clients[0])?;
        times.push(watch.elapsed().as_secs_f64() * 1_000.0);
    }
    times.sort_by(f64::total_cmp);
    Ok(times)
}
