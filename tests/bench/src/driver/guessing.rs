//! Measures the cost of the guess limit: for the binds of a blocked source, at the proxy and at the directory, and for
//! an ordinary login.
//!
//! OpenLDAP locks after five failures, and the soft lockout has its default settings.

use std::fs;
use std::path::Path;
use std::slice;
use std::thread;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use bindproxy_testkit::ldap::Endpoint;

use super::figure::{Figure, Target, Unit};
use super::instructions::Operation;
use super::metrics::{binds, other_binds, wait_until_ready};
use super::rounds::{FRONT, Subject};
use super::running::Running;
use super::systems::{self, Behind, account};
use super::works::{Bench, cpu_of};

const BLOCKED: &str = "stopped";
const CACHED: &str = "cached";
/// The number of connections. Each one binds to an account of its own.
const CONNECTIONS: usize = 32;
/// More than the default of `extraGuesses` allows.
const GUESSES: usize = 60;
/// The default of `directory.checkSeconds`.
const CHECK_SECONDS: u64 = 2;
const BLOCKED_BINDS: usize = 10_000;

impl Bench {
    /// Measures the cost of the guess limit. `baseline` is a build of the proxy that has no guess limit.
    pub fn guessing(&mut self, baseline: Option<&Path>) -> Result<()> {
        let sections = format!("{}\nsoftLockout: {{}}", systems::service_account(&self.yard)?);
        // The warm-up includes the first login of each of the 100 accounts, so only later, ordinary logins are counted.
        let login = Operation {
            directory: |yard| systems::slapd_with_lockout(yard, "ldap"),
            members: 1,
            sections: &sections,
            prepare: wait_until_ready,
            load: "--mode login --users 100",
            decision: Some("upstream"),
        };
        self.compare_instructions("soft lockout login", &login, baseline, Target::AtMost(0.95))?;

        let slapd = systems::slapd_with_lockout(&self.yard, "ldap")?;
        let behind = Behind { address: slapd.address, tls: false };
        self.cpu_of_blocked_binds(&slapd, behind, &sections)?;
        let alone = systems::bindproxy_with(&self.yard, BLOCKED, false, behind, &sections)?;
        self.reads_for_blocked_binds("1 proxy", &[alone], CONNECTIONS)?;
        let names = ["first member", "second member", "third member"];
        let members = systems::members(&self.yard, names, false, behind, &sections)?;
        self.reads_for_blocked_binds("3 members", &members, CONNECTIONS + 1)
    }

    /// Two proxies with the same configuration get the same binds. One has cached the password as known-bad, and the
    /// other has blocked the source.
    fn cpu_of_blocked_binds(&mut self, slapd: &Running, behind: Behind, sections: &str) -> Result<()> {
        let [blocked, cached] =
            [BLOCKED, CACHED].map(|name| systems::bindproxy_with(&self.yard, name, false, behind, sections));
        let proxies = [blocked?, cached?];
        proxies.iter().try_for_each(|proxy| wait_until_ready(slice::from_ref(proxy)))?;
        let [blocked, cached] = &proxies;
        let arguments = format!("--mode bad-bind --conns {CONNECTIONS}");
        // Measure the cached password first, while soft lockout still lets that incorrect password reach the directory.
        self.load_once(cached, &format!("{arguments} --secs 0.5"))?;
        (0..CONNECTIONS).try_for_each(|user| stop(blocked, user))?;

        let others = || anyhow::Ok([other_binds(blocked, "source_stopped")?, other_binds(cached, "cache_rejected")?]);
        let before = others()?;
        let subjects = proxies.each_ref().map(|front| Subject { front, behind: Some(slapd) });
        let seen = self.run("stopped source", &arguments.split(' ').collect::<Vec<_>>(), &subjects)?;
        let after = others()?;
        ensure!(after == before, "binds that were decided in another way rose from {before:?} to {after:?}");
        let cpu = ("CPU us", Unit::CpuTime);
        self.ratio("stopped source", cpu, Target::AtMost(1.2), &seen, [BLOCKED, CACHED], cpu_of(FRONT));
        Ok(())
    }

    /// A blocked source sends unknown passwords for one account to all members. slapd's log has the reads of that
    /// account.
    fn reads_for_blocked_binds(&mut self, who: &str, members: &[Running], user: usize) -> Result<()> {
        wait_until_ready(members)?;
        members.iter().try_for_each(|member| stop(member, user))?;
        let (name, _) = account(user);
        let search = format!("SRCH base=\"{name}\"");
        let reads = || anyhow::Ok(fs::read_to_string(self.yard.file("slapd.log"))?.matches(&search).count());
        let began = Instant::now();
        let before = reads()?;
        ensure!(before > 0, "slapd's log shows no read of {name}");

        // About 1,000 binds a second. At full speed, all binds would be over before the account is due to be read
        // again.
        let connections = 12 / members.len();
        let share = BLOCKED_BINDS.div_ceil(members.len());
        let load =
            format!("--mode bad-bind --rotate --dn {name} --conns {connections} --pace-us 10000 --operations {share}");
        thread::scope(|scope| {
            let loads: Vec<_> = members.iter().map(|member| scope.spawn(|| self.load_once(member, &load))).collect();
            loads.into_iter().try_for_each(|load| load.join().ok().context("a load failed")?.map(drop))
        })?;

        let caused = reads()? - before;
        let taken = began.elapsed();
        let allowed = (taken.as_secs() / CHECK_SECONDS + 1) * members.len() as u64;
        self.figures.push(Figure::single(
            "stopped source",
            &format!("reads at the directory, {who}"),
            Target::AtMost(allowed as f64),
            caused as f64,
            format!("{} binds in {:.1} s", share * members.len(), taken.as_secs_f64()),
        ));
        Ok(())
    }
}

/// Sends guesses for an account until the proxy blocks this address and rejects even the correct password.
fn stop(proxy: &Running, user: usize) -> Result<()> {
    let (name, password) = account(user);
    let mut attacker = Endpoint::tcp(proxy.address).try_connect()?;
    let before = binds(proxy, "source_stopped")?;
    for guess in (0..GUESSES).map(|number| format!("guess-{number}")).chain([password]) {
        ensure!(attacker.bind(&name, &guess) == 49, "{} does not refuse {guess} for {name}", proxy.name);
    }
    ensure!(binds(proxy, "source_stopped")? > before, "{} has not stopped the guesses at {name}", proxy.name);
    Ok(())
}
