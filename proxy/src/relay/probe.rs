//! Finds out when a target that is down answers again.
//!
//! Targets that are up are not probed: their clients reveal their health, and mail servers log empty connections.

use std::sync::Arc;
use std::time::Duration;

use super::{Relays, dial};
use crate::directory_server::connection::connect::Dialer;

const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// Probes the targets that are down until the task is aborted.
pub async fn run(relays: Arc<Relays>, dialer: Arc<Dialer>) {
    loop {
        tokio::time::sleep(PROBE_INTERVAL).await;
        for relay in &relays.0 {
            let targets = relay.targets.load_full();
            for target in targets.iter().filter(|target| !target.is_up()) {
                let (targets, target, dialer) = (targets.clone(), target.clone(), dialer.clone());
                tokio::spawn(async move {
                    let limit = targets.config.connect_timeout_seconds.duration().min(PROBE_INTERVAL);
                    let answered = dial::connect(&dialer, &targets, &target, None, limit).await;
                    target.record(answered.as_ref().map(|_| ()));
                });
            }
        }
    }
}
