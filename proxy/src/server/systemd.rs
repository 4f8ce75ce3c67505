//! Tells systemd when the proxy serves (`Type=notify`), so that a playbook can restart one member after the other.

use std::sync::Arc;
use std::time::Duration;

use sd_notify::NotifyState;

use super::reload::Reloader;
use crate::readiness::Admission;
use crate::status::Status;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Notifies systemd once the listeners are open and, if the directory is required, the member counts as ready.
///
/// A member that cannot reach the directory while others can never reports readiness. Its start then fails, and a
/// rolling restart stops before it reaches the members that still work. In an outage, every member reports readiness.
pub(super) async fn notify_when_ready(status: Arc<Status>, reloader: Arc<Reloader>, requires_directory: bool) {
    let mut reported = None;
    while !status.started() || (requires_directory && status.readiness().admission() != Admission::Admitted) {
        if status.readiness().admission() == Admission::KeptUnready
            && let Some(faults) = reloader.faults_of_all_servers().filter(|faults| reported.as_ref() != Some(faults))
        {
            let cause = format!("only other members reach a directory server: {faults}");
            tracing::error!("this member is not ready, because {cause}");
            notify(NotifyState::Status(&bindproxy_terminal::explanation(&cause)));
            reported = Some(faults);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    if reported.is_some() {
        notify(NotifyState::Status(""));
    }
    notify(NotifyState::Ready);
}

fn notify(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::warn!(%error, "cannot tell systemd that the proxy is ready; check NOTIFY_SOCKET");
    }
}
