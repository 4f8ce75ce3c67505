//! The memory that a state file costs, after 40,000 accounts have logged in with soft lockout, and with a full cache.

use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};
use std::{fs, slice};

use anyhow::{Result, ensure};
use bindproxy::clock::Clock;
use bindproxy::cluster::clock::ClusterClock;
use bindproxy::server::state_file::format;
use bindproxy_core::store::{
    Credential, Fact, FailureFact, HashKey, Keys, LdapVersion, Origin, Role, Saved, Stamp, Verdict,
};
use bindproxy_testkit::cluster::Cluster;

use super::figure::{Figure, Target, number};
use super::metrics::{metric, wait_until_ready};
use super::running::Running;
use super::systems::{self, Behind};
use super::works::Bench;
use super::yard::Yard;
use crate::process;

const ACCOUNTS: usize = 40_000;
/// The default of `cache.maxEntries`.
const FAILURES: usize = 1_000_000;
const READ_DEADLINE: Duration = Duration::from_secs(60);
/// Longer than the pause between two writes of a file of this size.
const WRITE_TIME: Duration = Duration::from_secs(8);

impl Bench {
    pub fn state_file(&mut self) -> Result<()> {
        let yard = Yard::new(&self.yard.file("state-file"))?;
        let slapd = systems::large_slapd(&yard, ACCOUNTS)?;
        let (key, file) = (yard.write("hash.key", "a hashing key of 32 octets: 012.")?, yard.file("state"));
        let reading = systems::service_account(&yard)?;
        let start = |cache: &str| -> Result<Running> {
            let sections = format!("{reading}\nsoftLockout: {{}}\ncache: {{keyFile: {key:?}{cache}}}");
            let behind = Behind { address: slapd.address, tls: false };
            let proxy = systems::bindproxy_with(&yard, "bindproxy", false, behind, &sections)?;
            wait_until_ready(slice::from_ref(&proxy))?;
            Ok(proxy)
        };
        let logins = format!("--mode login --conns 8 --users {ACCOUNTS} --operations {ACCOUNTS}");
        let saving = format!(", stateFile: {file:?}");

        let proxy = start("")?;
        self.load_once(&proxy, &logins)?;
        let without = Memory::of(proxy);
        let proxy = start(&saving)?;
        self.load_once(&proxy, &logins)?;
        sleep(WRITE_TIME);
        let with = Memory::of(proxy);
        let restarted = Memory::of(start(&saving)?);

        let size = number(fs::metadata(&file)?.len() as f64 / 1024.0 / 1024.0);
        for (what, target, ours, theirs) in [
            ("RSS", Target::AtMost(1.2), with.resident, without.resident),
            ("peak RSS", Target::AtMost(1.2), with.peak, without.peak),
            ("RSS after a restart", Target::AtMost(1.2), restarted.resident, without.resident),
            ("peak RSS during a restart", Target::Shown, restarted.peak, without.peak),
        ] {
            let seen = format!("{} / {} MB; the file has {size} MB", number(ours), number(theirs));
            self.figures.push(Figure::single(
                "state file",
                &format!("{what}, with / without"),
                target,
                ours / theirs,
                seen,
            ));
        }
        self.full_state_file(&yard, Behind { address: slapd.address, tls: false })
    }

    /// Measures the memory with a state file that holds a full cache. In the cluster case, the member has a peer
    /// without a state file, and must send it all failures.
    fn full_state_file(&mut self, yard: &Yard, behind: Behind) -> Result<()> {
        let cluster = Cluster::new(&yard.file("cluster"), "bench/cluster", 2);
        let (member, file) = (cluster.member(0), yard.file("full"));
        let key = fs::read(&member.hash_key_file)?;
        let contents = file_with_failures(key.as_slice().try_into()?)?;
        let saving = format!("stateFile: {file:?}");
        let standalone = format!("cache: {{keyFile: {:?}, {saving}}}", member.hash_key_file);
        let _peer = systems::bindproxy_with(yard, "peer", false, behind, &cluster.member(1).sections(""))?;
        for (role, sections) in [("standalone", standalone), ("member", member.sections(&saving))] {
            fs::write(&file, &contents)?;
            let proxy = systems::bindproxy_with(yard, "bindproxy", false, behind, &sections)?;
            let began = Instant::now();
            // Accept 95% of the failures, because the cache's shards fill unevenly, and the fullest drop a few entries.
            while metric(&proxy, "bindproxy_cache_entries", &[]) < Some(0.95 * FAILURES as f64) {
                ensure!(began.elapsed() < READ_DEADLINE, "the {role} proxy does not restore its failures");
                sleep(Duration::from_millis(100));
            }
            sleep(WRITE_TIME);
            let Memory { resident, peak } = Memory::of(proxy);
            let what = format!("peak RSS while reading a million failures / RSS afterward, {role}");
            let seen = format!("{} / {} MB", number(peak), number(resident));
            self.figures.push(Figure::single("state file", &what, Target::AtMost(1.7), peak / resident, seen));
        }
        Ok(())
    }
}

fn file_with_failures(key: &[u8; 32]) -> Result<Vec<u8>> {
    let keys = Keys::new(&HashKey::from_bytes(*key), None, true);
    let now = ClusterClock::alone(Clock::start()).host_time();
    let verdict = Arc::new(Verdict::invalid_credentials());
    let failure = |number: usize| {
        let Credential { name, digest, .. } =
            keys.credential(LdapVersion::V3, format!("uid={number}").as_bytes(), b"old");
        let (stamp, expires) = (Stamp::new(now, Origin::default()), now.after(Duration::from_secs(3_600)));
        let verdict = Arc::clone(&verdict);
        Fact::Failure(FailureFact { name, digest, stamp, expires, level: 1, password_version: None, verdict })
    };
    let facts = (0..FAILURES).map(failure).collect();
    let saved = Saved { facts, old_passwords: Vec::new(), at: now, host_time: now, by: Role::Single };
    Ok(format::seal(&saved, key, [0; 12])?)
}

/// The memory of a proxy, in megabytes.
struct Memory {
    resident: f64,
    peak: f64,
}

impl Memory {
    /// Stops the proxy after the measurement.
    fn of(proxy: Running) -> Self {
        let peak = process::peak_resident_kb(&proxy.pids());
        Self { resident: proxy.resident_kb() as f64 / 1024.0, peak: peak as f64 / 1024.0 }
    }
}
