//! Thousands of seeded runs, of one pod, of a cluster and of accounts, against a model directory that locks accounts.
//!
//! `BINDPROXY_SIMULATION_SEED=N` replays one run; `BINDPROXY_SIMULATION_SEEDS=N` runs that many, from
//! `BINDPROXY_SIMULATION_FIRST=N` on (`make simulation SEEDS=N FROM=N`).

#![allow(clippy::expect_used, reason = "a test says by panicking what went wrong")]

mod accounts;
mod cluster;
mod pod;
mod searches;

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

use bindproxy_tests::simulation::{Report, Violation};

/// What a test machine has at least.
const THREADS: usize = 2;

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|text| text.parse().expect("the variable is a number"))
}

/// The seeds to run: as many as usual, from 0 on, unless the environment says otherwise.
fn seeds(usual: u64) -> Range<u64> {
    let first = number("BINDPROXY_SIMULATION_FIRST").unwrap_or_default();
    let seeds = first..first + number("BINDPROXY_SIMULATION_SEEDS").unwrap_or(usual);
    println!("seeds {} to {}", seeds.start, seeds.end - 1);
    seeds
}

/// Runs seeds on two threads, up to the first violation; past it if `BINDPROXY_SIMULATION_ALL` is set.
fn run_all(seeds: Range<u64>, run: fn(u64) -> Result<Report, Violation>) -> Result<Report, Violation> {
    let goes_on = number("BINDPROXY_SIMULATION_ALL").is_some();
    let next = AtomicU64::new(seeds.start);
    let work = || {
        let mut sum = Report::default();
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return Ok(sum);
            }
            match run(seed) {
                Ok(report) => sum = sum.plus(report),
                Err(violation) if goes_on => println!("{violation}"),
                Err(violation) => {
                    next.store(seeds.end, Ordering::Relaxed);
                    return Err(violation);
                }
            }
        }
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..THREADS).map(|_| scope.spawn(work)).collect();
        threads
            .into_iter()
            .try_fold(Report::default(), |sum, thread| Ok(sum.plus(thread.join().expect("a run does not panic")?)))
    })
}
