//! Measures the delay that asking the coordinating member for a name adds to a bind.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bindproxy_core::cluster::event::Permission;
use bindproxy_core::decision::ask_coordinator::LEASE_DEADLINE;
use bindproxy_core::store::Conclusion;

use super::fleet::{Fleet, attempt, handle, now};
use super::report::{Target, figure, quantile};

const ASKED: usize = 3_000;

/// In a cluster of five, repeatedly asks the coordinating member for permission to forward a bind (a lease), one
/// request at a time.
pub(crate) fn granted_elsewhere() -> Result<()> {
    let fleet = Fleet::start(5, 1_000_000)?;
    let server = fleet.member(0)?;
    let cluster = handle(server)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut times = Vec::new();
    let mut unleased = 0;
    runtime.block_on(async {
        for number in 0.. {
            if times.len() + unleased >= ASKED {
                break;
            }
            let credential = attempt(number);
            if !cluster.is_owned_by_peer(&credential) {
                continue;
            }
            let start = now();
            match tokio::time::timeout(LEASE_DEADLINE, cluster.ask(&credential).reply()).await {
                Ok((Permission::Granted, Some(report))) => {
                    times.push(start.elapsed().as_secs_f64() * 1e3);
                    report.conclude(Conclusion::Fault);
                }
                Ok((Permission::Unable, None)) | Err(_) => unleased += 1,
                Ok((other, _)) => anyhow::bail!("unexpected answer of the owner: {other:?}"),
            }
            if number % 4 == 0 {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        }
        ensure!(times.len() > ASKED / 2, "only {} leases were granted, {unleased} were not", times.len());
        Ok(())
    })?;
    let seen = format!("{} leases, {unleased} without an answer in time", times.len());
    figure("lease of another node, added p50 ms", Target::AtMost(0.5), quantile(&mut times, 0.5), &seen);
    figure("lease of another node, added p99 ms", Target::AtMost(5.0), quantile(&mut times, 0.99), &seen);
    times.first().context("a sample")?;
    fleet.end();
    Ok(())
}
