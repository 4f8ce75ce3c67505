//! An address that has failed its last check or connection, and what that means for the clients that it still has.

use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use crate::config::HealthCheck;

/// A server that is silent for less than this may only have paused, as a virtual machine does for a snapshot, and
/// clients wait for it as they would without the proxy. After this time, clients no longer wait for it. Otherwise, in a
/// long outage, every login would hold a thread of its application until the timeout.
pub const MAX_SERVER_PAUSE: Duration = Duration::from_secs(25);

/// The way in which a connection or a check has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// No answer came. The server may only have paused.
    Timeout,
    /// The handshake failed, for example because of the certificate.
    Tls,
    /// The server has answered with `busy` (51).
    Busy,
    /// Anything else, such as a refused or reset connection.
    Other,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Outage {
    pub(super) since: ProcessTick,
    /// The start of the oldest request or connection attempt that is known to be unanswered.
    pub(super) unanswered_since: ProcessTick,
    failures: u32,
    pub(super) last: Failure,
    pub(super) is_down: bool,
    /// When an open connection was last tested, and when one last passed the test.
    last_test: Option<ProcessTick>,
    last_passed_test: Option<ProcessTick>,
}

impl Outage {
    /// Returns the outage that `failure` begins or prolongs.
    pub(super) fn after(before: Option<Self>, failure: Failure, policy: &HealthCheck, now: ProcessTick) -> Self {
        let first = Self {
            since: now,
            unanswered_since: now,
            failures: 0,
            last: failure,
            is_down: false,
            last_test: None,
            last_passed_test: None,
        };
        let outage = before.unwrap_or(first);
        let failures = outage.failures.saturating_add(1);
        Self { failures, last: failure, is_down: failures >= policy.failure_threshold, ..outage }
    }

    /// Returns true if connections time out, and the last answer is too old for the server to be merely pausing.
    pub(super) fn is_long_silence(self, last_answer: ProcessTick, now: ProcessTick) -> bool {
        self.last == Failure::Timeout && now.since(last_answer) >= MAX_SERVER_PAUSE
    }

    /// Returns true if the server may have been restarted, and so may come back with another database. A refused
    /// connection suggests that, and so does a long silence. After a short one it has only paused.
    pub(super) fn may_be_restart(self, now: ProcessTick) -> bool {
        self.last != Failure::Timeout || self.is_long_silence(self.since, now)
    }

    /// Returns true if an open connection should be tested now.
    ///
    /// A server at its limit of connections fails every check, but serves the clients that it has. Without a test of an
    /// open connection, they would all be disconnected from a server that works for them. It is due every 5 s by
    /// default, so the first result is there before [`Self::sends_clients_away`] decides. After a failure of TLS there
    /// is no test, because clients should leave a server that is not trusted even if it answers.
    pub(super) fn begin_test(&mut self, policy: &HealthCheck, now: ProcessTick) -> bool {
        let is_due =
            self.last != Failure::Tls && now.since(self.last_test.unwrap_or(self.since)) >= time_until_down(policy) / 2;
        if is_due {
            self.last_test = Some(now);
        }
        is_due
    }

    pub(super) fn pass_test(&mut self, now: ProcessTick) {
        self.last_passed_test = Some(now);
    }

    /// Returns true if the clients with open connections should leave too: the server is down, has been failing for
    /// 10 s by default, and no open connection has passed a test in that time.
    ///
    /// Being down is not enough. Three clients that connect at the same moment reach the failure threshold in the first
    /// seconds of a server's pause, and every logged-in client would lose its connection for that.
    pub(super) fn sends_clients_away(self, policy: &HealthCheck, now: ProcessTick) -> bool {
        let time_until_down = time_until_down(policy);
        self.is_down
            && now.since(self.since) >= time_until_down
            && self.last_passed_test.is_none_or(|it| now.since(it) > time_until_down)
    }
}

/// Returns the time from the first failed check to the one that makes a server count as down: 10 s by default.
pub(super) fn time_until_down(policy: &HealthCheck) -> Duration {
    policy.interval_seconds.duration() * policy.failure_threshold.saturating_sub(1).max(1)
}
