//! Keeps the member's [`Readiness`] up to date, so that a probe never waits for another member.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;

use crate::admin::answers::Api;
use crate::readiness::{Admission, Reach, Readiness};
use crate::status::Status;
use crate::upstream::targets::Targets;
use crate::worker::settings::Settings;

const INTERVAL_WHILE_STARTING: Duration = Duration::from_millis(100);
const INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn run(status: Arc<Status>, settings: Arc<ArcSwap<Settings>>, api: Arc<Api>) {
    let mut readiness = Readiness::default();
    loop {
        let is_starting = readiness.admission() == Admission::Undecided;
        tokio::time::sleep(if is_starting { INTERVAL_WHILE_STARTING } else { INTERVAL }).await;
        readiness.note_health(reaches_server(&settings.load().targets));
        // The listeners open once the member has joined the others.
        if readiness.reach() == Reach::Never && status.started() {
            // Without health checks, a member that gets no clients might never reach a server.
            let has_checks = settings.load().targets.policy.health_check.enabled;
            let others = if has_checks { api.reach_of_others().await } else { Vec::new() };
            readiness.note_members(&others);
        }
        status.set_readiness(readiness);
    }
}

fn reaches_server(targets: &Targets) -> bool {
    targets.iter().any(|target| {
        let has_served = target.state.health().has_served();
        has_served && target.verdict().0.is_up()
    })
}
