//! Measures and prints the resource use of the large test deployment, for `docs/bench.md`.

use std::time::Duration;

use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::Stopwatch;

use crate::directory::{self, LOCK_INDEX};
use crate::site::{Member, Site};

/// Runs `work`, and prints what each of its `binds` has cost all members together, and the directory.
pub(crate) fn per_bind<T>(what: &str, site: &Site, slapd: &Slapd, binds: usize, work: impl FnOnce() -> T) -> T {
    let counters = || {
        let cpu: Duration = site.members.iter().map(|member| member.proxy.process().cpu_time()).sum();
        let sent = |member: &Member| member.proxy.metric("bindproxy_cluster_bytes_total", &[("direction", "out")]);
        let bytes: f64 = site.members.iter().map(sent).sum();
        [cpu.as_micros() as u64, bytes as u64, slapd.operations("Bind"), slapd.operations("Search")]
    };
    let watch = Stopwatch::start();
    let before = counters();
    let outcome = work();
    let after = counters();
    let [cpu, bytes, forwarded, searches] = std::array::from_fn(|at| (after[at] - before[at]) as f64 / binds as f64);
    println!(
        "{what}: {cpu:.0} µs of the proxies' CPU, {bytes:.0} bytes between members, {forwarded:.2} binds and \
         {searches:.2} searches at the directory ({binds} in {:.0?})",
        watch.elapsed()
    );
    outcome
}

/// Prints the memory of the largest member after the next write of a state file. Returns its peak, in MB.
pub(crate) fn memory(what: &str, site: &Site) -> f64 {
    if site.has_state_files {
        site.wait_for_a_state_file();
    }
    let most = |bytes: fn(&Member) -> u64| site.members.iter().map(bytes).max().expect("a member") as f64 / 1e6;
    let resident = most(|member| member.proxy.process().resident_bytes());
    let peak = most(|member| member.proxy.process().peak_resident_bytes());
    let file = most(|member| member.state_file().metadata().map_or(0, |file| file.len()));
    println!("memory {what}: {resident:.0} MB, peak {peak:.0} MB, state file {file:.1} MB");
    peak
}

/// Prints how long `offenders --locked` takes with and without slapd's index on the lock attribute. No account gets
/// locked while that index is disabled, so the index stays valid.
pub(crate) fn search_for_locks(slapd: &mut Slapd) {
    const ROUNDS: usize = 9;
    let mut unindexed = directory::settings();
    unindexed.indexes.retain(|index| *index != LOCK_INDEX);
    for (what, settings) in [("without", unindexed), ("with", directory::settings())] {
        slapd.reconfigure(&settings);
        let site = Site::start(slapd, 1, "");
        let mut times = [(); ROUNDS].map(|()| {
            let watch = Stopwatch::start();
            let locked = site.ask("locked");
            assert!(locked["error"].is_null(), "{locked}");
            watch.elapsed()
        });
        times.sort();
        println!(
            "search for locks {what} its index: {:.1?} [{:.1?}–{:.1?}]",
            times[ROUNDS / 2],
            times[0],
            times[ROUNDS - 1]
        );
    }
}
