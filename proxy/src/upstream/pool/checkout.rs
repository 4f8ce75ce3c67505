//! Finds a connection to one server: an idle one, a new one, or the next one that is returned to the pool.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::time::ProcessTick;
use tokio::sync::SemaphorePermit;

use super::{Failure, Need, Pool, ReclaimRequest, Waiting};
use crate::directory_server::connection::connect::ConnectError;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::connection::probe::PROBE_TIMEOUT;
use crate::directory_server::connection::{ExchangeError, UpstreamConnection};
use crate::directory_server::endpoint::Target;
use crate::directory_server::endpoint::addresses::Address;
use crate::directory_server::endpoint::permits::{Grant, Permit};
use crate::directory_server::endpoint::session_slots::SessionSlot;
use crate::upstream::check::{self, CheckError, ConnectOptions};
use bindproxy_core::failover::MIN_WAIT_FOR_SILENT_SERVER;

/// How long a request waits for a free connection before an overdue bind loses its own.
const MAX_PAUSE_BEFORE_CLOSING_BIND: Duration = Duration::from_millis(100);

/// How long a request waits for a server.
#[derive(Clone, Copy, Debug)]
pub(super) struct ConnectTimeouts {
    /// After this time, the next server or address is tried too.
    pub(super) head_start: Duration,
    /// A connection attempt stays open until this time, even after the next server or address has begun to be tried.
    pub(super) deadline: ProcessTick,
}

impl ConnectTimeouts {
    pub(super) fn of(limit: Duration, now: ProcessTick) -> Self {
        Self { head_start: limit, deadline: now.after(limit) }
    }

    pub(super) fn left(self, now: ProcessTick) -> Duration {
        now.until(self.deadline)
    }
}

#[expect(clippy::large_enum_variant, reason = "it is taken apart at once")]
enum Granted {
    Permit(Permit),
    Connection(UpstreamConnection),
}

impl Pool {
    /// Checks out a connection to `target`. Waits up to `queue_timeout` while all are in use, and then for the server.
    ///
    /// Every login allocates this future, and the allocator wipes it afterwards. Most logins find an idle connection, so
    /// connecting and queueing are boxed: otherwise each would pay for the memory of a DNS lookup and a handshake.
    pub(super) async fn checkout_at(
        &self,
        target: &Arc<Target>,
        need: Need,
        origin: ClientOrigin,
        slot: Option<SessionSlot>,
        queue_timeout: Duration,
        timeouts: ConnectTimeouts,
    ) -> Result<UpstreamConnection, Failure> {
        let began = self.now();
        let left = || timeouts.left(self.now());
        let mut silent = None;
        let is_probed_later = |idle: &_| matches!(need, Need::Read(_)) && self.probes_with_read(idle);
        // Try an idle connection first. If it cannot be made anonymous because the directory rejects anonymous binds, a
        // new connection still works.
        if let Some(mut idle) = self.take_idle(target, need, origin, self.now())
            && (is_probed_later(&idle) || self.passes_probe(&mut idle, timeouts.head_start, &mut silent).await)
            && let Some(mut connection) = self.prepared(idle, need, origin, left()).await
        {
            connection.slot = slot;
            return Ok(connection);
        }
        let is_dedicated = matches!(need, Need::Dedicated(_));
        let mut connection = loop {
            let granted = match target.state.capacity.permits.try_take() {
                Some(permit) => Granted::Permit(permit),
                None if self.close_one_idle(&target.name) => continue,
                None => Box::pin(self.wait(target, origin, queue_timeout.min(left()))).await?,
            };
            match granted {
                Granted::Permit(permit) => {
                    let options = ConnectOptions { needs_probe: silent.is_some(), ..need.connect_options(origin) };
                    break Box::pin(self.open(target, permit, options, timeouts)).await?;
                }
                // This request needs a new connection. Closing the used one that the pool has granted makes room for
                // it.
                Granted::Connection(_) if matches!(need, Need::SecondTry(_) | Need::Unused | Need::Dedicated(_)) => {}
                Granted::Connection(mut connection) => {
                    if self.passes_probe(&mut connection, timeouts.head_start, &mut silent).await {
                        break connection;
                    }
                }
            }
        };
        // The idle connection was silent, but the server has answered a new one at once. So the server has not paused:
        // a firewall on the way drops idle connections. Only such evidence may shorten the time for which the pool
        // keeps idle connections.
        if let Some(idle) = silent.filter(|_| self.now().since(began) < 2 * PROBE_TIMEOUT) {
            target.state.observe_idle_close(idle, self.now());
        }
        connection.is_dedicated = is_dedicated;
        let mut connection = self.prepared(connection, need, origin, left()).await.ok_or(Failure::Unreachable)?;
        connection.slot = slot;
        Ok(connection)
    }

    /// Returns whether a connection that a session has kept still works.
    pub async fn is_alive(&self, own: &mut ExclusiveConnection) -> bool {
        let limit = self.routing.targets().policy.connect_timeout_seconds.duration();
        self.passes_probe(&mut own.connection, limit, &mut None).await
    }

    /// Returns whether a request with this message ID may be forwarded next.
    ///
    /// OpenDJ may never answer a request that has the same ID as the one just before it, which happens when one client
    /// follows another on a connection. Only binds can be renumbered, so for other requests a probe goes in between.
    pub async fn is_ready_for(&self, own: &mut ExclusiveConnection, message_id: u32) -> bool {
        let (connection, limit) =
            (&mut own.connection, self.routing.targets().policy.connect_timeout_seconds.duration());
        !connection.message_ids.was_just_used(message_id)
            || (Box::pin(connection.read_root(limit)).await.is_ok() && connection.is_clean())
    }

    /// Returns whether the connection can be trusted with a request: it has answered lately, or answers a probe now.
    ///
    /// A firewall may have dropped an idle connection without telling either side. A bind that is lost on it cannot be
    /// sent again, so its client would wait for the timeout and fail. If the probe gets no answer, all connections
    /// that have been idle as long are closed, and `silent` is set to the idle time.
    pub(super) async fn passes_probe(
        &self,
        connection: &mut UpstreamConnection,
        left: Duration,
        silent: &mut Option<Duration>,
    ) -> bool {
        let idle = connection.idle_for(self.now());
        if !connection.needs_idle_probe(self.now()) {
            // The connection needs a probe only if another connection to its address has broken meanwhile. A failure
            // then points to a restart, and says nothing about how long connections may stay idle.
            let limit = PROBE_TIMEOUT.min(left / 2);
            return !connection.has_break_since_last_answer()
                || (Box::pin(connection.probe(limit)).await.is_ok() && connection.is_clean());
        }
        match Box::pin(connection.probe(PROBE_TIMEOUT.min(left / 2))).await {
            Ok(()) => return connection.is_clean(),
            Err(ExchangeError::Timeout(_)) => {
                self.close_idle_for(&connection.target, idle);
                *silent = Some(idle);
            }
            Err(ExchangeError::Lost(_) | ExchangeError::Disconnected | ExchangeError::Garbage(_)) => {
                connection.target.state.observe_idle_close(idle, self.now());
            }
        }
        tracing::debug!(upstream = %connection.target.name, rested = ?idle, "an idle connection failed its probe");
        false
    }

    /// Opens a connection. The attempt ends early if the proxy's listening port is closed and the server has not merely
    /// paused, so that its client can try its next address.
    pub(super) async fn open(
        &self,
        target: &Arc<Target>,
        permit: Permit,
        options: ConnectOptions,
        timeouts: ConnectTimeouts,
    ) -> Result<UpstreamConnection, Failure> {
        let in_vain = async {
            let has_outlasted_pause = |address: &Arc<Address>| address.plan().has_outlasted_pause();
            loop {
                tokio::time::sleep(MIN_WAIT_FOR_SILENT_SERVER).await;
                if self.dialer.reachability.is_cut_off()
                    && target.state.addresses.listed().iter().all(has_outlasted_pause)
                {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            opened = self.connect(target, permit, options, timeouts) => opened,
            () = in_vain => Err(Failure::Unreachable),
        }
    }

    async fn connect(
        &self,
        target: &Arc<Target>,
        permit: Permit,
        options: ConnectOptions,
        timeouts: ConnectTimeouts,
    ) -> Result<UpstreamConnection, Failure> {
        let _connect_permit = self.wait_for_connect_permit(target, timeouts).await?;
        let (targets, limit) = (self.routing.targets(), timeouts.left(self.now()));
        let connecting = check::connect_for_client(&self.dialer, target, &targets, options, timeouts.head_start, limit);
        match connecting.await {
            Ok(connection) => Ok(connection.admitted(permit)),
            Err(error) => {
                self.routing.record_connect_failure(target, &error);
                if matches!(error, CheckError::Connect(ConnectError::NoDescriptor { .. })) {
                    // Idle connections to other directories hold file descriptors that are needed now.
                    self.close_all();
                    return Err(Failure::Full);
                }
                Err(Failure::Unreachable)
            }
        }
    }

    /// Limits the connection attempts at a server that is down. Otherwise every waiting client would hold a socket to a
    /// frozen server, and fill its backlog. An attempt gives its permit back at once if the server has answered while
    /// the attempt was waiting, so the first success lets all others go on.
    async fn wait_for_connect_permit<'t>(
        &self,
        target: &'t Target,
        timeouts: ConnectTimeouts,
    ) -> Result<Option<SemaphorePermit<'t>>, Failure> {
        let state = &target.state;
        if target.plan().is_up {
            return Ok(None);
        }
        let (answers, permit) = (state.answer_count(), state.connects_while_down.acquire());
        match tokio::time::timeout(timeouts.left(self.now()), permit).await {
            Ok(Ok(permit)) => Ok((state.answer_count() == answers).then_some(permit)),
            Ok(Err(_)) | Err(_) => Err(Failure::Unreachable),
        }
    }

    /// Waits in the queue of `target` for a connection, and closes the oldest overdue bind if none becomes free.
    async fn wait(&self, target: &Arc<Target>, origin: ClientOrigin, limit: Duration) -> Result<Granted, Failure> {
        if limit.is_zero() {
            return Err(Failure::Full);
        }
        let place = target.state.capacity.permits.wait(self.worker, self.now()).map_err(|_| Failure::Full)?;
        let _waiting = Waiting::for_connection(self, target);
        (self.reclaim)(ReclaimRequest::ShedIdle(target.name.clone()));
        let claim = Claim { pool: self, key: (target.name.clone(), place.serial) };
        let make_room = async {
            // Pause first, because another worker may be about to give up an idle connection.
            let pause = (limit / 2).min(MAX_PAUSE_BEFORE_CLOSING_BIND);
            tokio::time::sleep(pause).await;
            while !target.state.capacity.overdue_binds.close_oldest() {
                tokio::time::sleep(MAX_PAUSE_BEFORE_CLOSING_BIND).await;
            }
            std::future::pending().await
        };
        let granted = tokio::select! {
            biased;
            granted = tokio::time::timeout(limit, place.granted) => granted,
            never = make_room => never,
        };
        let connection = match granted {
            Ok(Ok(Grant::Permit(permit))) => return Ok(Granted::Permit(permit)),
            Ok(Ok(Grant::SetAside)) => claim.take().ok_or(Failure::Unreachable)?,
            Ok(Err(_)) => return Err(Failure::Unreachable),
            // A connection may have been set aside between the deadline and this line.
            Err(_) => claim.take().ok_or(Failure::Full)?,
        };
        if connection.serves(origin) {
            return Ok(Granted::Connection(connection));
        }
        // Keep the permit. It would otherwise go to the next in the queue, and this session would lose its place.
        connection.into_permit().map(Granted::Permit).ok_or(Failure::Full)
    }

    /// Every connection that has served another session passes here before it is checked out.
    async fn prepared(
        &self,
        mut connection: UpstreamConnection,
        need: Need,
        origin: ClientOrigin,
        limit: Duration,
    ) -> Option<UpstreamConnection> {
        if !connection.serves(origin) {
            return None;
        }
        if need.is_met_by(&connection) {
            return Some(connection);
        }
        match Box::pin(connection.become_anonymous(limit)).await {
            Ok(true) => Some(connection),
            Ok(false) => {
                tracing::debug!(upstream = %connection.target.name, "the directory rejected an anonymous bind");
                None
            }
            Err(error) => {
                tracing::debug!(upstream = %connection.target.name, %error, "cannot make a connection anonymous");
                None
            }
        }
    }
}

/// A waiting session's claim to the connection that the pool has set aside for it.
#[must_use]
struct Claim<'p> {
    pool: &'p Pool,
    key: (Arc<str>, u64),
}

impl Claim<'_> {
    fn take(&self) -> Option<UpstreamConnection> {
        self.pool.set_aside.borrow_mut().remove(&self.key)
    }
}

/// Returns an unclaimed connection to the pool. The wait is dropped if another server answers first, perhaps just after
/// a connection was set aside for it, and that connection would otherwise stay reserved forever.
impl Drop for Claim<'_> {
    fn drop(&mut self) {
        if let Some(connection) = self.take() {
            self.pool.take_back(connection);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn size_of_result<A, R>(_: impl FnOnce(A) -> R) -> usize {
        size_of::<R>()
    }

    #[test]
    fn the_checkout_future_does_not_include_the_state_for_opening_a_connection() {
        let checkout = size_of_result(|(pool, target, need, timeouts)| {
            Pool::checkout_at(pool, target, need, ClientOrigin::Local, None, Duration::ZERO, timeouts)
        });
        let opening = size_of_result(|(pool, target, permit, options, timeouts)| {
            Pool::open(pool, target, permit, options, timeouts)
        });
        assert!(checkout < opening, "a checkout takes {checkout} bytes, and opening {opening}");
    }
}
