//! Runs all short sequences of events, and long ones generated from seeds.
//!
//! `BINDPROXY_SIMULATION_SEED=N` replays one run. `BINDPROXY_SIMULATION_SEEDS=N` runs that many, starting at
//! `BINDPROXY_SIMULATION_FIRST`, and `BINDPROXY_SIMULATION_EXTRA_EVENTS` extends the short sequences.

use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::habits::Traffic::{self, BindsFirst, Quiet, SearchesFirst};
use super::site::Naming::{Discovered, Own, SharedName};
use super::site::{Condition, Data, Event, Naming, Site};
use super::story::Story;

const QUICK_SEEDS: u64 = 12;
/// Seeds of random scenarios with a situation that occurs only once in thousands. Their servers and clients are all of
/// the default kind.
const RARE_SEEDS: [u64; 7] = [
    20_270_103_711_594,
    20_270_103_201_533,
    20_270_103_206_465,
    20_270_103_402_141,
    20_270_103_701_987,
    20_270_104_108_236,
    20_270_104_111_042,
];
/// Seeds of rare scenarios with varied kinds of servers and clients.
const RARE_VARIED_SEEDS: [u64; 12] = [
    20_270_105_110_667,
    20_270_105_102_688,
    20_270_105_117_987,
    20_270_105_010_166,
    20_270_105_010_473,
    20_270_105_010_935,
    20_270_105_014_584,
    20_270_105_201_927,
    20_270_105_305_102,
    20_270_105_403_788,
    20_270_108_001_313,
    20_270_108_018_621,
];
/// How long a scenario continues after its last event. It is long enough for every failover guarantee to apply, except
/// the five-minute limit for leaving a removed server.
const SETTLING_SECONDS: u64 = 40;
const THREADS: usize = 2;

fn number(variable: &str) -> Option<u64> {
    std::env::var(format!("BINDPROXY_SIMULATION_{variable}")).ok().map(|text| text.parse().unwrap())
}

/// Plays all labeled scenarios. Reports every violated guarantee, and the trace of the first scenario that failed.
fn play_all(stories: &[(String, Story)]) {
    let failures = parking_lot::Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for part in stories.chunks(stories.len().div_ceil(THREADS)) {
            scope.spawn(|| {
                for (label, story) in &*part {
                    if let Err(report) = story.play() {
                        println!("{label}: {}", report.lines().next().unwrap());
                        failures.lock().push(report);
                    }
                }
            });
        }
    });
    let failures = failures.into_inner();
    assert!(failures.is_empty(), "{} of {} stories failed:\n{}", failures.len(), stories.len(), failures[0]);
    println!("{} stories passed", stories.len());
}

/// Returns all sequences of `depth` events that pass `filter`.
fn sequences(site: &Site, depth: u64, filter: fn(&Event) -> bool) -> Vec<Vec<Event>> {
    if depth == 0 {
        return vec![Vec::new()];
    }
    let mut all = Vec::new();
    for event in site.possible_events().into_iter().filter(filter) {
        for rest in sequences(&site.clone().after(event), depth - 1, filter) {
            all.push([vec![event], rest].concat());
        }
    }
    all
}

fn enumerate(site: &Site, traffic: Traffic, depth: u64, filter: fn(&Event) -> bool) {
    let mut stories = Vec::new();
    for events in sequences(site, depth + number("EXTRA_EVENTS").unwrap_or(0), filter) {
        let mut steps: Vec<_> = events.iter().map(|event| (*event, 20)).collect();
        steps.last_mut().unwrap().1 = SETTLING_SECONDS;
        stories.push((
            format!("{events:?}"),
            Story { site: site.clone(), traffic, has_new_phones: false, offset_milliseconds: 0, steps },
        ));
    }
    play_all(&stories);
}

fn is_edit(event: &Event) -> bool {
    matches!(event, Event::Add(_) | Event::Remove(_) | Event::Omit(_) | Event::List(_) | Event::Rename)
}

#[test]
fn failover_guarantees_hold_for_each_simulated_event_while_one_server_is_empty() {
    for naming in [Own, SharedName] {
        enumerate(&Site::of(&[naming; 2]).after(Event::Holds(1, Data::Empty)), BindsFirst, 1, |_| true);
    }
    let partial = Site::of(&[Discovered; 2]).with_service_account().after(Event::Holds(0, Data::Partial));
    enumerate(&partial, BindsFirst, 1, |_| true);
}

#[test]
fn failover_guarantees_hold_while_dns_omits_servers() {
    enumerate(&Site::of(&[Discovered; 2]), BindsFirst, 2, |it| is_edit(it) || matches!(it, Event::Becomes(0, _)));
}

#[test]
fn failover_guarantees_hold_while_dns_rotates_servers_that_get_almost_no_traffic() {
    enumerate(&Site::of(&[Discovered; 2]), Quiet, 3, is_edit);
}

#[test]
fn failover_guarantees_hold_while_upstreams_change_and_one_server_hides_entries_from_anonymous() {
    let site = Site::of(&[Own; 2]).with_service_account().after(Event::CloseToAnonymous(1));
    enumerate(&site, BindsFirst, 2, |it| is_edit(it) || *it == Event::Becomes(0, Condition::Refusing));
}

#[test]
fn failover_guarantees_hold_for_server_list_edits_while_the_service_account_password_is_rejected() {
    let site = Site { members: 2, ..Site::of(&[Own; 3]) }.with_service_account().after(Event::ChangePassword);
    enumerate(&site, Quiet, 2, is_edit);
}

#[test]
fn failover_guarantees_hold_for_each_primary_failure_if_the_standby_lacks_context_csn_and_ppolicy() {
    let site = Site::of(&[Own; 2]).after(Event::LacksContextCsn(1)).after(Event::LacksPolicyControl(1));
    let mut stories = Vec::new();
    for fault in [Condition::Refusing, Condition::Silent, Condition::Stalled, Condition::Busy] {
        for (shows_users, traffic) in [(false, BindsFirst), (true, BindsFirst), (true, SearchesFirst)] {
            let site = Site { shows_users, ..site.clone() };
            let steps = vec![(Event::Becomes(0, fault), 100), (Event::Becomes(0, Condition::Up), SETTLING_SECONDS)];
            let label = format!("{fault:?} {shows_users} {traffic:?}");
            stories.push((label, Story { site, traffic, has_new_phones: true, offset_milliseconds: 0, steps }));
        }
    }
    play_all(&stories);
}

fn story_of(seed: u64) -> Story {
    const LAYOUTS: [&[Naming]; 7] = [
        &[Own; 2],
        &[Own; 3],
        &[Discovered; 2],
        &[Discovered; 3],
        &[Discovered, Discovered, Own],
        &[SharedName; 2],
        &[SharedName, SharedName, Own],
    ];
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let site = Site {
        has_priorities: rng.random_bool(0.7),
        has_service_account: rng.random_bool(0.6),
        members: if rng.random_bool(0.2) { 2 } else { 1 },
        latency_milliseconds: *[0, 0, 90].choose(rng).unwrap(),
        ..Site::of(LAYOUTS.choose(rng).unwrap())
    };
    let mut present = site.clone();
    let mut steps = Vec::new();
    for _ in 0..rng.random_range(4..=12) {
        let event = *present.possible_events().choose_weighted(rng, weight).unwrap();
        present = present.after(event);
        let seconds = match event {
            Event::Omit(_) if rng.random_bool(0.05) => 340,
            // No check can notice entries that come and go between two checks.
            Event::Holds(_, Data::Complete) => *[9, 21, 43].choose(rng).unwrap(),
            _ => *[0, 1, 4, 9, 21, 22, 43].choose(rng).unwrap(),
        };
        steps.push((event, seconds));
    }
    steps.last_mut().unwrap().1 += SETTLING_SECONDS;
    let traffic = if rng.random_bool(0.1) { Quiet } else { BindsFirst };
    let offset_milliseconds = rng.random_range(0..5_000);
    let story = Story { site, traffic, has_new_phones: false, offset_milliseconds, steps };
    if RARE_SEEDS.contains(&seed) { story } else { with_variety(story, rng) }
}

/// Randomly varies the kinds of servers and clients.
fn with_variety(mut story: Story, rng: &mut ChaCha8Rng) -> Story {
    let site = &mut story.site;
    for server in &mut site.servers {
        server.has_policy_control = rng.random_bool(0.75);
        // The addresses of one hostname are servers of one kind.
        server.has_context_csn = server.naming == SharedName || rng.random_bool(0.7);
    }
    site.has_soft_lockout = site.has_service_account && rng.random_bool(0.3);
    site.shares_connections = rng.random_bool(0.2);
    site.shows_users = rng.random_bool(0.5);
    if rng.random_bool(0.25) && story.traffic != Quiet {
        story.traffic = SearchesFirst;
    }
    story.has_new_phones = rng.random_bool(0.7);
    // Failover to a server without a `contextCSN` takes longer.
    story.steps.last_mut().unwrap().1 += 15;
    story
}

/// Recoveries are more likely than faults, or most scenarios would end with no working server.
fn weight(event: &Event) -> u32 {
    match event {
        Event::Becomes(_, Condition::Up) => 8,
        Event::Add(_) | Event::List(_) | Event::ChangePassword => 5,
        Event::Holds(_, Data::Complete) | Event::Remove(_) | Event::Omit(_) | Event::SavePassword => 3,
        Event::Holds(_, Data::Empty) | Event::CloseToAnonymous(_) | Event::Rename => 2,
        Event::Becomes(..) | Event::Holds(_, Data::Partial) | Event::OpenToAnonymous(_) => 1,
        Event::LacksContextCsn(_) | Event::LacksPolicyControl(_) => 0,
    }
}

fn play_seeds(seeds: impl Iterator<Item = u64>) {
    let stories = seeds.map(|seed| (format!("BINDPROXY_SIMULATION_SEED={seed}"), story_of(seed)));
    play_all(&stories.collect::<Vec<_>>());
}

#[test]
fn failover_guarantees_hold_for_random_scenarios_generated_from_seeds() {
    let first = number("SEED").or(number("FIRST")).unwrap_or(0);
    let count = number("SEED").map_or(number("SEEDS").unwrap_or(QUICK_SEEDS), |_| 1);
    play_seeds(first..first + count);
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "make test-slow"]
    fn failover_guarantees_hold_for_more_random_scenarios_including_seeds_of_rare_situations() {
        play_seeds((QUICK_SEEDS..30).chain(RARE_SEEDS).chain(RARE_VARIED_SEEDS));
    }
}
