//! Keeps the member's [`Readiness`] up to date, so that a readiness probe never waits for another member.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use bindproxy_core::time::ProcessTick;

use crate::admin::answers::Api;
use crate::clock::Clock;
use crate::readiness::{Admission, Reach, Readiness};
use crate::status::Status;
use crate::upstream::targets::Targets;
use crate::worker::settings::Settings;

const INTERVAL_WHILE_STARTING: Duration = Duration::from_millis(100);
const INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn run(status: Arc<Status>, settings: Arc<ArcSwap<Settings>>, api: Arc<Api>, clock: Clock) {
    let mut readiness = Readiness::default();
    let mut failing_since = None;
    loop {
        let is_starting = readiness.admission() == Admission::Undecided;
        tokio::time::sleep(if is_starting { INTERVAL_WHILE_STARTING } else { INTERVAL }).await;
        let targets = settings.load().targets.clone();
        readiness.note_health(reaches_server(&targets));
        status.set_last_check(last_check(&targets));
        // The listeners open once the member has joined the others.
        if readiness.reach() == Reach::Never && status.started() {
            // Without health checks, a member that gets no clients might never reach a server.
            let has_checks = targets.policy.health_check.enabled;
            let others = if has_checks { api.reach_of_others().await } else { Vec::new() };
            if targets.iter().all(|target| target.plan().has_failed || !target.plan().is_working()) {
                let since = *failing_since.get_or_insert(clock.now());
                if others.contains(&Some(Reach::Now))
                    && api.may_others_have_checked_within(clock.now().since(since)).await
                {
                    readiness.note_better_member();
                }
            }
            readiness.note_members(&others);
        }
        status.set_readiness(readiness);
    }
}

fn reaches_server(targets: &Targets) -> bool {
    targets.iter().any(|target| target.plan().has_served && target.verdict().0.is_up())
}

fn last_check(targets: &Targets) -> Option<ProcessTick> {
    let addresses = targets.iter().flat_map(|target| target.state.addresses.listed());
    addresses.map(|address| address.plan()).filter(|plan| plan.is_healthy()).filter_map(|plan| plan.last_checked).max()
}
