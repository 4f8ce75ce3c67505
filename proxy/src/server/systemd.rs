//! Tells systemd when the proxy serves (`Type=notify`), so that a playbook can restart one member after the other.

use std::sync::Arc;
use std::time::Duration;

use sd_notify::NotifyState;

use crate::status::Status;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Waits only for the listeners. If it waited for the directory or for another member too, systemd would end a proxy
/// that starts during an outage.
pub(super) async fn notify_when_listening(status: Arc<Status>) {
    while !status.started() {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    if let Err(error) = sd_notify::notify(&[NotifyState::Ready]) {
        tracing::warn!(%error, "cannot tell systemd that the proxy is ready; check NOTIFY_SOCKET");
    }
}
