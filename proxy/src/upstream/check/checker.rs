//! Runs the periodic health checks of all upstreams.

use std::sync::Arc;
use std::time::Duration;

use super::diagnosis::diagnose;
use crate::config::{HealthCheck, RequestPasswordPolicy, TellClientAddress};
use crate::upstream::check::{self, CheckError};
use crate::upstream::connection::connect::Dialer;
use crate::upstream::target::Target;
use crate::upstream::target::permits::Permits;
use crate::upstream::targets::Targets;

/// With health checks off, the rootDSE is still read now and then, because `requestPasswordPolicy: Auto` and
/// `tellClientAddress: Auto` depend on the controls that the server supports.
const SUPPORT_INTERVAL: Duration = Duration::from_secs(30);

/// Checks the upstreams that `current` returns until the task is aborted.
pub async fn run(current: impl Fn() -> Arc<Targets>, dialer: Arc<Dialer>) {
    loop {
        let targets = current();
        let health_check = targets.policy.health_check.clone();
        let wanted = health_check.enabled
            || targets.request_password_policy == RequestPasswordPolicy::Auto
            || targets.policy.tell_client_address == TellClientAddress::Auto;
        // Clients never try an upstream that leads back, so only a check can notice that it no longer does.
        for target in targets.iter().filter(|target| wanted || target.state.leads_back()) {
            tokio::spawn(check(dialer.clone(), targets.clone(), target.clone(), health_check.clone()));
        }
        let interval = if health_check.enabled { health_check.interval_seconds.duration() } else { SUPPORT_INTERVAL };
        tokio::time::sleep(interval).await;
    }
}

/// Checks one server, and records the result by the thresholds of `health_check`.
pub async fn check(dialer: Arc<Dialer>, targets: Arc<Targets>, target: Arc<Target>, health_check: HealthCheck) {
    // Checks have permits of their own: a full connection pool does not mean that the server is down.
    let Some(permit) = Permits::new(1).try_take() else { return };
    let limit = targets.policy.connect_timeout_seconds.duration();
    let checked = check::read_root(&dialer, &target, permit, &targets.check_mark, limit).await;
    if health_check.enabled || target.state.leads_back() || matches!(checked, Err(CheckError::LeadsBack)) {
        target.record_check(checked.map(drop).map_err(|error| diagnose(&target, &error)), &health_check);
    }
}
