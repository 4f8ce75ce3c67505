//! Finds out when logging the service account in one login at a time is too slow for the load. Does no I/O.

use std::collections::HashMap;
use std::time::Duration;

use bindproxy_core::time::ProcessTick;

use super::server_key::{Group, ServerKey};

/// Service account logins are normally sent one at a time in the cluster, by the holder of the *lease*. If a login
/// waits longer than this for the lease, that is too slow for the load. This is half the time that a bind waits for an
/// optional account read.
pub(super) const MAX_LEASE_WAIT: Duration = Duration::from_millis(250);
/// Service account logins are sent concurrently, instead of one at a time, only if within this time the server has
/// accepted the password and a login has waited too long for its turn. Each concurrent login costs a failed bind if the
/// password has just been changed.
const LEASE_BYPASS_WINDOW: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct LeasePacing {
    /// For each server group, when a service account login last waited too long for another member's login to finish.
    long_wait_at: [Option<ProcessTick>; 2],
    /// For each server group, when this member last found that sending service account logins one at a time is too
    /// slow.
    slow_lease_at: [Option<ProcessTick>; 2],
    /// For each server group, when the logins that were sent concurrently would have ended, had they been sent one at a
    /// time.
    simulated_queue_end: [ProcessTick; 2],
    /// The duration of the fastest login at each server. With any other measure, one pause of a server would make a
    /// short queue look long.
    fastest_logins: HashMap<ServerKey, Duration>,
}

impl LeasePacing {
    /// Returns true if a login need not wait for the lease, at a server that last accepted the password at this time.
    pub(super) fn may_bypass(&self, group: Group, accepted_at: ProcessTick, now: ProcessTick) -> bool {
        let is_recent = |at| now.since(at) < LEASE_BYPASS_WINDOW;
        is_recent(accepted_at) && self.slow_lease_at[group as usize].is_some_and(is_recent)
    }

    /// Notes that a login has waited too long for another member's login. That allows concurrent logins only once a
    /// later login has succeeded, because the other member's login may just have been rejected, and every waiting login
    /// would then fail too.
    pub(super) fn note_long_wait(&mut self, group: Group, now: ProcessTick) {
        self.long_wait_at[group as usize] = Some(now);
    }

    pub(super) fn note_slow_lease(&mut self, group: Group, now: ProcessTick) {
        self.slow_lease_at[group as usize] = Some(now);
    }

    /// Records a successful login while logins are sent one at a time, with the number of logins that wait for their
    /// turn. If the last of them is certain to wait too long, concurrent logins are allowed at once, before any client
    /// has had to wait.
    pub(super) fn note_queue(
        &mut self,
        server: &ServerKey,
        group: Group,
        taken: Duration,
        waiting: u32,
        now: ProcessTick,
    ) {
        let fastest = self.fastest_logins.entry(server.clone()).or_insert(taken);
        *fastest = taken.min(*fastest);
        let has_waited_long = self.long_wait_at[group as usize].is_some_and(|at| now.since(at) < LEASE_BYPASS_WINDOW);
        if has_waited_long || fastest.saturating_mul(waiting) >= MAX_LEASE_WAIT {
            self.note_slow_lease(group, now);
        }
    }

    /// Notes a login that was sent without waiting for its turn, and works out how long it would have waited.
    /// Otherwise, under lasting load, logins would go back to one at a time each second, and some client would have to
    /// wait to show that this is still too slow.
    pub(super) fn note_bypass(&mut self, group: Group, taken: Duration, now: ProcessTick) {
        let end = self.simulated_queue_end[group as usize];
        if now.until(end) >= MAX_LEASE_WAIT {
            return self.note_slow_lease(group, now);
        }
        self.simulated_queue_end[group as usize] = end.max(now).after(taken);
    }

    pub(super) fn retain_servers(&mut self, is_kept: impl Fn(&ServerKey) -> bool) {
        self.fastest_logins.retain(|server, _| is_kept(server));
    }
}

#[cfg(test)]
mod tests {
    use super::super::attempts::{Attempts, LoginPermission};
    use super::super::server_key::Group::{Others, Preferred};
    use super::super::server_key::key;
    use super::*;

    #[test]
    fn service_account_logins_run_concurrently_only_if_their_queue_is_slow_and_one_has_just_succeeded() {
        let mut attempts = Attempts::default();
        attempts.accepted(&key("a"), ProcessTick(0));
        assert_eq!(attempts.permission(&key("a"), Preferred, ProcessTick(1)), LoginPermission::WithLease);
        attempts.pacing.note_slow_lease(Preferred, ProcessTick(500));
        assert_eq!(
            [999, 1_000].map(|at| attempts.permission(&key("a"), Preferred, ProcessTick(at))),
            [LoginPermission::WithoutLease, LoginPermission::WithLease]
        );
        assert_eq!(attempts.permission(&key("b"), Others, ProcessTick(501)), LoginPermission::WithLease);
        attempts.accepted(&key("a"), ProcessTick(1_400));
        assert_eq!(
            [1_499, 1_500].map(|at| attempts.permission(&key("a"), Preferred, ProcessTick(at))),
            [LoginPermission::WithoutLease, LoginPermission::WithLease]
        );
    }

    #[test]
    fn after_waiting_long_for_another_member_service_account_logins_run_concurrently_once_one_succeeds() {
        let mut attempts = Attempts::default();
        attempts.accepted(&key("a"), ProcessTick(0));
        attempts.pacing.note_long_wait(Preferred, ProcessTick(300));
        assert_eq!(attempts.permission(&key("a"), Preferred, ProcessTick(301)), LoginPermission::WithLease);
        attempts.pacing.note_queue(&key("a"), Preferred, Duration::from_millis(1), 0, ProcessTick(400));
        assert_eq!(attempts.permission(&key("a"), Preferred, ProcessTick(401)), LoginPermission::WithoutLease);
    }

    #[test]
    fn a_slow_login_queue_for_the_standbys_does_not_allow_concurrent_logins_at_the_primary() {
        let mut attempts = Attempts::default();
        attempts.accepted(&key("primary"), ProcessTick(0));
        attempts.accepted(&key("standby"), ProcessTick(0));
        attempts.pacing.note_slow_lease(Others, ProcessTick(0));
        assert_eq!(attempts.permission(&key("primary"), Preferred, ProcessTick(1)), LoginPermission::WithLease);
        assert_eq!(attempts.permission(&key("standby"), Others, ProcessTick(1)), LoginPermission::WithoutLease);
    }

    #[test]
    fn logins_run_concurrently_only_if_their_queue_would_take_too_long_even_at_the_fastest_measured_speed() {
        let permission = |logins: &[(&str, u64, u32)]| {
            let mut attempts = Attempts::default();
            for &(server, milliseconds, waiting) in logins {
                attempts.accepted(&key(server), ProcessTick(0));
                attempts.pacing.note_queue(
                    &key(server),
                    Preferred,
                    Duration::from_millis(milliseconds),
                    waiting,
                    ProcessTick(0),
                );
            }
            attempts.permission(&key("far"), Preferred, ProcessTick(1))
        };
        assert_eq!(permission(&[("far", 40, 6)]), LoginPermission::WithLease);
        assert_eq!(permission(&[("far", 40, 7)]), LoginPermission::WithoutLease);
        assert_eq!(permission(&[("far", 40, 0), ("far", 900, 6)]), LoginPermission::WithLease);
        assert_eq!(permission(&[("near", 1, 0), ("far", 40, 7)]), LoginPermission::WithoutLease);
    }

    #[test]
    fn service_account_logins_stay_concurrent_while_they_arrive_too_fast_to_run_one_at_a_time() {
        let free_until = |every_ms: usize| {
            let mut attempts = Attempts::default();
            attempts.pacing.note_slow_lease(Preferred, ProcessTick(0));
            (0..10_000).step_by(every_ms).map(ProcessTick).find(|now| {
                attempts.accepted(&key("a"), *now);
                attempts.pacing.note_bypass(Preferred, Duration::from_millis(40), *now);
                attempts.permission(&key("a"), Preferred, *now) == LoginPermission::WithLease
            })
        };
        assert_eq!([4, 20, 40, 100].map(free_until), [None, None, Some(ProcessTick(1_000)), Some(ProcessTick(1_000))]);
    }
}
