//! An address that has failed its last check or connection, and what that means for the clients that it still has.

use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use crate::config::HealthCheck;

/// After this long without an answer, a server is no longer taken to be in a pause, and nobody waits for it.
const MAX_PAUSE: Duration = Duration::from_secs(25);

/// The way in which a connection or a check has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    Timeout,
    Tls,
    Other,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Outage {
    pub(super) since: ProcessTick,
    failures: u32,
    pub(super) last: Failure,
    pub(super) is_down: bool,
    /// When an open connection was last tested, and when one last passed the test.
    tested: Option<ProcessTick>,
    passed: Option<ProcessTick>,
}

impl Outage {
    /// Returns the outage that `failure` begins or prolongs.
    pub(super) fn after(before: Option<Self>, failure: Failure, policy: &HealthCheck, now: ProcessTick) -> Self {
        let first = Self { since: now, failures: 0, last: failure, is_down: false, tested: None, passed: None };
        let outage = before.unwrap_or(first);
        let failures = outage.failures.saturating_add(1);
        Self { failures, last: failure, is_down: failures >= policy.failure_threshold, ..outage }
    }

    /// Returns true if connections time out, and the last answer is longer ago than a pause lasts.
    pub(super) fn is_long_silence(self, last_answer: ProcessTick, now: ProcessTick) -> bool {
        self.last == Failure::Timeout && now.since(last_answer) >= MAX_PAUSE
    }

    /// Returns false while the server may only have paused, and so comes back with the database that it had.
    pub(super) fn may_be_restart(self, now: ProcessTick) -> bool {
        self.last != Failure::Timeout || self.is_long_silence(self.since, now)
    }

    /// Returns true if an open connection should be tested now.
    ///
    /// A server at its limit of connections fails every check, but serves the clients that it has. Only one of their
    /// connections can show that, and the first test comes early enough to decide whether they are sent away.
    pub(super) fn begin_test(&mut self, policy: &HealthCheck, now: ProcessTick) -> bool {
        let is_due = self.last != Failure::Tls && now.since(self.tested.unwrap_or(self.since)) >= patience(policy) / 2;
        if is_due {
            self.tested = Some(now);
        }
        is_due
    }

    pub(super) fn pass_test(&mut self, now: ProcessTick) {
        self.passed = Some(now);
    }

    /// Returns true if the server has been down for so long that the clients with open connections should leave too.
    pub(super) fn sends_clients_away(self, policy: &HealthCheck, now: ProcessTick) -> bool {
        let patience = patience(policy);
        self.is_down && now.since(self.since) >= patience && self.passed.is_none_or(|it| now.since(it) > patience)
    }
}

/// The time from the first failed check to the one that makes a server count as down.
pub(super) fn patience(policy: &HealthCheck) -> Duration {
    policy.interval_seconds.duration() * policy.failure_threshold.saturating_sub(1).max(1)
}
