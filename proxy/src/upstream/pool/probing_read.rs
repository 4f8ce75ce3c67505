//! Sends the probe of an idle connection together with the read of an account, at a server that is far away.
//!
//! A firewall may have dropped an idle connection, so it is probed before it gets a bind, which cannot be sent twice. A
//! read can be repeated, so it need not wait for the probe. That matters because the spare connections of the service
//! account are often idle for long: a login with a mistyped password would take three round trips (probe, read, bind)
//! instead of two.

use std::sync::Arc;
use std::time::Duration;

use bindproxy_core::account::AccountState;
use bindproxy_core::time::ProcessTick;

use super::Pool;
use crate::directory_server::connection::exclusive::ExclusiveConnection;
use crate::directory_server::connection::probe::PROBE_TIMEOUT;
use crate::directory_server::connection::{ExchangeError, PROBE_AFTER_IDLE, UpstreamConnection};
use crate::directory_server::endpoint::Target;
use crate::service_account::{ReadError, ServiceAccount};

/// The result of a read, unless its connection turned out to be dead.
pub type ProbedRead = Result<Result<AccountState, ReadError>, FailedProbe>;

/// An idle connection that has answered neither the probe nor the read. The read may be repeated on another.
pub struct FailedProbe {
    target: Arc<Target>,
    /// How long the connection had been idle, if it gave no answer. `None` if it was reset.
    silent_after: Option<Duration>,
    at: ProcessTick,
}

impl Pool {
    /// Returns whether the connection needs a probe that would be sent together with an account read.
    pub(super) fn probes_with_read(&self, connection: &UpstreamConnection) -> bool {
        connection.address.distance.is_far()
            && self
                .routing
                .borrow_targets()
                .service_account
                .as_ref()
                .is_some_and(|service_account| connection.can_read(service_account.id()))
            && connection.needs_idle_probe(self.now())
            && !connection.has_break_since_last_answer()
            && !connection.address.after_refusal.closes()
    }

    /// Reads what the directory knows about an account. Afterwards the connection is bound as the proxy's service
    /// account: a bind must follow, or the connection must be given back.
    ///
    /// # Errors
    /// After [`FailedProbe`] or [`ReadError::Exchange`] the connection cannot be used any more.
    pub async fn read_account(
        &self,
        ExclusiveConnection { connection, .. }: &mut ExclusiveConnection,
        service_account: &ServiceAccount,
        name: &[u8],
        limit: Duration,
    ) -> ProbedRead {
        if !self.probes_with_read(connection) {
            return Ok(service_account.read(connection, name, limit).await);
        }
        let (began, connect_timeout) = (self.now(), self.routing.targets().policy.connect_timeout_seconds.duration());
        let idle_time = connection.idle_for(began);
        connection.probe_with_next_search = Some(PROBE_TIMEOUT.min(connect_timeout / 2));
        let read = service_account.read(connection, name, limit).await;
        connection.probe_with_next_search = None;
        match read {
            // The idle time has not changed, so nothing at all has arrived, not even the answer to the probe.
            Err(ReadError::Exchange(error)) if connection.idle_for(began) == idle_time => {
                Err(self.note_failed_probe(connection, idle_time, &error))
            }
            read => Ok(read),
        }
    }

    /// Records the broken connection. From now on, each other connection to this address must answer a probe before it
    /// is checked out, so the read is repeated only once and does not run into one dead connection after another.
    fn note_failed_probe(
        &self,
        connection: &UpstreamConnection,
        idle_time: Duration,
        error: &ExchangeError,
    ) -> FailedProbe {
        let (target, now) = (connection.target.clone(), self.now());
        tracing::debug!(upstream = %target.name, rested = ?idle_time, "an idle connection failed its probe");
        connection.address.note_broken_connection(now);
        self.close_idle_for(&target, PROBE_AFTER_IDLE);
        let is_silent = matches!(error, ExchangeError::Timeout(_));
        if !is_silent {
            target.state.observe_idle_close(idle_time, now);
        }
        FailedProbe { target, silent_after: is_silent.then_some(idle_time), at: now }
    }

    /// Learns from the connection that replaced an unresponsive one. If the same server has answered the replacement at
    /// once, that server has not paused: a device on the network path drops idle connections.
    pub fn note_replacement(&self, failed: &FailedProbe, replacement: &ExclusiveConnection) {
        let (state, now) = (&failed.target.state, self.now());
        if let Some(idle_time) = failed.silent_after
            && Arc::ptr_eq(state, &replacement.target().state)
            && now.since(failed.at) < PROBE_TIMEOUT
        {
            state.observe_idle_close(idle_time, now);
        }
    }
}
