//! The round trips of each kind of login at a directory that is far away, and the load that they put on it.

use std::fs;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};

use super::far_site::{Login, Site, WAYS, Way};
use super::figure::{Figure, Target};
use super::works::Bench;

const ROUND_TRIP: Duration = Duration::from_millis(100);
/// Long enough for three health checks.
const WARM_UP: Duration = Duration::from_secs(11);
const REST: Duration = Duration::from_secs(4);
/// Longer than `directory.checkSeconds`, so that no account read serves two attempts of a device.
const DEVICE_PAUSE: Duration = Duration::from_millis(2_500);
const MORNING: Duration = Duration::from_secs(40);
const PEOPLE: usize = 200;
const WRONG: u32 = 49;

/// Each kind of login, with its target number of round trips with the defaults and with soft lockout.
const KINDS: [(&str, [f64; 2]); 6] = [
    ("first login", [1.0, 2.0]),
    ("usual password", [1.0, 1.0]),
    ("usual password after 4 s", [1.0, 1.0]),
    ("typing error", [1.0, 2.0]),
    ("old password", [0.0, 1.0]),
    ("usual password after a failure", [1.0, 2.0]),
];

/// What the directory has logged.
#[derive(Clone, Copy)]
struct Paid {
    operations: f64,
    connections: f64,
}

impl Bench {
    pub fn far_away(&mut self) -> Result<()> {
        let rounds = self.rounds;
        let measure = |way: Way| {
            let site = Site::start(&self.yard, way, ROUND_TRIP)?;
            sleep(WARM_UP);
            let trips = (0..rounds).map(|round| site.round_trips(PEOPLE + round)).collect::<Result<Vec<_>>>()?;
            Ok((trips, site.paid_for(&morning(), MORNING)?, site.paid_for(&[], MORNING)?))
        };
        // The measurements mostly wait, so they can run in parallel.
        let seen = thread::scope(|scope| {
            WAYS.map(|way| scope.spawn(move || measure(way))).map(thread::ScopedJoinHandle::join)
        });
        let seen =
            seen.into_iter().map(|seen| seen.map_err(|_| anyhow!("a client failed"))?).collect::<Result<Vec<_>>>()?;
        for (place, (kind, wanted)) in KINDS.into_iter().enumerate() {
            for (way, (trips, ..)) in WAYS.into_iter().zip(&seen) {
                let samples = trips.iter().map(|trips| trips[place]).collect();
                let target = way.choose(wanted).map_or(Target::Shown, |wanted| Target::AtMost(wanted + 0.3));
                self.figures.push(Figure::of_rounds(
                    &format!("far: {kind}"),
                    &format!("round trips, {way:?}"),
                    target,
                    samples,
                ));
            }
        }
        let direct = seen[0].1;
        for (way, (_, paid, idle)) in WAYS.into_iter().zip(seen) {
            let of = |paid: Paid| [("operations", paid.operations), ("connections", paid.connections)];
            for (((what, paid), (_, idle)), (_, direct)) in of(paid).into_iter().zip(of(idle)).zip(of(direct)) {
                let target = way.choose([direct; 2]).map_or(Target::Shown, Target::AtMost);
                let idle = format!("{idle} in as many seconds without clients");
                self.figures.push(Figure::single("far: a morning", &format!("{what}, {way:?}"), target, paid, idle));
            }
        }
        Ok(())
    }
}

/// Each person logs in five times, 3 % of the logins follow a typo, and 5 % of the people have a device that sends an
/// old password.
fn morning() -> Vec<Login> {
    let mut logins = Vec::new();
    for number in 0..5 * PEOPLE {
        let login =
            Login { due: MORNING.mul_f64(number as f64 / (5 * PEOPLE) as f64), user: number % PEOPLE, is_right: true };
        logins.push(login);
        if number % 33 == 32 {
            logins.push(Login { due: login.due.saturating_sub(Duration::from_secs(1)), is_right: false, ..login });
        }
    }
    for user in (0..PEOPLE).step_by(20) {
        let tries = (0..).map(|number| DEVICE_PAUSE * number + Duration::from_millis(10 * user as u64));
        logins.extend(tries.take_while(|due| *due < MORNING).map(|due| Login { due, user, is_right: false }));
    }
    logins.sort_by_key(|login| login.due);
    logins
}

impl Site {
    /// Returns the round trips of each of [`KINDS`].
    fn round_trips(&self, user: usize) -> Result<Vec<f64>> {
        let pause = 5 * ROUND_TRIP;
        let mut trips = Vec::new();
        let logins = [(pause, true), (pause, true), (REST, true), (pause, false), (DEVICE_PAUSE, false), (pause, true)];
        for (rest, is_right) in logins {
            sleep(rest);
            let (code, taken) = self.log_in(user, is_right)?;
            ensure!(code == if is_right { 0 } else { WRONG }, "a login got {code}");
            trips.push(taken.div_duration_f64(ROUND_TRIP));
        }
        Ok(trips)
    }

    fn paid_for(&self, logins: &[Login], time: Duration) -> Result<Paid> {
        let log = || fs::read_to_string(self.yard.file("slapd.log"));
        let (before, began) = (log()?.len(), Instant::now());
        self.play(logins)?.into_iter().try_for_each(|end| end.map(drop))?;
        sleep((time + 5 * ROUND_TRIP).saturating_sub(began.elapsed()));
        let log = log()?;
        let count = |words: &[&str]| words.iter().map(|word| log[before..].matches(word).count()).sum::<usize>() as f64;
        Ok(Paid {
            operations: count(&["\" method=", " SRCH base=", " UNBIND", " EXT oid="]),
            connections: count(&[" ACCEPT "]),
        })
    }
}
