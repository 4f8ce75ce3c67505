//! Ordinary days, drawn from a seed: real servers pause, restart and run out of connections, and the same clients work
//! directly and through the proxy. What succeeds directly must succeed through the proxy.
//!
//! `make ordinary` plays new ones.

mod oracle;
mod twins;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::wait::Stopwatch;
use parking_lot::Mutex;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use self::oracle::{Events, Verdict, judge};
use self::twins::{Habit, Round, Twins};
use crate::line::{Line, State};
use crate::seeded::asked;
use crate::server::{Server, slapd};
use crate::site::{Site, with_reader};

const HABITS: [Habit; 5] = [Habit::Login, Habit::Login, Habit::Pool, Habit::Writer, Habit::Pages];
const BETWEEN_DISTURBANCES: Duration = Duration::from_secs(12);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Servers {
    One,
    WithReadOnlyStandby,
    TwoWritable,
}

#[derive(Clone, Copy, Debug)]
enum Disturbance {
    /// Of the first server. An application opens its pool meanwhile.
    Pause {
        seconds: u64,
    },
    PauseOfAll {
        seconds: u64,
    },
    Restart,
    RollingRestart,
    Rush,
    ConnectionLimit,
}

#[derive(Debug)]
struct Day {
    servers: Servers,
    has_tls: bool,
    has_reader: bool,
    has_checks: bool,
    disturbances: Vec<Disturbance>,
}

type Tally = BTreeMap<Verdict, usize>;

#[test]
fn what_succeeds_directly_succeeds_through_the_proxy() {
    let (clock, time) = (Stopwatch::start(), asked("MINUTES").map(|minutes| Duration::from_secs(minutes * 60)));
    let (next, tally, broken) =
        (AtomicU64::new(asked("SEED").unwrap_or(0)), Mutex::new(Tally::new()), AtomicU64::new(0));
    let player = |mut seed: Option<u64>, disturbances| {
        let is_time_left = || time.is_some_and(|time| clock.elapsed() < time);
        while let Some(seed) = seed.take().or_else(|| is_time_left().then(|| next.fetch_add(1, Ordering::Relaxed))) {
            let day = Day::draw(seed, disturbances);
            match day.play() {
                Ok(verdicts) => {
                    println!("seed {seed}: {verdicts:?}: {day:?}");
                    verdicts
                        .into_iter()
                        .for_each(|(verdict, count)| *tally.lock().entry(verdict).or_default() += count);
                }
                Err(report) => {
                    println!("seed {seed}: BROKEN: {day:?}\n{report}\nreplay: make ordinary SEED={seed}");
                    broken.fetch_add(1, Ordering::Relaxed);
                }
            }
        }
    };
    let players = match (time, asked("SEED")) {
        (Some(_), _) => vec![(None, 3); 8],
        (None, Some(seed)) => vec![(Some(seed), 3)],
        (None, None) => [seed_of_a_pause_beside_a_standby(), 2, 3].map(|seed| (Some(seed), 1)).to_vec(),
    };
    thread::scope(|scope| {
        for (seed, disturbances) in players {
            scope.spawn(move || player(seed, disturbances));
        }
    });
    println!("all rounds: {:?}", tally.lock());
    assert_eq!(broken.into_inner(), 0, "days on which the proxy did harm");
}

/// The day on which writers can be left behind at a server that takes no writes.
fn seed_of_a_pause_beside_a_standby() -> u64 {
    let fits = |day: Day| {
        (day.servers, day.has_tls, day.has_checks) == (Servers::WithReadOnlyStandby, true, true)
            && matches!(day.disturbances[..], [Disturbance::Pause { seconds: 5..=9 }])
    };
    (0..).find(|&seed| fits(Day::draw(seed, 1))).unwrap()
}

impl Day {
    fn draw(seed: u64, disturbances: usize) -> Self {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let servers = *[Servers::One, Servers::WithReadOnlyStandby, Servers::TwoWritable].choose(rng).unwrap();
        let (has_tls, has_reader, has_checks) = (rng.random_bool(0.7), rng.random_bool(0.5), rng.random_bool(0.8));
        let mut disturbance = || match (rng.random_range(0..7), rng.random_range(1..=20)) {
            (0 | 1, seconds) => Disturbance::Pause { seconds },
            (2, seconds) => Disturbance::PauseOfAll { seconds },
            (3, _) => Disturbance::Restart,
            (4, _) => Disturbance::RollingRestart,
            (5, _) => Disturbance::Rush,
            _ => Disturbance::ConnectionLimit,
        };
        Self {
            servers,
            has_tls,
            has_reader,
            has_checks,
            disturbances: (0..disturbances).map(|_| disturbance()).collect(),
        }
    }

    fn start_servers(&self) -> Option<Vec<Server>> {
        let writable = Settings { access: vec!["to * by self write by * read".to_owned()], ..Settings::default() };
        let second = match self.servers {
            Servers::One => None,
            Servers::WithReadOnlyStandby => Some(Settings { global: "restrict write", ..writable.clone() }),
            Servers::TwoWritable => Some(writable.clone()),
        };
        [writable].into_iter().chain(second).map(|settings| slapd(settings).map(Server::Slapd)).collect()
    }

    fn play(&self) -> Result<Tally, String> {
        let Some(mut servers) = self.start_servers() else { return Ok(Tally::new()) };
        let Some(site) = Site::new(&mut servers, self.has_tls) else { return Ok(Tally::new()) };
        let plain =
            site.by_upstreams().section("upstreamPolicy", &format!("healthCheck: {{enabled: {}}}", self.has_checks));
        let proxy = if self.has_reader { with_reader(plain, &site.scratch) } else { plain }.start();
        let office = Office {
            servers: site.endpoints(),
            proxy: proxy.endpoint(),
            clock: Stopwatch::start(),
            is_over: AtomicBool::new(false),
            rounds: Mutex::default(),
            stranded: AtomicU64::new(0),
        };
        let mut events = Events::default();
        thread::scope(|scope| {
            let office = &office;
            let hire = |habit| drop(scope.spawn(move || office.work(habit)));
            HABITS.into_iter().for_each(hire);
            for (number, disturbance) in self.disturbances.iter().enumerate() {
                sleep(if number == 0 { Duration::from_secs(3) } else { BETWEEN_DISTURBANCES });
                disturbance.happen(&site, office, &mut events, &hire);
            }
            // A primary that is back gets clients again after two checks, or after 30 s without health checks.
            sleep(Duration::from_secs(if self.has_checks { 15 } else { 35 }));
            office.is_over.store(true, Ordering::Relaxed);
        });

        let (mut tally, mut harm) = (Tally::new(), Vec::new());
        for round in office.rounds.into_inner() {
            let verdict = judge(&round, &events, self.servers == Servers::WithReadOnlyStandby);
            *tally.entry(verdict).or_default() += 1;
            harm.extend((verdict == Verdict::Harmed).then(|| format!("{round:.1?}")));
        }
        harm.truncate(5);
        if let stranded @ 1.. = office.stranded.into_inner() {
            harm.push(format!("{stranded} writers still fail at the end of the day"));
        }
        if harm.is_empty() {
            Ok(tally)
        } else {
            Err(format!("{tally:?}\n{}\n{events:.1?}\n{}", harm.join("\n"), proxy.log()))
        }
    }
}

/// The clients of one day.
struct Office {
    servers: Vec<Endpoint>,
    proxy: Endpoint,
    clock: Stopwatch,
    is_over: AtomicBool,
    rounds: Mutex<Vec<Round>>,
    /// The writers whose last two writes through the proxy have failed.
    stranded: AtomicU64,
}

impl Office {
    fn work(&self, habit: Habit) {
        let mut twins = Twins::new(habit, &self.servers, &self.proxy);
        while !self.is_over.load(Ordering::Relaxed) {
            self.record(&mut twins);
            twins.pause();
        }
        let mut fails = || {
            let has_failed = self.record(&mut twins).proxied.result.is_err();
            twins.pause();
            has_failed
        };
        if habit == Habit::Writer && fails() && fails() {
            self.stranded.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn record(&self, twins: &mut Twins) -> Round {
        let round = twins.round(&self.clock);
        self.rounds.lock().push(round);
        round
    }

    /// Lets so many people log in, one every `gap`, without waiting for each other.
    fn logins(&self, count: u64, gap: Duration, then: impl FnOnce()) {
        thread::scope(|scope| {
            for _ in 0..count {
                scope.spawn(|| self.record(&mut Twins::new(Habit::Login, &self.servers, &self.proxy)));
                sleep(gap);
            }
            then();
        });
    }
}

impl Disturbance {
    fn happen(self, site: &Site<'_>, office: &Office, events: &mut Events, hire: &impl Fn(Habit)) {
        let (clock, all) = (&office.clock, site.servers.len());
        let mut close = |line: &Line, closed, seconds| {
            for (state, seconds) in [(closed, seconds), (State::Open, 1)] {
                let began = clock.elapsed();
                line.set(state);
                events.stops.push(began..clock.elapsed());
                sleep(Duration::from_secs(seconds));
            }
        };
        match self {
            Self::Pause { seconds } | Self::PauseOfAll { seconds } => {
                let paused = &site.servers[..if matches!(self, Self::Pause { .. }) { 1 } else { all }];
                let began = clock.elapsed();
                paused.iter().for_each(|server| server.process().freeze());
                [Habit::Writer; 4].into_iter().for_each(hire);
                office.logins(2 * seconds, Duration::from_millis(500), || {
                    paused.iter().for_each(|server| server.process().thaw());
                    events.lone_pauses.extend((paused.len() < all).then(|| began..clock.elapsed()));
                });
            }
            Self::Restart => close(&site.lines[0], State::Refused, 4),
            Self::RollingRestart => site.lines.iter().for_each(|line| close(line, State::Refused, 4)),
            Self::Rush => office.logins(50, Duration::ZERO, || {}),
            Self::ConnectionLimit => close(&site.lines[0], State::Full, 20),
        }
    }
}
