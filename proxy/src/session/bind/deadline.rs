//! The one deadline of a bind, which all of its waits share.

use std::pin::Pin;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;
use futures_util::future::poll_immediate;

use crate::codec::bind::Bind;
use crate::net::stream::Transport;
use crate::upstream::routing::Destination;
use crate::worker::Worker;
use bindproxy_core::failover::Standing;

/// A bind counts as slow after this time. It is the shortest `requestTimeoutSeconds`.
pub(super) const SLOW_AFTER: Duration = Duration::from_secs(1);
/// How often a slow bind checks whether it is still worth waiting.
pub(super) const REVIEW_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Clone, Copy)]
pub(super) struct Deadline {
    /// When the bind arrived.
    pub(super) began: ProcessTick,
}

impl Deadline {
    pub(super) fn left(self, worker: &Worker) -> Duration {
        let limit = worker.with_settings(|settings| settings.config.upstream_policy.bind_limit());
        worker.now().until(self.began.after(limit))
    }

    /// Returns true if a bind that has not been sent should wait no longer.
    ///
    /// After `requestTimeoutSeconds`, that includes a bind whose client has left. Clients that give up and try again
    /// every few seconds would otherwise use up the proxy's connections.
    pub(super) fn is_over(self, worker: &Worker, client: &Transport) -> bool {
        let timeout = worker.with_settings(|settings| settings.request_timeout);
        self.left(worker).is_zero() || (worker.now().since(self.began) >= timeout && client.is_hung_up())
    }

    /// Completes when [`Self::is_over`] holds.
    pub(super) async fn until_over(self, worker: &Worker, client: &Transport) {
        let timeout = worker.with_settings(|settings| settings.request_timeout);
        tokio::time::sleep(worker.now().until(self.began.after(timeout))).await;
        while !self.is_over(worker, client) {
            tokio::time::sleep(REVIEW_INTERVAL).await;
        }
    }

    /// Completes when an overdue bind should stop waiting for the read of its account at `destination`.
    pub(super) async fn until_read_is_in_vain(
        self,
        worker: &Worker,
        client: &Transport,
        destination: Destination,
        bind: &Bind,
    ) {
        let began = worker.now();
        let must_close = destination.target.state.capacity.overdue_binds.add();
        let given_up = async {
            tokio::time::sleep(SLOW_AFTER).await;
            let is_chosen = || worker.pool.routing.standing_of(&destination, bind, began) == Standing::Chosen;
            while is_chosen() && !self.is_over(worker, client) {
                tokio::time::sleep(REVIEW_INTERVAL).await;
            }
        };
        tokio::select! {
            _ = must_close => {}
            () = given_up => {}
        }
    }
}

/// Waits for `work` for up to `limit`. Most work is ready at once, and then costs no timer.
#[inline]
pub(super) async fn within<T>(
    limit: impl FnOnce() -> Duration,
    mut work: Pin<&mut impl Future<Output = T>>,
) -> Option<T> {
    if let Some(done) = poll_immediate(&mut work).await {
        return Some(done);
    }
    tokio::time::timeout(limit(), work).await.ok()
}
