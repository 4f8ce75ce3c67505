//! Decides when the proxy cannot reach any directory server and so closes its listening ports, and probes the servers
//! while they all fail.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use futures_util::StreamExt as _;
use futures_util::future::Either;
use futures_util::stream::FuturesUnordered;

use super::check::probe::{Finding, Prober};
use super::targets::Targets;
use crate::directory_server::connection::connect::Dialer;

const PROBE_INTERVAL: Duration = Duration::from_millis(500);
/// The least time between two probes if a client waits for one.
const REQUESTED_PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// The time between two probes at a closed port. They cost the server nothing, and a client that connects just after
/// the server has restarted would otherwise find the proxy's port still closed.
const CLOSED_PORT_INTERVAL: Duration = Duration::from_millis(50);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Watches the servers that `current` returns until the task is aborted. `sweep` makes the workers check their
/// connections and their waiting clients at once.
///
/// The proxy counts the directory as unreachable only after a probe of its own has failed. Clients can cause failures
/// too, for example with binds that wait for a second factor, and must not be able to close the proxy's listening port.
/// The port also stays open while an upstream leads back to the proxy, whose checks would otherwise report a refused
/// connection instead of that configuration mistake.
pub async fn run(current: impl Fn() -> Arc<Targets>, dialer: Arc<Dialer>, sweep: impl Fn()) {
    let reachability = &dialer.reachability;
    let prober = &Prober::new(&dialer);
    let mut probes = FuturesUnordered::new();
    let mut last_probe: Option<ProcessTick> = None;
    let mut has_probe_failed = false;
    let mut repeat_at = ProcessTick(0);
    let mut is_requested = false;
    loop {
        let targets = current();
        let now = dialer.clock.now();
        let may_close = reachability.has_ports() && !targets.iter().any(|target| target.state.leads_back());
        let are_all_failing = may_close && targets.are_all_failing();
        has_probe_failed &= are_all_failing;
        let is_cut_off = has_probe_failed && targets.iter().all(|target| target.state.is_unreachable(now));
        if reachability.set_cut_off(is_cut_off) && is_cut_off {
            sweep();
        }
        is_requested &= may_close && !is_cut_off;
        let interval = if is_requested { REQUESTED_PROBE_INTERVAL } else { PROBE_INTERVAL };
        let until_probe = last_probe.map_or(Duration::ZERO, |last| now.until(last.after(interval)));
        if (are_all_failing || is_requested) && until_probe.is_zero() {
            if !is_cut_off {
                // Sweep the pools first. An idle connection that a stopped server has closed would otherwise keep the
                // proxy's listening port open.
                sweep();
            }
            is_requested = false;
            last_probe = Some(now);
            repeat_at = now.after(CLOSED_PORT_INTERVAL);
            probes.push(Either::Left(async move { prober.probe_all(&targets).await }));
        } else if now >= repeat_at {
            repeat_at = now.after(CLOSED_PORT_INTERVAL);
            for (target, address) in prober.take_closed_ports() {
                if are_all_failing && targets.is_current(&target) {
                    let targets = targets.clone();
                    probes.push(Either::Right(async move { prober.repeat(&target, &address, &targets).await }));
                }
            }
        }
        let mut pause = if until_probe.is_zero() { POLL_INTERVAL } else { until_probe.min(POLL_INTERVAL) };
        if prober.has_closed_ports() {
            pause = pause.min(now.until(repeat_at));
        }
        tokio::select! {
            biased;
            Some(finding) = probes.next() => match finding {
                Finding::Reached => {
                    has_probe_failed = false;
                    reachability.note_success();
                }
                Finding::Unreached => has_probe_failed = true,
                Finding::Unknown => {}
            },
            () = reachability.until_probe_is_requested() => is_requested = true,
            () = tokio::time::sleep(pause) => {}
        }
    }
}
