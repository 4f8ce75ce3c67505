//! What the metrics of a running proxy say.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bindproxy_testkit::scrape;

use super::running::Running;

const START_DEADLINE: Duration = Duration::from_secs(30);

/// Waits until the members know each other and the directory's policy.
pub(super) fn wait_until_ready(members: &[Running]) -> Result<()> {
    let is_ready = |member: &Running| {
        let peers = metric(member, "bindproxy_cluster_peers", &[("state", "alive")]).unwrap_or(0.0);
        peers + 1.0 >= members.len() as f64 && metric(member, "bindproxy_lockout_safe", &[]) == Some(1.0)
    };
    let began = Instant::now();
    while !members.iter().all(is_ready) {
        ensure!(began.elapsed() < START_DEADLINE, "the proxies do not protect the accounts");
        sleep(Duration::from_millis(100));
    }
    Ok(())
}

pub(super) fn metric(proxy: &Running, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
    scrape::sum(&scrape::get(proxy.admin?, "/metrics")?.1, name, labels)
}

pub(super) fn binds(proxy: &Running, decision: &str) -> Result<f64> {
    metric(proxy, "bindproxy_binds_total", &[("decision", decision)])
        .with_context(|| format!("{} does not count binds as {decision}", proxy.name))
}

/// Returns the number of binds with any other decision than this one.
pub(super) fn other_binds(proxy: &Running, decision: &str) -> Result<f64> {
    let all = metric(proxy, "bindproxy_binds_total", &[]).context("no metric of binds")?;
    Ok(all - binds(proxy, decision)?)
}
