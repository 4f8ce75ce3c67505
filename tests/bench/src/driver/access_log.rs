//! What the access log costs when it is on and when it is off, and whether it keeps up.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::figure::{Figure, Target, Unit, number};
use super::instructions::Operation;
use super::rounds::{FRONT, Subject};
use super::running::Running;
use super::systems::{self, Behind};
use super::works::{Bench, cpu_of};
use super::yard::Yard;
use crate::canned::BindAnswer;

const WITHOUT: &str = "without";
const FORMATS: [&str; 2] = ["OCSF", "ECS"];
const CPU: (&str, Unit) = ("CPU us", Unit::CpuTime);

impl Bench {
    /// Measures the cost of the access log. `baseline` is a build of the proxy that has no access log.
    pub fn access_log(&mut self, baseline: Option<&Path>) -> Result<()> {
        let directory = canned(&self.yard)?;
        self.cpu_of_access_log(&directory)?;
        self.lost_events(&directory)?;
        self.instructions_without_access_log(baseline)
    }

    fn cpu_of_access_log(&mut self, directory: &Running) -> Result<()> {
        let without = systems::bindproxy_with(&self.yard, WITHOUT, false, behind(directory), "")?;
        let [ocsf, ecs] = FORMATS.map(|format| self.logging(directory, format));
        let (ocsf, ecs) = (ocsf?, ecs?);
        let subjects = [&without, &ocsf, &ecs].map(|front| Subject { front, behind: Some(directory) });
        // Run a fixed number of operations instead of a fixed time, so that a fast machine does not fill its disk.
        for (work, arguments, in_a_second, target) in [
            ("logged login", "--mode login --conns 16", 5_000.0, Target::AtMost(1.4)),
            ("logged search", "--mode search --conns 32", 40_000.0, Target::AtMost(1.4)),
            ("logged search d16", "--mode search --conns 32 --depth 16", 60_000.0, Target::Shown),
        ] {
            let arguments = format!("{arguments} --operations {}", (self.secs * in_a_second).ceil());
            let seen = self.run_whole(work, &arguments.split(' ').collect::<Vec<_>>(), &subjects)?;
            for format in FORMATS {
                self.ratio(work, CPU, target, &seen, [format, WITHOUT], cpu_of(FRONT));
                fs::remove_file(self.events_file(format))?;
            }
        }
        Ok(())
    }

    /// Sends 10,000 searches a second, and counts the lines in the file after the proxy has ended.
    fn lost_events(&mut self, directory: &Running) -> Result<()> {
        let searches = (self.secs * 50_000.0).ceil();
        for format in FORMATS {
            let file = self.events_file(format);
            fs::write(&file, "")?;
            let proxy = self.logging(directory, format)?;
            let arguments = format!("--mode search --anonymous --conns 10 --pace-us 1000 --operations {searches}");
            let rate = number(self.load_once(&proxy, &arguments)?.operations_per_second);
            drop(proxy);
            let lines = BufReader::new(File::open(&file)?).lines().map_while(Result::ok).count() as f64;
            let seen =
                format!("{searches} searches at {rate}/s; {:.0} bytes each", fs::metadata(&file)?.len() as f64 / lines);
            let what = format!("lost events, {format}");
            self.figures.push(Figure::single("access log", &what, Target::AtMost(0.0), searches - lines, seen));
            fs::remove_file(file)?;
        }
        Ok(())
    }

    fn instructions_without_access_log(&mut self, baseline: Option<&Path>) -> Result<()> {
        for (mode, decision, limit) in [("login", Some("upstream"), 0.95), ("search", None, 1.0)] {
            let load = format!("--mode {mode}");
            let operation =
                Operation { directory: canned, members: 1, sections: "", prepare: |_| Ok(()), load: &load, decision };
            self.compare_instructions(&format!("unlogged {mode}"), &operation, baseline, Target::AtMost(limit))?;
        }
        Ok(())
    }

    fn logging(&self, directory: &Running, format: &'static str) -> Result<Running> {
        let file = self.events_file(format);
        let audit = format!("audit: {{format: {format}, output: {{file: {file:?}}}, operations: [Logins, Searches]}}");
        systems::bindproxy_with(&self.yard, format, false, behind(directory), &audit)
    }

    fn events_file(&self, format: &str) -> PathBuf {
        self.yard.file(&format!("{format}.json"))
    }
}

fn canned(yard: &Yard) -> Result<Running> {
    systems::canned(yard, "directory", 1, false, BindAnswer::Accept)
}

fn behind(directory: &Running) -> Behind {
    Behind { address: directory.address, tls: false }
}
