//! Decides when the servers are checked.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bindproxy_core::failover::Tier;
use bindproxy_core::time::ProcessTick;
use futures_util::future::join_all;

use super::round::{Pace, Round};
use crate::config::{HealthCheck, RequestPasswordPolicy, TellClientAddress};
use crate::directory_server::connection::connect::Dialer;
use crate::directory_server::endpoint::Target;
use crate::upstream::targets::Targets;

/// With health checks disabled, the rootDSE is still read at this interval. `requestPasswordPolicy: Auto` and
/// `tellClientAddress: Auto` depend on the controls that the server supports, which the rootDSE lists. And while a
/// standby works, a primary that is down gets no client that could notice its return.
const INTERVAL_WITHOUT_CHECKS: Duration = Duration::from_secs(30);
/// The check interval for a primary that is down while its standby rejects writes. At the usual interval, writes would
/// keep failing for 10 s after the primary is back.
const URGENT_INTERVAL: Duration = Duration::from_secs(1);
/// The check interval while no server works, and if a client waits to learn whether one does.
const OUTAGE_INTERVAL: Duration = Duration::from_millis(500);
const REQUESTED_INTERVAL: Duration = Duration::from_millis(100);
/// The same at a closed port. That costs the server nothing, and a client that connects just after the server has
/// restarted would otherwise find the proxy's port still closed.
const CLOSED_PORT_INTERVAL: Duration = Duration::from_millis(50);

/// Checks the servers that `current` returns, and keeps their plan current, until the task is aborted. `sweep` makes
/// the workers check their connections and their waiting clients at once.
pub async fn run(current: impl Fn() -> Arc<Targets>, dialer: Arc<Dialer>, sweep: impl Fn()) {
    let (kept, reachability) = (Arc::default(), &dialer.reachability);
    let [mut next_round, mut next_urgent, mut next_unlisted, mut last_outage_round, mut next_repeat] =
        [ProcessTick(0); 5];
    let (mut known_problem, mut is_requested, mut was_cut_off) = (None, false, false);
    loop {
        let expires = dialer.planner.refresh();
        let (targets, now) = (current(), dialer.clock.now());
        let policy = targets.policy.health_check.clone();
        let interval = policy.interval_seconds.duration();
        // Without health checks one success is enough. Waiting for a second would keep a server that is back out of use
        // for another 30 s.
        let policy = if policy.enabled { policy } else { HealthCheck { success_threshold: 1, ..policy } };
        let round = Round { dialer: dialer.clone(), targets: targets.clone(), policy, kept: Arc::clone(&kept) };
        let start = |target: &Arc<Target>, pace| drop(tokio::spawn(round.clone().check(target.clone(), pace)));
        if now >= next_round {
            let interval = if round.policy.enabled { interval } else { INTERVAL_WITHOUT_CHECKS };
            (next_round, next_urgent) = (now.after(interval), now.after(URGENT_INTERVAL));
            warn_of_different_directories(&targets, &mut known_problem);
            round.close_unused(2 * interval);
            targets.checked().filter(|target| is_wanted(&round, target)).for_each(|it| start(it, Pace::Regular));
        } else if now >= next_urgent {
            next_urgent = now.after(URGENT_INTERVAL);
            targets.iter().filter(|target| target.plan().is_awaited_by_writers).for_each(|it| start(it, Pace::Regular));
            // A server that DNS no longer lists gets no new connections, so only a check can reveal that it has frozen.
            if !round.policy.enabled && now >= next_unlisted {
                next_unlisted = now.after(interval);
                targets.unlisted().filter(|target| targets.is_checked(target)).for_each(|it| start(it, Pace::Regular));
            }
        }
        let mut wake_at = expires.min(next_round).min(next_urgent);
        let is_cut_off = reachability.is_cut_off();
        if !std::mem::replace(&mut was_cut_off, is_cut_off) && is_cut_off {
            sweep();
        }
        is_requested &= !is_cut_off;
        if is_requested || is_cut_off || targets.are_all_failing() {
            let needed = targets.iter().filter(|it| it.plan().tier != Tier::Skipped && !it.plan().leads_back);
            let addresses =
                needed.clone().flat_map(|it| it.state.addresses.listed().into_iter().map(move |at| (it, at)));
            let closed: Vec<_> = addresses.filter(|(_, it)| it.was_port_closed.load(Ordering::Relaxed)).collect();
            let pause = if is_requested { REQUESTED_INTERVAL } else { OUTAGE_INTERVAL };
            if now >= last_outage_round.after(pause) {
                if !is_cut_off {
                    // An idle connection that a stopped server has closed would otherwise keep the proxy's port open.
                    sweep();
                }
                (is_requested, last_outage_round, next_repeat) = (false, now, now.after(CLOSED_PORT_INTERVAL));
                needed.for_each(|target| start(target, Pace::Outage));
            } else if now >= next_repeat {
                next_repeat = now.after(CLOSED_PORT_INTERVAL);
                for (target, address) in closed.iter().cloned() {
                    let (round, target) = (round.clone(), target.clone());
                    tokio::spawn(async move { round.check_address(&target, address, Pace::ClosedPort).await });
                }
            }
            wake_at = wake_at.min(next_repeat);
        }
        drop((round, targets));
        tokio::select! {
            biased;
            () = reachability.until_check_is_requested() => is_requested = true,
            () = dialer.planner.until_changed() => {}
            () = tokio::time::sleep(now.until(wake_at)) => {}
        }
    }
}

/// Returns true if the server gets its regular check, which may be so even with health checks disabled.
fn is_wanted(Round { dialer, targets, policy, kept: _ }: &Round, target: &Target) -> bool {
    policy.enabled
        || targets.request_password_policy == RequestPasswordPolicy::Auto
        || targets.policy.tell_client_address == TellClientAddress::Auto
        || dialer.routes.has_outdated()
        || !target.plan().is_up
        || target.state.addresses.listed().iter().any(|address| address.plan().is_down)
}

fn warn_of_different_directories(targets: &Targets, known_problem: &mut Option<String>) {
    let problem = targets.different_directories();
    if let Some(problem) = problem.as_ref().filter(|_| problem != *known_problem) {
        tracing::warn!("the upstreams do not serve the same directory: {problem}");
    }
    *known_problem = problem;
}

/// Checks the servers without waiting between checks, and gives those that have answered the health status that a
/// running proxy would give them. This lets `check --connect` warn of a server that the proxy would skip.
pub async fn check_all_now(dialer: &Arc<Dialer>, targets: &Arc<Targets>) {
    targets.activate(&dialer.planner);
    let policy = HealthCheck { failure_threshold: 1, ..targets.policy.health_check.clone() };
    let round = Round { dialer: dialer.clone(), targets: targets.clone(), policy, kept: Arc::default() };
    // Only the second check looks for a `contextCSN`, after the first has found one at some server.
    for _ in 0..2 {
        let checked = targets.iter().filter(|target| round.policy.enabled && target.has_answered());
        join_all(checked.map(|target| round.clone().check(target.clone(), Pace::Regular))).await;
    }
}
