//! Thousands of seeded runs, of one pod, of a cluster and of accounts, against a model directory that locks accounts.
//!
//! Each simulation runs its first seeds in a quick test, and the other fixed ones in a module `slow`.
//!
//! `BINDPROXY_SIMULATION_SEED=N` replays one run; `BINDPROXY_SIMULATION_SEEDS=N` runs that many, from
//! `BINDPROXY_SIMULATION_FIRST=N` on (`make simulation SEEDS=N FROM=N`).

#![allow(clippy::expect_used, reason = "a test says by panicking what went wrong")]

mod accounts;
mod cluster;
mod preview;
mod searches;
mod single_pod;

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

use bindproxy_simulation::{Report, Violation};

/// The minimum number of cores of a test machine.
const THREADS: usize = 2;
const FIRST_SEEDS: u64 = 50;
/// With fewer simulation runs than this, a rare event may not occur at all.
const EVENTFUL_SEEDS: u64 = 300;

type Run = fn(u64) -> Result<Report, Violation>;

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|text| text.parse().expect("the variable is a number"))
}

/// Returns the seeds that the environment asks for.
fn chosen_seeds() -> Option<Range<u64>> {
    if let Some(seed) = number("BINDPROXY_SIMULATION_SEED") {
        return Some(seed..seed + 1);
    }
    let (first, count) = (number("BINDPROXY_SIMULATION_FIRST"), number("BINDPROXY_SIMULATION_SEEDS"));
    let start = first.unwrap_or_default();
    first.or(count).map(|_| start..start + count.unwrap_or(FIRST_SEEDS))
}

/// Runs the first fixed seeds, or those that the environment asks for.
fn run_first_seeds(run: Run) -> Report {
    run_chosen_seeds_or(0..FIRST_SEEDS, run)
}

fn run_chosen_seeds_or(fixed: Range<u64>, run: Run) -> Report {
    run_all(chosen_seeds().unwrap_or(fixed), run)
}

/// Runs the other fixed seeds below `end`, or none if the environment asks for its own.
fn run_other_seeds(end: u64, run: Run) -> Report {
    run_unless_seeds_are_chosen(FIRST_SEEDS..end, run)
}

fn run_unless_seeds_are_chosen(fixed: Range<u64>, run: Run) -> Report {
    if chosen_seeds().is_some() { Report::default() } else { run_all(fixed, run) }
}

/// Runs seeds on two threads until a guarantee is violated. If `BINDPROXY_SIMULATION_ALL` is set, continues past
/// violations.
fn run_all(seeds: Range<u64>, run: Run) -> Report {
    println!("seeds {} to {}", seeds.start, seeds.end - 1);
    let goes_on = number("BINDPROXY_SIMULATION_ALL").is_some();
    let (next, broken) = (AtomicU64::new(seeds.start), AtomicU64::new(0));
    let work = || {
        let mut sum = Report::default();
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return Ok(sum);
            }
            match run(seed) {
                Ok(report) => sum = sum.plus(report),
                Err(violation) if goes_on => {
                    println!("{violation}");
                    broken.fetch_add(1, Ordering::Relaxed);
                }
                Err(violation) => {
                    next.store(seeds.end, Ordering::Relaxed);
                    return Err(violation);
                }
            }
        }
    };
    let sum = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..THREADS).map(|_| scope.spawn(work)).collect();
        threads
            .into_iter()
            .try_fold(Report::default(), |sum, thread| Ok(sum.plus(thread.join().expect("a run does not panic")?)))
    });
    assert_eq!(broken.into_inner(), 0, "seeds with a broken promise");
    let sum = sum.unwrap_or_else(|violation: Violation| panic!("{violation}"));
    println!("{sum:?}");
    sum
}
