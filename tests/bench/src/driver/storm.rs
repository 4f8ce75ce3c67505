//! A reconnect storm: all clients of a dead cluster member reconnect to one member, and then resume their TLS sessions
//! at another.

use std::{fs, thread};

use anyhow::Result;

use super::figure::{Figure, Target, median, number};
use super::running::Running;
use super::systems::{self, Behind};
use super::works::{Bench, SETTLE};
use super::yard::Yard;
use crate::load::storm::{Crowd, DEVICE, SEARCHERS, Storm};
use crate::process;

/// A round has four storms, and takes most of a minute.
const MAX_ROUNDS: usize = 2;
/// The memory that the manual's sizing advice states for a connection with TLS.
const CONNECTION_KB: f64 = 10.0;
const WORKS: [&str; 2] = ["storm", "storm resumed"];

/// The results of one storm at one system.
struct Seen {
    storm: Storm,
    kb_before: u64,
    peak_kb: u64,
    /// The number of failed binds that have reached the directory since the start of the first reconnect storm.
    failed_binds: usize,
}

/// The same storm at the proxy and at haproxy.
type Pair = [Seen; 2];

impl Bench {
    pub fn storm(&mut self, clients: u32) -> Result<()> {
        let yard = self.yard.with_rsa_key("storm")?;
        // The default of `maxConnections` has no room for the clients that keep searching, in addition to the 10,000
        // that reconnect.
        let limits = format!("limits: {{maxConnections: {}}}", clients + 2 * SEARCHERS);
        let (mut full, mut resumed) = (Vec::new(), Vec::new());
        for _ in 0..self.rounds.min(MAX_ROUNDS) {
            let [ours, ours_again] = two_storms(&yard, clients, |behind| {
                systems::members(&yard, ["bindproxy", "second member"], true, behind, &limits)
            })?;
            let [theirs, theirs_again] =
                two_storms(&yard, clients, |behind| systems::haproxies_with_tickets(&yard, behind))?;
            full.push([ours, theirs]);
            resumed.push([ours_again, theirs_again]);
        }
        let share = |seen: &Seen| f64::from(seen.storm.resumed) / f64::from(clients);
        self.figures.extend(figures(WORKS[0], &full, clients));
        self.figures.extend(figures(WORKS[1], &resumed, clients));
        self.figures.push(beside_haproxy(WORKS[1], "share of resumed sessions", Target::AtLeast(1.0), &resumed, share));
        // Allow two binds, because the device's first failure is cached for only `firstTTLSeconds`.
        let (what, most) = ("device's binds at the directory", Target::AtMost(2.0));
        self.figures.push(beside_haproxy("both storms", what, most, &resumed, |seen| seen.failed_binds as f64));
        Ok(())
    }
}

/// Starts a directory and two new proxies, and sends the same clients first to one proxy and then to the other.
fn two_storms(yard: &Yard, clients: u32, start: impl FnOnce(Behind) -> Result<[Running; 2]>) -> Result<[Seen; 2]> {
    let directory = systems::canned_watching(yard, DEVICE)?;
    let [first, second] = start(Behind { address: directory.address, tls: false })?;
    let crowd = Crowd::new(clients)?;
    let at = |work: &str, front: &Running| {
        thread::sleep(SETTLE);
        let kb_before = front.resident_kb();
        let storm = crowd.storm(front.address)?;
        let peak_kb = process::peak_resident_kb(&front.pids());
        eprintln!("{work:<16} {:<14} {storm:.2?}  RSS {kb_before} to {peak_kb} KB", front.name);
        let failed_binds = fs::read_to_string(yard.file("binds.log"))?.lines().count();
        anyhow::Ok(Seen { storm, kb_before, peak_kb, failed_binds })
    };
    Ok([at(WORKS[0], &first)?, at(WORKS[1], &second)?])
}

fn figures(work: &str, rounds: &[Pair], clients: u32) -> [Figure; 5] {
    let seconds = |seen: &Seen| seen.storm.logged_in.as_secs_f64();
    let last_in = Figure {
        work: work.to_owned(),
        what: "s until the last is in, bindproxy / haproxy".to_owned(),
        target: Target::about_at_most(1.0),
        samples: rounds.iter().map(|[ours, theirs]| seconds(ours) / seconds(theirs)).collect(),
        seen: format!("{} / {}", middle(rounds, 0, seconds), middle(rounds, 1, seconds)),
    };
    let sizing = |seen: &Seen| seen.kb_before as f64 + CONNECTION_KB * f64::from(clients + SEARCHERS);
    let memory = Figure {
        work: work.to_owned(),
        what: "peak RSS / sizing".to_owned(),
        target: Target::AtMost(1.0),
        samples: rounds.iter().map(|[ours, _]| ours.peak_kb as f64 / sizing(ours)).collect(),
        seen: {
            let megabytes = |system| middle(rounds, system, |seen| seen.peak_kb as f64 / 1024.0);
            format!("{} MB; haproxy {} MB", megabytes(0), megabytes(1))
        },
    };
    let connected = |seen: &Seen| seen.storm.connected.as_secs_f64();
    let p99 = |seen: &Seen| seen.storm.p99.as_secs_f64() * 1_000.0;
    [
        beside_haproxy(work, &format!("s until {clients} have connected"), Target::Shown, rounds, connected),
        beside_haproxy(work, "errors", Target::AtMost(0.0), rounds, |seen| seen.storm.errors as f64),
        last_in,
        // The handshakes of both sides saturate all cores, so this is mostly time in the kernel's run queue. With full
        // handshakes, HAProxy's clients wait as long.
        beside_haproxy(work, "p99 of the connected, ms", Target::AtMost(100.0), rounds, p99),
        memory,
    ]
}

fn beside_haproxy(work: &str, what: &str, target: Target, rounds: &[Pair], of: impl Fn(&Seen) -> f64) -> Figure {
    let samples = rounds.iter().map(|[ours, _]| of(ours)).collect();
    let seen = format!("haproxy {}", middle(rounds, 1, of));
    Figure { work: work.to_owned(), what: what.to_owned(), target, samples, seen }
}

fn middle(rounds: &[Pair], system: usize, of: impl Fn(&Seen) -> f64) -> String {
    number(median(&rounds.iter().map(|pair| of(&pair[system])).collect::<Vec<_>>()))
}
