//! Scenarios of routine disturbances ("ordinary days"), generated from a seed: real servers pause, restart and are
//! busy, the proxy restarts, people change their passwords, and the same clients work directly and through the proxy.
//! What succeeds directly must succeed through the proxy.
//!
//! `make ordinary` runs new seeds.

mod day;
mod disturbance;
mod office;
mod oracle;
mod table;
mod twins;

use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use bindproxy_tests::coverage::{Coverage, Run};
use bindproxy_tests::wait::Stopwatch;
use parking_lot::Mutex;

use self::day::{Access, Day, Servers, Tally};
use self::disturbance::Disturbance;
use self::oracle::Verdict;
use crate::haproxy::Front;
use crate::seeded::asked;

#[test]
fn every_request_that_succeeds_directly_also_succeeds_through_the_proxy() {
    let (clock, time) = (Stopwatch::start(), asked("MINUTES").map(|minutes| Duration::from_secs(minutes * 60)));
    let (next, tally, broken) =
        (AtomicU64::new(asked("SEED").unwrap_or(0)), Mutex::new(Tally::new()), AtomicU64::new(0));
    let player = |mut seed: Option<u64>, disturbances| {
        let is_time_left = || time.is_some_and(|time| clock.elapsed() < time);
        while let Some(seed) = seed.take().or_else(|| is_time_left().then(|| next.fetch_add(1, Ordering::Relaxed))) {
            let day = Day::draw(seed, disturbances);
            let outcome = day.play(Front::Bindproxy);
            println!("seed {seed}: {:?}, idle {:?}: {day:?}", outcome.tally, outcome.idle);
            outcome.tally.iter().for_each(|(verdict, count)| *tally.lock().entry(*verdict).or_default() += count);
            if !outcome.harm.is_empty() {
                let (harm, story) = (outcome.harm.join("\n"), outcome.story);
                println!("seed {seed}: BROKEN\n{harm}\n{story}\nreplay: make ordinary SEED={seed}");
                broken.fetch_add(1, Ordering::Relaxed);
            }
        }
    };
    let players = match (time, asked("SEED")) {
        (Some(_), _) => vec![(None, 3); 8],
        (None, Some(seed)) => vec![(Some(seed), 3)],
        (None, None) => usual_seeds().map(|seed| (Some(seed), 1)).to_vec(),
    };
    thread::scope(|scope| {
        for (seed, disturbances) in players {
            scope.spawn(move || player(seed, disturbances));
        }
    });
    let (tally, mut coverage) = (tally.into_inner(), Coverage::default());
    for (verdict, count) in &tally {
        match verdict {
            Verdict::NoWorse | Verdict::Harmed => coverage.add_judged(*count),
            excuse => coverage.add_excused(&format!("{excuse:?}"), *count),
        }
    }
    println!("all rounds: {coverage}");
    assert_eq!(broken.into_inner(), 0, "days on which the proxy did harm");
    // If slapd is missing, no scenario runs and there are no results to check. That is allowed.
    if !tally.is_empty() {
        coverage.assert_enough(Run::of(asked("SEED"), asked("MINUTES")));
    }
}

/// The default seeds: one scenario with a short pause of the only server, and two in which writing clients can be left
/// behind at a read-only standby.
fn usual_seeds() -> [u64; 3] {
    let first = |servers, access, fits: fn(&Day) -> bool| {
        let is_it = |day: Day| {
            (day.servers, day.access, day.has_tls, day.has_checks) == (servers, access, true, true) && fits(&day)
        };
        (0..).find(|&seed| is_it(Day::draw(seed, 1))).unwrap()
    };
    [
        first(Servers::One, Access::Open, is_short_pause),
        // For a distant server, the proxy also opens connections for the service account.
        first(Servers::WithReadOnlyStandby, Access::Open, |day| {
            is_short_pause(day) && day.is_far && day.has_service_account
        }),
        first(Servers::WithReadOnlyStandby, Access::StricterPrimary, |day| {
            day.disturbances == [Disturbance::PasswordChanges]
        }),
    ]
}

fn is_short_pause(day: &Day) -> bool {
    matches!(day.disturbances[0], Disturbance::Pause { seconds: 5..=6 })
}
