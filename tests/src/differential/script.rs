//! A test script from the first connection to the last, generated from a seed. Does no I/O.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use proptest::prelude::{Just, Strategy, any};
use proptest::strategy::ValueTree;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use proptest::{collection, prop_oneof};

use super::step::{self, Kind, Request, Step};
use super::work::{self, Then, Work};

/// The number of clients that act independently, and may take any step. They come first in the list of clients.
pub const LONERS: usize = 4;
/// The number of pooled clients, which log in as [`step::Login::POOL`] whenever they connect. It exceeds the default of
/// `sharing.connections`.
pub const POOL: usize = 10;
const ROUNDS: usize = 30;
/// An idle time that is longer than the default of `sharing.afterMilliseconds`.
const SHORT_REST: Duration = Duration::from_millis(600);
/// An idle time so long that the proxy no longer assumes that its idle connections are alive.
const LONG_REST: Duration = Duration::from_millis(2200);

/// The proxy's `upstreamPolicy.sharing`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sharing {
    Default,
    /// `aboveConnections` is so low that the clients of the pool share connections.
    Low,
    SameCredentials,
    Off,
}

impl Sharing {
    pub const ALL: [Self; 4] = [Self::Default, Self::Low, Self::SameCredentials, Self::Off];

    /// The name of this sharing mode in `make differential SHARING=`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Default => "default",
            Self::Low => "low",
            Self::SameCredentials => "same-credentials",
            Self::Off => "off",
        }
    }

    /// Whether clients that are logged in share connections.
    pub fn is_on(self) -> bool {
        matches!(self, Self::Low | Self::SameCredentials)
    }

    fn of(seed: u64) -> Self {
        // The modulus is odd, so that each connection sharing mode occurs with and without the search cache.
        match seed % 9 {
            1 | 4 | 6 | 0 => Self::Default,
            2 | 3 | 8 => Self::Low,
            5 => Self::SameCredentials,
            _ => Self::Off,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Round {
    /// What each client does, all at the same time.
    Steps(Vec<Step>),
    /// All clients are connected, and do nothing for this long.
    Rest(Duration),
    /// The directory is killed, and started again.
    Restart,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    /// Whether all connections use LDAPS, including the proxy's connections to the directory.
    pub secure: bool,
    pub sharing: Sharing,
    /// Whether the proxy makes clients share as few upstream connections as possible, starting right after their login.
    pub tight: bool,
    /// Whether the answers to searches are cached.
    pub caches: bool,
    /// The number of the proxy's worker threads.
    pub workers: usize,
    pub rounds: Vec<Round>,
}

impl Script {
    pub fn draw(kind: Kind, seed: u64, sharing: Option<Sharing>) -> Self {
        let config = Config { rng_seed: RngSeed::Fixed(seed), failure_persistence: None, ..Config::default() };
        let strategy = (any::<[bool; 3]>(), 1..=2_usize, collection::vec(round(kind), ROUNDS));
        let drawn = strategy.new_tree(&mut TestRunner::new(config)).expect("nothing is rejected");
        let ([secure, tight, one_pager], workers, mut rounds) = drawn.current();
        rounds.insert(0, Round::Rest(SHORT_REST));
        let (sharing, caches) = (sharing.unwrap_or(Sharing::of(seed)), seed.is_multiple_of(2));
        let mut script = Self { secure, sharing, tight, caches, workers, rounds };
        if caches {
            script.search_after_requests();
        }
        if sharing.is_on() {
            script.keep_no_pager_waiting(one_pager);
        }
        script
    }

    /// Adds a search for an entry to the requests of each [`Step::Ask`].
    fn search_after_requests(&mut self) {
        for (_, step) in self.each_step() {
            if let Step::Ask(requests) = step
                && !requests.iter().any(|request| request.is_sasl())
            {
                requests.push(Request::Entry(0));
            }
        }
    }

    /// Adjusts the script so that no paged search has to wait. On a shared upstream connection, an unfinished paged
    /// search delays the next one for 30 s. So either only one client pages, or each client disconnects if it does not
    /// finish its search.
    fn keep_no_pager_waiting(&mut self, one_pager: bool) {
        for (client, step) in self.each_step() {
            let Step::Work(works, then) = step else { continue };
            if one_pager && client != LONERS && works.iter().any(|work| matches!(work, Work::FirstPage { .. })) {
                *works = vec![Work::List];
            } else if !one_pager && *then == Then::Stays && work::leave_pages(works) {
                *then = Then::Unbinds;
            }
        }
    }

    fn each_step(&mut self) -> impl Iterator<Item = (usize, &mut Step)> {
        self.rounds.iter_mut().flat_map(|round| match round {
            Round::Steps(steps) => steps.iter_mut().enumerate(),
            Round::Rest(_) | Round::Restart => [].iter_mut().enumerate(),
        })
    }

    /// The fields of `upstreamPolicy.sharing`.
    pub fn sharing_fields(&self) -> &'static str {
        match (self.sharing, self.tight) {
            (Sharing::Default, _) => "",
            (Sharing::Low, false) => "aboveConnections: 6",
            (Sharing::Low, true) => "aboveConnections: 2, connections: 1, afterMilliseconds: 0",
            (Sharing::SameCredentials, false) => "mode: SameCredentials",
            (Sharing::SameCredentials, true) => "mode: SameCredentials, connections: 1, afterMilliseconds: 0",
            (Sharing::Off, _) => "mode: Off",
        }
    }

    pub fn steps(&self) -> usize {
        let steps = |round: &Round| match round {
            Round::Steps(steps) => steps.iter().filter(|step| **step != Step::Idle).count(),
            Round::Rest(_) | Round::Restart => 1,
        };
        self.rounds.iter().map(steps).sum()
    }

    /// The script without some of its steps, counted from the first.
    pub fn without(&self, steps: &Range<usize>) -> Self {
        let mut numbers = 0..;
        let mut stays = || numbers.next().is_some_and(|number| !steps.contains(&number));
        let rounds = self.rounds.iter().filter_map(|round| match round {
            Round::Steps(steps) => {
                let kept = |step: &Step| if *step != Step::Idle && stays() { step.clone() } else { Step::Idle };
                let steps: Vec<Step> = steps.iter().map(kept).collect();
                steps.iter().any(|step| *step != Step::Idle).then_some(Round::Steps(steps))
            }
            Round::Rest(_) | Round::Restart => stays().then(|| round.clone()),
        });
        Self { rounds: rounds.collect(), ..*self }
    }
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let security = if self.secure { "over LDAPS" } else { "in clear text" };
        let caching = if self.caches { ", the search cache" } else { "" };
        writeln!(f, "{security}, with --workers={}{caching} and sharing: {{{}}}", self.workers, self.sharing_fields())?;
        for (number, round) in self.rounds.iter().enumerate() {
            let Round::Steps(steps) = round else {
                writeln!(f, "  round {number}: {round:?}")?;
                continue;
            };
            for (client, step) in steps.iter().enumerate().filter(|(_, step)| **step != Step::Idle) {
                writeln!(f, "  round {number}, client {client}: {step:?}")?;
            }
        }
        Ok(())
    }
}

fn round(kind: Kind) -> impl Strategy<Value = Round> {
    let all = (collection::vec(step::of_loner(kind), LONERS), collection::vec(step::of_pool(), POOL));
    let only = |clients: Range<usize>, step: Step| {
        let step = |client| if clients.contains(&client) { step.clone() } else { Step::Idle };
        Round::Steps((0..LONERS + POOL).map(step).collect())
    };
    prop_oneof![
        320 => all.prop_map(|(loners, pool)| Round::Steps([loners, pool].concat())),
        // The other clients are idle during a password change, so that whether a password is correct never depends on
        // timing.
        40 => (0..LONERS, step::change()).prop_map(move |(client, change)| only(client..client + 1, Step::Ask(change))),
        40 => work::light().prop_map(move |works| only(LONERS..LONERS + POOL, Step::Work(works, Then::Stays))),
        6 => Just(Round::Rest(SHORT_REST)),
        2 => Just(Round::Rest(LONG_REST)),
        // Restart slapd more often: it starts in a moment, while the other directories take seconds.
        if kind == Kind::OpenLdap { 10 } else { 2 } => Just(Round::Restart),
    ]
}
