//! Measures searches that the proxy answers from its cache, and the cache's overhead for searches that miss.

use anyhow::Result;

use super::figure::{Figure, Target, Unit};
use super::rounds::{FRONT, Subject};
use super::running::Running;
use super::systems::{self, Behind};
use super::works::{Bench, cores, cpu_of, rate};
use crate::canned::BindAnswer;

const CACHING: &str = "caching";
const PEOPLE: &str =
    "searchCache: {rules: [{name: a, base: 'ou=people,dc=example,dc=org', filter: '(objectClass=*)'}]}";
const GROUPS: &str = "searchCache: {rules: [{name: a, base: 'ou=groups,dc=example,dc=org', filter: '(memberUid=*)'}]}";
const DEFAULT_MAX_KB: f64 = 65_536.0;
const CPU: (&str, Unit) = ("CPU us", Unit::CpuTime);

impl Bench {
    pub fn search_cache(&mut self) -> Result<()> {
        self.hits()?;
        self.misses()
    }

    fn hits(&mut self) -> Result<()> {
        const WORK: &str = "search hit";
        let slapd = systems::slapd_for_searches(&self.yard)?;
        let caching = self.proxy_with(CACHING, &slapd, PEOPLE)?;
        let haproxy = systems::haproxy(&self.yard, false, Behind { address: slapd.address, tls: false })?;
        let canned = systems::canned(&self.yard, "canned", cores(), false, BindAnswer::Accept)?;
        let subjects = [(&canned, None), (&caching, Some(&slapd)), (&haproxy, Some(&slapd)), (&slapd, None)];
        let subjects = subjects.map(|(front, behind)| Subject { front, behind });
        let seen = self.run(WORK, &["--mode", "search", "--conns", "32"], &subjects)?;
        // In a profile, the two system calls of a cache hit take 68% of its CPU time. HAProxy needs four system calls.
        for (other, most) in [("canned", 1.3), ("haproxy", 0.5)] {
            self.ratio(WORK, CPU, Target::about_at_most(most), &seen, [CACHING, other], cpu_of(FRONT));
        }
        for other in ["haproxy", "slapd"] {
            self.ratio(WORK, ("ops/s", Unit::Rate), Target::about_at_least(3.0), &seen, [CACHING, other], rate);
        }
        self.asked_nobody_of(CACHING, WORK, &seen);
        Ok(())
    }

    /// Every search is a new one, so the cache fills, and then each answer pushes another one out.
    fn misses(&mut self) -> Result<()> {
        const WORK: &str = "search miss";
        let directory = systems::canned(&self.yard, "directory", 1, false, BindAnswer::Accept)?;
        let caching = self.proxy_with(CACHING, &directory, PEOPLE)?;
        let plain = self.proxy_with("no cache", &directory, "")?;
        let unwanted = self.proxy_with("other rule", &directory, GROUPS)?;
        let subjects = [&caching, &plain, &unwanted].map(|front| Subject { front, behind: Some(&directory) });
        let seen = self.run(WORK, &["--mode", "search", "--conns", "32", "--rotate"], &subjects)?;
        // A cache miss hashes the search, checks the answer for secret attributes, copies the answer, and evicts
        // another one. In a profile, that work reduces the system calls' share of the CPU time from 81% to 69%.
        for (ours, most) in [(caching.name, 1.2), (unwanted.name, 1.01)] {
            self.ratio(WORK, CPU, Target::about_at_most(most), &seen, [ours, plain.name], cpu_of(FRONT));
        }
        let filters: u64 = seen.iter().filter_map(|round| Some(round.get(CACHING)?.operations)).sum();
        let grown = (caching.resident_kb() as f64 - plain.resident_kb() as f64) / DEFAULT_MAX_KB;
        let seen = format!("after more than {filters} different filters");
        self.figures.push(Figure::single(WORK, "RSS of the cache / maxBytes", Target::AtMost(1.1), grown, seen));
        Ok(())
    }

    fn proxy_with(&self, name: &'static str, directory: &Running, section: &str) -> Result<Running> {
        let sections = format!("upstreamPolicy: {{sharing: {{mode: Off}}}}\n{section}");
        systems::bindproxy_with(&self.yard, name, false, Behind { address: directory.address, tls: false }, &sections)
    }
}
