//! Generates a random help desk scenario from a seed.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::fixture::{Place, Way};
use crate::setup::{Policy, Rights, Setup};

#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    /// The user sends the correct password until it succeeds, up to the given number of times.
    Login {
        way: Way,
        tries: u32,
    },
    TypingError(Way),
    /// The user tries the password that the next reset will set.
    TooEarly(Way),
    /// A device sends the password from before the last reset.
    Phone {
        way: Way,
        times: usize,
        at_once: bool,
    },
    Guesses {
        way: Way,
        count: usize,
    },
    FailElsewhere(u32),
    FailAtStandby(u32),
    Bypass,
    Reset(Place),
    Unlock,
    Flush(Way),
    Restart {
        member: usize,
    },
    /// The help desk runs `explain`, and then a bind shows whether the answer was true. With `is_late`, the short TTLs
    /// have expired by then.
    Ask {
        way: Way,
        probe: Probe,
        is_late: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Probe {
    Right,
    /// The last password that the directory rejected, under the same name.
    Failed,
    New,
}

pub(super) fn draw(seed: u64, rights: &[Rights]) -> (Setup, Vec<Step>) {
    let random = &mut ChaCha8Rng::seed_from_u64(seed);
    let threshold = *[3, 4, 5, 5, 5, 8].choose(random).unwrap();
    let hidden = [Rights::NoChange, Rights::NoCounter].choose(random).copied().filter(|it| rights.contains(it));
    let usual = Setup::under(Policy::for_good(threshold));
    let setup = Setup {
        rights: hidden.filter(|_| random.random_bool(0.3)).unwrap_or(Rights::Full),
        reserve: usual.reserve.filter(|_| random.random_bool(0.7)),
        members: *[1, 1, 1, 2].choose(random).unwrap(),
        has_short_ttls: random.random_bool(0.4),
        is_in_shadow: random.random_bool(0.25),
        keeps_read_limit: true,
        ..usual
    };
    let mut steps = Vec::new();
    if random.random_bool(0.4) {
        steps.push(Step::Login { way: way(random), tries: 1 });
    }
    for _ in 0..4 {
        steps.extend(episode(random, threshold));
        let probe = *[Probe::Right, Probe::Right, Probe::Failed, Probe::Failed, Probe::New].choose(random).unwrap();
        steps.push(Step::Ask { way: way(random), probe, is_late: random.random_bool(0.6) });
    }
    (setup, steps)
}

/// Picks a bind name and a source address. They are mostly the same, so that the user and the user's phone share them.
fn way(random: &mut ChaCha8Rng) -> Way {
    let usual = Way { member: random.random_range(0..2), ..Way::default() };
    if random.random_bool(0.6) {
        return usual;
    }
    Way { name: random.random_range(0..8), source: random.random_range(0..3), ..usual }
}

fn episode(random: &mut ChaCha8Rng, threshold: u32) -> Vec<Step> {
    let way = way(random);
    let (typo, login) = (Step::TypingError(way), Step::Login { way, tries: 2 });
    let reset = Step::Reset(*[Place::Proxy, Place::Elsewhere, Place::Elsewhere].choose(random).unwrap());
    let phone = Step::Phone { way, times: random.random_range(2..=7), at_once: random.random_bool(0.3) };
    match random.random_range(0..14) {
        0 => vec![typo, login],
        1 | 2 => vec![typo, typo, login],
        3 => vec![Step::FailElsewhere(threshold - 1), Step::Login { way, tries: threshold }],
        4 => vec![Step::FailElsewhere(random.random_range(1..=threshold)), login],
        5 => vec![Step::Guesses { way, count: *[3, 12, 12, 24].choose(random).unwrap() }],
        6 | 7 => vec![Step::TooEarly(way), reset],
        8 => vec![phone],
        9 => vec![reset, phone],
        10 => vec![Step::Phone { way, times: threshold as usize - 1, at_once: false }],
        11 => vec![Step::Unlock],
        12 => vec![Step::Flush(way)],
        _ => vec![Step::Restart { member: way.member }],
    }
}
