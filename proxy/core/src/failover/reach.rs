//! Whether an address can be reached, and what an outage means for the clients that it still has.

use std::time::Duration;

use bindproxy_config::HealthCheck;

use super::timers::Timers;
use crate::time::ProcessTick;

/// A server that is silent for less than this may only have paused, as a virtual machine does for a snapshot, and
/// clients wait for it as they would without the proxy. After this time, clients no longer wait for it. Otherwise, in a
/// long outage, every login would hold a thread of its application until the timeout.
pub const MAX_SERVER_PAUSE: Duration = Duration::from_secs(25);
/// A request that is sent to a server after a long silence still gets this time for its answer.
pub const MIN_WAIT_FOR_SILENT_SERVER: Duration = Duration::from_secs(1);
/// After this silence, an open connection is tested, so that a server that is only full does not count as gone.
const SIGN_OF_LIFE_DUE: Duration = Duration::from_secs(15);

/// The way in which a connection or a check has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReachFailure {
    /// No answer came. The server may only have paused.
    Timeout,
    /// The handshake failed, for example because of the certificate.
    Tls,
    /// The server has answered with `busy` (51).
    Busy,
    /// Anything else, such as a refused or reset connection.
    Other,
}

/// Who has met a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Observer {
    /// Clients can cause failures, for example with binds that wait for a second factor, so these never close the port.
    Client,
    Check,
    /// A check that was repeated early. It counts toward no threshold, or a server that restarts would be marked down
    /// within milliseconds.
    EarlyCheck,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reach {
    /// Nothing has failed since the last answer.
    #[default]
    Answering,
    /// It rejects new connections, but is busy or still serves open ones. Any client can bring a server to that limit.
    Full,
    /// It has been silent for less than [`MAX_SERVER_PAUSE`].
    Paused,
    /// It rejects new connections, and serves no client on an open one.
    Refusing,
    /// It has been silent for longer than a pause could explain.
    Silent,
}

impl Reach {
    pub fn is_gone(self) -> bool {
        matches!(self, Self::Refusing | Self::Silent)
    }

    /// Returns true if a new connection works, or is worth waiting for.
    pub(super) fn takes_connections(self) -> bool {
        matches!(self, Self::Answering | Self::Paused)
    }
}

/// The time from the first failed check or connection until the next success.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outage {
    pub(super) since: ProcessTick,
    /// The start of the oldest request or connection attempt that is known to be unanswered.
    pub(super) unanswered_since: ProcessTick,
    failures: u32,
    pub(super) last: ReachFailure,
    pub(super) is_down: bool,
    pub(super) last_failed_check: Option<ProcessTick>,
    /// When an open connection was last tested, and when one last passed the test.
    pub(super) last_test: ProcessTick,
    pub(super) last_passed_test: Option<ProcessTick>,
}

impl Outage {
    /// Returns the outage that `failure` begins or prolongs.
    pub(super) fn after(
        before: Option<Self>,
        failure: ReachFailure,
        source: Observer,
        policy: &HealthCheck,
        now: ProcessTick,
    ) -> Self {
        let outage = before.unwrap_or(Self {
            since: now,
            unanswered_since: now,
            failures: 0,
            last: failure,
            is_down: false,
            last_failed_check: None,
            last_test: now,
            last_passed_test: None,
        });
        let failures = outage.failures.saturating_add(u32::from(source != Observer::EarlyCheck));
        let last_failed_check = if source == Observer::Client { outage.last_failed_check } else { Some(now) };
        Self { failures, last: failure, is_down: failures >= policy.failure_threshold, last_failed_check, ..outage }
    }

    /// Returns true if a check has confirmed the outage. At a server that refuses connections, that check must not be
    /// older than `last_outage`: in a rolling restart, the first server is back before its next regular check.
    pub(super) fn is_confirmed(self, last_outage: ProcessTick) -> bool {
        self.last_failed_check.is_some_and(|at| at >= last_outage || self.last == ReachFailure::Timeout)
    }

    /// `is_silent` is true if the address has been silent for [`MAX_SERVER_PAUSE`].
    pub(super) fn reach(self, is_silent: bool, has_connections: bool) -> Reach {
        match self.last {
            ReachFailure::Timeout if is_silent => Reach::Silent,
            ReachFailure::Timeout => Reach::Paused,
            ReachFailure::Busy => Reach::Full,
            ReachFailure::Tls if self.is_down => Reach::Refusing,
            ReachFailure::Tls | ReachFailure::Other if has_connections && !is_silent => Reach::Full,
            ReachFailure::Tls | ReachFailure::Other => Reach::Refusing,
        }
    }

    pub(super) fn needs_sign_of_life(silent_since: ProcessTick, timers: &Timers) -> bool {
        timers.has_passed(SIGN_OF_LIFE_DUE, silent_since)
    }

    /// Returns how long a request may wait at an address that has been silent for [`MAX_SERVER_PAUSE`]. That silence
    /// may include time without requests, so each request gets the full time until one has really waited that long.
    pub(super) fn patience(self, timers: &Timers) -> Duration {
        let is_hopeless =
            self.last == ReachFailure::Timeout && timers.has_passed(MAX_SERVER_PAUSE, self.unanswered_since);
        if is_hopeless { MIN_WAIT_FOR_SILENT_SERVER } else { MAX_SERVER_PAUSE }
    }

    /// Returns true if an open connection should be tested now.
    ///
    /// A server at its limit of connections fails every check, but serves the clients that it has. Without a test of an
    /// open connection, they would all be disconnected from a server that works for them. It is due every 5 s by
    /// default, so the first result is there before [`Self::sends_clients_away`] decides. After a failure of TLS there
    /// is no test, because clients should leave a server that is not trusted even if it answers.
    pub(super) fn is_test_due(self, policy: &HealthCheck, timers: &Timers) -> bool {
        self.last != ReachFailure::Tls && timers.has_passed(time_until_down(policy) / 2, self.last_test)
    }

    /// Returns true if the clients with open connections should leave too: the server is down, has been failing for
    /// 10 s by default, and no open connection has passed a test in that time.
    ///
    /// Being down is not enough. Three clients that connect at the same moment reach the failure threshold in the first
    /// seconds of a server's pause, and every logged-in client would lose its connection for that.
    pub(super) fn sends_clients_away(self, policy: &HealthCheck, timers: &Timers) -> bool {
        self.is_down && timers.has_passed(time_until_down(policy), self.last_passed_test.unwrap_or(self.since))
    }
}

/// Returns the time from the first failed check to the one that makes a server count as down: 10 s by default.
pub(super) fn time_until_down(policy: &HealthCheck) -> Duration {
    policy.interval_seconds.duration() * policy.failure_threshold.saturating_sub(1).max(1)
}
