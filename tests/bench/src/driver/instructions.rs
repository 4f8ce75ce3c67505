//! Counts the instructions of one operation with callgrind. Unlike CPU time, they show a difference of one percent on a
//! busy machine.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::figure::{Figure, Target, extremes, median};
use super::metrics::binds;
use super::running::Running;
use super::systems::{self, Behind};
use super::works::Bench;
use super::yard::Yard;

/// The first operations fill tables and open connections, and are not counted.
const WARM_UP: u32 = 500;
/// The number of operations that are counted for each second of the configured measuring time. With the default time,
/// that is 10,000 in total.
const OPERATIONS_A_SECOND: f64 = 5_000.0;

/// An operation, and the proxy that does it.
pub(super) struct Operation<'a> {
    /// Starts the directory, anew for each run. A shared directory would count a failure for each run with a wrong
    /// password, and from the fourth on the soft lockout would throttle that password, so that it never got into the
    /// cache.
    pub(super) directory: fn(&Yard) -> Result<Running>,
    /// The number of proxies. Their instructions are summed, and the first gets the load. A single proxy runs without a
    /// cluster.
    pub(super) members: usize,
    /// Further sections of the proxy's configuration.
    pub(super) sections: &'a str,
    /// Waits until the proxy is in the state that is to be measured.
    pub(super) prepare: fn(&[Running]) -> Result<()>,
    /// Arguments of the load generator.
    pub(super) load: &'a str,
    /// For a bind, the `decision` that `bindproxy_binds_total` must show for each measured bind.
    pub(super) decision: Option<&'a str>,
}

impl Bench {
    /// Adds a result with the instructions that one operation takes. If there is a `baseline` build of the proxy, the
    /// result is the ratio to that build's instructions.
    pub(super) fn compare_instructions(
        &mut self,
        work: &str,
        operation: &Operation<'_>,
        baseline: Option<&Path>,
        target: Target,
    ) -> Result<()> {
        let mut ours = Vec::new();
        let mut theirs = Vec::new();
        // Repeat the count only for a comparison with a baseline build. Without one, the result is merely shown and has
        // no target to meet, so a single count is precise enough.
        for _ in 0..baseline.map_or(1, |_| self.rounds) {
            ours.push(self.instructions(work, &systems::program(&self.yard), operation)?);
            if let Some(baseline) = baseline {
                theirs.push(self.instructions(&format!("{work} baseline"), baseline, operation)?);
            }
        }
        let mut figure = Figure {
            work: work.to_owned(),
            what: "instructions".to_owned(),
            target: Target::Shown,
            samples: ours.clone(),
            seen: "--baseline compares".to_owned(),
        };
        if baseline.is_some() {
            let usual = median(&theirs);
            figure.what = "instructions / baseline".to_owned();
            figure.target = target;
            figure.samples = ours.iter().map(|count| count / usual).collect();
            figure.seen = format!("{} / {}", with_range(&ours), with_range(&theirs));
        }
        self.figures.push(figure);
        Ok(())
    }

    /// Returns the instructions of one operation. The profiles stay in the run's working folder, in files that begin
    /// with `name`.
    fn instructions(&self, name: &str, program: &Path, operation: &Operation<'_>) -> Result<f64> {
        let Operation { directory, members, sections, prepare, load, decision } = *operation;
        let directory = directory(&self.yard)?;
        let behind = Behind { address: directory.address, tls: false };
        let stem = name.replace(' ', "-");
        // A proxy that is killed writes no profile, so the profile of the previous run must not be mistaken for its
        // own.
        let counts = (0..members).map(|number| self.yard.write(&format!("{stem}-{number}.callgrind"), ""));
        let counts = counts.collect::<Result<Vec<_>>>()?;
        let proxies = systems::under_callgrind(&self.yard, program, behind, sections, &counts)?;
        prepare(&proxies)?;
        let run = |operations: u32| self.load_once(&proxies[0], &format!("{load} --conns 1 --operations {operations}"));
        let operations = (self.secs * OPERATIONS_A_SECOND).ceil() as u32;
        run(WARM_UP)?;
        let before = match decision {
            Some(decision) => binds(&proxies[0], decision)?,
            None => 0.0,
        };
        proxies.iter().try_for_each(|proxy| switch_counting(proxy, "on"))?;
        run(operations)?;
        proxies.iter().try_for_each(|proxy| switch_counting(proxy, "off"))?;
        if let Some(decision) = decision {
            let decided = binds(&proxies[0], decision)? - before;
            ensure!(decided == f64::from(operations), "{name}: {decided} of {operations} binds were {decision}");
        }
        drop(proxies);
        let total: f64 = counts.iter().map(|file| read_count(file)).sum::<Result<_>>()?;
        Ok(total / f64::from(operations))
    }
}

fn with_range(counts: &[f64]) -> String {
    let (low, high) = extremes(counts);
    format!("{:.0} [{low:.0} - {high:.0}]", median(counts))
}

/// Only the time under load is counted, because joining and leaving a cluster differ from run to run.
fn switch_counting(proxy: &Running, position: &str) -> Result<()> {
    let output =
        Command::new("vgdb").args([&format!("--pid={}", proxy.pid()), "instrumentation", position]).output()?;
    ensure!(output.status.success(), "vgdb: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

fn read_count(file: &Path) -> Result<f64> {
    let text = fs::read_to_string(file).context("callgrind's counts")?;
    Ok(text.lines().find_map(|line| line.strip_prefix("totals: ")).context("no totals")?.trim().parse()?)
}
