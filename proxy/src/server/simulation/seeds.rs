//! Draws long stories from seeds.
//!
//! `BINDPROXY_SIMULATION_SEED=N` replays one. `BINDPROXY_SIMULATION_SEEDS=N` runs that many, starting at
//! `BINDPROXY_SIMULATION_FIRST`.

use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::cast::Application;
use super::habits::Traffic::{BindsFirst, Quiet, SearchesFirst};
use super::report::{play_all, variable};
use super::site::Naming::{Discovered, Own, SharedName};
use super::site::{Condition, Data, Event, Naming, STAFF, Site};
use super::story::{SETTLING_SECONDS, Story};

const QUICK_SEEDS: u64 = 12;

fn story_of(seed: u64) -> Story {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let site = draw_site(rng);
    let traffic = *[BindsFirst, BindsFirst, SearchesFirst].choose(rng).unwrap();
    let traffic = if rng.random_bool(0.1) { Quiet } else { traffic };
    let runs = |it: &Application| traffic != Quiet && (*it != Application::Partner || site.has_second_suffix);
    Story {
        traffic,
        applications: Application::ALL.into_iter().filter(runs).collect(),
        has_new_phones: rng.random_bool(0.5),
        offset_milliseconds: rng.random_range(0..5_000),
        steps: draw_steps(&site, rng),
        site,
    }
}

fn draw_site(rng: &mut ChaCha8Rng) -> Site {
    const LAYOUTS: [&[Naming]; 10] = [
        &[Own],
        &[Own; 2],
        &[Own; 2],
        &[Own; 2],
        &[Own; 3],
        &[Discovered; 2],
        &[Discovered; 3],
        &[Discovered, Discovered, Own],
        &[SharedName; 2],
        &[SharedName, SharedName, Own],
    ];
    let mut site = Site::of(LAYOUTS.choose(rng).unwrap());
    site.has_priorities = rng.random_bool(0.75);
    site.has_affinity = !site.has_priorities && rng.random_bool(0.5);
    site.has_second_suffix = rng.random_bool(0.15);
    site.has_health_checks = rng.random_bool(0.9);
    site.reads_accounts = rng.random_bool(0.75);
    site.has_service_account = site.reads_accounts && rng.random_bool(0.7);
    site.has_soft_lockout = site.reads_accounts && rng.random_bool(0.35);
    site.shares_connections = rng.random_bool(0.15);
    site.shows_users = (site.reads_accounts && !site.has_service_account) || rng.random_bool(0.5);
    site.members = *[1, 1, 1, 2, 2, 3].choose(rng).unwrap();
    site.latency_milliseconds = *[0, 0, 90].choose(rng).unwrap();
    site.rejection_seconds = *[0, 0, 0, 0, 0, 0, 2, 12].choose(rng).unwrap();
    site.accepts_per_second = rng.random_bool(0.15).then_some(20);
    site.cache_ttl_seconds = None;
    for server in &mut site.servers {
        server.has_policy_control = rng.random_bool(0.8);
        // The addresses of one hostname are servers of one kind.
        server.has_context_csn = server.naming == SharedName || rng.random_bool(0.8);
        server.is_closed = rng.random_bool(0.08);
    }
    site
}

fn draw_steps(site: &Site, rng: &mut ChaCha8Rng) -> Vec<(Event, u64)> {
    let mut site = site.clone();
    let mut steps = Vec::new();
    for _ in 0..rng.random_range(3..=10) {
        let mut events = site.possible_events();
        // A rebuild continues.
        for (number, server) in site.servers.iter().enumerate().filter(|(_, it)| it.condition == Condition::Up) {
            events.extend(
                Some(Event::Copies(number, server.copied + 4))
                    .filter(|it| site.is_possible(*it) && server.copied + 4 < STAFF),
            );
        }
        let event = *events.choose_weighted(rng, weight).unwrap();
        site = site.after(event);
        let seconds = match event {
            Event::Omit(_) if rng.random_bool(0.05) => 340,
            // No check can notice entries that come and go between two checks.
            Event::Holds(_, Data::Complete) => *[9, 21, 43].choose(rng).unwrap(),
            _ => *[0, 1, 4, 9, 13, 21, 22, 43].choose(rng).unwrap(),
        };
        steps.push((event, seconds));
    }
    // Failover to a server without a `contextCSN` takes longer.
    steps.last_mut().unwrap().1 += SETTLING_SECONDS + 15;
    steps
}

/// Recoveries are more likely than faults, or most stories would end with no working server.
fn weight(event: &Event) -> u32 {
    match event {
        Event::Becomes(_, Condition::Up) | Event::Copies(..) => 8,
        Event::Add(_) | Event::List(_) | Event::ChangePassword | Event::SuffixWorks(_) => 5,
        Event::Holds(_, Data::Complete) | Event::Remove(_) | Event::Omit(_) | Event::SavePassword => 3,
        Event::Becomes(_, Condition::Refusing | Condition::Silent) | Event::Holds(_, Data::Empty) => 2,
        Event::Rename | Event::SuffixFails(_) | Event::OpenToAnonymous(_) => 2,
        Event::Becomes(..) | Event::Holds(_, Data::Partial) | Event::CloseToAnonymous(_) => 1,
        Event::LacksContextCsn(_) | Event::LacksPolicyControl(_) => 0,
    }
}

#[test]
fn random_stories_go_no_worse_than_in_their_direct_twins() {
    let first = variable("SEED").or(variable("FIRST")).unwrap_or(0);
    let count = variable("SEED").map_or(variable("SEEDS").unwrap_or(QUICK_SEEDS), |_| 1);
    let stories = (first..first + count).map(|seed| (format!("BINDPROXY_SIMULATION_SEED={seed}"), story_of(seed)));
    play_all(&stories.collect::<Vec<_>>());
}

#[test]
fn a_story_replays_exactly() {
    for story in (0..variable("SEEDS").map_or(4, |seeds| seeds / 100)).map(story_of) {
        let [first, second] = [(); 2].map(|()| story.play().trace);
        assert_eq!(first.lines().zip(second.lines()).find(|(first, second)| first != second), None, "{story:?}");
    }
}
