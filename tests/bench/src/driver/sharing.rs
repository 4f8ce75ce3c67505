//! Searches of clients that share connections to the directory.

use std::process::Command;
use std::thread;

use anyhow::Result;
use bindproxy_testkit::ports::free_address;

use super::figure::{Figure, Target, Unit};
use super::rounds::{BEHIND, FRONT, Subject};
use super::running::Running;
use super::systems::{self, Behind};
use super::works::{Bench, SETTLE, cpu_of, p50, rate};
use crate::canned::BindAnswer;
use crate::load::Outcome;

const SHARED: &str = "shared";
const ONE_WORKER: &str = "one worker";
const EXCLUSIVE: &str = "exclusive";
const ALWAYS: &str = "sharing: {mode: SameCredentials}";
const CPU: (&str, Unit) = ("CPU us", Unit::CpuTime);
const RATE: (&str, Unit) = ("ops/s", Unit::Rate);

/// The warm-up is longer than `sharing.afterMilliseconds`.
fn searches<'a>(conns: &'a str, depth: &'a str, who: &'a str) -> [&'a str; 7] {
    ["--mode=search", "--warm=0.8", "--conns", conns, "--depth", depth, who]
}

impl Bench {
    pub fn sharing(&mut self) -> Result<()> {
        let directory = systems::canned(&self.yard, "directory", 1, false, BindAnswer::Accept)?;
        let behind = Behind { address: directory.address, tls: false };
        let shared = self.sharing_proxy(SHARED, false, behind, ALWAYS)?;
        let haproxy = systems::haproxy(&self.yard, false, behind)?;
        let single = systems::bindproxy_with_workers(
            &self.yard,
            ONE_WORKER,
            1,
            behind,
            &format!("upstreamPolicy: {{{ALWAYS}}}"),
        )?;
        let subjects = [&shared, &haproxy, &single].map(|front| Subject { front, behind: Some(&directory) });
        let beside = |other| [&shared, other].map(|front| Subject { front, behind: Some(&directory) });
        for (name, who) in [("one account", "--users=1"), ("anonymous", "--anonymous")] {
            // Sharing saves system calls only toward the directory. In a profile, system calls still take 79% of the
            // CPU time, or 63% with 16 pending requests, where every message must also be renumbered.
            for (conns, depth, most) in [("32", "1", 0.75), ("8", "16", 1.1)] {
                let work = format!("{name} c{conns} d{depth}");
                let seen = self.run_whole(&work, &searches(conns, depth, who), &subjects)?;
                for ours in [SHARED, ONE_WORKER] {
                    self.ratio(&work, CPU, Target::about_at_most(most), &seen, [ours, "haproxy"], cpu_of(FRONT));
                    self.ratio(&work, RATE, Target::Shown, &seen, [ours, "haproxy"], rate);
                }
            }
        }

        let exclusive = self.sharing_proxy(EXCLUSIVE, false, behind, "sharing: {mode: Off}")?;
        let seen = self.run_whole("one account c1", &searches("1", "1", "--users=1"), &beside(&exclusive))?;
        self.ratio(
            "one account c1",
            ("p50 us", Unit::Latency),
            Target::about_at_most(1.1),
            &seen,
            [SHARED, EXCLUSIVE],
            p50,
        );
        let seen = self.run("one account login", &["--mode=login", "--conns=16", "--users=1"], &beside(&exclusive))?;
        self.ratio("one account login", CPU, Target::Shown, &seen, [SHARED, EXCLUSIVE], cpu_of(FRONT));

        let telling = self.sharing_proxy("telling", false, behind, &format!("{ALWAYS}, tellClientAddress: Always"))?;
        let seen = self.run_whole("client address", &searches("32", "1", "--users=1"), &beside(&telling))?;
        self.ratio("client address", CPU, Target::Shown, &seen, ["telling", SHARED], cpu_of(FRONT));

        // An idle connection takes 1.6 KB. A client that shares upstream connections also keeps its identity and a
        // channel to the shared connections.
        for (tls, what, most) in [(false, "plain", 2.5), (true, "TLS", 10.0)] {
            let proxy = self.sharing_proxy("idle", tls, behind, ALWAYS)?;
            thread::sleep(SETTLE);
            let what = format!("{what} connection of one account, KB");
            self.held_with(&proxy, tls, &["--log-in", "--users=1"], &what, Target::AtMost(most))?;
        }
        self.sharing_at_slapd()
    }

    fn sharing_at_slapd(&mut self) -> Result<()> {
        const WORK: &str = "one account slapd";
        let slapd = systems::slapd(&self.yard, "ldap")?;
        let behind = Behind { address: slapd.address, tls: false };
        let shared = self.sharing_proxy(SHARED, false, behind, ALWAYS)?;
        let single = systems::bindproxy_with_workers(
            &self.yard,
            ONE_WORKER,
            1,
            behind,
            &format!("upstreamPolicy: {{{ALWAYS}}}"),
        )?;
        let lloadd = self.lloadd(&slapd)?;
        let mut subjects = vec![Subject { front: &slapd, behind: None }];
        subjects
            .extend([&shared, &single].into_iter().chain(&lloadd).map(|front| Subject { front, behind: Some(&slapd) }));
        let seen = self.run_whole(WORK, &searches("32", "1", "--users=1"), &subjects)?;
        let slapd_cpu =
            |outcome: &Outcome| cpu_of(if outcome.watched.contains_key(BEHIND) { BEHIND } else { FRONT })(outcome);
        self.ratio(WORK, ("slapd CPU us", Unit::CpuTime), Target::AtMost(1.0), &seen, [SHARED, "slapd"], slapd_cpu);
        let errors =
            |system| seen.iter().filter_map(|round| round.get(system)).map(|outcome| outcome.errors).sum::<u64>();
        self.figures.push(Figure::single(WORK, "errors", Target::AtMost(0.0), errors(SHARED) as f64, String::new()));
        if lloadd.is_some() {
            for ours in [SHARED, ONE_WORKER] {
                self.ratio(WORK, CPU, Target::AtMost(0.2), &seen, [ours, "lloadd"], cpu_of(FRONT));
                self.ratio(WORK, RATE, Target::AtLeast(1.8), &seen, [ours, "lloadd"], rate);
            }
        } else {
            self.notes.push("lloadd was not compared: set LLOADD to the program (docs/bench.md)".to_owned());
        }
        Ok(())
    }

    fn sharing_proxy(&self, name: &'static str, tls: bool, behind: Behind, policy: &str) -> Result<Running> {
        systems::bindproxy_with(&self.yard, name, tls, behind, &format!("upstreamPolicy: {{{policy}}}"))
    }

    /// OpenLDAP's load balancer, which Debian does not package.
    fn lloadd(&self, slapd: &Running) -> Result<Option<Running>> {
        let Some(program) = std::env::var_os("LLOADD") else { return Ok(None) };
        let config = format!(
            "loglevel none\nfeature proxyauthz\n\
             bindconf bindmethod=simple binddn=cn=admin,dc=example,dc=org credentials=admin\n\
             backend-server uri=ldap://{} numconns=8 bindconns=64 retry=1000\n",
            slapd.address
        );
        let address = free_address();
        let mut command = Command::new(program);
        command.arg("-f").arg(self.yard.write("lloadd.conf", &config)?);
        Running::start(&self.yard, "lloadd", address, command.args(["-h", &format!("ldap://{address}"), "-d", "0"]))
            .map(Some)
    }
}
