//! What `spraying` costs each kind of bind, and how much memory clients can make it take.

use anyhow::Result;

use super::figure::{Figure, Target, Unit, number};
use super::rounds::{FRONT, Subject, load};
use super::running::Running;
use super::systems::{self, Behind};
use super::works::{Bench, cpu_of};
use crate::canned::BindAnswer;
use crate::process;

const WITHOUT: &str = "without";
const QUIET: &str = "no spray";
const SPRAYED: &str = "spray";
const REFUSE: &str = "spraying: {mode: Refuse}";
const CPU: (&str, Unit) = ("CPU us", Unit::CpuTime);
/// All names send the same password. With 10 or more names, it would be rejected as sprayed, and not from the cache.
const CACHED: &str = "--mode bad-bind --conns 32 --users 8";
/// Every bind has another name.
const WRONG: &str = "--mode bad-bind --conns 32 --rotate --users 100000000";
/// Measured alone, the full tables of the spraying detection take 2.6 MiB. The difference between two whole processes
/// varies by another 2 MiB between runs. A table without a bound would take 40 bytes or more for each of the million
/// passwords.
const MAX_EXTRA_MIB: f64 = 6.0;

impl Bench {
    pub fn spraying(&mut self) -> Result<()> {
        let directory = systems::canned(&self.yard, "directory", 1, false, BindAnswer::ByLastOctet)?;
        self.cpu_of_spraying(&directory)?;
        self.memory_of_spraying(&directory)
    }

    fn cpu_of_spraying(&mut self, directory: &Running) -> Result<()> {
        let without = self.before(directory, WITHOUT, 1_000_000, "")?;
        let quiet = self.before(directory, QUIET, 1_000_000, REFUSE)?;
        let sprayed = self.before(directory, SPRAYED, 1_000_000, REFUSE)?;
        self.guess(&sprayed, 100, 100)?;
        let subjects = [&quiet, &without, &sprayed].map(|front| Subject { front, behind: Some(directory) });
        // Use other names than the logins do, because a sprayed password is rejected only for a name that has not
        // logged in.
        let one_password =
            format!("{WRONG} --dn uid=v{{}},ou=people,dc=example,dc=org --names-per-password {}", u64::MAX);
        // In a profile, the detection takes under 2% of a failed bind, which is far less than the noise of a timed run.
        for (work, arguments, subjects, targets) in [
            ("spraying cached", CACHED, &subjects[1..], &[(SPRAYED, 1.01)][..]),
            ("spraying login", "--mode login --conns 16", &subjects[..], &[(QUIET, 1.01), (SPRAYED, 1.03)]),
            ("spraying failure", WRONG, &subjects[..2], &[(QUIET, 1.05)]),
            ("spraying refusal", &one_password, &subjects[1..], &[(SPRAYED, 0.5)]),
        ] {
            let seen = self.run(work, &arguments.split(' ').collect::<Vec<_>>(), subjects)?;
            for &(ours, most) in targets {
                self.ratio(work, CPU, Target::about_at_most(most), &seen, [ours, WITHOUT], cpu_of(FRONT));
            }
        }
        Ok(())
    }

    /// Fills both tables of the spraying detection, the one that counts names per password with as many names as it can
    /// hold. Then sends random passwords: a million with the default measuring time.
    fn memory_of_spraying(&mut self, directory: &Running) -> Result<()> {
        let (without, with) =
            (self.before(directory, WITHOUT, 1_000, "")?, self.before(directory, SPRAYED, 1_000, REFUSE)?);
        let binds = (self.secs * 500_000.0) as u64;
        for proxy in [&without, &with] {
            for (binds, names_per_password) in [(binds / 20, 40), (binds / 4, 9), (binds, 1)] {
                self.guess(proxy, binds.max(1), names_per_password)?;
            }
        }
        // The first proxy releases up to 3 MB while the second is under load, so only their peaks are comparable.
        let [without, with] = [without, with].map(|proxy| process::peak_resident_kb(&proxy.pids()) as f64 / 1024.0);
        let seen = format!("{} and {} MiB with {binds} random passwords", number(with), number(without));
        self.figures.push(Figure::single(
            "spraying",
            "more peak RSS, MiB",
            Target::AtMost(MAX_EXTRA_MIB),
            with - without,
            seen,
        ));
        Ok(())
    }

    fn before(&self, directory: &Running, name: &'static str, entries: u32, section: &str) -> Result<Running> {
        let sections = format!("cache: {{maxEntries: {entries}}}\n{section}");
        systems::bindproxy_with(&self.yard, name, false, Behind { address: directory.address, tls: false }, &sections)
    }

    fn guess(&self, front: &Running, binds: u64, names_per_password: u64) -> Result<()> {
        let arguments = format!("{WRONG} --operations {binds} --names-per-password {names_per_password}");
        let arguments: Vec<String> = arguments.split(' ').map(str::to_owned).collect();
        let outcome = load(&self.yard, &arguments, &Subject { front, behind: None })?;
        anyhow::ensure!(outcome.errors == 0, "{}: {}", front.name, outcome.last_error);
        Ok(())
    }
}
