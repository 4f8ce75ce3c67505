//! Random scenarios that are generated from seeds, many of them run concurrently. The tests run the same seeds every
//! time, and `make stories` runs others.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use bindproxy_tests::coverage::{Coverage, Run};
use bindproxy_tests::wait::Stopwatch;
use parking_lot::Mutex;

use crate::directory::{self, Directory};
use crate::help_desk;
use crate::play::{Played, play};
use crate::setup::Kind;
use crate::story::{ROUND, Story};

#[test]
fn openldap_keeps_the_lockout_protection_guarantees_in_random_scenarios() {
    promises_hold(directory::of(Kind::OpenLdap), "openldap", 771_226_008..771_226_128);
}

#[test]
fn slapd_with_a_wrong_clock_keeps_the_lockout_protection_guarantees_in_random_scenarios() {
    promises_hold(directory::openldap::behind(), "slapd_with_a_wrong_clock", 4_800_000..4_800_024);
}

#[test]
fn directory_server_389_keeps_the_lockout_protection_guarantees_in_random_scenarios() {
    promises_hold(directory::of(Kind::DirectoryServer389), "directory_server_389", 771_226_128..771_226_176);
}

#[test]
fn free_ipa_keeps_the_lockout_protection_guarantees_in_random_scenarios() {
    promises_hold(directory::of(Kind::FreeIpa), "free_ipa", 4_872_000..4_872_032);
}

#[test]
fn samba_keeps_the_lockout_protection_guarantees_in_random_scenarios() {
    promises_hold(directory::of(Kind::Samba), "samba", 4_896_000..4_896_012);
}

#[test]
fn three_controllers_keep_the_lockout_protection_guarantees_in_random_scenarios() {
    promises_hold(directory::of(Kind::ThreeControllers), "three_controllers", 4_920_000..4_920_012);
}

#[test]
#[ignore = "needs a server that `make stories DIRECTORY=opendj` installs"]
fn opendj_keeps_the_lockout_protection_guarantees_in_random_scenarios() {
    promises_hold(directory::of(Kind::OpenDj), "opendj", 4_944_000..4_944_048);
}

#[test]
#[ignore = "needs a server that `make stories DIRECTORY=opendj` installs"]
fn help_desk_at_opendj_gets_only_true_statements_in_random_scenarios() {
    answers_are_true(Kind::OpenDj, "help_desk_at_opendj", 6_503_000..6_503_004);
}

#[test]
fn help_desk_at_openldap_gets_only_true_statements_in_random_scenarios() {
    answers_are_true(Kind::OpenLdap, "help_desk_at_openldap", 652_000_330..652_000_342);
}

#[test]
fn help_desk_at_directory_server_389_gets_only_true_statements_in_random_scenarios() {
    answers_are_true(Kind::DirectoryServer389, "help_desk_at_directory_server_389", 6_501_000..6_501_006);
}

#[test]
fn help_desk_at_samba_gets_only_true_statements_in_random_scenarios() {
    answers_are_true(Kind::Samba, "help_desk_at_samba", 6_502_000..6_502_004);
}

fn asked(variable: &str) -> Option<u64> {
    let name = format!("BINDPROXY_STORIES_{variable}");
    let text = std::env::var(&name).ok().filter(|text| !text.is_empty())?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} is {text:?}: write a whole number")))
}

/// Returns the seeds to run, and the time after which no further scenario begins.
fn seeds(usual: Range<u64>) -> (Range<u64>, Option<Duration>) {
    let time = asked("MINUTES").map(|minutes| Duration::from_secs(minutes * 60));
    let seeds = match (asked("SEED"), time) {
        (first, Some(_)) => first.unwrap_or(0)..u64::MAX,
        (Some(seed), None) => seed..seed + 1,
        (None, None) => usual,
    };
    (seeds, time)
}

/// Checks the help desk's answers in random scenarios. As many scenarios run at once as there are `usual` seeds.
fn answers_are_true(kind: Kind, test: &str, usual: Range<u64>) {
    let directory = directory::of(kind);
    let at_once = asked("AT_ONCE").unwrap_or(usual.end - usual.start);
    let (seeds, time) = seeds(usual);
    let (watch, next, outcomes) = (Stopwatch::start(), AtomicU64::new(seeds.start), Mutex::new(Vec::new()));
    let player = || {
        while time.is_none_or(|time| watch.elapsed() < time) {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if !seeds.contains(&seed) {
                return;
            }
            let outcome = thread::spawn(move || help_desk::play(directory, seed)).join();
            let outcome = outcome.unwrap_or_else(|_| Err("the story could not be played".to_owned()));
            if let Err(report) = &outcome {
                println!("{test}, seed {seed}: {report}\nreplay: make stories DIRECTORY={test} SEED={seed}\n");
            }
            outcomes.lock().push(outcome.ok());
        }
    };
    thread::scope(|scope| {
        for _ in 0..at_once {
            scope.spawn(player);
            thread::sleep(Duration::from_millis(400));
        }
    });
    let outcomes = outcomes.into_inner();
    let mut coverage = Coverage::default();
    outcomes.iter().flatten().for_each(|story| coverage += story.clone());
    let broken = outcomes.iter().filter(|outcome| outcome.is_none()).count();
    println!("{test}: {} stories from seed {} on, {broken} broken; answers: {coverage}", outcomes.len(), seeds.start);
    assert_eq!(broken, 0, "stories with a false statement");
    coverage.assert_enough(Run::of(asked("SEED"), asked("MINUTES")));
}

fn promises_hold(directory: &'static dyn Directory, test: &str, usual: Range<u64>) {
    let (seeds, time) = seeds(usual);
    let (watch, mut next, mut logins, mut broken) = (Stopwatch::start(), seeds.start, 0, 0);
    let mut checked = 0;
    let mut blocked = 0;
    let mut coverage = Coverage::default();
    while next < seeds.end && time.is_none_or(|time| watch.elapsed() < time) {
        let round = next..seeds.end.min((next / ROUND + 1) * ROUND);
        next = round.end;
        for (seed, outcome) in play_round(directory, round) {
            match outcome {
                Ok(played) => {
                    logins += played.logins;
                    checked += played.checked;
                    blocked += played.blocked;
                    coverage += played.coverage;
                }
                Err(report) => {
                    println!("{test}, seed {seed}: {report}\nreplay: make stories DIRECTORY={test} SEED={seed}\n");
                    broken += 1;
                }
            }
        }
        let (stories, seconds) = (next - seeds.start, watch.elapsed().as_secs());
        println!(
            "{test}: {stories} stories from seed {} on, {logins} logins, {checked} guesses checked, \
             {blocked} right passwords stopped, {broken} broken, {seconds} s; {coverage}",
            seeds.start
        );
    }
    assert_eq!(broken, 0, "stories with a broken promise");
    coverage.assert_enough(Run::of(asked("SEED"), asked("MINUTES")));
}

fn play_round(directory: &'static dyn Directory, seeds: Range<u64>) -> Vec<(u64, Result<Played, String>)> {
    let draw = move |seed| Story::draw(seed, directory.rights());
    directory.set_default(&mut directory.admin(), draw(seeds.start).default);
    let (next, outcomes) = (AtomicU64::new(seeds.start), Mutex::new(Vec::new()));
    let player = || {
        while let Some(seed) = Some(next.fetch_add(1, Ordering::Relaxed)).filter(|seed| seeds.contains(seed)) {
            // Active Directory allows names of at most 20 characters.
            let user = format!("s{seed:x}");
            let outcome = thread::spawn(move || play(directory, &user, &draw(seed))).join();
            outcomes.lock().push((seed, outcome.unwrap_or_else(|_| Err("the story could not be played".to_owned()))));
        }
    };
    // With more concurrent scenarios, the five directories together can starve on two cores. Samba serves one client at
    // a time.
    let at_once = match directory.kind() {
        Kind::OpenLdap => 12,
        Kind::DirectoryServer389 | Kind::FreeIpa | Kind::OpenDj => 8,
        Kind::Samba | Kind::ThreeControllers => 4,
    };
    thread::scope(|scope| {
        for _ in 0..asked("AT_ONCE").unwrap_or(at_once) {
            scope.spawn(player);
            // Stagger the starts, because setup is the only CPU-intensive part of a scenario.
            thread::sleep(Duration::from_millis(150));
        }
    });
    outcomes.into_inner()
}
