//! The background tasks that follow the directory servers: health checks, discovery of lockout policies, DNS, and
//! reloads.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;

use super::discovery;
use super::reload::Reloader;
use crate::metrics::Removal;
use crate::upstream::check::checker;
use crate::upstream::{removed_servers, survey_rounds};
use crate::worker::settings::Settings;
use crate::worker::{Order, Shared};

const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// Starts the tasks on the current event loop.
pub(super) fn start(shared: &Arc<Shared>, settings: &Arc<ArcSwap<Settings>>, reloader: &Arc<Reloader>) {
    settings.load().targets.activate(&shared.dialer.planner);
    let current = settings.clone();
    let sweeping = shared.clone();
    let sweep = move || sweeping.order_all(&Order::Sweep);
    tokio::spawn(checker::run(move || current.load().targets.clone(), shared.dialer.clone(), sweep));
    let current = settings.clone();
    let targets = move || current.load().targets.clone();
    let gate = shared.gate.clone();
    let counting = shared.gate.clone();
    let tell = move |lockout| counting.set_lockout(lockout);
    let observing = shared.clone();
    let circumstances = move || observing.circumstances();
    let discovering_policy =
        survey_rounds::run(targets, circumstances, shared.dialer.clone(), shared.metrics.clone(), tell);
    tokio::spawn(async move {
        // Join the cluster first. Another member may know that the service account's password is wrong, and if each new
        // member tried it again, they could lock that account.
        if let Some(cluster) = gate.cluster() {
            cluster.joined().await;
        }
        discovering_policy.await;
    });
    tokio::spawn(reloader.clone().watch());
    tokio::spawn(discovery::run(settings.clone(), reloader.clone(), shared.dialer.clone()));
    tokio::spawn(withdraw_failures(shared.clone()));
    tokio::spawn(follow_removed_servers(shared.clone(), settings.clone()));
}

async fn follow_removed_servers(shared: Arc<Shared>, settings: Arc<ArcSwap<Settings>>) {
    loop {
        tokio::time::sleep(SWEEP_INTERVAL).await;
        removed_servers::review(&shared.dialer.routes, &settings.load().targets, shared.clock.now());
    }
}

/// Removes cached failures whose passwords may be correct after all. An empty replica rejects Alice's correct password,
/// and the cache would keep rejecting it after the replica has its data. The same applies to a server whose password
/// backend is down. And a password change whose answer was lost may have set a password that had failed before.
async fn withdraw_failures(shared: Arc<Shared>) {
    let gate = &shared.gate;
    loop {
        tokio::time::sleep(SWEEP_INTERVAL).await;
        gate.follow_unknown_changes(SWEEP_INTERVAL);
        let suspects = gate.cache().withdraw_suspects(gate.time().now());
        shared.metrics.cache().removed(Removal::UpstreamSuspect, suspects.failures as u64);
        gate.publish(suspects.effects);
        for (server, due) in shared.dialer.planner.sweep(|server| gate.cache().suspects(server)) {
            gate.publish(gate.cache().withdraw_failures(due.failures, gate.time().now()));
            if due.was_incomplete {
                gate.publish(gate.cache().trust_again(&server));
                shared.searches.flush_all();
            }
        }
    }
}
