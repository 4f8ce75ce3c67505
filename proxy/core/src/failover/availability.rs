//! Decides whether a server is up, by the thresholds of `healthCheck`. The targets of a relay use the same rule.

use std::time::Duration;

use crate::time::ProcessTick;

use bindproxy_config::HealthCheck;

/// While a relay's target is down, one client per interval may try it. Then only that client waits for a target
/// that is still down, instead of all clients.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Availability {
    up: bool,
    successes: u32,
    failures: u32,
    last_probe: Option<ProcessTick>,
    /// The upstream leads to this proxy, so every request sent there comes back.
    leads_back: bool,
}

/// The result of a check, of a connection attempt or of a bind that got no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeResult {
    /// A directory has answered. An accepted connection is not enough, because the kernel accepts connections for a
    /// frozen server too.
    Serves,
    /// No directory, or one that does not work.
    Fails,
    /// A server that is marked down at once, without waiting for the threshold. It is a directory that would run the
    /// clients' requests as the proxy's own account, or a relay's target that lets every client wait until the timeout.
    Harmful,
    /// The upstream leads back to this proxy.
    LeadsBack,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transition {
    Up,
    Down,
}

impl Default for Availability {
    /// A server counts as up until shown otherwise, so that the first clients after a start are not rejected.
    fn default() -> Self {
        Self { up: true, successes: 0, failures: 0, last_probe: None, leads_back: false }
    }
}

impl Availability {
    pub fn is_up(&self) -> bool {
        self.up
    }

    /// Returns whether the upstream is down, or has failed since it last answered a check.
    pub fn has_recent_failure(&self) -> bool {
        !self.up || self.failures > 0
    }

    pub fn leads_back(&self) -> bool {
        self.leads_back
    }

    /// Records the result of a check or of a connection made for a client.
    ///
    /// It takes several failures in a row to go down and several successes to come up, so that one lost packet moves no
    /// clients and a server that keeps crashing does not get them back at once. An upstream that leads back to this
    /// proxy is down at the first finding, because each request sent there would be forwarded again and again. That is
    /// a mistake in an address and no fault of a server, so the first answer of a real directory ends it.
    pub fn record(&mut self, result: ProbeResult, policy: &HealthCheck) -> Option<Transition> {
        let led_back = std::mem::replace(&mut self.leads_back, result == ProbeResult::LeadsBack);
        let up = match result {
            ProbeResult::Serves => {
                self.failures = 0;
                self.successes = self.successes.saturating_add(1);
                self.up || led_back || self.successes >= policy.success_threshold
            }
            ProbeResult::Fails => {
                self.successes = 0;
                self.failures = self.failures.saturating_add(1);
                self.up && self.failures < policy.failure_threshold
            }
            ProbeResult::Harmful | ProbeResult::LeadsBack => {
                self.successes = 0;
                false
            }
        };
        match (std::mem::replace(&mut self.up, up), up) {
            (false, true) => Some(Transition::Up),
            (true, false) => Some(Transition::Down),
            (true, true) | (false, false) => None,
        }
    }

    /// Returns whether a client may try this upstream although it is down: one per `PROBE_INTERVAL`, and none while it
    /// leads back to this proxy.
    pub fn may_probe(&mut self, now: ProcessTick) -> bool {
        if self.leads_back {
            return false;
        }
        let due = self.last_probe.is_none_or(|last| now.since(last) >= PROBE_INTERVAL);
        if due {
            self.last_probe = Some(now);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_consecutive_health_check_results_count_towards_marking_a_server_down_or_up() {
        let policy = HealthCheck::default();
        let mut health = Availability::default();
        for result in
            [ProbeResult::Fails, ProbeResult::Fails, ProbeResult::Serves, ProbeResult::Fails, ProbeResult::Fails]
        {
            assert_eq!(health.record(result, &policy), None);
        }
        assert_eq!(health.record(ProbeResult::Fails, &policy), Some(Transition::Down));
        assert_eq!(health.record(ProbeResult::Serves, &policy), None);
        assert_eq!(health.record(ProbeResult::Serves, &policy), Some(Transition::Up));
    }

    #[test]
    fn an_upstream_that_loops_back_to_the_proxy_is_down_at_once_until_a_directory_answers() {
        let policy = HealthCheck::default();
        let mut health = Availability::default();
        assert_eq!(health.record(ProbeResult::LeadsBack, &policy), Some(Transition::Down));
        assert!(!health.may_probe(ProcessTick(5_000)));
        assert_eq!(health.record(ProbeResult::LeadsBack, &policy), None);
        assert_eq!(health.record(ProbeResult::Serves, &policy), Some(Transition::Up));
        assert_eq!(health.record(ProbeResult::LeadsBack, &policy), Some(Transition::Down));
        assert_eq!(health.record(ProbeResult::Fails, &policy), None);
        assert!(health.may_probe(ProcessTick(5_000)), "it is a server that is down now");
    }

    #[test]
    fn one_health_check_marks_a_server_down_if_it_shows_that_using_the_server_would_harm_clients() {
        let policy = HealthCheck::default();
        let mut health = Availability::default();
        assert_eq!(health.record(ProbeResult::Harmful, &policy), Some(Transition::Down));
        assert_eq!(health.record(ProbeResult::Harmful, &policy), None);
        assert_eq!(health.record(ProbeResult::Serves, &policy), None, "one success is no recovery");
    }

    #[test]
    fn one_client_per_second_may_probe_an_upstream_that_is_down() {
        let mut health = Availability::default();
        assert!(health.may_probe(ProcessTick(5_000)));
        assert!(!health.may_probe(ProcessTick(5_999)));
        assert!(health.may_probe(ProcessTick(6_000)));
    }
}
