//! Generates a random scenario (a story) from a seed. A story says what people do, but not what the results must be.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::fixture::{Place, Way};
use crate::setup::{HOUR, Policy, Rights, Setup};

/// This many consecutive seeds have the same default policy, so that their scenarios can run in one directory at once.
pub(crate) const ROUND: u64 = 24;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// The user logs in, and tries again after a pause if rejected.
    Login(Way),
    TypingError(Way),
    /// The user tries the password that the next password change will set.
    TooEarly(Way),
    /// A device sends the password of `age` changes ago, or one that was never right, under one name after the other.
    StaleDevice {
        way: Way,
        age: usize,
        times: usize,
        at_once: bool,
    },
    Guesses {
        way: Way,
        count: usize,
        sources: u8,
        at_once: bool,
    },
    /// The given number of concurrent guesses, under one name and at one member.
    Burst {
        way: Way,
        count: usize,
    },
    LuckyBurst(LuckyBurst),
    Attack(Attack),
    ServiceAccountOutage(ServiceAccountOutage),
    /// An attacker tries a password for other names, where it fails, and then for this account.
    Spray(Way),
    /// The user logs in, the user's password fails for other names, and the user logs in again. From then on, the
    /// password is rejected under the account's other names, so no step may follow.
    SprayHits(Way),
    /// The user logs in and changes the password.
    Change(Place, Way),
    Reset(Place),
    /// The given number of clients log in repeatedly while an administrator sets a new password.
    Rotation {
        way: Way,
        clients: usize,
    },
    /// The account is renamed for a moment, and the user's phone tries the old name.
    Rename(Way),
    /// Three other accounts are deleted, and their phones go on trying.
    Leavers(Way),
    /// Guesses that bypass the proxies and lock the account.
    LockElsewhere,
    Unlock,
    Flush(Way),
    Restart {
        member: usize,
    },
    Wait {
        milliseconds: u64,
    },
}

/// An attacker sends more passwords at once than the guess limit allows, and one of them is right. Meanwhile the
/// directory answers the proxies' account reads one at a time. No step may follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LuckyBurst {
    pub(crate) way: Way,
    /// The number of guesses before the correct password. `None` means more than the guess limit allows.
    pub(crate) place: Option<usize>,
}

/// The service account is disabled, the user logs in, and the service account is enabled again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ServiceAccountOutage {
    pub(crate) way: Way,
    /// Whether the user's member restarts before the login, so that it cannot read the directory's policies either.
    pub(crate) has_restart: bool,
    /// Whether an incorrect password follows the user's login.
    pub(crate) has_typing_error: bool,
}

/// The user logs in. Then an attacker sends more incorrect passwords than the guess limit allows, and finally the
/// correct one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Attack {
    pub(crate) way: Way,
    pub(crate) has_many_sources: bool,
    pub(crate) manner: Manner,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Manner {
    OneByOne,
    AtOnce,
    /// Each password is first sprayed, so that it fails for other names. That includes the correct password, so no step
    /// may follow.
    Sprayed,
    /// Each password is sprayed first, after guesses that bypass the proxies have locked the account.
    SprayedWhileLocked,
}

impl Manner {
    pub(crate) fn is_sprayed(self) -> bool {
        matches!(self, Self::Sprayed | Self::SprayedWhileLocked)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Story {
    pub(crate) default: Policy,
    pub(crate) setup: Setup,
    pub(crate) steps: Vec<Step>,
}

impl Story {
    pub(crate) fn draw(seed: u64, rights: &[Rights]) -> Self {
        let default = policy(&mut ChaCha8Rng::seed_from_u64(!(seed / ROUND)));
        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut setup = setup(random, default, rights);
        let mut steps = Vec::new();
        if random.random_bool(0.5) {
            steps.push(Step::Login(way(random)));
        }
        for _ in 0..random.random_range(3..=6) {
            steps.extend(episode(random, &setup));
        }
        steps.push(Step::Login(way(random)));
        setup.refuses_sprays = setup.reserve.is_some() && random.random_bool(0.3);
        if setup.refuses_sprays {
            steps.insert(random.random_range(0..steps.len()), Step::Spray(way(random)));
            steps.push(Step::SprayHits(way(random)));
        }
        setup.has_one_address = random.random_bool(0.5);
        let is_protected = setup.reserve.is_some() && setup.rights == Rights::Full;
        let upheaval = match random.random_range(0..6) {
            0 => Some(Step::Rename(way(random))),
            1 => Some(Step::Leavers(way(random))),
            2 | 3 if is_protected => Some(Step::Rotation { way: way(random), clients: random.random_range(2..=12) }),
            _ => None,
        };
        if let Some(step) = upheaval {
            steps.insert(random.random_range(0..steps.len()), step);
        }
        if random.random_bool(0.15) {
            add_attack(random, &mut setup, &mut steps);
        }
        if is_protected && !setup.refuses_sprays && random.random_bool(0.25) {
            add_service_account_outage(random, &mut steps);
        }
        if is_protected && !setup.refuses_sprays && random.random_bool(0.25) {
            add_lucky_burst(random, &mut steps);
        }
        Self { default, setup, steps }
    }
}

fn add_lucky_burst(random: &mut ChaCha8Rng, steps: &mut Vec<Step>) {
    let way = way(random);
    let was_never_read = random.random_bool(0.6);
    if was_never_read {
        let outage = ServiceAccountOutage { way, has_restart: random.random_bool(0.5), has_typing_error: false };
        *steps = vec![Step::ServiceAccountOutage(outage)];
    } else {
        steps.push(Step::Login(way));
    }
    let attacker = Way { source: random.random_range(0..3), ..way };
    let place = *[None, None, None, None, Some(0), Some(3)].choose(random).unwrap();
    steps.push(Step::LuckyBurst(LuckyBurst { way: attacker, place }));
}

fn add_service_account_outage(random: &mut ChaCha8Rng, steps: &mut Vec<Step>) {
    let is_first_login = random.random_bool(0.3);
    if is_first_login {
        steps.clear();
    }
    let way = way(random);
    let outage =
        ServiceAccountOutage { way, has_restart: random.random_bool(0.5), has_typing_error: random.random_bool(0.5) };
    let attacker = Way { source: random.random_range(0..3), ..way };
    steps.push(Step::ServiceAccountOutage(outage));
    steps.push(Step::Burst { way: attacker, count: random.random_range(40..=60) });
    steps.push(Step::Login(way));
}

fn add_attack(random: &mut ChaCha8Rng, setup: &mut Setup, steps: &mut Vec<Step>) {
    setup.extra_guesses = *[None, None, Some(0), Some(4), Some(8)].choose(random).unwrap();
    let manners = [Manner::Sprayed, Manner::SprayedWhileLocked, Manner::OneByOne, Manner::OneByOne, Manner::AtOnce];
    // Without soft lockout, a sprayed password is the only kind that the proxy can reject without asking the directory.
    let manners = if setup.reserve.is_some() { &manners[..] } else { &manners[..2] };
    let manner = *manners.choose(random).unwrap();
    let attack = Step::Attack(Attack { way: way(random), has_many_sources: random.random_bool(0.4), manner });
    if manner.is_sprayed() {
        setup.refuses_sprays = true;
        steps.retain(|step| !matches!(step, Step::SprayHits(_)));
        steps.push(attack);
    } else {
        steps.insert(random.random_range(0..steps.len()), attack);
    }
}

fn policy(random: &mut ChaCha8Rng) -> Policy {
    Policy {
        threshold: *[2, 2, 3, 3, 3, 4, 4, 5, 5, 6, 7, 8, 9, 10].choose(random).unwrap(),
        window_seconds: *[None, Some(HOUR), Some(2), Some(5)].choose(random).unwrap(),
        lock_seconds: *[None, Some(HOUR), Some(2), Some(3)].choose(random).unwrap(),
    }
}

fn setup(random: &mut ChaCha8Rng, default: Policy, rights: &[Rights]) -> Setup {
    let own = random.random_bool(0.5).then(|| policy(random));
    let policy = own.unwrap_or(default);
    let is_policy_written = random.random_bool(0.2);
    // The proxy rejects a configured `lockoutPolicy` whose threshold is not greater than `softLockout.reserve`.
    let most = if is_policy_written { policy.threshold - 1 } else { 3 };
    let members = *[1, 1, 1, 1, 1, 1, 2, 3].choose(random).unwrap();
    Setup {
        policy,
        is_own_policy: own.is_some(),
        is_policy_written,
        rights: if random.random_bool(0.6) { Rights::Full } else { *rights.choose(random).unwrap() },
        reserve: random.random_bool(0.85).then(|| random.random_range(1..=3).min(most)),
        extra_guesses: None,
        refuses_unresolved_names: false,
        refuses_sprays: false,
        members,
        has_state_file: members == 1 && random.random_bool(0.3),
        has_short_ttls: random.random_bool(0.3),
        strategy: ["Priority", "RoundRobin", "Affinity"].choose(random).unwrap(),
        has_priorities: false,
        has_one_address: false,
        is_in_shadow: false,
        keeps_read_limit: true,
    }
}

/// There are few source addresses, so that the user often shares one with stale devices and attackers.
fn way(random: &mut ChaCha8Rng) -> Way {
    Way { name: random.random_range(0..8), source: random.random_range(0..3), member: random.random_range(0..3) }
}

/// Returns a few steps that belong together.
fn episode(random: &mut ChaCha8Rng, setup: &Setup) -> Vec<Step> {
    let place = *[Place::Proxy, Place::Elsewhere].choose(random).unwrap();
    let new_password = if random.random_bool(0.5) { Step::Change(place, way(random)) } else { Step::Reset(place) };
    let login = Step::Login(way(random));
    let at_once = random.random_bool(0.3);
    let age = *[1, 1, 1, 2, 3, 4].choose(random).unwrap();
    let stale = Step::StaleDevice { way: way(random), age, times: random.random_range(2..=5), at_once };
    let count = if random.random_bool(0.7) { setup.policy.threshold as usize + 1 } else { random.random_range(1..=3) };
    let guesses = Step::Guesses { way: way(random), count, sources: *[1, 1, 4].choose(random).unwrap(), at_once };
    // Without the soft lockout nothing is promised against guessing.
    let guesses = if setup.reserve.is_some() { guesses } else { stale };
    let wait = Step::Wait { milliseconds: *[0, 1_200, 3_700, 3_700].choose(random).unwrap() };
    match random.random_range(0..16) {
        0 => vec![login],
        1 => vec![Step::TypingError(way(random)), login],
        2 | 3 => vec![guesses],
        4 | 5 => vec![guesses, login],
        6 => vec![guesses, Step::Wait { milliseconds: 5_200 }, login],
        7 => vec![guesses, Step::Flush(way(random)), guesses, login],
        8 => vec![stale],
        9 => vec![new_password, wait, stale, stale],
        10 => vec![stale, wait, stale],
        11 => vec![new_password, wait, login],
        12 => vec![Step::TooEarly(way(random)), new_password, wait, login],
        13 => vec![Step::LockElsewhere, login, *[Step::Unlock, Step::Reset(place), wait].choose(random).unwrap(), wait],
        14 => vec![*[Step::Unlock, Step::Flush(way(random)), new_password].choose(random).unwrap()],
        _ => vec![Step::Restart { member: random.random_range(0..3) }],
    }
}
