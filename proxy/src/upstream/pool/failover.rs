//! Tries the servers in their order, and takes the first connection that succeeds.
//!
//! A request moves on to the next server after a short head start, but the earlier attempts stay open. Suppose that the
//! only good server pauses for 8 s, as a virtual machine does for a snapshot. A direct client just waits and gets in.
//! If the proxy gave the attempt up at the end of the head start, its client would fail.
//!
//! Before a standby is tried, the request waits longer for a silent server with a better priority. A standby is often
//! read-only, and would reject the writes of a client that was sent there because the primary stalled for two seconds.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bindproxy_core::client_origin::ClientOrigin;

use super::checkout::ConnectTimeouts;
use super::{Failure, Need, Pool, SLOT_RETURN_WAIT};
use crate::directory_server::connection::UpstreamConnection;
use crate::directory_server::endpoint::Target;
use bindproxy_core::failover::Tier;

/// With less time left than this, no further server is tried. The attempt would most likely time out, and that would
/// count against a server that has had no chance.
pub(super) const MIN_ATTEMPT_TIME: Duration = Duration::from_millis(100);

/// A server, with the tier (such as down or degraded) that decides how early it is tried.
type RankedTarget = (Arc<Target>, Tier);

struct Attempt<'s, F> {
    server: &'s RankedTarget,
    checkout: Pin<Box<F>>,
    /// True once this connection attempt has taken so long that the next server may be tried too.
    is_overdue: bool,
}

impl Pool {
    /// Returns a connection, or else the servers that had none to spare.
    pub(super) async fn first_to_connect<'s>(
        &self,
        servers: &'s [RankedTarget],
        need: Need,
        origin: ClientOrigin,
        queue_timeout: Duration,
        timeouts: ConnectTimeouts,
    ) -> Result<UpstreamConnection, Vec<&'s Arc<Target>>> {
        // Do not queue at a full server while another may have room. If none has, the caller queues at the first.
        let queue_timeout = if servers.len() > 1 { SLOT_RETURN_WAIT } else { queue_timeout };
        let attempt = |server: &'s RankedTarget| {
            let checkout = Box::pin(self.checkout_with_slot(&server.0, need, origin, queue_timeout, timeouts));
            Attempt { server, checkout, is_overdue: false }
        };
        let mut tried = 0;
        let (mut running, mut full) = (Vec::new(), Vec::new());
        let mut skipped: Option<&RankedTarget> = None;
        loop {
            // Whether a server is still skipped depends on how the attempts at the others have ended.
            let mut waiting = servers.iter().enumerate().skip(tried);
            let next =
                waiting.find(|(_, (target, tier))| *tier != Tier::Skipped || target.plan().tier != Tier::Skipped);
            let standby_wait = self.standby_wait(&running, next.map(|(_, server)| server), timeouts);
            if standby_wait.is_none() && running.iter().all(|attempt| attempt.is_overdue) {
                let is_due = |(_, (_, tier)): &(usize, &RankedTarget)| {
                    may_begin(*tier, need, running.iter().map(|attempt| attempt.server), &full)
                        && timeouts.left(self.now()) >= MIN_ATTEMPT_TIME
                };
                match next.filter(is_due) {
                    Some((place, next)) => {
                        tried = place + 1;
                        if let Some((from, _)) = skipped.take().filter(|(from, _)| from.upstream != next.0.upstream) {
                            self.metrics.failover(&from.upstream, &next.0.upstream);
                        }
                        running.push(attempt(next));
                    }
                    // No further server may be tried. If one was full, give up the silent ones and let the caller queue
                    // there: a full server frees a connection sooner than a silent one comes back.
                    None if running.is_empty() || !full.is_empty() => {
                        running
                            .iter()
                            .for_each(|late| self.routing.record_overdue(&late.server.0, timeouts.head_start));
                        return Err(full.into_iter().map(|(target, _)| target).collect());
                    }
                    None => {}
                }
            }
            let limit = standby_wait.map_or(timeouts.head_start, |wait| wait.min(timeouts.head_start));
            match tokio::time::timeout(limit, next_result(&mut running)).await {
                Ok((server, Ok(connection))) if is_skipped(&connection) => skipped = Some(server),
                Ok((_, Ok(connection))) => {
                    let overtaken = running.iter().filter(|other| other.is_overdue);
                    overtaken.for_each(|late| self.routing.record_overdue(&late.server.0, timeouts.head_start));
                    return Ok(connection);
                }
                Ok((server, Err(Failure::Full))) => full.push(server),
                Ok((server, Err(Failure::Unreachable))) => skipped = Some(server),
                Err(_) => {
                    skipped = running.last().map(|attempt| attempt.server);
                    running.iter_mut().for_each(|attempt| attempt.is_overdue = true);
                }
            }
        }
    }

    /// Returns how much longer `next` must wait, if it is a standby and a server of the best priority may still answer.
    ///
    /// The caller asks again at each interval after which a further server may be tried, so the wait also ends when
    /// that server is found to be down.
    #[inline]
    fn standby_wait<F>(
        &self,
        running: &[Attempt<'_, F>],
        next: Option<&RankedTarget>,
        timeouts: ConnectTimeouts,
    ) -> Option<Duration> {
        let (targets, (next, _)) = (self.routing.borrow_targets(), next?);
        let is_preferred = |attempt: &Attempt<'_, F>| targets.takes_new_clients(&attempt.server.0);
        if !running.iter().any(is_preferred) || targets.takes_new_clients(next) || !targets.is_standby(next) {
            return None;
        }
        let time_for_standbys = targets.connection_wait().saturating_sub(targets.standby_delay());
        let wait = timeouts.left(self.now()).saturating_sub(time_for_standbys);
        (!wait.is_zero()).then_some(wait)
    }

    /// Checks out a connection to `target` together with a slot, which is the permission to keep the connection after a
    /// bind. Without a free slot the server counts as full, and the next one is tried. A bind that `Affinity` ties to
    /// this server proceeds without a slot.
    pub(super) async fn checkout_with_slot(
        &self,
        target: &Arc<Target>,
        need: Need,
        origin: ClientOrigin,
        queue_timeout: Duration,
        timeouts: ConnectTimeouts,
    ) -> Result<UpstreamConnection, Failure> {
        match self.slot_soon(target, need.slot_kind()).await {
            None if need.name().is_none() || matches!(need, Need::Dedicated(_)) => Err(Failure::Full),
            slot => self.checkout_at(target, need, origin, slot, queue_timeout, timeouts).await,
        }
    }
}

/// Returns whether the connection leads to an address that gets no clients. The order of the servers is decided before a
/// wait of up to several seconds, when it is not yet known which address will answer.
#[inline]
pub(super) fn is_skipped(connection: &UpstreamConnection) -> bool {
    connection.address.plan().tier == Tier::Skipped
}

/// Returns whether a server of this health tier may be tried, now that the `overdue` servers have not answered in the
/// time that they had to themselves.
fn may_begin<'s>(
    tier: Tier,
    need: Need,
    mut overdue: impl Iterator<Item = &'s RankedTarget>,
    full: &[&RankedTarget],
) -> bool {
    // A server whose connections are all in use still works, so queueing there is better than trying one that is down
    // or degraded. With `Affinity` a bind does not even go on to a healthy one, which would count the account's
    // failures separately.
    let waits_for_full_one = full.iter().any(|(_, other)| need.name().is_some() || *other < tier);
    // A degraded server is not tried while a better one may still answer. If the primary pauses, an empty replica would
    // win the race and reject a correct password with 49. That is worse than waiting.
    let waits_for_overdue_one = tier > Tier::Down && overdue.any(|(_, other)| *other < tier);
    !waits_for_full_one && !waits_for_overdue_one
}

/// Waits for one of the attempts to end, and removes it. If several have ended, the result from the best server is
/// returned first.
async fn next_result<'s, F: Future>(running: &mut Vec<Attempt<'s, F>>) -> (&'s RankedTarget, F::Output) {
    poll_fn(|cx| {
        let ended =
            running.iter_mut().enumerate().find_map(|(place, attempt)| match attempt.checkout.as_mut().poll(cx) {
                Poll::Ready(result) => Some((place, result)),
                Poll::Pending => None,
            });
        ended.map_or(Poll::Pending, |(place, result)| Poll::Ready((running.remove(place).server, result)))
    })
    .await
}
