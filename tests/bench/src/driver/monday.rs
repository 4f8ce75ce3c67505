//! A rush of first logins at a directory that is far away, as on a Monday morning.

use std::io::{self, ErrorKind};
use std::time::Duration;

use anyhow::{Result, ensure};

use super::far_site::{Login, Site, Way};
use super::figure::{Figure, Target, percentile};
use super::works::Bench;

const MONDAY: Load = Load { round_trip: Duration::from_millis(40), logins_per_second: 300 };
/// As many logins per round trip as [`MONDAY`], so they open as many connections, but over twice the time.
const HALF_SPEED: Load = Load { round_trip: Duration::from_millis(80), logins_per_second: 150 };
const MORNING_SECONDS: usize = 10;
/// A login that finds no open connection needs two round trips to connect, and one each for the service account's
/// bind, the read, and its own bind. It may also wait for one bind of the service account, which shows that the
/// password is still correct.
const MAX_ROUND_TRIPS: f64 = 6.0;
/// TCP, TLS, and the bind.
const DIRECT_ROUND_TRIPS: f64 = 3.0;

#[derive(Clone, Copy)]
struct Load {
    round_trip: Duration,
    logins_per_second: usize,
}

/// The logins of one rush.
struct Rush {
    /// The durations of the logins, in ascending order.
    milliseconds: Vec<f64>,
    /// The number of logins that the proxy has disconnected without an answer.
    unanswered: usize,
}

impl Bench {
    pub fn monday(&mut self) -> Result<()> {
        let direct = self.rush(Way::Directly, MONDAY, MORNING_SECONDS)?;
        self.report_rush("Monday", Way::Directly, &direct, Target::Shown);
        for (way, target) in [
            // The target is the 99th percentile without the proxy, because more than 1% of the logins open a
            // connection, which takes as long as a direct login.
            (Way::Defaults, Target::about_at_most(direct.percentile(99))),
            (Way::SoftLockout, Target::AtMost(MAX_ROUND_TRIPS * direct.round_trip())),
        ] {
            self.report_rush("Monday", way, &self.rush(way, MONDAY, MORNING_SECONDS)?, target);
        }
        // A profile shows two cores about 90% busy while the pool grows, and the clients, the simulated link, and
        // OpenLDAP use two thirds of that. So this figure includes waiting for a core, which varies with the host.
        self.start_of_rush(MONDAY, &direct, Target::about_at_most(MAX_ROUND_TRIPS))?;
        // At half the speed, nothing waits long for a core, so this figure needs no margin for noise.
        self.start_of_rush(HALF_SPEED, &self.rush(Way::Directly, HALF_SPEED, 1)?, Target::AtMost(MAX_ROUND_TRIPS))?;
        // Measure right after the proxy starts: it has not read the directory's lockout policy yet, and no spare
        // connection is open.
        let rush = Rush::at(&Site::start(&self.yard, Way::SoftLockout, MONDAY.round_trip)?, MONDAY, 1)?;
        self.report_rush("first second after a start", Way::SoftLockout, &rush, Target::Shown);
        Ok(())
    }

    /// The slowest logins come at the start of a rush, before the pool has grown. So each round has a new proxy.
    fn start_of_rush(&mut self, load: Load, direct: &Rush, target: Target) -> Result<()> {
        let slowest = |_| Ok(self.rush(Way::SoftLockout, load, 1)?.percentile(100) / direct.round_trip());
        let samples = (0..self.rounds).map(slowest).collect::<Result<_>>()?;
        let work = format!("start of a rush, {} logins/s", load.logins_per_second);
        let figure = Figure::of_rounds(&work, "slowest login, round trips, SoftLockout", target, samples);
        self.figures.push(Figure { seen: format!("a round trip takes {:.1} ms", direct.round_trip()), ..figure });
        Ok(())
    }

    fn rush(&self, way: Way, load: Load, seconds: usize) -> Result<Rush> {
        let site = Site::start(&self.yard, way, load.round_trip)?;
        site.wait_until_prepared()?;
        Rush::at(&site, load, seconds)
    }

    fn report_rush(&mut self, work: &str, way: Way, rush: &Rush, target: Target) {
        let seen = format!("p50 {:.0} ms, slowest {:.0} ms", rush.percentile(50), rush.percentile(100));
        self.figures.push(Figure::single(work, &format!("p99 ms, {way:?}"), target, rush.percentile(99), seen));
        let what = format!("unanswered, {way:?}");
        self.figures.push(Figure::single(work, &what, Target::AtMost(0.0), rush.unanswered as f64, String::new()));
    }
}

impl Rush {
    fn at(site: &Site, load: Load, seconds: usize) -> Result<Self> {
        let due = |user: usize| Duration::from_secs_f64(user as f64 / load.logins_per_second as f64);
        let login = |user| Login { due: due(user), user, is_right: true };
        let logins: Vec<_> = (0..seconds * load.logins_per_second).map(login).collect();
        let is_closed =
            |error: &io::Error| matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset);
        let ends = site.play(&logins)?.into_iter().filter(|end| !end.as_ref().is_err_and(is_closed));
        let ends = ends.collect::<Result<Vec<_>, _>>()?;
        ensure!(!ends.is_empty(), "no login was answered");
        ensure!(ends.iter().all(|(code, _)| *code == 0), "a correct password was rejected");
        let mut milliseconds: Vec<_> = ends.iter().map(|(_, taken)| taken.as_secs_f64() * 1e3).collect();
        milliseconds.sort_by(f64::total_cmp);
        Ok(Self { milliseconds, unanswered: logins.len() - ends.len() })
    }

    /// Returns the milliseconds of a round trip, if these logins used no proxy. The simulated link and the processing on
    /// both sides add to the configured delay.
    fn round_trip(&self) -> f64 {
        self.percentile(50) / DIRECT_ROUND_TRIPS
    }

    fn percentile(&self, percent: usize) -> f64 {
        percentile(&self.milliseconds, percent)
    }
}
